// Breaks each invariant on purpose to show that its assertion fires.
import { describe, expect, test } from 'vitest';
import { clusterTime, logIndex, term } from '../../../src/base/index.ts';
import { checkLog, checkRaft, checkStep } from '../../../src/core/raft/index.ts';
import type { StateBeforeStep } from '../../../src/core/raft/invariants.ts';
import { createStateBeforeStep } from '../../../src/core/raft/invariants.ts';
import { createProgress } from '../../../src/core/raft/progress.ts';
import type { RaftState } from '../../../src/core/raft/state.ts';
import { createRaftState } from '../../../src/core/raft/state.ts';
import { step } from '../../../src/core/raft/step.ts';
import {
  at,
  command,
  createMembership,
  createRaftOptions,
  createSnapshotMeta,
  id,
} from './support/cluster.ts';
import { append, Core, createEntries } from './support/core.ts';

/** Creates node 1 as a follower with three entries, two of them committed and applied. */
function follower(): RaftState {
  const state = createRaftState(
    createRaftOptions(1, {
      snapshot: createSnapshotMeta(createMembership([1, 2, 3])),
      entries: createEntries([1, 1, 2]),
      hardState: { term: term(2), votedFor: id(2) },
    }),
  );
  Object.assign(state, { commitIndex: 2, lastEmittedCommitIndex: 2, appliedIndex: 2 });
  return state;
}

/** Creates the same node as an established leader that tracks one follower. */
function leader(): RaftState {
  const state = follower();
  const progressById = new Map([[id(2), createProgress(logIndex(3))]]);
  state.role = { kind: 'leader', progressById, termStartIndex: logIndex(3) };
  Object.assign(state, { commitIndex: 3, lastEmittedCommitIndex: 3, votedFor: id(1) });
  return state;
}

function getProgress(state: RaftState) {
  if (state.role.kind !== 'leader') throw new Error('the node is not the leader');
  const progress = state.role.progressById.get(id(2));
  if (progress === undefined) throw new Error('the leader has no progress for node 2');
  return progress;
}

const memberships = (state: RaftState, ...indexes: number[]) =>
  state.memberships.push(
    ...indexes.map((index) => ({ at: at(index, 1), membership: createMembership([1, 2, 3]) })),
  );

describe('checkRaft()', () => {
  test('accepts valid follower and leader states', () => {
    for (const state of [follower(), leader()]) {
      checkRaft(state);
      checkLog(state);
    }
  });

  const broken: readonly (readonly [string, () => RaftState, (state: RaftState) => void])[] = [
    ['R1: applied <= handedIndex', follower, (s) => Object.assign(s, { appliedIndex: 3 })],
    ['R1: handedIndex <= commit', follower, (s) => Object.assign(s, { lastEmittedCommitIndex: 3 })],
    ['R1: commit <= last', follower, (s) => Object.assign(s, { commitIndex: 4 })],
    [
      'R1: snapshot <= applied',
      follower,
      (s) => Object.assign(s, { snapshot: createSnapshotMeta(createMembership([1]), 3, 1) }),
    ],
    ['R1: log base <= applied', follower, (s) => s.log.compact(logIndex(3))],
    ['R2: terms in the log must not exceed', follower, (s) => Object.assign(s, { term: 1 })],
    [
      'R8: the durable index must be within the log',
      follower,
      (s) => Object.assign(s, { durableIndex: 4 }),
    ],
    [
      'R8: only saved entries can be durable',
      follower,
      (s) => Object.assign(s.outbox, { firstUnsavedIndex: 2 }),
    ],
    ['R9: 0 <= matched', leader, (s) => Object.assign(getProgress(s), { matched: -1 })],
    ['R9: matched < next', leader, (s) => Object.assign(getProgress(s), { matched: 4 })],
    ['R9: next <= last + 1', leader, (s) => Object.assign(getProgress(s), { next: 5 })],
    [
      'R9: in-flight appends must be in order and after matched',
      leader,
      (s) => {
        const inFlight = [{ last: logIndex(2), bytes: 1 }];
        const flow = { mode: 'replicate', inFlight, inFlightBytes: 1 };
        Object.assign(getProgress(s), { matched: 2, flow });
      },
    ],
    [
      'R9: in-flight appends must end before next',
      leader,
      (s) => {
        const inFlight = [{ last: logIndex(3), bytes: 1 }];
        const flow = { mode: 'replicate', inFlight, inFlightBytes: 1 };
        Object.assign(getProgress(s), { next: 3, flow });
      },
    ],
    [
      'R9: inFlightBytes must equal the size of the in-flight appends',
      leader,
      (s) =>
        Object.assign(getProgress(s), {
          flow: { mode: 'replicate', inFlight: [], inFlightBytes: 1 },
        }),
    ],
    ['R10: the effective membership must be in the log', follower, (s) => void memberships(s, 9)],
    [
      'R10: at most one membership may be uncommitted',
      leader,
      (s) => {
        s.log.append({ ...command(4, 2) });
        s.log.append({ ...command(5, 2) });
        s.memberships.push({ at: at(4, 2), membership: createMembership([1]) });
        s.memberships.push({ at: at(5, 2), membership: createMembership([1]) });
      },
    ],
    [
      'R12: a node that may have lost entries',
      leader,
      (s) => Object.assign(s, { suspect: at(9, 9) }),
    ],
  ];
  test.each(broken)('%s', (claim, createState, breakIt) => {
    const state = createState();
    breakIt(state);
    expect(() => checkRaft(state)).toThrow(claim);
  });

  test('R10: checkLog() detects a tracked membership that is not in the log', () => {
    const state = follower();
    memberships(state, 2);
    expect(() => checkLog(state)).toThrow('R10: every tracked membership must be in the log');
  });

  test('R10: checkLog() detects an untracked membership entry', () => {
    const state = follower();
    const membership = createMembership([1, 2]);
    state.log.append({ ...command(4, 2), kind: 'membership', membership });
    expect(() => checkLog(state)).toThrow('R10: every membership entry in the log must be tracked');
  });
});

