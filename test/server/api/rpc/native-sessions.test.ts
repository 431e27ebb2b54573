// Sessions, leases, sequential files and counters in the native protocol.
import { describe, expect, test } from 'vitest';
import { leaseId, limits, must, noLease, utf8 } from '../../../../src/base/index.ts';
import type { TreeLimits } from '../../../../src/core/tree/index.ts';
import type { NativeRequest } from '../../../../src/protocol/native/index.ts';
import { noQuorum } from './support/fake-node.ts';
import { inSession, NativeConversation, request, set } from './support/native.ts';

/** Connects to a cluster whose behaviour version supports sessions. */
function founded(
  bounds: Partial<TreeLimits> = {},
  options: ConstructorParameters<typeof NativeConversation>[0] = {},
): NativeConversation {
  const talk = new NativeConversation(options);
  talk.node.found(2, bounds);
  return talk;
}

const grantOf = (lengthMs: number, window: number) => request('grant', { lengthMs, window });

/** Grants a lease and returns its id. With a window, the lease is a session. */
function grant(talk: NativeConversation, window = 0): number {
  talk.session.handle(grantOf(10_000, window));
  const reply = must(talk.replies.pop(), 'a grant gets a reply');
  if (reply.kind !== 'lease') throw new TypeError(`not granted: ${reply.kind}`);
  return reply.lease;
}

const create = (prefix: string, body = 'x', lease = 0) =>
  request('create', { prefix, body: utf8(body), lease: leaseId(lease) });
const count = (path: string, delta: number, rev = -1) => request('count', { path, delta, rev });
const keepAlive = (leases: number[], renew = true) =>
  request('keepAlive', { leases: leases.map(leaseId), renew });
const filesOf = (lease: number, offset = 0, limit = 100) =>
  request('lease', { lease: leaseId(lease), offset, limit });
const leased = (path: string, lease: number): NativeRequest => ({
  ...set(1, path, 'x'),
  lease: leaseId(lease),
});
const within = (
  request: NativeRequest,
  session: number,
  seq: number,
  acked = 1,
): NativeRequest => ({ ...request, ...inSession(session, seq, acked) });

describe('a request in a session', () => {
  test('passes its numbers to the node unchanged, and zeros without a session', () => {
    const talk = founded();
    talk.node.holdsWrites = true;
    talk.ask(within(set(1, '/a', 'x'), 77, 5, 3));
    talk.ask({ ...set(2, '/a', 'x'), seq: 5, ackedBelow: 3 });
    expect(talk.node.heldWrites.map(([, , inSession]) => inSession)).toEqual([
      { session: 77, seq: 5, ackedBelow: 3 },
      { session: 0, seq: 0, ackedBelow: 0 },
    ]);
  });

  test('is rejected without effect if it reuses the number of a different request', () => {
    const talk = founded();
    const session = grant(talk, 9);
    const others: [NativeRequest, string][] = [
      [set(1, '/a', 'x'), '1 revision 1'],
      [count('/n', 1), '1 counted 1 @2'],
      [grantOf(10_000, 0), '1 lease 9 10000 ms, left 10000'],
    ];
    for (const [i, [request, answer]] of others.entries()) {
      expect(talk.ask(within(request, session, i + 1))).toBe(answer);
      for (const [other] of others) {
        if (other === request) continue;
        expect(talk.ask(within(other, session, i + 1))).toContain('ERR_REQUEST_NUMBER');
        expect(talk.detail).toContain(`request number ${i + 1} for a request other than`);
      }
    }
    expect(talk.node.state.revision).toBe(2);
  });
});

