// One test per clause of the Raft paper ("In Search of an Understandable Consensus Algorithm",
// 2014) and dissertation ("Consensus: Bridging Theory and Practice"). The tests follow the order of
// the paper, so that omissions are easy to spot.
import { describe, expect, test } from 'vitest';
import { clusterTime, isJoint, logIndex, term, utf8 } from '../../../src/base/index.ts';
import type { Entry, Message, VoteAnswer } from '../../../src/core/raft/index.ts';
import { at, createMembership, createSnapshotMeta, id } from './support/cluster.ts';
import {
  allSent,
  append,
  appendReply,
  Core,
  createEntries,
  heartbeat,
  heartbeatReply,
  ofKind,
  voteRequest,
  zeroPosition,
} from './support/core.ts';

describe('5.1 terms', () => {
  test('a server that sees a later term persists it and becomes a follower', () => {
    const core = new Core();
    core.lead();
    core.receive(2, append(9, zeroPosition));
    expect(core.view).toMatchObject({ role: 'follower', term: 9, leader: '2' });
    expect(core.take().persist?.hardState).toEqual({ term: 9, votedFor: null });
  });

  test.each([
    { asked: append(2, zeroPosition), answer: 'appendReply' },
    { asked: heartbeat(2), answer: 'heartbeatReply' },
    { asked: voteRequest('voteRequest', 2, at(9, 2)), answer: 'voteReply' },
    { asked: voteRequest('preVoteRequest', 2, at(9, 2)), answer: 'preVoteReply' },
  ] as const)(
    'replies to a stale $asked.kind with the current term and changes nothing',
    ({ asked, answer }) => {
      const core = new Core({ term: 5 });
      core.receive(2, asked);
      expect(core.view).toMatchObject({ term: 5, leader: null });
      const output = core.take();
      expect(output.persist).toBeNull();
      expect(ofKind(allSent(output), answer)).toMatchObject([{ to: '2', term: 5 }]);
    },
  );

  test('a leader steps down when a heartbeat reply has a later term', () => {
    const core = new Core();
    core.lead();
    core.receive(2, heartbeatReply(7));
    expect(core.view).toMatchObject({ role: 'follower', term: 7, leader: null });
  });

  test('a reply from a non-member never raises the term', () => {
    const core = new Core();
    core.lead();
    for (const kind of ['appendReply', 'heartbeatReply'] as const) {
      core.receive(9, kind === 'appendReply' ? appendReply(8, 0) : heartbeatReply(8));
    }
    core.receive(9, { kind: 'voteReply', term: term(8), granted: false, doubt: null });
    core.receive(9, { kind: 'preVoteReply', term: term(8), granted: false, doubt: null });
    expect(core.view).toMatchObject({ role: 'leader', term: 1 });
  });
});

describe('5.2 leader election', () => {
  test('casts one vote per term and persists it before replying', () => {
    // The term is already durable, so only the vote needs saving.
    const core = new Core({ term: 1 });
    core.receive(2, voteRequest('voteRequest', 1, zeroPosition));
    core.receive(3, voteRequest('voteRequest', 1, zeroPosition));
    core.receive(2, voteRequest('voteRequest', 1, zeroPosition));
    const output = core.take();
    expect(output.persist?.hardState).toEqual({ term: 1, votedFor: '2' });
    expect(ofKind(output.sendNow, 'voteReply')).toEqual([]);
    expect(
      ofKind(output.sendAfterPersist, 'voteReply').map(({ to, granted }) => [to, granted]),
    ).toEqual(
      expect.arrayContaining([
        ['2', true],
        ['2', true],
        ['3', false],
      ]),
    );
  });

  test('a vote survives a restart', () => {
    const core = new Core({ term: 1, votedFor: 2 });
    core.receive(3, voteRequest('voteRequest', 1, zeroPosition));
    expect(ofKind(allSent(core.take()), 'voteReply')).toMatchObject([{ to: '3', granted: false }]);
  });

  test('a candidate persists its vote before counting it or sending vote requests', () => {
    const core = new Core({ voters: [1, 2] });
    for (let i = 0; core.view.role === 'follower' && i < 200; i++) core.tick(1);
    core.take();
    core.receive(2, { kind: 'preVoteReply', term: term(1), granted: true, doubt: null });
    const output = core.take();
    expect(output.persist?.hardState).toEqual({ term: 1, votedFor: '1' });
    expect(ofKind(output.sendNow, 'voteRequest')).toEqual([]);
    expect(ofKind(output.sendAfterPersist, 'voteRequest')).toMatchObject([{ to: '2', term: 1 }]);
    core.receive(2, { kind: 'voteReply', term: term(1), granted: true, doubt: null });
    expect(core.view.role).toBe('candidate');
    core.persisted(output);
    expect(core.view.role).toBe('leader');
  });

  test('a sole voter becomes leader as soon as its vote is durable', () => {
    const core = new Core({ voters: [1] });
    core.tick(1);
    expect(core.view).toMatchObject({ role: 'candidate', term: 1 });
    core.iterate();
    expect(core.view.role).toBe('leader');
  });

  test('ignores votes from non-voters and from other terms', () => {
    const core = new Core({ learners: [4] });
    for (let i = 0; core.view.role === 'follower' && i < 200; i++) core.tick(1);
    core.iterate();
    core.receive(4, { kind: 'preVoteReply', term: term(1), granted: true, doubt: null });
    expect(core.view.role).toBe('preCandidate');
    core.receive(2, { kind: 'preVoteReply', term: term(1), granted: true, doubt: null });
    core.iterate();
    core.receive(4, { kind: 'voteReply', term: term(1), granted: true, doubt: null });
    core.receive(9, { kind: 'voteReply', term: term(1), granted: true, doubt: null });
    expect(core.view.role).toBe('candidate');
    core.receive(3, { kind: 'voteReply', term: term(1), granted: true, doubt: null });
    expect(core.view.role).toBe('leader');
  });

  test('a candidate becomes a follower on hearing from the leader of its term', () => {
    const core = new Core({ term: 3 });
    for (let i = 0; core.view.role === 'follower' && i < 200; i++) core.tick(1);
    core.iterate();
    core.receive(2, { kind: 'preVoteReply', term: term(4), granted: true, doubt: null });
    core.iterate();
    core.receive(3, heartbeat(4));
    expect(core.view).toMatchObject({ role: 'follower', term: 4, leader: '3' });
  });
});

