import { expect, test } from 'vitest';
import { ClusterError, logIndex } from '../../../../src/base/index.ts';
import type { NativeRequest } from '../../../../src/protocol/native/index.ts';
import { nativeProtocol } from '../../../../src/protocol/native/index.ts';
import { noQuorum, otherId } from './support/fake-node.ts';
import { del, NativeConversation, nop, request, set } from './support/native.ts';

function fixture(): NativeConversation {
  const conversation = new NativeConversation();
  conversation.node.set('/a', 'one'); // 1
  conversation.node.set('/d/x', 'ex'); // 2
  conversation.node.set('/d/y', 'why'); // 3
  return conversation;
}

const rows: readonly (readonly [NativeRequest, string])[] = [
  [request('get', { path: '/a' }), '1 value @3 rev=1 "one"'],
  [request('get', { path: '/none' }), '1 value @3 rev=0 ""'],
  [request('get', { path: '' }), '1 value @3 rev=0 ""'],
  [request('get', { path: '/d' }), '1 ERR_IS_DIRECTORY'],
  [request('get', { path: '/d', rev: 1 }), '1 value @1 rev=0 ""'],
  [request('get', { path: '/a', rev: 4 }), 'nothing'],
  [request('stat', { path: '/a' }), '1 stat @3 file rev=1 count=3'],
  [request('stat', { path: '/d', rev: 2 }), '1 stat @2 directory rev=0 count=1'],
  [request('stat', { path: '?' }), '1 stat @3 missing rev=0 count=0'],
  [request('list', { path: '/' }), '1 names @3 a,d'],
  [request('list', { path: '/d', limit: 1 }), '1 names @3 x more'],
  [request('list', { path: '/d', offset: 1, limit: 1 }), '1 names @3 y'],
  [request('list', { path: '/d', offset: 2, limit: 1 }), '1 names @3 '],
  [request('list', { path: '/d', offset: 99, limit: 1 }), '1 names @3 '],
  [request('list', { path: '/d', offset: -1, limit: 1 }), '1 ERR_RANGE'],
  [request('list', { path: '/d', limit: 0 }), '1 ERR_BAD_ARGUMENT'],
  [request('list', { path: '/a', limit: 1 }), '1 ERR_NOT_DIRECTORY'],
  [request('list', { path: '/no', limit: 1 }), '1 ERR_NO_ENTRY'],
  [request('walk', { glob: '/**', limit: 2 }), '1 files @3 /a@1,/d/x@2 more'],
  [request('walk', { glob: '/**', offset: 2, limit: 2 }), '1 files @3 /d/y@3'],
  [request('walk', { glob: '/z*', limit: 2 }), '1 files @3 '],
  [request('walk', { glob: '/a b', limit: 2 }), '1 ERR_BAD_GLOB'],
  [request('walk', { glob: '/a', offset: -1, limit: 2 }), '1 ERR_RANGE'],
  [set(1, '/n', 'v', 0), '1 revision 4'],
  [set(1, '/a', 'v', 0), '1 ERR_REV_MISMATCH rev=4'],
  [set(1, 'n', 'v', 0), '1 ERR_BAD_PATH'],
  [set(1, '/a/b', 'v'), '1 ERR_NOT_DIRECTORY rev=4'],
  [del(1, '/a'), '1 revision 4'],
  [del(1, '/a b'), '1 ERR_BAD_PATH'],
  [nop(1), '1 revision 4'],
  [request('rev'), '1 revision 3'],
  [request('self'), '1 self AAAABBBBCCCCDDDD'],
  [request('ping'), '1 pong'],
  [request('status'), '1 status leader @3'],
  [request('members'), '1 members 127.0.0.1:8046,127.0.0.1:8047'],
  [request('wait', { glob: '/d/*', rev: 1 }), '1 event set /d/x@2'],
  [request('wait', { glob: '/d/*', rev: 4 }), 'nothing'],
  [request('wait', { glob: 'd', rev: 4 }), '1 ERR_BAD_GLOB'],
  [request('unknown', { verb: 77 }), '1 ERR_UNKNOWN_VERB'],
  [request('credit', { more: 7 }), 'nothing'],
  [request('cancel'), 'nothing'],
];

test('returns the expected reply for each kind of request', () => {
  for (const [request, expected] of rows) {
    const requestJson = JSON.stringify(request);
    expect(`${requestJson} ${fixture().ask(request)}`).toBe(`${requestJson} ${expected}`);
  }
});

