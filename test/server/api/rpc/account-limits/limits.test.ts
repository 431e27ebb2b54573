import { describe, expect, it } from 'vitest';
import { createPrng, limits, noBytes } from '../../../../../src/base/index.ts';
import { Client } from '../../../../../src/client/index.ts';
import { nativeProtocol } from '../../../../../src/protocol/native/index.ts';
import { accessFile } from '../support/accounts.ts';
import { LegacyConversation } from '../support/doozer.ts';
import {
  describe as describeReply,
  inSession,
  NativeConversation,
  request,
  set,
} from '../support/native.ts';
import { MemoryConnection } from '../support/reader.ts';

const accountFile = (limits: object, name = 'app') =>
  JSON.stringify({
    ...JSON.parse(accessFile({ write: ['/**'] }, `${name}.one`, `${name}.two`)),
    limits,
  });

function start(accountLimits: object) {
  const { node, clock, server } = new NativeConversation({ rw: 'w' });
  node.found();
  const setLimits = (next: object) => node.set('/ctl/access/app', accountFile(next));
  setLimits(accountLimits);
  node.set('/ctl/access/app-2', accountFile({}, 'app-2'));
  const connect = (secret = 'app.one', address = '10.0.0.1') => {
    const replies = [];
    const { session, hello, delayMs } = server.openNativeSession(
      { version: nativeProtocol.newest, clusterName: null, secret, client: '' },
      { sendReply: (reply) => replies.push(reply), hasCapacity: () => true },
      () => {},
      address,
    );
    const ask = (one) => {
      const before = replies.length;
      session.handle(one);
      return replies.slice(before).map(describeReply).join();
    };
    return { session, hello, delayMs, replies, ask };
  };
  const written = () => node.proposed.map(({ path, kind }) => path ?? kind).join(' ');
  return { node, clock, server, connect, setLimits, written };
}

const grant = (fields = {}) => request('grant', { lengthMs: 5000, ...fields });
const watch = (tag: number) => request('watch', { tag, glob: '/a', from: 1000 });

describe('connections', () => {
  it('counts those of all secrets, and frees a slot on closing', () => {
    const { connect, server } = start({ connections: 2 });
    const [first] = [connect(), connect('app.two')];
    expect(connect().hello).toMatchObject({
      code: 'ERR_OVERLOADED',
      detail:
        'Cannot connect: the account app has reached its limit of 2 connections on this node; close unused connections, or raise the limit with `doozer access limit app --connections N`',
    });
    expect(connect('app-2.one').hello.kind).toBe('welcome');
    first.session.close();
    expect(connect().hello.kind).toBe('welcome');
    expect(server.accountUsages.counts.refusalsByLimit.connections).toBe(1);
  });

  it('refuses the secret of a legacy client, and then closes its connection', () => {
    const legacy = new LegacyConversation({ rw: 'w' });
    legacy.node.found();
    legacy.node.set('/ctl/access/app', accountFile({ connections: 1 }));
    const other = legacy.server.createClient(
      legacy.server.authenticate('app.two', '').permissions,
      () => {},
      '',
    );
    expect(legacy.ask('ACCESS', { value: 'app.one' })).toMatch(/overloaded.*1 connection on/);
    legacy.clock.pass(limits.refusedConnectionMs);
    expect(legacy.answers.at(-1)).toMatch(/^dropped/);
    other.close();
  });

  it('does not lock out an address whose clients repeat the secret of a removed account', () => {
    const { connect } = start({});
    for (let i = 0; i < 2 * limits.wrongSecretsPendingMax; i++)
      expect(connect('gone.one').hello.code).toBe('ERR_ACCESS_DENIED');
    expect(connect().hello.kind).toBe('welcome');
    for (let i = 0; i < limits.wrongSecretsPendingMax; i++) connect(`gone.${i}`);
    expect(connect().hello.code).toBe('ERR_OVERLOADED');
  });
});

it('limits the watches of all connections, including those that predate the limit', () => {
  const { connect, setLimits } = start({});
  const [a, b] = [connect(), connect()];
  a.ask(watch(1));
  b.ask(watch(1));
  setLimits({ watches: 2 });
  expect(b.ask(watch(2))).toBe('2 ERR_OVERLOADED');
  expect(b.replies.at(-1).detail).toMatch(/app .* 2 watches on this node.*--watches N/);
  expect(b.ask(request('wait', { tag: 2, glob: '/a', rev: 1000 }))).toBe('2 ERR_OVERLOADED');
  const laggingRead = request('get', { tag: 3, path: '/a', least: 1000 });
  expect(b.ask(laggingRead)).toBe('');
  b.ask(request('cancel', { tag: 3 }));
  a.session.close();
  expect(b.ask(watch(2))).not.toContain('ERR');
  expect(b.ask(watch(4))).toBe('4 ERR_OVERLOADED');
});