describe('5.3 log replication', () => {
  test('rejects an append whose previous entry is missing, and hints where to retry', () => {
    const core = new Core({ terms: [1, 1, 2] });
    core.receive(2, append(5, at(3, 4), [5]));
    core.receive(2, append(5, at(7, 5), [5]));
    const refusals = ofKind(allSent(core.take()), 'appendRefusal');
    expect(refusals).toMatchObject([
      { previous: 3, hint: { index: 3, term: 2 } },
      { previous: 7, hint: { index: 3, term: 2 } },
    ]);
    expect(core.view.lastPosition).toEqual(at(3, 2));
  });

  test('deletes a conflicting entry and all that follow it', () => {
    const core = new Core({ terms: [1, 2, 2, 2] });
    core.receive(2, append(3, at(1, 1), [3]));
    const output = core.take();
    expect(output.persist).toMatchObject({ truncateFrom: 2, lastPosition: { index: 2, term: 3 } });
    expect(core.view.lastPosition).toEqual(at(2, 3));
  });

  test('a stale append does not truncate the log', () => {
    const core = new Core({ terms: [1, 1, 1, 1] });
    core.receive(2, append(1, at(1, 1), [1]));
    const output = core.take();
    expect(output.persist).toBeNull();
    expect(core.view.lastPosition).toEqual(at(4, 1));
    expect(ofKind(output.sendAfterPersist, 'appendReply')).toMatchObject([{ matched: 2 }]);
  });

  test('commits no further than the last entry verified by the append', () => {
    const core = new Core({ terms: [1, 1, 1] });
    core.receive(2, append(2, at(1, 1), [], 3));
    expect(core.view.commitIndex).toBe(1);
    core.receive(2, heartbeat(2, 2));
    expect(core.view.commitIndex).toBe(2);
  });

  test('sends one acknowledgement per loop iteration, after the entries are persisted', () => {
    const core = new Core();
    core.receive(2, append(1, zeroPosition, [1]));
    core.receive(2, append(1, at(1, 1), [1, 1]));
    core.receive(2, append(1, zeroPosition, [1]));
    const output = core.take();
    expect(output.persist?.entries).toHaveLength(3);
    expect(ofKind(output.sendNow, 'appendReply')).toEqual([]);
    expect(ofKind(output.sendAfterPersist, 'appendReply')).toMatchObject([{ to: '2', matched: 3 }]);
  });

  test('delays a reply that carries a new term until the term is durable', () => {
    const core = new Core();
    core.receive(2, heartbeat(4));
    const output = core.take();
    expect(output.sendNow).toEqual([]);
    expect(ofKind(output.sendAfterPersist, 'heartbeatReply')).toHaveLength(1);
  });

  test('the leader counts its own entries only once they are durable', () => {
    const core = new Core({ voters: [1, 2] });
    core.establish(2);
    core.propose('x');
    const output = core.take();
    core.receive(2, appendReply(1, 2));
    expect(core.view.commitIndex).toBe(1);
    core.persisted(output);
    expect(core.view.commitIndex).toBe(2);
  });

  test('followers can commit an entry before it is durable on the leader', () => {
    const core = new Core();
    core.establish(2, 3);
    core.propose('x');
    const output = core.take();
    core.receive(2, appendReply(1, 2));
    core.receive(3, appendReply(1, 2));
    expect(core.view.commitIndex).toBe(2);
    core.persisted(output);
    expect(core.take().committed).toMatchObject([{ index: 2 }]);
  });

  test('sends a new commit index immediately, with or without entries', () => {
    const core = new Core();
    core.establish(2, 3);
    core.propose('x');
    core.iterate();
    core.receive(2, appendReply(1, 2));
    const alone = ofKind(core.iterate().sendNow, 'appendRequest');
    expect(alone).toMatchObject([
      { to: '2', commit: 2, entries: [] },
      { to: '3', commit: 2, entries: [] },
    ]);
    core.propose('y');
    core.iterate();
    core.receive(2, appendReply(1, 3));
    core.propose('z');
    const together = ofKind(core.iterate().sendNow, 'appendRequest');
    expect(together).toMatchObject([
      { commit: 3, entries: [{ index: 4 }] },
      { commit: 3, entries: [{ index: 4 }] },
    ]);
  });

  test('detects a lost append after the next heartbeat and resends it', () => {
    const core = new Core();
    core.establish(2, 3);
    core.propose('x');
    core.iterate();
    core.receive(2, heartbeatReply(1));
    expect(ofKind(core.iterate().sendNow, 'appendRequest')).toMatchObject([
      { to: '2', previous: { index: 2 }, entries: [] },
    ]);
    core.receive(2, {
      kind: 'appendRefusal',
      term: term(1),
      previous: logIndex(2),
      hint: at(1, 1),
    });
    expect(ofKind(core.iterate().sendNow, 'appendRequest')).toMatchObject([
      { to: '2', previous: { index: 1 }, entries: [{ index: 2 }] },
    ]);
  });

  test('limits the size of appends, and the number and bytes of those in flight', () => {
    const core = new Core({
      more: { appendEntriesMax: 2, inFlightMessagesMax: 2, appendBytesMax: 1000 },
    });
    core.establish(2);
    core.propose('a', 'b', 'c', 'd', 'e', 'f', 'g');
    const sizes = () =>
      ofKind(core.iterate().sendNow, 'appendRequest')
        .filter(({ to }) => to === '2')
        .map(({ entries }) => entries.map(({ index }) => index));
    expect(sizes()).toEqual([
      [2, 3],
      [4, 5],
    ]);
    expect(sizes()).toEqual([]);
    core.receive(2, appendReply(1, 3));
    expect(sizes()).toEqual([[6, 7]]);

    const big = new Core({ more: { appendBytesMax: 100, inFlightBytesMax: 200 } });
    big.establish(2);
    big.propose('x'.repeat(90), 'x'.repeat(90), 'x'.repeat(90));
    const sent = ofKind(big.iterate().sendNow, 'appendRequest').filter(({ to }) => to === '2');
    expect(sent.map(({ entries }) => entries.length)).toEqual([1, 1]);
  });
});

describe('5.4 safety', () => {
  test.each([
    { last: at(2, 2), granted: false },
    { last: at(9, 1), granted: false },
    { last: at(3, 2), granted: true },
    { last: at(1, 3), granted: true },
  ])('a vote for a candidate whose log ends at $last is granted: $granted', ({ last, granted }) => {
    for (const kind of ['voteRequest', 'preVoteRequest'] as const) {
      const core = new Core({ terms: [1, 2, 2] });
      core.receive(2, voteRequest(kind, 5, last));
      const reply = kind === 'voteRequest' ? 'voteReply' : 'preVoteReply';
      expect(ofKind(allSent(core.take()), reply)).toMatchObject([{ granted }]);
    }
  });

  test('a learner votes and persists its vote, because it may have been promoted', () => {
    const core = new Core({ voters: [2, 3], learners: [1] });
    core.receive(2, voteRequest('voteRequest', 1, zeroPosition));
    const output = core.take();
    expect(output.persist?.hardState?.votedFor).toBe('2');
    expect(ofKind(output.sendAfterPersist, 'voteReply')).toMatchObject([{ granted: true }]);
  });
});

describe('7 log compaction', () => {
  const meta = {
    ...createSnapshotMeta(createMembership([1, 2, 3], [4]), 5, 2),
    membershipAt: at(4, 2),
  };
  const snapshot: Message = { kind: 'snapshot', term: term(3), meta };

  test('discards a log that lacks the last entry of the snapshot', () => {
    const core = new Core({ terms: [1, 1, 1, 1, 1, 1] });
    core.receive(2, snapshot);
    expect(core.view).toMatchObject({ commitIndex: 5, firstIndex: 6, lastPosition: at(5, 2) });
    expect(core.view).toMatchObject({ membership: meta.membership, membershipAt: at(4, 2) });
    const output = core.take();
    expect(output.persist).toMatchObject({
      snapshot: meta,
      truncateFrom: 6,
      lastPosition: at(5, 2),
    });
    expect(output.committed).toEqual([]);
    expect(ofKind(output.sendAfterPersist, 'appendReply')).toMatchObject([{ matched: 5 }]);
  });

  test('adopts the membership of the snapshot even if the discarded log had a later one', () => {
    const membership = createMembership([1, 2, 3], [5]);
    const uncommitted: Entry = {
      ...at(6, 1),
      time: clusterTime(0),
      kind: 'membership',
      membership,
    };
    const entries = [...createEntries([1, 1, 1, 1, 1]), uncommitted];
    const core = new Core({ term: 1, more: { entries } });
    expect(core.view.membership.learners).toEqual(['5']);
    core.receive(2, snapshot);
    expect(core.view).toMatchObject({ membership: meta.membership, membershipAt: at(4, 2) });
  });

  test('keeps the entries that follow the last entry of the snapshot', () => {
    const core = new Core({ terms: [1, 1, 2, 2, 2, 2] });
    core.receive(2, snapshot);
    expect(core.view).toMatchObject({ commitIndex: 5, firstIndex: 1, lastPosition: at(6, 2) });
    const output = core.take();
    expect(output.persist?.snapshot).toBeNull();
    expect(output.committed).toHaveLength(5);
  });

  test('acknowledges an already committed snapshot without installing it', () => {
    const core = new Core({ terms: [1, 1, 2, 2, 2, 2] });
    core.receive(2, append(3, at(6, 2), [], 6));
    core.iterate();
    core.receive(2, snapshot);
    const output = core.take();
    expect(output.persist).toBeNull();
    expect(ofKind(output.sendAfterPersist, 'appendReply')).toMatchObject([{ matched: 6 }]);
  });

  test('abandons an unacknowledged snapshot after an election timeout', () => {
    const core = new Core();
    core.establish(2, 3);
    for (const text of ['a', 'b']) core.propose(text);
    core.iterate();
    core.receive(2, appendReply(1, 3));
    core.iterate();
    const compacted = {
      ...createSnapshotMeta(createMembership([1, 2, 3]), 3, 1),
      membershipAt: zeroPosition,
    };
    core.step({ kind: 'compacted', meta: compacted, compactThrough: logIndex(3) });
    core.receive(3, heartbeatReply(1), 2);
    expect(ofKind(core.iterate().sendNow, 'snapshot')).toMatchObject([
      { to: '3', meta: { index: 3 } },
    ]);
    core.step({ kind: 'snapshotSent', to: id(3), index: logIndex(3), isDelivered: true });
    const mode = () => core.view.followerProgress.find((it) => it.id === id(3))?.mode;
    for (let i = 0; i < 49; i++) {
      core.receive(2, heartbeatReply(1));
      core.tick(1);
    }
    expect(mode()).toBe('snapshot');
    core.tick(1);
    expect(mode()).toBe('probe');
    core.receive(3, heartbeatReply(1), 2);
    expect(ofKind(core.iterate().sendNow, 'snapshot')).toHaveLength(1);
    core.receive(3, appendReply(1, 3), 2);
    expect(mode()).toBe('replicate');
  });
});