describe('a lease', () => {
  test('can be granted, kept alive, listed and revoked, which deletes its files', () => {
    const talk = founded();
    expect(talk.ask(grantOf(10_000, 0))).toBe('1 lease 2 10000 ms, left 10000');
    expect(talk.ask(leased('/b', 2))).toBe('1 revision 1');
    expect(talk.ask(leased('/a', 2))).toBe('1 revision 2');
    expect(talk.ask(create('/c-', 'x', 2))).toBe('1 created /c-0000000000000003 @3');
    expect(talk.ask(keepAlive([2, 77, 2]))).toBe('1 leases 10000,0,10000');
    expect(talk.node.kept).toEqual([2, 77, 2]);
    expect(talk.ask(filesOf(2))).toBe('1 leaseFiles @3 10000 ms /a,/b,/c-0000000000000003');
    talk.session.handle(request('get', { path: '/a' }));
    expect(talk.replies.at(-1)).toMatchObject({ lease: 2, created: 2, revision: 2 });
    const revoke = request('revoke', { lease: leaseId(2) });
    expect(talk.ask(revoke)).toBe('1 revision 6');
    expect(talk.ask(revoke)).toBe('1 ERR_NO_LEASE rev=6');
    expect(talk.ask(filesOf(2))).toBe('1 ERR_NO_LEASE');
    expect(talk.detail).toContain('Lease 2 does not exist');
    expect(talk.ask(leased('/a', 2))).toBe('1 ERR_NO_LEASE rev=7');
    expect(talk.ask(keepAlive([2]))).toBe('1 leases 0');
  });

  test("is rejected before it is proposed if its length or window exceeds the cluster's limits", () => {
    const bounds = { leaseLengthMsMin: 2000, leaseLengthMsMax: 60_000, sessionWindowMax: 8 };
    const talk = founded(bounds);
    for (const [lengthMs, window, words] of [
      [1999, 0, 'a lease of 1999 ms: the length must be from 2000 to 60000 ms'],
      [60_001, 8, 'a lease of 60001 ms: the length must be from 2000 to 60000 ms'],
      [2 ** 53 - 1, 0, 'the length must be from 2000 to 60000 ms'],
      [0, 0, 'a lease of 0 ms'],
      [2000, 9, 'a window of 9 requests: the limit is 8'],
    ] as const) {
      expect(talk.ask(grantOf(lengthMs, window))).toBe('1 ERR_BAD_ARGUMENT');
      expect(talk.detail).toContain(words);
    }
    expect(talk.node.proposed).toEqual([]);
    expect(talk.ask(grantOf(2000, 8))).toContain('1 lease');
    expect(talk.ask(grantOf(60_000, 0))).toContain('1 lease');
  });

  test('lists its files in pages, in walk order', () => {
    const talk = founded();
    const lease = grant(talk);
    for (const name of ['c', 'a', 'b', 'd']) talk.ask(leased(`/${name}`, lease));
    talk.news();
    expect(talk.ask(filesOf(lease, 0, 3))).toBe('1 leaseFiles @4 10000 ms /a,/b,/c more');
    expect(talk.ask(filesOf(lease, 3, 3))).toBe('1 leaseFiles @4 10000 ms /d');
    expect(talk.ask(filesOf(lease, 4, 3))).toBe('1 leaseFiles @4 10000 ms ');
    expect(talk.ask(filesOf(lease, 2 ** 53 - 1, 3))).toBe('1 leaseFiles @4 10000 ms ');
    expect(talk.ask(filesOf(lease, -1, 3))).toBe('1 ERR_RANGE');
    expect(talk.ask(filesOf(lease, 0, 0))).toBe('1 ERR_BAD_ARGUMENT');
    expect(talk.ask(filesOf(0))).toBe('1 ERR_NO_LEASE');
  });

  test('caps a page of its files at the entry limit', () => {
    const talk = founded();
    const lease = grant(talk);
    for (let i = 0; i < 1001; i++) talk.ask(leased(`/${i}`, lease));
    talk.session.handle(filesOf(lease, 0, 1_000_000));
    const reply = talk.replies.at(-1);
    if (reply?.kind !== 'leaseFiles') throw new TypeError('no files');
    expect(reply.paths.length).toBe(1000);
    expect(reply.more).toBe(true);
  });

  test('keep-alive is rejected entirely if it names too many leases', () => {
    const talk = founded();
    const many = Array.from({ length: limits.keepAliveLeasesMax + 1 }, (_, i) => i + 1);
    expect(talk.ask(keepAlive(many))).toBe('1 ERR_TOO_LARGE');
    expect(talk.detail).toBe('Cannot keep 1025 leases alive at once: the limit is 1024');
    expect(talk.node.kept).toEqual([]);
    expect(talk.ask(keepAlive(many.slice(1)))).toContain('1 leases 0,0');
    // An empty keep-alive succeeds without reaching the node.
    expect(talk.ask(keepAlive([]))).toBe('1 leases ');
  });

  test('cannot be kept alive or listed without a leader', () => {
    const talk = founded();
    talk.node.failsWith = noQuorum;
    expect(talk.ask(keepAlive([2]))).toBe('1 ERR_NO_LEADER');
    expect(talk.ask(filesOf(2))).toBe('1 ERR_NO_LEADER');
    expect(talk.session.client.requests).toBe(0);
  });

  test('has its remaining time rounded down to whole milliseconds', () => {
    const talk = founded();
    talk.node.keepAlive = (_leases, _renew, waiter) => waiter.left([1999.9, -3, 0.2]);
    expect(talk.ask(keepAlive([1, 2, 3]))).toBe('1 leases 1999,0,0');
  });
});