describe('checkStep()', () => {
  const mark = (state: RaftState, more: Partial<StateBeforeStep>): StateBeforeStep => ({
    ...createStateBeforeStep(state),
    ...more,
  });

  test.each([
    ['R3: the current term must not decrease', follower, { term: term(3) }],
    ['R3: the vote must not change within a term', follower, { votedFor: id(3) }],
    ['R1: the commit index must not decrease', follower, { commitIndex: logIndex(3) }],
    ['R1: the applied index must not decrease', follower, { appliedIndex: logIndex(3) }],
    ['R7: a leader must not shorten its log', leader, { lastLogPosition: at(4, 2) }],
    ['R7: a leader must not overwrite its log', leader, { lastLogPosition: at(3, 1) }],
  ] as const)('%s', (claim, createState, before) => {
    const state = createState();
    checkStep(createStateBeforeStep(state), state);
    expect(() => checkStep(mark(state, before), state)).toThrow(claim);
  });

  test('R6: detects a leader that commits an entry of an older term by counting', () => {
    const state = leader();
    const before = mark(state, { commitIndex: logIndex(1) });
    checkStep(before, state);
    Object.assign(state, { commitIndex: 2 });
    expect(() => checkStep(before, state)).toThrow('R6');
  });
});

describe('handlers reject inputs that would break an invariant', () => {
  test('R4: a leader throws on an append from another leader of its term', () => {
    const core = new Core();
    core.lead();
    expect(() => core.receive(2, append(1, at(0, 0)))).toThrow('R4');
  });

  test('R7: rejects and reports an append that would overwrite committed entries', () => {
    const core = new Core({ terms: [1, 1] });
    core.receive(2, append(1, at(2, 1), [], 2));
    core.iterate();
    core.receive(2, append(2, at(1, 1), [2]));
    const { notices, persist } = core.iterate();
    expect(notices).toContainEqual({ kind: 'committedConflict', peer: '2' });
    expect(persist?.truncateFrom ?? null).toBe(null);
  });

  test('rejects and reports an append whose cluster time is earlier than the previous entry', () => {
    const later = (message, ms) => ({
      ...message,
      entries: message.entries.map((entry) => ({ ...entry, time: clusterTime(ms) })),
    });
    const core = new Core();
    core.receive(2, later(append(1, at(0, 0), [1]), 9));
    core.iterate();
    core.receive(2, later(append(2, at(1, 1), [2]), 8));
    const { notices, persist } = core.iterate();
    expect(notices).toContainEqual({ kind: 'committedConflict', peer: '2' });
    expect(persist?.entries ?? []).toEqual([]);
  });

  test('R9: probes at the last entry when a follower acknowledges more than the leader has', () => {
    const core = new Core();
    core.lead();
    core.iterate();
    core.receive(2, { kind: 'appendReply', term: term(1), matched: logIndex(9) });
    core.receive(2, { kind: 'heartbeatReply', term: term(1), round: 0 });
    const { lastPosition, commitIndex } = core.view;
    const { sendNow } = core.iterate();
    expect(commitIndex).toBe(0);
    expect(sendNow).toContainEqual({
      to: '2',
      message: expect.objectContaining({ kind: 'appendRequest', previous: lastPosition }),
    });
  });

  test.each([
    ['a later term before the snapshot', at(2, 4)],
    ['an earlier term after the snapshot', at(9, 2)],
  ])('R7: reports an append that conflicts with the snapshot: %s', (_, previous) => {
    const core = new Core({
      term: 3,
      more: { snapshot: createSnapshotMeta(createMembership([1, 2, 3]), 5, 3) },
    });
    core.receive(2, append(5, previous));
    expect(core.iterate().notices).toContainEqual({ kind: 'committedConflict', peer: '2' });
  });

  test('R11: does not finalise a joint membership before a commit in the current term', () => {
    const joint = { ...createMembership([1, 2]), outgoing: [id(1)] };
    const core = new Core({ membership: joint });
    core.lead();
    expect(core.view.lastPosition).toEqual(at(1, 1));
    core.receive(2, { kind: 'appendReply', term: term(1), matched: logIndex(1) });
    expect(core.view.lastPosition).toEqual(at(2, 1));
  });

  test('N1: take() throws while a save is pending', () => {
    const core = new Core();
    core.receive(2, append(1, at(0, 0), [1]));
    core.take();
    expect(() => core.take()).toThrow('N1');
  });

  test('R1: throws when an uncommitted entry is reported as applied', () => {
    const state = follower();
    expect(() => step(state, { kind: 'applied', through: logIndex(3) })).toThrow('R1');
  });
});