describe('8 a leader starts its term with a no-op', () => {
  test('appends the no-op after the existing entries', () => {
    const core = new Core();
    core.receive(2, append(1, zeroPosition, [1, 1]));
    core.iterate();
    expect(core.lead().persist?.entries).toMatchObject([{ index: 3, kind: 'noop' }]);
  });

  test('entry times never decrease', () => {
    const core = new Core({ voters: [1] });
    core.tick(1);
    core.iterate();
    core.iterate();
    const commands = [utf8('x')];
    core.step({
      kind: 'propose',
      requestId: 1,
      commands,
      time: clusterTime(700),
      onlyInTerm: null,
    });
    core.step({
      kind: 'propose',
      requestId: 2,
      commands,
      time: clusterTime(300),
      onlyInTerm: null,
    });
    expect(core.iterate().persist?.entries).toMatchObject([{ time: 700 }, { time: 700 }]);
  });
});

describe('proposals', () => {
  test('only the leader appends, and only in the term that a forwarded proposal names', () => {
    const core = new Core();
    const commands = [utf8('x')];
    core.propose('x');
    expect(core.take().receipts).toMatchObject([{ kind: 'refused', reason: 'notLeader' }]);
    core.establish(2);
    core.step({
      kind: 'propose',
      requestId: 1,
      commands,
      time: clusterTime(0),
      onlyInTerm: term(7),
    });
    core.step({
      kind: 'propose',
      requestId: 2,
      commands,
      time: clusterTime(0),
      onlyInTerm: term(1),
    });
    expect(core.iterate().receipts).toMatchObject([
      { requestId: 1, kind: 'refused', reason: 'notLeader' },
      { requestId: 2, kind: 'appended', firstIndex: 2, entryCount: 1, term: 1 },
    ]);
  });

  test('rejects proposals over the uncommitted limit, but always accepts the first batch', () => {
    const core = new Core({ more: { uncommittedBytesMax: 100 } });
    core.establish(2);
    core.propose('x'.repeat(500));
    core.propose('y');
    expect(core.iterate().receipts).toMatchObject([{ kind: 'appended' }, { reason: 'overloaded' }]);
    core.receive(2, appendReply(1, 2));
    core.propose('y');
    expect(core.iterate().receipts).toMatchObject([{ kind: 'appended', firstIndex: 3 }]);
  });

  test('returns all committed entries once, in a single batch', () => {
    const core = new Core({ voters: [1], terms: Array.from({ length: 5000 }, () => 1) });
    core.tick(1);
    core.iterate();
    core.iterate();
    const { committed } = core.iterate();
    expect([committed.length, core.take().committed.length]).toEqual([5001, 0]);
  });
});

describe('thesis 3.10 leadership transfer', () => {
  test('rejects proposals during a transfer, and sends timeoutNow once the target has caught up', () => {
    const core = new Core();
    core.establish(2, 3);
    core.propose('x');
    core.iterate();
    core.step({ kind: 'transfer', requestId: 5, to: id(3) });
    core.propose('y');
    const output = core.iterate();
    expect(output.receipts).toMatchObject([{ kind: 'done' }, { reason: 'transferring' }]);
    expect(ofKind(output.sendNow, 'timeoutNow')).toEqual([]);
    core.receive(3, appendReply(1, 2));
    expect(ofKind(core.iterate().sendNow, 'timeoutNow')).toMatchObject([
      { to: '3', last: at(2, 1) },
    ]);
  });

  test('aborts after an election timeout', () => {
    const core = new Core();
    core.establish(2, 3);
    core.step({ kind: 'transfer', requestId: 5, to: null });
    for (let i = 0; i < 50; i++) {
      expect(core.view.isTransferringLeadership).toBe(true);
      core.receive(2, heartbeatReply(1));
      core.tick(1);
    }
    expect(core.view).toMatchObject({ role: 'leader', isTransferringLeadership: false });
  });

  test('rejects an unresponsive voter or a learner as the target', () => {
    const core = new Core({ learners: [4] });
    core.establish(2);
    core.step({ kind: 'transfer', requestId: 1, to: id(3) });
    core.step({ kind: 'transfer', requestId: 2, to: id(4) });
    expect(core.iterate().receipts).toMatchObject([
      { reason: 'notCaughtUp' },
      { reason: 'notAMember' },
    ]);
  });

  test.each([
    { name: 'the same log and term', last: at(2, 1), ofTerm: 3, role: 'candidate' },
    { name: 'another log', last: at(3, 1), ofTerm: 3, role: 'follower' },
    { name: 'another term', last: at(2, 1), ofTerm: 4, role: 'follower' },
  ])('timeoutNow for $name leaves the node as $role', ({ last, ofTerm, role }) => {
    const core = new Core({ terms: [1, 1], term: 3 });
    core.receive(2, heartbeat(3));
    core.receive(2, { kind: 'timeoutNow', term: term(ofTerm), last });
    expect(core.view.role).toBe(role);
    if (role !== 'candidate') return;
    expect(ofKind(core.take().sendAfterPersist, 'voteRequest')[0]).toMatchObject({
      transfer: true,
    });
  });
});

