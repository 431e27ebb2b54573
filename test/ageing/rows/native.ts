// The native protocol through the library, whose own heap is measured too, and the legacy protocol.
import assert from 'node:assert/strict';
import { count, del, get, put } from '../../../src/client/connect/index.ts';
import {
  encodeClientHello,
  encodeRequests,
  nativeProtocol,
} from '../../../src/protocol/native/index.ts';
import { eventually } from '../../support/until.ts';
import { connectTo } from '../support/rig.ts';
import type { Row } from '../support/run-row.ts';

const anything = { '~standard': { validate: (value) => ({ value }) } };
const hourMs = 3_600_000;

/** `run` gets a client, a new path, the rig and the visitor. */
const row = (native, run, more = {}): Row => ({
  covers: { native },
  run: async (visitor, name, rig) => run(await visitor.native(), `/app/${name}`, rig, visitor),
  ...more,
});
const shorten = (path) => path.slice(-50);

async function openRaw(visitor, client) {
  const socket = await visitor.openWebSocket('listen', '/client');
  const version = nativeProtocol.newest;
  socket.send(encodeClientHello({ version, clusterName: null, secret: visitor.secret, client }));
  await socket.receive();
  return socket;
}

/** Returns the next item that matches, from an iterator that lasts as long as the visitor. */
async function findNext(visitor, key, open, matches) {
  const items = await visitor.keep(
    key,
    async () => (await open())[Symbol.asyncIterator](),
    (one) => one.return(),
  );
  while (!matches((await items.next()).value));
}