describe('leases', () => {
  const counter = (path: string) => ({
    ...request('count', { path, delta: 1, lengthMs: 5000 }),
    kind: 'expiringCount',
  });

  it('counts every kind from every address, but lets the account write', () => {
    const { connect, node } = start({ leases: 3 });
    const [a, b] = [connect(), connect('app.two', '10.0.0.2')];
    const enqueue = request('enqueue', { prefix: '/l/', body: noBytes, lengthMs: 5000 });
    connect('app-2.one').ask(grant());
    for (const one of [grant(), enqueue]) expect(a.ask(one)).not.toContain('ERR');
    expect(b.ask(counter('/n'))).toMatch(/counted 1/);
    const before = node.state;
    for (const one of [grant(), grant({ window: 1 }), enqueue, counter('/m')])
      expect(b.ask(one)).toBe('1 ERR_QUOTA_EXCEEDED');
    expect(node.state).toBe(before);
    expect(b.ask(counter('/n'))).toMatch(/counted 2/);
    expect(b.ask(grant({ window: 256 }))).toMatch(/^1 lease/);
    a.ask(request('revoke', { lease: a.replies[0].lease }));
    expect(b.ask(grant())).toMatch(/^1 lease/);
  });

  it('counts the grants in flight, and those for one counter once', () => {
    const { connect, node } = start({ leases: 2 });
    const a = connect();
    node.holdsWrites = true;
    for (const one of [counter('/n'), grant(), counter('/n')]) expect(a.ask(one)).toBe('');
    expect(a.ask(grant())).toBe('1 ERR_QUOTA_EXCEEDED');
    node.releaseWrites();
    expect(node.state.leaseCounts.countOwnedBy('leases', 'app')).toBe(2);
  });

  it('answers the retry of the grant that reached the limit', () => {
    const a = start({ leases: 1 }).connect();
    a.ask(grant({ window: 256 }));
    const numbered = grant(inSession(a.replies[0].lease, 1));
    const reply = a.ask(numbered);
    expect(reply).toMatch(/^1 lease/);
    expect(a.ask(numbered)).toBe(reply);
  });

  it('bounds sessions separately', () => {
    const a = start({ leases: 1 }).connect();
    for (let i = 0; i <= limits.accountSessionsExtra; i++) a.ask(grant({ window: 256 }));
    expect(a.replies.every(({ kind }) => kind === 'lease')).toBe(true);
    expect(a.ask(grant({ window: 256 }))).toBe('1 ERR_QUOTA_EXCEEDED');
    expect(a.ask(grant())).toMatch(/^1 lease/);
  });
});