describe('thesis 4.2.3, 9.6 disruption and pre-votes', () => {
  test('rejects votes while the leader is live, except for a transfer', () => {
    const core = new Core();
    core.receive(2, heartbeat(1));
    core.iterate();
    core.tick(49);
    core.receive(3, voteRequest('voteRequest', 9, at(9, 9)));
    core.receive(3, voteRequest('preVoteRequest', 9, at(9, 9)));
    expect(core.view.term).toBe(1);
    expect(ofKind(allSent(core.take()), 'preVoteReply')).toMatchObject([
      { granted: false, term: 1 },
    ]);
    core.receive(3, voteRequest('voteRequest', 9, at(9, 9), { transfer: true }));
    expect(core.view.term).toBe(9);
  });

  test('grants a pre-vote to the known leader, which must have stepped down', () => {
    const core = new Core();
    core.receive(2, heartbeat(1));
    core.iterate();
    core.receive(2, voteRequest('preVoteRequest', 2, zeroPosition));
    expect(ofKind(allSent(core.take()), 'preVoteReply')).toMatchObject([
      { granted: true, term: 2 },
    ]);
  });

  test('a pre-vote does not change the term, the vote or the election timer', () => {
    const core = new Core();
    core.receive(2, heartbeat(1));
    core.iterate();
    core.tick(50);
    core.receive(3, voteRequest('preVoteRequest', 2, zeroPosition));
    const output = core.take();
    expect(output.persist).toBeNull();
    expect(ofKind(output.sendNow, 'preVoteReply')).toMatchObject([{ granted: true }]);
    expect(core.view).toMatchObject({ term: 1, leader: '2' });
    core.receive(3, voteRequest('preVoteRequest', 2, zeroPosition));
    expect(ofKind(core.take().sendNow, 'preVoteReply')).toMatchObject([{ granted: true }]);
  });

  test('a granted pre-vote does not release the vote of the current term', () => {
    const core = new Core({ term: 1, votedFor: 2 });
    core.receive(3, voteRequest('preVoteRequest', 2, zeroPosition));
    core.receive(3, voteRequest('voteRequest', 1, zeroPosition));
    const sent = allSent(core.take());
    expect(ofKind(sent, 'preVoteReply')).toMatchObject([{ granted: true }]);
    expect(ofKind(sent, 'voteReply')).toMatchObject([{ granted: false }]);
  });

  test('a granted pre-vote counts neither as a vote nor for another term', () => {
    const core = new Core();
    for (let i = 0; core.view.role === 'follower' && i < 200; i++) core.tick(1);
    core.iterate();
    core.receive(2, { kind: 'preVoteReply', term: term(5), granted: true, doubt: null });
    expect(core.view).toMatchObject({ role: 'preCandidate', term: 0 });
    core.receive(2, { kind: 'preVoteReply', term: term(1), granted: true, doubt: null });
    core.iterate();
    core.receive(2, { kind: 'preVoteReply', term: term(1), granted: true, doubt: null });
    expect(core.view).toMatchObject({ role: 'candidate', term: 1 });
  });

  test('a pre-candidate adopts the later term of a rejection', () => {
    const core = new Core();
    for (let i = 0; core.view.role === 'follower' && i < 200; i++) core.tick(1);
    core.iterate();
    core.receive(2, { kind: 'preVoteReply', term: term(6), granted: false, doubt: null });
    expect(core.view).toMatchObject({ role: 'follower', term: 6 });
  });

  test('grants pre-votes after the link to the leader closes, but not after another link closes', () => {
    const core = new Core();
    core.receive(2, heartbeat(1));
    core.iterate();
    core.step({ kind: 'linkClosed', peer: id(3) });
    core.receive(3, voteRequest('preVoteRequest', 2, zeroPosition));
    expect(ofKind(core.take().sendNow, 'preVoteReply')).toMatchObject([{ granted: false }]);
    core.step({ kind: 'linkClosed', peer: id(2) });
    core.receive(3, voteRequest('preVoteRequest', 2, zeroPosition));
    expect(ofKind(core.take().sendNow, 'preVoteReply')).toMatchObject([{ granted: true }]);
  });
});

describe('the campaign input', () => {
  test('starts a pre-vote immediately unless there is a known leader', () => {
    const core = new Core();
    core.step({ kind: 'campaign' });
    expect(ofKind(core.take().sendNow, 'preVoteRequest')).toHaveLength(2);
    core.receive(2, heartbeat(1));
    core.iterate();
    core.step({ kind: 'campaign' });
    expect(ofKind(core.take().sendNow, 'preVoteRequest')).toEqual([]);
  });
});

describe('thesis 6.2 a leader without a quorum', () => {
  test('steps down one election timeout after the last reply from a quorum', () => {
    const core = new Core();
    core.lead();
    core.tick(40);
    core.receive(2, heartbeatReply(1));
    core.tick(49);
    expect(core.view.role).toBe('leader');
    core.tick(1);
    expect(core.view).toMatchObject({ role: 'follower', leader: null, term: 1 });
  });
});

describe('a slow message that is still in transit', () => {
  const waitWithProgress = (core: Core, direction: 'inbound' | 'outbound') => {
    for (let i = 0; i < 20; i++) {
      core.step({ kind: 'linkProgress', peer: id(2), direction });
      core.tick(10);
    }
    return core.view.role;
  };

  test('keeps a follower from campaigning only if it comes from the leader', () => {
    const core = new Core();
    core.receive(2, heartbeat(1));
    expect(waitWithProgress(core, 'inbound')).toBe('follower');
    expect(waitWithProgress(core, 'outbound')).toBe('preCandidate');
  });

  test('counts towards the quorum of a leader', () => {
    const core = new Core();
    core.establish(2);
    expect(waitWithProgress(core, 'outbound')).toBe('leader');
  });
});

describe('a node with a diverged state', () => {
  test('does not campaign until it has recovered', () => {
    const core = new Core();
    core.step({ kind: 'diverged', isDiverged: true });
    core.tick(200);
    expect(ofKind(allSent(core.iterate()), 'preVoteRequest')).toEqual([]);
    core.step({ kind: 'diverged', isDiverged: false });
    core.tick(200);
    expect(core.view.role).toBe('preCandidate');
  });
});

describe('follower restarts', () => {
  test('probes a restarted follower again and ignores acknowledgements from its older boots', () => {
    const core = new Core();
    core.establish(2);
    core.propose('x');
    core.iterate();
    core.receive(3, heartbeatReply(1), 4);
    core.receive(3, appendReply(1, 2), 3);
    expect(core.view.commitIndex).toBe(1);
    core.receive(2, heartbeatReply(1), 2);
    expect(core.view.followerProgress[0]).toMatchObject({ id: '2', matched: 0, mode: 'probe' });
    core.receive(2, appendReply(1, 2), 1);
    expect(core.view.commitIndex).toBe(1);
    core.receive(2, appendReply(1, 2), 2);
    expect(core.view.commitIndex).toBe(2);
  });
});