export const nativeRows: Record<string, Row> = {
  'create and delete a file': row('set delete', async (client, path) => {
    await client.set(`${path}/file`, 'value');
    await client.delete(`${path}/file`);
  }),
  'write and read a large value': row('get stat', async (client, path) => {
    await client.set(path, new Uint8Array(5000));
    await Promise.all([
      client.get(path),
      client.stat(path),
      client.get(`${path}-absent`, { local: true }),
    ]);
    await client.delete(path);
  }),
  'write in other ways': row('create count transact deleteTree nop', async (client, path) => {
    client.admin.beginChange({ purpose: { message: shorten(path) } });
    await Promise.all([
      client.createNumbered(`${path}/queue/`, ''),
      client.count(`${path}/${'deep/'.repeat(20)}counter`, 1),
      client.transact({ ifTrue: [put(`${path}/a`, ''), get(`${path}/a`), count(`${path}/b`, 1)] }),
      client.nop(),
    ]);
    await client.deleteTree(path);
  }),
  'send requests that fail': row('', (client, path) =>
    Promise.all([
      assert.rejects(client.set(`/hidden${path}`, ''), { code: 'ERR_ACCESS_DENIED' }),
      assert.rejects(client.set(path, '', { lease: 1 }), { code: /ERR_(NO_LEASE|ACCESS_DENIED)/ }),
      assert.rejects(client.list(path).toArray(), { code: 'ERR_NO_ENTRY' }),
    ]),
  ),
  'list a directory': row('list walk usage', async (client, path) => {
    await client.set(`${path}/a`, '');
    await Promise.all([
      client.list(path).toArray(),
      client.walk(`${path}/*`).toArray(),
      client.admin.usage(path, 1),
    ]);
    await client.delete(`${path}/a`);
  }),
  'read the past': row('history rev', async (client, path) => {
    const revision = await client.set(path, '');
    await client.delete(path);
    await Promise.all([
      client.get(path, { revision }),
      client.wait(path, revision),
      client.admin.history({ glob: path, unit: 'revision', after: revision, includesBodies: true }),
      client.revision(),
    ]);
  }),
  'start and end a watch': row('watch cancel', async (client, path) => {
    const from = await client.set(path, '');
    await client.delete(path);
    for await (const _ of client.watch(`${path}*`, { from })) break;
    for await (const _ of client.follow(`${path}/**`)) break;
  }),
  'follow a directory for a long time': row(
    'credit',
    async (client, path, _, visitor) => {
      const file = `/app/followed${path}`;
      await client.set(file, '');
      await findNext(
        visitor,
        'follow',
        () => client.follow('/app/followed/**'),
        (files) => files.has(file),
      );
      await client.delete(file);
    },
    { lanes: 1 },
  ),
  'use one signal for all calls': row('', async (client, path, _, visitor) => {
    const { signal } = visitor.keep(
      'signal',
      () => new AbortController(),
      (one) => one.abort(),
    );
    await client.get(path, { signal });
    for await (const _ of client.follow(path, { signal })) break;
    await client.withLock(path, async () => {}, { signal });
    await assert.rejects(client.wait(path, client.floor + 1e6, { signal: AbortSignal.timeout(1) }));
  }),
  'grant and revoke a lease': row('grant revoke keepAlive lease', async (client, path) => {
    const lease = await client.grant(hourMs);
    await Promise.all([
      client.set(path, '', { lease }),
      client.renew(lease.id),
      client.lease(lease.id),
    ]);
    await lease.release();
  }),
  'change the files of one lease': row('', async (client, path, _, visitor) => {
    const lease = await visitor.keep(
      'lease',
      () => client.grant(hourMs),
      (one) => one.release(),
    );
    await client.transact({ ifTrue: [put(path, '', { lease }), del(path)] });
  }),
  'let files and counters expire': row(
    'expiringCount',
    async (client, path, _, visitor) => {
      await client.set(`/app/expiring${path}/file`, '', { ttl: '1s' });
      await client.countInWindow(`/app/expiring${path}/window`, 1, { ttl: '1s' });
      // Only the library of 0.11.0 sends this request, to a cluster below behaviour version 9.
      const socket = await visitor.keep(
        'raw',
        () => openRaw(visitor, 'raw'),
        (one) => one.close(),
      );
      const count = { path: `/app/expiring${path}/leased`, delta: 1, rev: -1, lengthMs: 1000 };
      socket.send(
        encodeRequests([
          { kind: 'expiringCount', tag: 1, ...count, session: 0, seq: 0, ackedBelow: 0 },
        ]),
      );
      await socket.receive();
    },
    {
      settle: (rig) =>
        eventually(async () =>
          assert.deepEqual(await rig.operator.walk('/app/expiring/**').toArray(), []),
        ),
    },
  ),
  'take locks and lead': row('enqueue', async (client, path) => {
    await Promise.all(
      [path, '/app/contended'].map((lock) => client.withLock(lock, async () => {})),
    );
    const leadership = await client.campaign(path, 'first');
    await leadership.proclaim('second');
    await leadership.resign();
  }),
  'join and leave a shared job': row('transact', async (client) => {
    const stop = new AbortController();
    await client.share('/app/job', 1, () => stop.abort(), { signal: stop.signal });
  }),
  'take keys': row('keys', (client) =>
    Promise.all(['number', 'short'].map((form) => client.keys(form, { form }).take(100))),
  ),
  'open and close a configuration': row(
    'followConfig reportConfig surveyConfig',
    async (client, path) => {
      const revision = await client.set(`${path}.json`, '{}');
      const config = await client.config(`${path}.json`, anything, { onError: () => {} });
      const files = [{ path: `${path}.json`, body: Buffer.from('{"a":1}') }];
      await client.admin.surveyConfig({ files, isOffer: true, revision, waitMs: 1000 });
      config.close();
      await client.delete(`${path}.json`);
    },
  ),
  'follow a configuration for a long time': row('', async (client, path, _, visitor) => {
    const revision = await client.set('/app/config.yaml', `"${path}": 1`);
    const config = await visitor.keep(
      'config',
      () => client.config('/app/config.yaml', anything),
      (one) => one.close(),
    );
    await config.waitForRevision(revision);
  }),
  'register and find services': row('', async (client, path, _, visitor) => {
    const name = shorten(path);
    await visitor.keep(
      'service',
      () => client.service('lasting'),
      (one) => one.close(),
    );
    // A closed client is retained until the lease of its last registration would have expired.
    const instance = { address: '127.0.0.1:1', id: name, lengthMs: 2000 };
    const registrations = await Promise.all(
      [name, 'lasting'].map((service) => client.register(service, instance)),
    );
    (await client.service(name)).close();
    await Promise.all(registrations.map((one) => one.close()));
  }),
  'inspect a node': row(
    'self status members health home logLevel connections leaseList lostValues barrier finishUpgrade disconnect',
    ({ admin, self }, path) =>
      Promise.all([
        ...[
          'status',
          'members',
          'health',
          'home',
          'connections',
          'leases',
          'barrier',
          'finishUpgrade',
        ].map((call) => admin[call]()),
        self(),
        admin.logLevel(null),
        admin.lostValues({ recheck: 'none', from: 0 }),
        admin.disconnect(shorten(path)),
      ]),
    { isOperator: true, node: 'leader' },
  ),
  'add and remove an account and a quota': row(
    'quotas disconnectAccount',
    async (operator, path, rig) => {
      const name = shorten(path);
      const secret = await rig.addAccount(name, {
        connections: 5,
        leases: 5,
        writesPerSecond: 1000,
      });
      await operator.setJson(`/ctl/quota/app/${name}/.quota`, { files: 1 });
      const client = await connectTo(rig.nodes.follower.listen, secret);
      // A write would enter the cache of authors, which takes 4,096 accounts to fill.
      await client.get(`/app/${name}/file`);
      await Promise.all([operator.admin.quotas(), client.close()]);
      const files = [`/ctl/access/${name}`, `/ctl/seen/${name}`];
      await operator.transact({ ifTrue: files.map((file) => del(file)) });
      await operator.delete(`/ctl/quota/app/${name}/.quota`);
      await operator.admin.disconnectAccount(name);
    },
    { isOperator: true },
  ),
  'read the log and the state': row(
    'entries state',
    async ({ admin }) => {
      const [{ lineage }, { appliedIndex: index, term }] = await Promise.all([
        admin.members(),
        admin.status(),
      ]);
      await admin.entries({ epochId: lineage.epochId, index, term }, { waitMs: 1 });
      for await (const _ of (await admin.state()).pieces);
    },
    { isOperator: true, lanes: 1, count: 100 },
  ),
  'add and remove a member': row(
    'join change',
    async ({ admin }, path) => {
      const digits = path.slice(-8);
      const nodeId = digits.replace(/\d/g, (digit) => 'ABCDEFGHIJ'[digit]).repeat(2);
      const address = `127.3.${(digits >> 7) % 256}.${1 + (digits % 128)}:1`;
      await eventually(() =>
        admin.join({ nodeId, address, clusterName: 'ageing', lineage: null, seenAt: null }),
      );
      await eventually(() => admin.changeMembership({ kind: 'remove', id: nodeId }, null));
    },
    {
      isOperator: true,
      node: 'leader',
      lanes: 1,
      count: 100,
    },
  ),
  'transfer the leadership and back': row(
    'transfer',
    async ({ admin }, _, rig) => {
      await eventually(() => rig.operator.admin.transferLeadership(null));
      await eventually(() => admin.transferLeadership(null));
    },
    { isOperator: true, lanes: 1, count: 100 },
  ),
  'ping, and drop the connection with open requests': {
    covers: { native: 'ping wait' },
    modes: ['new connections'],
    run: async (visitor, name) => {
      const socket = await openRaw(visitor, shorten(name));
      const [path, rev] = [`/app/${name}`, 2 ** 40];
      socket.send(
        encodeRequests([
          { kind: 'wait', tag: 1, glob: path, rev },
          { kind: 'watch', tag: 2, glob: `${path}/**`, from: rev, credits: 1, previous: false },
          { kind: 'get', tag: 3, path, rev, least: null },
          { kind: 'ping', tag: 4 },
        ]),
      );
      await socket.receive();
      socket.close();
    },
  },
  'use the legacy protocol': {
    covers: { legacy: 'ACCESS SET GET STAT GETDIR WALK WAIT DEL REV SELF NOP' },
    run: async (visitor, name) => {
      const path = `/app/${name}/file`;
      await visitor.keep(
        'access',
        () => visitor.legacy('ACCESS', { value: Buffer.from(visitor.secret) }),
        () => {},
      );
      const { rev } = await visitor.legacy('SET', { path, rev: -1 });
      await visitor.legacy('DEL', { path, rev });
      await visitor.legacy('GETDIR', { path: `/app/${name}`, rev, offset: 0 });
      for (const verb of ['GET', 'STAT', 'WALK', 'WAIT', 'REV', 'SELF', 'NOP'])
        await visitor.legacy(verb, { path, rev, offset: 0 });
    },
  },
};
