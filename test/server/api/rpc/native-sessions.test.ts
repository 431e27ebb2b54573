// Sessions, leases, sequential files and counters in the native protocol.
import { describe, expect, test } from 'vitest';
import { leaseId, limits, must, noLease, utf8 } from '../../../../src/base/index.ts';
import type { TreeLimits } from '../../../../src/core/tree/index.ts';
import type { NativeRequest } from '../../../../src/protocol/native/index.ts';
import { noQuorum } from './support/fake-node.ts';
import { inSession, NativeConversation, request, set } from './support/native.ts';

/** Connects to a cluster whose behaviour version supports sessions. */
function connect(
  bounds: Partial<TreeLimits> = {},
  options: ConstructorParameters<typeof NativeConversation>[0] = {},
): NativeConversation {
  const conversation = new NativeConversation(options);
  conversation.node.found(bounds);
  return conversation;
}

const grantOf = (lengthMs: number, window: number) => request('grant', { lengthMs, window });

/** Grants a lease and returns its id. With a window, the lease is a session. */
function grant(conversation: NativeConversation, window = 0): number {
  conversation.session.handle(grantOf(10_000, window));
  const reply = must(conversation.replies.pop(), 'a grant gets a reply');
  if (reply.kind !== 'lease') throw new TypeError(`not granted: ${reply.kind}`);
  return reply.lease;
}

const create = (prefix: string, body = 'x', lease = 0) =>
  request('create', { prefix, body: utf8(body), lease: leaseId(lease) });
const count = (path: string, delta: number, rev = -1) => request('count', { path, delta, rev });
const keepAlive = (leases: number[], renew = true) =>
  request('keepAlive', { leases: leases.map(leaseId), renew });
const listLeaseFiles = (lease: number, offset = 0, limit = 100) =>
  request('lease', { lease: leaseId(lease), offset, limit });
const leased = (path: string, lease: number): NativeRequest => ({
  ...set(1, path, 'x'),
  lease: leaseId(lease),
});
const withSession = (
  request: NativeRequest,
  session: number,
  seq: number,
  acked = 1,
): NativeRequest => ({ ...request, ...inSession(session, seq, acked) });

describe('a request in a session', () => {
  test('passes its session and request numbers to the node unchanged, and zeros if there is no session', () => {
    const conversation = connect();
    conversation.node.holdsWrites = true;
    conversation.ask(withSession(set(1, '/a', 'x'), 77, 5, 3));
    conversation.ask({ ...set(2, '/a', 'x'), seq: 5, ackedBelow: 3 });
    expect(conversation.node.heldWrites.map(([, , inSession]) => inSession)).toEqual([
      { session: 77, seq: 5, ackedBelow: 3 },
      { session: 0, seq: 0, ackedBelow: 0 },
    ]);
  });

  test('is rejected without effect if it reuses the number of a different request', () => {
    const conversation = connect();
    const session = grant(conversation, 9);
    const others: [NativeRequest, string][] = [
      [set(1, '/a', 'x'), '1 revision 1'],
      [count('/n', 1), '1 counted 1 @2'],
      [grantOf(10_000, 0), '1 lease 9 10000 ms, left 10000'],
    ];
    for (const [i, [request, answer]] of others.entries()) {
      expect(conversation.ask(withSession(request, session, i + 1))).toBe(answer);
      for (const [other] of others) {
        if (other === request) continue;
        expect(conversation.ask(withSession(other, session, i + 1))).toContain(
          'ERR_REQUEST_NUMBER',
        );
        expect(conversation.detail).toContain(`request number ${i + 1} for a request other than`);
      }
    }
    expect(conversation.node.state.revision).toBe(2);
  });
});