describe('a sequential file', () => {
  test('is named after its prefix and creation revision, in increasing order', () => {
    const talk = founded();
    expect(talk.ask(create('/q/'))).toBe('1 created /q/0000000000000001 @1');
    expect(talk.ask(create('/q/'))).toBe('1 created /q/0000000000000002 @2');
    expect(talk.ask(create('/q/job-'))).toBe('1 created /q/job-0000000000000003 @3');
  });

  test('gets the same name on a retry in the same session', () => {
    const talk = founded();
    const session = grant(talk, 4);
    const first = talk.ask(within(create('/q/'), session, 1));
    talk.ask(set(2, '/other', 'x'));
    expect(talk.ask(within(create('/q/'), session, 1))).toBe(first);
  });

  test.each(['', 'q', 'q/', '//', '/a//', '/ä', '/a b'])(
    'is rejected for the invalid prefix "%s"',
    (prefix) => {
      const talk = founded();
      expect(talk.ask(create(prefix))).toBe('1 ERR_BAD_PATH');
      expect(talk.detail).toContain(`Cannot create "${prefix}"`);
      expect(talk.node.proposed).toEqual([]);
    },
  );

  test('is subject to the path limit, including its digits, and to the value limit', () => {
    const talk = founded({}, { limits: { pathBytesMax: 30, valueBytesMax: 10 } });
    expect(talk.ask(create(`/${'a'.repeat(13)}`))).toContain('1 created');
    expect(talk.ask(create(`/${'a'.repeat(14)}`))).toBe('1 ERR_TOO_LARGE');
    expect(talk.detail).toContain('at most 30 bytes, this one 31');
    expect(talk.ask(create('/a', 'x'.repeat(11)))).toBe('1 ERR_TOO_LARGE');
    expect(talk.detail).toContain('at most 10 bytes, this one 11');
  });
});

describe('a counter', () => {
  test('starts at zero, increments, decrements and honours a revision guard', () => {
    const talk = founded();
    expect(talk.ask(count('/n', 5))).toBe('1 counted 5 @1');
    expect(talk.ask(count('/n', -8))).toBe('1 counted -3 @2');
    expect(talk.ask(count('/n', 3))).toBe('1 counted 0 @3');
    expect(talk.ask(count('/n', 1, 2))).toBe('1 ERR_REV_MISMATCH rev=4');
    expect(talk.ask(count('/n', 1, 3))).toBe('1 counted 1 @5');
    expect(talk.ask(count('/m', 2 ** 53 - 1))).toBe(`1 counted ${2 ** 53 - 1} @6`);
    expect(talk.ask(count('/m', 1))).toBe('1 ERR_BAD_ARGUMENT rev=7');
    talk.node.set('/text', 'many');
    expect(talk.ask(count('/text', 1))).toBe('1 ERR_BAD_ARGUMENT rev=9');
    expect(talk.ask(count('n', 1))).toBe('1 ERR_BAD_PATH');
  });
});

test('requires write permission for changes and read permission for queries', () => {
  const asked: { [needed: string]: NativeRequest[] } = {
    write: [
      create('/q/'),
      count('/n', 1),
      request('transact'),
      grantOf(10_000, 0),
      request('revoke', { lease: noLease }),
      keepAlive([7]),
    ],
    read: [keepAlive([7], false), filesOf(7)],
  };
  const reader = founded({}, { rw: 'w', ro: 'r', secret: 'r' });
  const stranger = founded({}, { rw: 'w', ro: 'r' });
  for (const request of asked['write'] ?? []) {
    expect(reader.ask(request), request.kind).toBe('1 ERR_ACCESS_DENIED');
  }
  for (const request of asked['read'] ?? []) {
    expect(reader.ask(request), request.kind).not.toContain('ERR_ACCESS_DENIED');
    expect(stranger.ask(request), request.kind).toBe('1 ERR_ACCESS_DENIED');
  }
  expect(reader.node.proposed).toEqual([]);
  expect(reader.node.kept).toEqual([]);
});

test('rejects lease, counter and create requests on a diverged node', () => {
  const talk = founded();
  talk.node.diverge();
  for (const request of [
    create('/q/'),
    count('/n', 1),
    grantOf(10_000, 0),
    keepAlive([1]),
    filesOf(1),
  ]) {
    expect(talk.ask(request), request.kind).toBe('1 ERR_CONDEMNED');
  }
});