test('pushes the member list with tag 0 when the membership changes', () => {
  const conversation = fixture();
  const before = conversation.answers.length;
  conversation.node.tellMembers();
  expect(conversation.answers.slice(before)).toEqual(['0 members 127.0.0.1:8046,127.0.0.1:8047']);
  // A diverged node pushes nothing, and neither does a closed session.
  conversation.node.diverge();
  conversation.node.tellMembers();
  conversation.node.isDiverged = false;
  conversation.session.close();
  conversation.node.tellMembers();
  expect(conversation.answers).toHaveLength(before + 1);
  expect(conversation.node.membersListeners.size).toBe(0);
});

test('returns the applied membership after a read barrier', () => {
  const conversation = new NativeConversation();
  conversation.node.holdsReads = true;
  // The log has a different, uncommitted membership.
  conversation.node.logMembers = ['127.0.0.1:8046'];
  expect(conversation.ask(request('members'))).toBe('nothing');
  conversation.node.releaseReads();
  expect(conversation.answers).toEqual(['1 members 127.0.0.1:8046,127.0.0.1:8047']);
  // Without a quorum the list may be stale, and could wrongly tell a node that it was removed.
  conversation.session.handle(request('members', { tag: 2 }));
  conversation.node.failReads(noQuorum);
  expect(conversation.answers.slice(1)).toEqual(['2 ERR_NO_LEADER']);
});

test('caps a page at the entry limit regardless of the requested limit', () => {
  const conversation = new NativeConversation();
  for (let i = 0; i < 1001; i++) conversation.node.set(`/n/${i}`, '');
  const page = { after: null, tag: 1, offset: 0, limit: 1_000_000, rev: null, least: null };
  conversation.session.handle({ kind: 'list', path: '/n', ...page });
  conversation.session.handle({ kind: 'walk', glob: '/n/*', ...page });
  for (const reply of conversation.replies) {
    const entries =
      reply.kind === 'names' ? reply.names : reply.kind === 'files' ? reply.files : [];
    expect(entries.length).toBe(1000);
    expect(reply).toMatchObject({ more: true });
  }
});

test('limits a page of large files by bytes, with at least one file', () => {
  const conversation = new NativeConversation();
  for (let i = 0; i < 4; i++) conversation.node.set(`/big/${i}`, 'x'.repeat(200_000));
  const page = { after: null, tag: 1, offset: 0, limit: 9, rev: null, least: null };
  expect(conversation.ask({ kind: 'walk', glob: '/big/*', ...page })).toBe(
    '1 files @4 /big/0@1,/big/1@2 more',
  );
});

test('fails reads of the latest state without a quorum, and reports the effect of a failed write', () => {
  const conversation = fixture();
  conversation.node.failsWith = noQuorum;
  expect(conversation.ask(request('rev'))).toBe('1 ERR_NO_LEADER');
  expect(conversation.ask(request('get', { path: '/a' }))).toBe('1 ERR_NO_LEADER');
  expect(conversation.ask(request('get', { path: '/a', rev: 1 }))).toBe('1 value @1 rev=1 "one"');
  conversation.node.failsWith = new ClusterError('ERR_OUTCOME_UNKNOWN', 'No answer in time');
  expect(conversation.ask(set(1, '/a', 'x'))).toBe('1 ERR_OUTCOME_UNKNOWN effect=unknown');
});

test('reports the oldest revision when a read is compacted', () => {
  const conversation = fixture();
  conversation.node.forget(3);
  expect(conversation.ask(request('get', { path: '/a', rev: 2 }))).toBe('1 ERR_COMPACTED oldest=3');
  expect(conversation.ask(request('wait', { glob: '/a', rev: 2 }))).toBe(
    '1 ERR_COMPACTED oldest=3',
  );
});

test('checks permissions for reads, writes and membership changes', () => {
  const conversation = new NativeConversation({ rw: 'w', ro: 'r', secret: 'r' });
  expect(conversation.ask(request('get', { path: '/a' }))).toBe('1 value @0 rev=0 ""');
  expect(conversation.ask(set(1, '/a', 'x'))).toBe('1 ERR_ACCESS_DENIED');
  expect(conversation.ask(joining())).toBe('1 ERR_ACCESS_DENIED');
  const anonymous = new NativeConversation({ rw: 'w', ro: 'r' });
  expect(anonymous.ask(request('get', { path: '/a' }))).toBe('1 ERR_ACCESS_DENIED');
  expect(anonymous.ask(request('watch', { glob: '/**', credits: 1 }))).toBe('1 ERR_ACCESS_DENIED');
  expect(anonymous.ask(request('rev'))).toBe('1 revision 0');
});