describe('a lease', () => {
  test('can be granted, kept alive, listed and revoked, which deletes its files', () => {
    const conversation = connect();
    expect(conversation.ask(grantOf(10_000, 0))).toBe('1 lease 2 10000 ms, left 10000');
    expect(conversation.ask(leased('/b', 2))).toBe('1 revision 1');
    expect(conversation.ask(leased('/a', 2))).toBe('1 revision 2');
    expect(conversation.ask(create('/c-', 'x', 2))).toBe('1 created /c-0000000000000003 @3');
    expect(conversation.ask(keepAlive([2, 77, 2]))).toBe('1 leases 10000,0,10000');
    expect(conversation.node.kept).toEqual([2, 77, 2]);
    expect(conversation.ask(listLeaseFiles(2))).toBe(
      '1 leaseFiles @3 10000 ms /a,/b,/c-0000000000000003',
    );
    conversation.session.handle(request('get', { path: '/a' }));
    expect(conversation.replies.at(-1)).toMatchObject({ lease: 2, created: 2, revision: 2 });
    const revoke = request('revoke', { lease: leaseId(2) });
    expect(conversation.ask(revoke)).toBe('1 revision 6');
    expect(conversation.ask(revoke)).toBe('1 ERR_NO_LEASE rev=6');
    expect(conversation.ask(listLeaseFiles(2))).toBe('1 ERR_NO_LEASE');
    expect(conversation.detail).toContain('Lease 2 does not exist');
    expect(conversation.ask(leased('/a', 2))).toBe('1 ERR_NO_LEASE rev=7');
    expect(conversation.ask(keepAlive([2]))).toBe('1 leases 0');
  });

  test("is rejected before it is proposed if its length or window exceeds the cluster's limits", () => {
    const bounds = { leaseLengthMsMin: 2000, leaseLengthMsMax: 60_000, sessionWindowMax: 8 };
    const conversation = connect(bounds);
    for (const [lengthMs, window, words] of [
      [1999, 0, 'a lease of 1999 ms: the length must be from 2000 to 60000 ms'],
      [60_001, 8, 'a lease of 60001 ms: the length must be from 2000 to 60000 ms'],
      [2 ** 53 - 1, 0, 'the length must be from 2000 to 60000 ms'],
      [0, 0, 'a lease of 0 ms'],
      [2000, 9, 'a window of 9 requests: the limit is 8'],
    ] as const) {
      expect(conversation.ask(grantOf(lengthMs, window))).toBe('1 ERR_BAD_ARGUMENT');
      expect(conversation.detail).toContain(words);
    }
    expect(conversation.node.proposed).toEqual([]);
    expect(conversation.ask(grantOf(2000, 8))).toContain('1 lease');
    expect(conversation.ask(grantOf(60_000, 0))).toContain('1 lease');
  });

  test('lists its files in pages, in walk order', () => {
    const conversation = connect();
    const lease = grant(conversation);
    for (const name of ['c', 'a', 'b', 'd']) conversation.ask(leased(`/${name}`, lease));
    conversation.takeReplies();
    expect(conversation.ask(listLeaseFiles(lease, 0, 3))).toBe(
      '1 leaseFiles @4 10000 ms /a,/b,/c more',
    );
    expect(conversation.ask(listLeaseFiles(lease, 3, 3))).toBe('1 leaseFiles @4 10000 ms /d');
    expect(conversation.ask(listLeaseFiles(lease, 4, 3))).toBe('1 leaseFiles @4 10000 ms ');
    expect(conversation.ask(listLeaseFiles(lease, 2 ** 53 - 1, 3))).toBe(
      '1 leaseFiles @4 10000 ms ',
    );
    expect(conversation.ask(listLeaseFiles(lease, -1, 3))).toBe('1 ERR_RANGE');
    expect(conversation.ask(listLeaseFiles(lease, 0, 0))).toBe('1 ERR_BAD_ARGUMENT');
    expect(conversation.ask(listLeaseFiles(0))).toBe('1 ERR_NO_LEASE');
  });

  test('caps a page of its files at the entry limit', () => {
    const conversation = connect();
    const lease = grant(conversation);
    for (let i = 0; i < 1001; i++) conversation.ask(leased(`/${i}`, lease));
    conversation.session.handle(listLeaseFiles(lease, 0, 1_000_000));
    const reply = conversation.replies.at(-1);
    if (reply?.kind !== 'leaseFiles') throw new TypeError('no files');
    expect(reply.paths.length).toBe(1000);
    expect(reply.more).toBe(true);
  });

  test('keep-alive is rejected entirely if it names too many leases', () => {
    const conversation = connect();
    const many = Array.from({ length: limits.keepAliveLeasesMax + 1 }, (_, i) => i + 1);
    expect(conversation.ask(keepAlive(many))).toBe('1 ERR_TOO_LARGE');
    expect(conversation.detail).toBe('Cannot keep 1025 leases alive at once: the limit is 1024');
    expect(conversation.node.kept).toEqual([]);
    expect(conversation.ask(keepAlive(many.slice(1)))).toContain('1 leases 0,0');
    // An empty keep-alive succeeds without reaching the node.
    expect(conversation.ask(keepAlive([]))).toBe('1 leases ');
  });

  test('cannot be kept alive or listed without a leader', () => {
    const conversation = connect();
    conversation.node.failsWith = noQuorum;
    expect(conversation.ask(keepAlive([2]))).toBe('1 ERR_NO_LEADER');
    expect(conversation.ask(listLeaseFiles(2))).toBe('1 ERR_NO_LEADER');
    expect(conversation.session.client.pendingRequestCount).toBe(0);
  });

  test('has its remaining time rounded down to whole milliseconds', () => {
    const conversation = connect();
    conversation.node.keepAlive = (_leases, _renew, waiter) =>
      waiter.onRemainingMs([1999.9, -3, 0.2]);
    expect(conversation.ask(keepAlive([1, 2, 3]))).toBe('1 leases 1999,0,0');
  });
});