describe('a suspect node, which may have lost entries', () => {
  const suspect = at(4, 2);
  const granted = { granted: true, doubt: null };

  test('sets doubt on its vote for a candidate whose log ends before the entries that it may have lost', () => {
    const core = new Core({ terms: [1, 2], more: { suspect } });
    for (const kind of ['preVoteRequest', 'voteRequest'] as const) {
      core.receive(2, voteRequest(kind, 5, at(3, 2)));
    }
    const output = core.iterate();
    const inDoubt = [{ granted: true, doubt: suspect }];
    expect(ofKind(allSent(output), 'preVoteReply')).toMatchObject(inDoubt);
    // A vote with a doubt is still cast only once per term, and is durable before it is sent.
    expect(ofKind(output.sendAfterPersist, 'voteReply')).toMatchObject(inDoubt);
    expect(output.persist?.hardState).toEqual({ term: 5, votedFor: '2' });
    core.receive(3, voteRequest('voteRequest', 5, at(4, 2)));
    expect(ofKind(allSent(core.iterate()), 'voteReply')).toMatchObject([{ granted: false }]);
    core.receive(2, voteRequest('voteRequest', 6, at(4, 2)));
    expect(ofKind(allSent(core.take()), 'voteReply')).toMatchObject([granted]);
  });

  test('rejects a candidate whose log is shorter than its remaining log', () => {
    const core = new Core({ terms: [1, 2], more: { suspect } });
    for (const kind of ['preVoteRequest', 'voteRequest'] as const) {
      core.receive(2, voteRequest(kind, 5, at(1, 1)));
    }
    const output = allSent(core.iterate());
    const refused = [{ granted: false, doubt: null }];
    expect(ofKind(output, 'preVoteReply')).toMatchObject(refused);
    expect(ofKind(output, 'voteReply')).toMatchObject(refused);
  });

  test('reports once and never leads as the sole voter, and ignores timeoutNow', () => {
    const alone = new Core({ voters: [1], terms: [1, 2], more: { suspect } });
    alone.tick(500);
    expect(alone.view).toMatchObject({ role: 'follower', leader: null, term: 2 });
    const isRemovedSent = alone.iterate().notices.filter(({ kind }) => kind === 'soleVoterSuspect');
    expect(isRemovedSent).toEqual([{ kind: 'soleVoterSuspect', suspect }]);
    const core = new Core({ terms: [1, 2], more: { suspect } });
    core.receive(2, heartbeat(2));
    core.receive(2, { kind: 'timeoutNow', term: term(2), last: at(2, 2) });
    expect(core.view).toMatchObject({ role: 'follower', leader: '2', term: 2 });
  });

  /**
   * Creates a voter that may have lost acknowledged log entries, has started a campaign, and has
   * received these pre-vote replies.
   */
  function candidate(answers: Readonly<Record<number, VoteAnswer>>, voters = [1, 2, 3]): Core {
    const core = new Core({ voters, terms: [1, 2], more: { suspect } });
    for (let i = 0; i < 300 && core.view.role === 'follower'; i++) core.tick(1);
    core.iterate();
    for (const [voter, answer] of Object.entries(answers)) {
      core.receive(Number(voter), { kind: 'preVoteReply', term: term(3), ...answer });
    }
    core.iterate();
    return core;
  }

  test('needs a quorum of other voters that have lost no entries to win an election', () => {
    const core = candidate({ 2: granted });
    expect(core.view).toMatchObject({ role: 'preCandidate', term: 2 });
    core.receive(3, { kind: 'preVoteReply', term: term(3), ...granted });
    core.iterate();
    expect(core.view).toMatchObject({ role: 'candidate', term: 3, suspect });
    core.receive(2, { kind: 'voteReply', term: term(3), ...granted });
    expect(core.view).toMatchObject({ role: 'candidate', suspect });
    core.receive(3, { kind: 'voteReply', term: term(3), ...granted });
    expect(core.view).toMatchObject({ role: 'leader', suspect: null });
    const { notices } = core.iterate();
    const notice = {
      kind: 'entriesAbandoned',
      lastKept: at(2, 2),
      lastAbandoned: suspect,
      neverReachedQuorum: true,
    };
    expect(notices).toContainEqual(notice);
  });

  test('wins with votes from voters that may have lost entries only if every voter grants its vote, and reports the highest lost position', () => {
    const doubt = at(9, 2);
    const core = candidate({ 2: { granted: true, doubt }, 3: { granted: true, doubt: suspect } });
    expect(core.view.role).toBe('candidate');
    // Pre-vote replies do not count towards the vote.
    core.receive(2, { kind: 'voteReply', term: term(3), granted: true, doubt });
    expect(core.view.role).toBe('candidate');
    core.receive(3, { kind: 'voteReply', term: term(3), granted: true, doubt: suspect });
    expect(core.view).toMatchObject({ role: 'leader', suspect: null });
    const notice = {
      kind: 'entriesAbandoned',
      lastKept: at(2, 2),
      lastAbandoned: doubt,
      neverReachedQuorum: false,
    };
    expect(core.iterate().notices).toContainEqual(notice);
  });

  test('does not win unanimously while a peer reports a later membership', () => {
    const votes = (toldAt: Position | null, doubt: Position | null) => {
      const core = new Core({ voters: [1, 2], terms: [1, 2], more: { suspect } });
      core.step({ kind: 'membershipReported', membershipAt: toldAt });
      for (let i = 0; i < 300 && core.view.role === 'follower'; i++) core.tick(1);
      core.iterate();
      core.receive(2, { kind: 'preVoteReply', term: term(3), granted: true, doubt });
      return core.view.role;
    };
    expect(votes(null, suspect)).toBe('candidate');
    expect(votes(at(2, 2), suspect), 'this node already has that membership').toBe('candidate');
    expect(votes(at(3, 2), suspect)).toBe('preCandidate');
  });

  test('stays suspect when a voter with a longer log rejects it', () => {
    const core = candidate({ 2: { granted: true, doubt: suspect } });
    core.receive(3, { kind: 'preVoteReply', term: term(2), granted: false, doubt: null });
    expect(core.view).toMatchObject({ role: 'follower', term: 2, suspect });
  });

  test('does not count votes from an earlier term', () => {
    const core = candidate({ 2: granted, 3: granted });
    core.receive(2, { kind: 'voteReply', term: term(3), granted: true, doubt: suspect });
    core.receive(3, heartbeat(4));
    core.receive(2, { kind: 'voteReply', term: term(3), ...granted });
    core.receive(3, { kind: 'voteReply', term: term(3), ...granted });
    expect(core.view).toMatchObject({ role: 'follower', term: 4, suspect });
  });

  test('ignores a stale rejection or doubtful vote from a voter that has already granted a regular vote', () => {
    const core = candidate({ 2: granted, 3: granted });
    core.receive(2, { kind: 'voteReply', term: term(3), ...granted });
    core.receive(2, { kind: 'voteReply', term: term(3), granted: true, doubt: suspect });
    core.receive(2, { kind: 'voteReply', term: term(3), granted: false, doubt: null });
    core.receive(3, { kind: 'voteReply', term: term(3), ...granted });
    expect(core.iterate().notices).toContainEqual(
      expect.objectContaining({ neverReachedQuorum: true }),
    );
  });

  test('is suspect again after a restart, until an entry of a later term is durable', () => {
    const core = candidate({ 2: granted, 3: granted });
    for (const voter of [2, 3])
      core.receive(voter, { kind: 'voteReply', term: term(3), ...granted });
    const { persist } = core.take();
    expect(persist?.entries).toMatchObject([{ index: 3, term: 3 }]);
    const again = new Core({ terms: [1, 2], term: 3, votedFor: 1, more: { suspect } });
    expect(again.view.suspect).toEqual(suspect);
    const after = new Core({ terms: [1, 2, 3], votedFor: 1, more: { suspect } });
    expect(after.view.suspect).toBeNull();
  });

  test('sets `alone` on the disk writes of a sole voter, including the write that adds a second voter', () => {
    const core = new Core({ voters: [1], learners: [2] });
    core.lead();
    core.receive(2, appendReply(1, 1));
    core.iterate();
    core.receive(2, appendReply(1, core.view.lastPosition.index));
    core.iterate();
    core.propose('x');
    expect(core.iterate().persist?.isSoleVoter).toBe(true);
    core.receive(2, appendReply(1, core.view.lastPosition.index));
    core.iterate();
    core.change({ kind: 'promote', id: id(2) });
    expect(isJoint(core.view.membership)).toBe(true);
    expect(
      core.iterate().persist,
      'the node would be the sole voter if the joint entry were lost',
    ).toMatchObject({
      isSoleVoter: true,
      entries: [{ kind: 'membership' }],
    });
    core.propose('y');
    expect(core.iterate().persist?.isSoleVoter, 'the second voter can clear a suspect mark').toBe(
      false,
    );
  });

  test('acknowledges only the verified prefix, and recovers once the lost entries are durable again', () => {
    const core = new Core({ terms: [1, 2], more: { suspect } });
    core.receive(2, append(3, at(2, 2)));
    expect(ofKind(core.iterate().sendAfterPersist, 'appendReply')).toMatchObject([{ matched: 2 }]);
    core.receive(2, append(3, at(2, 2), [2, 2]));
    const output = core.take();
    expect(core.view.suspect).toEqual(suspect);
    core.persisted(output);
    expect(core.view.suspect).toBeNull();
  });

  test('stays suspect after a disk write that started before the lost entries arrived again', () => {
    const core = new Core({ terms: [1, 2], more: { suspect } });
    core.receive(2, voteRequest('voteRequest', 3, suspect));
    const vote = core.take();
    core.receive(2, append(3, at(2, 2), [3]));
    core.persisted(vote);
    expect(core.view.suspect).toEqual(suspect);
    core.iterate();
    expect(core.view.suspect).toBeNull();
  });

  test('stays suspect when its log regains its length with entries of an earlier term', () => {
    const core = new Core({ terms: [1, 1], term: 2, more: { suspect: at(2, 2) } });
    core.receive(2, voteRequest('voteRequest', 3, at(2, 2)));
    core.iterate();
    core.receive(3, append(3, at(2, 1), [1]));
    core.iterate();
    expect(core.view).toMatchObject({ lastPosition: at(3, 1), suspect: at(2, 2) });
    core.receive(3, append(3, at(3, 1), [3]));
    core.iterate();
    expect(core.view.suspect).toBeNull();
  });

  test('ignores the commit index of a heartbeat, which may be based on an earlier boot', () => {
    // The corrupted write had replaced entry 2@1 (index@term) with 2@2, which was acknowledged and
    // committed.
    const core = new Core({ terms: [1, 1], term: 2, more: { suspect: at(2, 2) } });
    core.receive(2, heartbeat(2, 2));
    expect(core.iterate().committed).toEqual([]);
    core.receive(2, append(2, at(1, 1), [2], 2));
    expect(core.iterate().committed).toMatchObject([{ index: 1 }, { index: 2, term: 2 }]);
    core.receive(2, heartbeat(2, 2));
    expect(core.iterate().committed).toEqual([]);
  });
});