test('checks the version, cluster name and secret of a hello and reports the reason for a rejection', () => {
  const { server } = new NativeConversation({ rw: 'w', ro: '' });
  const hello = { version: nativeProtocol.newest, clusterName: 'test', secret: 'w', client: 'x' };
  const sink = { sendReply: () => {}, hasCapacity: () => true };
  const sendHello = (changed: object) =>
    server.openNativeSession({ ...hello, ...changed }, sink, () => {}).hello;
  expect(sendHello({})).toMatchObject({
    kind: 'welcome',
    version: 19,
    leaderAddress: '127.0.0.1:8046',
  });
  expect(sendHello({ clusterName: null })).toMatchObject({
    kind: 'welcome',
    version: 19,
  });
  // The lower of the two versions is used.
  expect([18, 19, 20].map((version) => sendHello({ version }).version)).toEqual([18, 19, 19]);
  expect(sendHello({ clusterName: 'other' })).toMatchObject({
    kind: 'refused',
    code: 'ERR_WRONG_CLUSTER',
    detail: 'This is cluster "test", not "other"',
  });
  expect(sendHello({ secret: 'x' })).toMatchObject({ kind: 'refused', code: 'ERR_ACCESS_DENIED' });
  expect(sendHello({ secret: '' })).toMatchObject({ kind: 'welcome' });
  expect(sendHello({ version: 17 })).toMatchObject({
    kind: 'refused',
    code: 'ERR_BAD_FRAME',
    detail: expect.stringMatching(/too old.*upgrade it to 0\.11\.0 first/),
  });
});

type Join = Extract<NativeRequest, { kind: 'join' }>;
const joining = (changed: Partial<Join> = {}): Join =>
  request('join', {
    nodeId: otherId,
    address: '127.0.0.1:8047',
    clusterName: 'test',
    lineage: null,
    membershipIndexSeen: null,
    ...changed,
  });

/** Waits for pending promises to settle. */
const settled = () => new Promise((resolve) => setImmediate(resolve));

test('adds a joining node and responds with the member list', async () => {
  const conversation = fixture();
  conversation.ask(joining());
  expect(conversation.session.client.pendingRequestCount).toBe(1);
  await settled();
  expect(conversation.answers).toEqual(['1 members 127.0.0.1:8046,127.0.0.1:8047']);
  expect(conversation.node.changes).toEqual([
    { change: { kind: 'add', id: otherId, address: '127.0.0.1:8047' }, at: null },
  ]);
  expect(conversation.session.client.pendingRequestCount).toBe(0);
});

test('rejects a join for another cluster, with a stale membership, or on a follower', async () => {
  const conversation = fixture();
  const otherLineage = {
    ...conversation.node.status().lineage,
    epoch: 2,
    epochId: 'x',
  } as Join['lineage'];
  const cases: readonly (readonly [Partial<Join>, string])[] = [
    [{ clusterName: 'prod' }, '1 ERR_WRONG_CLUSTER'],
    [{ lineage: otherLineage }, '1 ERR_WRONG_CLUSTER'],
    [{ membershipIndexSeen: logIndex(9) }, '1 ERR_MEMBERSHIP_REFUSED'],
  ];
  for (const [changed, expected] of cases) {
    conversation.session.handle(joining(changed));
    await settled();
    expect(conversation.takeReplies()).toEqual([expected]);
  }
  conversation.node.isLeading = false;
  conversation.node.leader = otherId;
  conversation.session.handle(joining());
  conversation.session.handle({
    kind: 'change',
    tag: 2,
    change: { kind: 'promote', id: otherId },
    ifMembershipAt: null,
  });
  await settled();
  expect(conversation.takeReplies()).toEqual([
    '1 ERR_NOT_LEADER leader=127.0.0.1:8047',
    '2 ERR_NOT_LEADER leader=127.0.0.1:8047',
  ]);
  expect(conversation.node.changes).toEqual([]);
});

test('makes a join conditional on the membership it saw, and reports failures unless the session is closed', async () => {
  const conversation = fixture();
  conversation.session.handle(joining({ membershipIndexSeen: logIndex(1) }));
  await settled();
  expect(conversation.node.changes[0]?.at).toEqual({ index: 1, term: 1 });
  conversation.takeReplies();
  conversation.node.changeFails = new ClusterError('ERR_OUTCOME_UNKNOWN', 'No answer in time');
  conversation.session.handle({
    kind: 'change',
    tag: 2,
    change: { kind: 'remove', id: otherId },
    ifMembershipAt: null,
  });
  await settled();
  expect(conversation.takeReplies()).toEqual(['2 ERR_OUTCOME_UNKNOWN effect=unknown']);
  conversation.session.handle(joining());
  conversation.session.close();
  await settled();
  expect(conversation.takeReplies()).toEqual([]);
});