describe('writes per second', () => {
  it('delays writes in order, with turns between the connections', () => {
    const { connect, clock, written, server } = start({ writesPerSecond: 2 });
    const [a, b] = [connect(), connect()];
    for (const n of [1, 2, 3, 4, 5]) a.ask(set(n, `/a${n}`, ''));
    for (const n of [1, 2]) b.ask(set(n, `/b${n}`, ''));
    connect('app-2.one').ask(set(1, '/other', ''));
    expect(written()).toBe('/a1 /a2 /other');
    clock.pass(1010);
    expect(written()).toBe('/a1 /a2 /other /a3 /b1');
    clock.pass(1500);
    expect(written()).toBe('/a1 /a2 /other /a3 /b1 /a4 /b2 /a5');
    expect(server.accountUsages.counts.delayedWrites).toBe(5);
  });

  it('lets grants and keep-alives pass, but keeps a revocation behind earlier writes', () => {
    const { connect, clock, written } = start({ writesPerSecond: 1 });
    const a = connect();
    for (const n of [1, 2]) a.ask(set(n, `/a${n}`, ''));
    expect(a.ask(grant())).toMatch(/^1 lease/);
    const { lease } = a.replies.at(-1);
    expect(a.ask(request('keepAlive', { leases: [lease] }))).toBe('1 leases 5000');
    expect(a.ask(request('revoke', { lease }))).toBe('');
    clock.pass(2010);
    expect(written()).toBe('/a1 grant /a2 revoke');
  });

  it('delays a flood of grants too', () => {
    const { connect, node } = start({ writesPerSecond: 1 });
    const a = connect();
    for (let i = 0; i < 2 * limits.accountLeaseBurstMin; i++) a.ask(grant());
    expect(node.proposed).toHaveLength(limits.accountLeaseBurstMin + 1);
  });

  it('delays a flood of refused grants too', () => {
    const { connect, clock } = start({ writesPerSecond: 1, leases: 1 });
    const a = connect();
    for (let n = 0; n < 200; n++) a.ask(grant());
    const count = a.replies.length;
    expect(count).toBeLessThan(110);
    clock.pass(2100);
    expect(a.replies.slice(count)).toMatchObject(Array(2).fill({ code: 'ERR_QUOTA_EXCEEDED' }));
  });

  it('serves writes and grants at the new rate as soon as it is lowered', () => {
    const { connect, clock, node, setLimits } = start({ writesPerSecond: 200 });
    const a = connect();
    for (let n = 0; n < 200; n++) for (const one of [set(n, '/a', ''), grant()]) a.ask(one);
    setLimits({ writesPerSecond: 2 });
    for (const n of [1, 2, 3]) a.ask(set(n, '/b', ''));
    expect(a.ask(grant())).toMatch(/^1 lease/);
    clock.pass(1100);
    expect(node.proposed.filter(({ path }) => path === '/b')).toHaveLength(2);
  });

  it('lets the library repeat the delayed writes of a stopping node in order', async () => {
    const { clock, server, written } = start({ writesPerSecond: 5 });
    const lines = [];
    const connect = async () =>
      lines[lines.push(new MemoryConnection({ clock }, server)) - 1].socket;
    const client = new Client(
      { clock, dial: { connect }, prng: createPrng(1) },
      { addresses: ['a:1'], onlyThese: true, secret: 'app.one', sessionLengthMs: null },
    );
    const pass = async (ms: number) => {
      for (let passed = 0; passed < ms; passed += 10) {
        clock.pass(10);
        await clock.quiet();
      }
    };
    const paths = Array.from({ length: 15 }, (_, n) => `/${n}`);
    const writes = Promise.all(paths.map((path) => client.set(path, '')));
    await pass(100);
    expect(written()).toBe(paths.slice(0, 5).join(' '));
    server.accountUsages.failDelayedWrites();
    await pass(10);
    lines[0].end();
    await pass(4000);
    await writes;
    expect(written()).toBe(paths.join(' '));
  });

  it('counts each write of a transaction', () => {
    const { connect, clock, written } = start({ writesPerSecond: 2 });
    const a = connect();
    const ifTrue = [1, 2, 3, 4, 5].map((n) => set(0, `/t${n}`, ''));
    a.ask(request('transact', { ifTrue: [...ifTrue, { kind: 'get', path: '/t1' }] }));
    a.ask(set(2, '/a', ''));
    clock.pass(1900);
    expect(written()).toBe('transaction');
    clock.pass(200);
    expect(written()).toBe('transaction /a');
  });

  it('counts a large value as several writes', () => {
    const { connect, clock, written } = start({ writesPerSecond: 2 });
    const a = connect();
    a.ask(set(1, '/large', 'x'.repeat(4 * limits.accountWriteUnitBytes)));
    a.ask(set(2, '/a', ''));
    clock.pass(1900);
    expect(written()).toBe('/large');
    clock.pass(200);
    expect(written()).toBe('/large /a');
  });

  it('refuses writes without effect if too many wait, or for too long', () => {
    const { connect, clock, node } = start({ writesPerSecond: 1 });
    const a = connect();
    let reportCount = 0;
    a.session.client.onStillDelayed = () => reportCount++;
    for (let n = 0; n <= limits.delayedWritesMax; n++) a.ask(set(n, '/a', ''));
    expect(a.ask(set(1, '/a', ''))).toBe('1 ERR_OVERLOADED');
    expect(a.session.client.isAtCapacity).toBe(false);
    clock.pass(limits.delayedWriteMsMax + 100);
    expect(reportCount).toBeGreaterThan(100);
    expect(a.session.client.pendingRequestCount).toBe(0);
    expect(a.replies.at(-1)).toMatchObject({ code: 'ERR_OVERLOADED', effect: 'none' });
    expect(a.replies.filter(({ kind }) => kind === 'revision')).toHaveLength(node.proposed.length);
  });

  it('bounds the memory of delayed writes, and leaves room for other connections', () => {
    const { connect, server } = start({ writesPerSecond: 1 });
    const large = set(1, '/a', 'x'.repeat(1_000_000));
    const a = connect();
    for (let n = 0; n < 18; n++) expect(a.ask(large)).not.toContain('ERR');
    for (let n = 0; n < 50; n++) a.ask(large);
    expect(connect().ask(large)).toBe('');
    for (let n = 0; n < 50; n++) connect().ask(large);
    const { usedBytes, bytesMax } = server.memory.pools.requests;
    expect(usedBytes).toBeGreaterThan(bytesMax / 5);
    expect(usedBytes).toBeLessThanOrEqual(bytesMax / 4);
    expect(connect().ask(set(1, '/b', ''))).toBe('');
  });

  it('drops the delayed writes of a closed connection, and sends the others once the limit is removed', () => {
    const { connect, clock, written, setLimits, server } = start({ writesPerSecond: 1 });
    const [a, b] = [connect(), connect()];
    for (const n of [1, 2]) a.ask(set(n, `/a${n}`, ''));
    b.ask(set(1, '/b1', ''));
    a.session.close();
    setLimits({});
    b.ask(set(2, '/b2', ''));
    clock.pass(100);
    expect(written()).toBe('/a1 /b1 /b2');
    expect(server.memory.pools.requests.usedBytes).toBe(0);
  });
});