describe('thesis 6.4 reads', () => {
  test('a read waits for a quorum to acknowledge a round that started after it', () => {
    const core = new Core();
    core.establish(2, 3);
    core.step({ kind: 'read', requestId: 1 });
    expect(ofKind(core.iterate().sendNow, 'heartbeat')).toMatchObject([{ round: 1 }, { round: 1 }]);
    core.step({ kind: 'read', requestId: 2 });
    core.iterate();
    core.receive(3, heartbeatReply(1, 0));
    expect(core.take().reads).toEqual([]);
    core.receive(3, heartbeatReply(1, 1));
    expect(core.iterate().reads).toEqual([{ requestId: 1, index: 1 }]);
    core.receive(2, heartbeatReply(1, 2));
    expect(core.iterate().reads).toEqual([{ requestId: 2, index: 1 }]);
  });

  test('a read returns the commit index from the start of its round', () => {
    const core = new Core();
    core.establish(2, 3);
    core.propose('x');
    core.iterate();
    core.step({ kind: 'read', requestId: 1 });
    core.iterate();
    core.receive(2, appendReply(1, 2));
    core.receive(2, heartbeatReply(1, 1));
    expect(core.iterate().reads).toEqual([{ requestId: 1, index: 1 }]);
  });

  test('a read waits until an entry of the current term is committed', () => {
    const core = new Core();
    core.lead();
    core.step({ kind: 'read', requestId: 1 });
    expect(ofKind(core.iterate().sendNow, 'heartbeat')).toEqual([]);
    core.receive(2, appendReply(1, 1));
    expect(ofKind(core.iterate().sendNow, 'heartbeat')).toMatchObject([{ round: 1 }, { round: 1 }]);
  });

  test('a sole voter serves a read immediately', () => {
    const core = new Core({ voters: [1] });
    core.tick(1);
    for (let i = 0; i < 3; i++) core.iterate();
    core.step({ kind: 'read', requestId: 1 });
    expect(core.iterate().reads).toEqual([{ requestId: 1, index: 1 }]);
  });

  test('a restarted sole voter serves no read until it has committed its log again', () => {
    const core = new Core({ voters: [1], terms: [1, 1] });
    core.tick(1);
    core.iterate();
    expect(core.view).toMatchObject({ role: 'leader', commitIndex: 0 });
    core.step({ kind: 'read', requestId: 1 });
    expect(core.iterate().reads).toEqual([]);
    expect(core.iterate().reads).toEqual([{ requestId: 1, index: 3 }]);
  });

  test('pending reads complete when the voter that they wait for is removed', () => {
    const core = new Core({ voters: [1, 2] });
    core.establish(2);
    const asked = Array.from({ length: 12 }, (_, i) => i + 1);
    for (const requestId of asked) {
      core.step({ kind: 'read', requestId });
      expect(core.iterate().reads).toEqual([]);
    }
    // Node 2 acknowledges the entry, but no further read round.
    core.change({ kind: 'remove', id: id(2) });
    core.iterate();
    core.receive(2, appendReply(1, 2));
    const answered = [core.iterate(), core.iterate(), core.iterate()].flatMap(({ reads }) => reads);
    expect(core.view.membership).toMatchObject({ voters: ['1'], outgoing: null });
    expect(answered.map(({ requestId: ref }) => ref)).toEqual(asked);
  });

  test('a read request from one of three voters is answered without a round', () => {
    const leader = new Core();
    leader.establish(2, 3);
    leader.receive(3, { kind: 'readRequest', term: term(1), n: 7 });
    expect(allSent(leader.iterate())).toEqual([
      { to: '3', message: { kind: 'readReply', term: 1, n: 7, index: 1 } },
    ]);
  });

  test('an immediate read reply follows the commit index even if later entries are uncommitted', () => {
    const leader = new Core();
    leader.establish(2, 3);
    for (const command of ['x', 'y']) {
      leader.propose(command);
      leader.iterate();
    }
    leader.receive(2, appendReply(1, 2));
    leader.iterate();
    leader.receive(3, { kind: 'readRequest', term: term(1), n: 7 });
    expect(allSent(leader.iterate())).toMatchObject([
      { to: '3', message: { kind: 'appendRequest', commit: 2, entries: [] } },
      { to: '3', message: { kind: 'readReply', index: 2 } },
    ]);
  });

  test.each([
    ['a learner', { learners: [4] }, 4],
    ['a node that is not a member', {}, 4],
    ['one of four voters', { voters: [1, 2, 3, 4] }, 3],
    ['one of five voters', { voters: [1, 2, 3, 4, 5] }, 3],
  ])('a read request from %s waits for a round', (_who, setup, from) => {
    const leader = new Core(setup);
    leader.establish(2, 3);
    leader.receive(from, { kind: 'readRequest', term: term(1), n: 7 });
    expect(ofKind(allSent(leader.iterate()), 'readReply')).toEqual([]);
    for (const voter of [2, 3]) leader.receive(voter, heartbeatReply(1, 1));
    expect(ofKind(allSent(leader.iterate()), 'readReply')).toMatchObject([{ n: 7, index: 1 }]);
  });

  test('in a joint membership, only a read request from a voter of both sets skips the round', () => {
    const leader = new Core({ learners: [4] });
    leader.establish(2, 3, 4);
    leader.change({ kind: 'replace', out: id(3), in: id(4), keep: true });
    leader.iterate();
    expect(isJoint(leader.view.membership)).toBe(true);
    for (const from of [2, 3, 4])
      leader.receive(from, { kind: 'readRequest', term: term(1), n: 7 });
    expect(ofKind(allSent(leader.iterate()), 'readReply')).toMatchObject([{ to: '2', index: 1 }]);
  });

  test('a read request from an older boot of a voter waits for a round', () => {
    const leader = new Core();
    leader.establish(2, 3);
    leader.receive(3, heartbeatReply(1, 0), 5);
    leader.iterate();
    leader.receive(3, { kind: 'readRequest', term: term(1), n: 7 }, 4);
    expect(ofKind(allSent(leader.iterate()), 'readReply')).toEqual([]);
    leader.receive(2, heartbeatReply(1, 1));
    expect(ofKind(allSent(leader.iterate()), 'readReply')).toMatchObject([{ to: '3', index: 1 }]);
  });

  test.each([0, 2])('a read request from term %i is rejected by the leader of term 1', (other) => {
    const leader = new Core();
    leader.establish(2, 3);
    leader.receive(3, { kind: 'readRequest', term: term(other), n: 7 });
    expect(ofKind(allSent(leader.iterate()), 'readReply')).toMatchObject([{ n: 7, index: null }]);
  });

  test('a follower sends one request per iteration, and a reply covers all earlier requests', () => {
    const core = new Core();
    core.receive(2, heartbeat(1));
    core.iterate();
    core.step({ kind: 'read', requestId: 1 });
    core.step({ kind: 'read', requestId: 2 });
    const [first] = ofKind(core.iterate().sendNow, 'readRequest');
    core.step({ kind: 'read', requestId: 3 });
    const [second] = ofKind(core.iterate().sendNow, 'readRequest');
    core.step({ kind: 'read', requestId: 4 });
    core.iterate();
    const n = second?.n ?? 0;
    expect(n).toBe((first?.n ?? 0) + 1);
    core.receive(2, { kind: 'readReply', term: term(1), n, index: logIndex(8) });
    expect(core.iterate().reads).toEqual([1, 2, 3].map((requestId) => ({ requestId, index: 8 })));
  });

  test('a follower ignores replies from another term or to an earlier boot', () => {
    const core = new Core({ term: 3 });
    core.receive(2, heartbeat(3));
    core.iterate();
    core.step({ kind: 'read', requestId: 1 });
    const n = ofKind(core.iterate().sendNow, 'readRequest')[0]?.n ?? 0;
    core.receive(2, { kind: 'readReply', term: term(2), n, index: logIndex(1) });
    core.receive(2, { kind: 'readReply', term: term(3), n: 1, index: logIndex(1) });
    expect(core.iterate().reads).toEqual([]);
    core.receive(2, { kind: 'readReply', term: term(3), n, index: logIndex(1) });
    expect(core.iterate().reads).toEqual([{ requestId: 1, index: 1 }]);
  });

  test('a follower retries a read and fails it after an election timeout', () => {
    const core = new Core();
    core.receive(2, heartbeat(1));
    core.iterate();
    core.step({ kind: 'read', requestId: 1 });
    core.iterate();
    let asked = 0;
    for (let i = 1; i < 50; i++) {
      core.receive(2, heartbeat(1));
      core.tick(1);
      asked += ofKind(core.iterate().sendNow, 'readRequest').length;
    }
    expect(asked).toBe(4);
    core.tick(1);
    expect(core.iterate().reads).toEqual([{ requestId: 1, index: null }]);
  });

  test('N3: the leader queues only the latest read request of each follower', () => {
    const leader = new Core();
    leader.lead();
    leader.iterate();
    // No entry of this term is committed yet, so the leader does not reply.
    for (const n of [5, 6, 8, 7]) leader.receive(3, { kind: 'readRequest', term: term(1), n });
    leader.receive(2, { kind: 'readRequest', term: term(1), n: 1 });
    expect(ofKind(leader.iterate().sendNow, 'readReply')).toEqual([]);
    leader.receive(2, appendReply(1, 1));
    leader.iterate();
    leader.receive(2, heartbeatReply(1, 1));
    expect(ofKind(leader.iterate().sendNow, 'readReply')).toMatchObject([
      { to: '3', n: 8 },
      { to: '2', n: 1 },
    ]);
  });

  test('leader and follower both fail pending reads when leadership changes', () => {
    const leader = new Core({ voters: [1, 2, 3, 4, 5] });
    leader.establish(2, 3);
    leader.step({ kind: 'read', requestId: 1 });
    leader.iterate();
    leader.step({ kind: 'read', requestId: 2 });
    leader.receive(3, { kind: 'readRequest', term: term(1), n: 7 });
    leader.receive(2, heartbeat(4));
    const output = leader.take();
    expect(output.reads).toEqual([
      { requestId: 1, index: null },
      { requestId: 2, index: null },
    ]);
    expect(ofKind(allSent(output), 'readReply')).toMatchObject([{ to: '3', n: 7, index: null }]);

    const follower = new Core();
    follower.receive(2, heartbeat(1));
    follower.iterate();
    follower.step({ kind: 'read', requestId: 1 });
    follower.iterate();
    follower.receive(3, heartbeat(2));
    expect(follower.take().reads).toEqual([{ requestId: 1, index: null }]);
  });
});