describe('a sequential file', () => {
  test('is named after its prefix and creation revision, in increasing order', () => {
    const conversation = connect();
    expect(conversation.ask(create('/q/'))).toBe('1 created /q/0000000000000001 @1');
    expect(conversation.ask(create('/q/'))).toBe('1 created /q/0000000000000002 @2');
    expect(conversation.ask(create('/q/job-'))).toBe('1 created /q/job-0000000000000003 @3');
  });

  test('gets the same name on a retry in the same session', () => {
    const conversation = connect();
    const session = grant(conversation, 4);
    const first = conversation.ask(withSession(create('/q/'), session, 1));
    conversation.ask(set(2, '/other', 'x'));
    expect(conversation.ask(withSession(create('/q/'), session, 1))).toBe(first);
  });

  test.each(['', 'q', 'q/', '//', '/a//', '/ä', '/a b'])(
    'is rejected for the invalid prefix "%s"',
    (prefix) => {
      const conversation = connect();
      expect(conversation.ask(create(prefix))).toBe('1 ERR_BAD_PATH');
      expect(conversation.detail).toContain(`Cannot create "${prefix}"`);
      expect(conversation.node.proposed).toEqual([]);
    },
  );

  test('is subject to the path limit, including its digits, and to the value limit', () => {
    const conversation = connect({}, { limits: { pathBytesMax: 30, valueBytesMax: 10 } });
    expect(conversation.ask(create(`/${'a'.repeat(13)}`))).toContain('1 created');
    expect(conversation.ask(create(`/${'a'.repeat(14)}`))).toBe('1 ERR_TOO_LARGE');
    expect(conversation.detail).toContain('at most 30 bytes, this one 31');
    expect(conversation.ask(create('/a', 'x'.repeat(11)))).toBe('1 ERR_TOO_LARGE');
    expect(conversation.detail).toContain('at most 10 bytes, this one 11');
  });
});

describe('a counter', () => {
  test('starts at zero, increments, decrements and honours a revision guard', () => {
    const conversation = connect();
    expect(conversation.ask(count('/n', 5))).toBe('1 counted 5 @1');
    expect(conversation.ask(count('/n', -8))).toBe('1 counted -3 @2');
    expect(conversation.ask(count('/n', 3))).toBe('1 counted 0 @3');
    expect(conversation.ask(count('/n', 1, 2))).toBe('1 ERR_REV_MISMATCH rev=4');
    expect(conversation.ask(count('/n', 1, 3))).toBe('1 counted 1 @5');
    expect(conversation.ask(count('/m', 2 ** 53 - 1))).toBe(`1 counted ${2 ** 53 - 1} @6`);
    expect(conversation.ask(count('/m', 1))).toBe('1 ERR_BAD_ARGUMENT rev=7');
    conversation.node.set('/text', 'many');
    expect(conversation.ask(count('/text', 1))).toBe('1 ERR_BAD_ARGUMENT rev=9');
    expect(conversation.ask(count('n', 1))).toBe('1 ERR_BAD_PATH');
  });
});

test('requires write permission for changes and read permission for queries', () => {
  const requestsByPermission: { [needed: string]: NativeRequest[] } = {
    write: [
      create('/q/'),
      count('/n', 1),
      request('transact'),
      grantOf(10_000, 0),
      request('revoke', { lease: noLease }),
      keepAlive([7]),
    ],
    read: [keepAlive([7], false), listLeaseFiles(7)],
  };
  const reader = connect({}, { rw: 'w', ro: 'r', secret: 'r' });
  const anonymous = connect({}, { rw: 'w', ro: 'r' });
  for (const request of requestsByPermission['write'] ?? []) {
    expect(reader.ask(request), request.kind).toBe('1 ERR_ACCESS_DENIED');
  }
  for (const request of requestsByPermission['read'] ?? []) {
    expect(reader.ask(request), request.kind).not.toContain('ERR_ACCESS_DENIED');
    expect(anonymous.ask(request), request.kind).toBe('1 ERR_ACCESS_DENIED');
  }
  expect(reader.node.proposed).toEqual([]);
  expect(reader.node.kept).toEqual([]);
});

test('rejects lease, counter and create requests on a diverged node', () => {
  const conversation = connect();
  conversation.node.diverge();
  for (const request of [
    create('/q/'),
    count('/n', 1),
    grantOf(10_000, 0),
    keepAlive([1]),
    listLeaseFiles(1),
  ]) {
    expect(conversation.ask(request), request.kind).toBe('1 ERR_CONDEMNED');
  }
});