describe('thesis 4.3 membership', () => {
  test('a change requires a commit in the current term and no pending change', () => {
    const core = new Core();
    core.lead();
    core.change({ kind: 'add', id: id(4), address: 'x:1' });
    expect(core.iterate().receipts).toMatchObject([{ reason: 'notReady' }]);
    core.receive(2, appendReply(1, 1));
    core.change({ kind: 'add', id: id(4), address: 'x:1' });
    core.change({ kind: 'add', id: id(5), address: 'x:1' });
    expect(core.iterate().receipts).toMatchObject([
      { kind: 'appended' },
      { reason: 'changePending' },
    ]);
    expect(core.view.membership.learners).toEqual(['4']);
  });

  test.each([
    ['adding an existing member', 'done', { kind: 'add', id: id(4), address: 'host4:1' }],
    [
      'adding an existing member at a new address',
      'appended',
      { kind: 'add', id: id(4), address: 'y:1' },
    ],
    ['promoting a voter', 'done', { kind: 'promote', id: id(2) }],
    ['promoting a non-member', 'notAMember', { kind: 'promote', id: id(9) }],
    ['promoting a learner that has never replied', 'notCaughtUp', { kind: 'promote', id: id(4) }],
    ['removing the leader', 'leaderLeaves', { kind: 'remove', id: id(1) }],
    ['demoting the leader', 'leaderLeaves', { kind: 'demote', id: id(1), park: true }],
    ['shrinking to two voters, one unresponsive', 'notCaughtUp', { kind: 'remove', id: id(2) }],
    ['shrinking to two responsive voters', 'appended', { kind: 'remove', id: id(3) }],
    ['removing a learner', 'appended', { kind: 'remove', id: id(4) }],
    ['removing a non-member', 'done', { kind: 'remove', id: id(9) }],
    [
      'replacing a learner with a voter',
      'done',
      { kind: 'replace', out: id(4), in: id(3), keep: true },
    ],
    [
      'replacing the leader',
      'leaderLeaves',
      { kind: 'replace', out: id(1), in: id(4), keep: true },
    ],
    ['parking a learner', 'appended', { kind: 'demote', id: id(4), park: true }],
    [
      'setting the address of a non-member',
      'notAMember',
      { kind: 'setAddress', id: id(9), address: 'y:1' },
    ],
  ] as const)('%s: %s', (_, kind, change) => {
    const core = new Core({ learners: [4] });
    core.establish(2);
    core.change(change);
    const [receipt] = core.iterate().receipts;
    expect(receipt?.kind === 'refused' ? receipt.reason : receipt?.kind).toBe(kind);
  });

  test('promotes a learner only once it has caught up, even if the voters form a quorum without it', () => {
    const core = new Core({ learners: [4] });
    core.establish(2, 3);
    const promote = () => {
      core.change({ kind: 'promote', id: id(4) });
      return core.iterate().receipts;
    };
    expect(promote(), 'unresponsive').toMatchObject([{ reason: 'notCaughtUp' }]);
    core.receive(4, heartbeatReply(1));
    expect(promote(), 'lagging').toMatchObject([{ reason: 'notCaughtUp' }]);
    core.receive(4, appendReply(1, 1));
    expect(promote()).toMatchObject([{ kind: 'appended' }]);
  });

  test('removes a voter only if a majority of the remaining voters responds', () => {
    const core = new Core({ voters: [1, 2, 3, 4, 5] });
    core.establish(2, 3);
    core.change({ kind: 'remove', id: id(2) });
    expect(core.iterate().receipts).toMatchObject([{ reason: 'notCaughtUp' }]);
    core.change({ kind: 'remove', id: id(5) });
    expect(core.iterate().receipts).toMatchObject([{ kind: 'appended' }]);
  });

  test('rejects a change as stale if its condition names another membership', () => {
    const core = new Core();
    core.establish(2);
    core.change({ kind: 'add', id: id(4), address: 'x:1' }, at(0, 1));
    core.change({ kind: 'add', id: id(4), address: 'x:1' }, zeroPosition);
    expect(core.iterate().receipts).toMatchObject([{ reason: 'stale' }, { kind: 'appended' }]);
  });

  test('rejects demoting the last voter and exceeding the member limit', () => {
    const core = new Core({ voters: [1], more: { membersMax: 1 } });
    core.tick(1);
    for (let i = 0; i < 3; i++) core.iterate();
    core.change({ kind: 'demote', id: id(1), park: false });
    core.change({ kind: 'add', id: id(2), address: 'x:1' });
    expect(core.iterate().receipts).toMatchObject([{ reason: 'lastVoter' }, { reason: 'tooMany' }]);
  });

  test('replaces a voter in place, and can keep the old voter as a learner that is not promoted automatically', () => {
    const core = new Core({ learners: [4] });
    core.establish(2);
    core.receive(4, appendReply(1, 1));
    core.change({ kind: 'replace', out: id(2), in: id(4), keep: true });
    expect(core.view.membership).toMatchObject({
      voters: ['1', '4', '3'],
      outgoing: ['1', '2', '3'],
      learners: [],
      learnersNext: ['2'],
      parked: ['2'],
    });
    core.iterate();
    core.receive(4, appendReply(1, 2));
    expect(isJoint(core.view.membership), 'a majority of the new voters alone cannot commit').toBe(
      true,
    );
    core.receive(2, appendReply(1, 2));
    expect(core.view.membership).toMatchObject({ outgoing: null, learners: ['2'], parked: ['2'] });
    expect(core.view.isMembershipChanging).toBe(true);
  });

  test('a node removed by an uncommitted entry can still win an election', () => {
    const joint = {
      ...createMembership([2, 3]),
      outgoing: [1, 2, 3].map(id),
      addresses: createMembership([1, 2, 3]).addresses,
    };
    const final = createMembership([2, 3]);
    const core = new Core({ membership: joint });
    const entry = append(1, zeroPosition, [1]);
    const [only] = entry.entries;
    core.receive(2, { ...entry, entries: [{ ...only, kind: 'membership', membership: final }] });
    core.iterate();
    core.lead();
    expect(core.view.term).toBe(2);
    core.receive(2, appendReply(2, 2));
    core.receive(3, appendReply(2, 2));
    expect(core.view, 'it steps down once the removal commits').toMatchObject({
      role: 'follower',
      commitIndex: 2,
    });
  });

  test('a node removed by an uncommitted entry still campaigns after a restart has reset its commit index', () => {
    // Its log has the joint membership and then the final one, which implies that the joint one is
    // committed.
    const joint = {
      ...createMembership([2]),
      outgoing: [1, 2].map(id),
      addresses: createMembership([1, 2]).addresses,
    };
    const final = { ...createMembership([2], [1]), addresses: joint.addresses };
    const entries = [joint, final].map((membership, i) => ({
      ...(createEntries([1], i + 1)[0] as Entry),
      kind: 'membership' as const,
      membership,
    }));
    const core = new Core({ voters: [2], learners: [1], term: 1, more: { entries } });
    core.tick(200);
    core.iterate();
    expect(core.view.role).toBe('preCandidate');
  });

  test('replicates to a removed member until it has seen its removal commit', () => {
    const core = new Core({ learners: [4] });
    core.establish(2);
    core.receive(4, appendReply(1, 1));
    core.iterate();
    core.change({ kind: 'remove', id: id(4) });
    const to4 = () =>
      ofKind(core.iterate().sendNow, 'appendRequest').filter(({ to }) => to === '4');
    expect(to4()).toMatchObject([{ entries: [{ index: 2 }], commit: 1 }]);
    core.receive(2, appendReply(1, 2));
    core.receive(4, appendReply(1, 2));
    expect(to4()).toMatchObject([{ entries: [], commit: 2 }]);
    core.receive(4, appendReply(1, 2));
    core.propose('x');
    expect(to4()).toEqual([]);
  });
});

describe('removed nodes', () => {
  /** Creates node 1 with an applied membership of 1, 2 and 3 at 1@1. */
  function coreWithAppliedMembership(): Core {
    const core = new Core({
      more: { snapshot: createSnapshotMeta(createMembership([1, 2, 3]), 3, 1) },
      term: 1,
    });
    return core;
  }

  test.each([
    { name: 'a non-member whose last membership is older', memberIndex: 0, told: true },
    { name: 'a non-member that is in a later membership', memberIndex: 2, told: false },
  ])('replies removed to $name: $told', ({ memberIndex, told: isRemovedSent }) => {
    for (const kind of ['preVoteRequest', 'voteRequest'] as const) {
      const core = coreWithAppliedMembership();
      core.receive(9, voteRequest(kind, 2, at(3, 1), { memberIndex }));
      const sent = allSent(core.take());
      expect(ofKind(sent, 'removed')).toHaveLength(isRemovedSent ? 1 : 0);
      const reply = kind === 'voteRequest' ? 'voteReply' : 'preVoteReply';
      expect(ofKind(sent, reply)).toHaveLength(isRemovedSent ? 0 : 1);
    }
  });

  test('replies removed, regardless of index, if the whole log of the sender predates the term of the removal', () => {
    const membershipAt = at(3, 2);
    const snapshot = { ...createSnapshotMeta(createMembership([1, 2, 3]), 3, 2), membershipAt };
    const asked: readonly [Message, number][] = [
      [voteRequest('preVoteRequest', 2, at(9, 1), { memberIndex: 9 }), 1],
      [voteRequest('preVoteRequest', 3, at(9, 2), { memberIndex: 9 }), 0],
      [{ kind: 'lookFor', term: term(1), memberIndex: logIndex(9) }, 1],
      [{ kind: 'lookFor', term: term(2), memberIndex: logIndex(9) }, 0],
    ];
    for (const [message, isRemovedSent] of asked) {
      const core = new Core({ more: { snapshot }, term: 2 });
      core.receive(9, message);
      expect(ofKind(allSent(core.take()), 'removed')).toHaveLength(isRemovedSent);
    }
    const listed = new Core({
      membership: createMembership([1, 2]),
      more: {
        snapshot: { ...createSnapshotMeta(createMembership([1, 2]), 9, 1), membershipAt: at(9, 1) },
      },
      term: 1,
    });
    listed.receive(2, { kind: 'removed', term: term(2), membershipAt: at(4, 1) });
    expect(listed.take().notices).toEqual([]);
    listed.receive(2, { kind: 'removed', term: term(2), membershipAt: at(4, 2) });
    expect(listed.take().notices).toMatchObject([{ kind: 'removalReported' }]);
  });

  test('never replies removed to a member, or while the membership is empty or joint', () => {
    const member = coreWithAppliedMembership();
    member.receive(2, { kind: 'lookFor', term: term(1), memberIndex: logIndex(0) });
    const fresh = new Core({ voters: [] });
    fresh.receive(9, { kind: 'lookFor', term: term(1), memberIndex: logIndex(0) });
    const joint = { ...createMembership([1, 2]), outgoing: [id(1)] };
    const between = new Core({ membership: joint });
    between.receive(9, { kind: 'lookFor', term: term(1), memberIndex: logIndex(0) });
    for (const core of [member, fresh, between]) expect(core.take().sendNow).toEqual([]);
  });

  test('does not reply removed to a node that is being added again', () => {
    const core = new Core();
    core.establish(2);
    core.change({ kind: 'add', id: id(9), address: 'x:1' });
    core.iterate();
    core.receive(9, { kind: 'lookFor', term: term(1), memberIndex: logIndex(0) });
    expect(ofKind(core.iterate().sendNow, 'removed')).toEqual([]);
  });

  test('a learner without a leader keeps checking its membership and never campaigns', () => {
    const core = new Core({ voters: [2, 3], learners: [1] });
    let asked = 0;
    for (let i = 0; i < 400; i++) {
      core.tick(1);
      asked += ofKind(core.iterate().sendNow, 'lookFor').length;
    }
    expect(asked).toBeGreaterThanOrEqual(6);
    expect(core.view).toMatchObject({ role: 'follower', term: 0 });
  });

  test('a suspect voter keeps sending pre-votes without raising its term', () => {
    const core = new Core({ more: { suspect: at(5, 1) }, term: 1 });
    let asked = 0;
    for (let i = 0; i < 400; i++) {
      core.tick(1);
      asked += ofKind(core.iterate().sendNow, 'preVoteRequest').length;
    }
    expect(asked).toBeGreaterThanOrEqual(6);
    expect(core.view.term).toBe(1);
  });

  test('ignores a removed message that is older than the last membership with this node', () => {
    const core = coreWithAppliedMembership();
    core.receive(2, { kind: 'removed', term: term(1), membershipAt: zeroPosition });
    expect(core.take().notices).toEqual([]);
    core.receive(2, { kind: 'removed', term: term(1), membershipAt: at(4, 1) });
    expect(core.take().notices).toEqual([
      { kind: 'removalReported', peer: '2', membershipAt: at(4, 1) },
    ]);
  });
});
