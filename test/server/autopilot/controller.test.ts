// Tests when the membership controller acts and when it waits, using a fake node.
import { expect, test } from 'vitest';
import {
  ClusterError,
  limits,
  logIndex,
  must,
  revision,
  soleMembership,
  term,
  utf8,
} from '../../../src/base/index.ts';
import { apply, emptyTree, type TreeState } from '../../../src/core/tree/index.ts';
import type { Logger } from '../../../src/io/interfaces/index.ts';
import { MembershipController } from '../../../src/server/autopilot/index.ts';
import type { NodeHandle, NodeStatus } from '../../../src/server/node/index.ts';
import { idOf, pathOf } from '../../support/cluster.ts';
import { envelopeOf } from '../../support/envelope.ts';
import { FakeClock } from '../../support/fake-clock.ts';

const a = idOf('A');
const b = idOf('B');
const silent: Logger = { error: () => {}, info: () => {}, debug: () => {}, child: () => silent };
const at = { index: logIndex(9), term: term(3) };
const membership = {
  ...soleMembership(a, 'a:1'),
  learners: [b],
  addresses: new Map([
    [a, 'a:1'],
    [b, 'b:1'],
  ]),
};

/** Creates a tree with the given voter slots. By default, slot 0 contains A and slot 1 is empty. */
function tree(slots: Record<string, string> = { '/ctl/cal/0': a, '/ctl/cal/1': '' }): TreeState {
  let state = emptyTree();
  const set = (path: string, body: string) => {
    state = apply(state, {
      index: logIndex(state.appliedIndex + 1),
      term: term(3),
      time: state.clusterTime,
      body: {
        kind: 'command',
        envelope: envelopeOf({ kind: 'set', path: pathOf(path), body: utf8(body), guard: -1 }),
      },
    }).state;
  };
  for (const [path, body] of Object.entries(slots)) set(path, body);
  return { ...state, lineage: { clusterId: 'X' as never, epoch: 1, epochId: '' } };
}

const steady: NodeStatus = {
  id: a,
  boot: 1 as never,
  phase: 'ready',
  clusterName: 'test',
  lineage: null,
  raft: {
    role: 'leader',
    term: term(3),
    leader: a,
    commitIndex: logIndex(9),
    lastPosition: at,
    firstIndex: logIndex(1),
    membership,
    membershipAt: at,
    isMembershipChanging: false,
    isEstablishedLeader: true,
    isTransferringLeadership: false,
    suspect: null,
    followerProgress: [
      { id: b, mode: 'replicate', matched: at.index, ticksQuiet: 0, caughtUp: true },
    ],
  },
  appliedIndex: at.index,
  membership,
  membershipAt: at,
  revision: revision(2),
  peers: [{ id: b, address: 'b:1', silentMs: 0, unlinkedVoters: [] }],
  leadingForMs: 60_000,
  sinceVoterChangeMs: 60_000,
  isDiskFull: false,
  digestComparison: { ownDivergence: null, divergedPeers: [], dispute: null },
};

/**
 * Returns the changes that the controller requests within one second on a node with this status.
 */
async function collectChanges(
  status: NodeStatus,
  answer: () => Promise<void>,
  isLoading = () => false,
): Promise<unknown[]> {
  const changes: unknown[] = [];
  const clock = new FakeClock();
  const view = tree();
  const node = {
    isLeader: () => status.raft.role === 'leader',
    status: () => status,
    view: () => view,
    changeMembership: (change: unknown, ifAt: unknown) => {
      changes.push([change, ifAt]);
      return answer();
    },
  } as unknown as NodeHandle;
  const options = { silenceMs: 5000, minVoters: 2, promoteAfterMs: 200 };
  const controller = new MembershipController({ node, clock, logger: silent, isLoading }, options);
  controller.start();
  await clock.advance(1000);
  controller.stop();
  await clock.advance(1000);
  return changes;
}

const never = () => new Promise<void>(() => {});

test('requests one change at a time, conditional on the membership that it saw', async () => {
  expect(await collectChanges(steady, never)).toEqual([[{ kind: 'promote', id: b }, at]]);
});

test('retries a rejected change', async () => {
  const refuse = () => Promise.reject(new ClusterError('ERR_MEMBERSHIP_REFUSED', 'no'));
  expect((await collectChanges(steady, refuse)).length).toBeGreaterThan(3);
});

const { raft } = steady;
test.each<[string, NodeStatus]>([
  ['follows', { ...steady, raft: { ...raft, role: 'follower' } }],
  [
    'has committed nothing in its term',
    { ...steady, raft: { ...raft, isEstablishedLeader: false } },
  ],
  ['has a change pending', { ...steady, raft: { ...raft, isMembershipChanging: true } }],
  ['is transferring leadership', { ...steady, raft: { ...raft, isTransferringLeadership: true } }],
  ['has not applied its own no-op', { ...steady, raft: { ...raft, term: term(4) } }],
  ['has slots older than the membership', { ...steady, appliedIndex: logIndex(8) }],
  ['goes', { ...steady, phase: 'draining' }],
])('does nothing on a node that %s', async (_what, status) => {
  expect(await collectChanges(status, never)).toEqual([]);
});

test('does not promote a lagging spare', async () => {
  const lagging = [
    { ...raft.followerProgress[0], caughtUp: false },
  ] as typeof raft.followerProgress;
  expect(
    await collectChanges({ ...steady, raft: { ...raft, followerProgress: lagging } }, never),
  ).toEqual([]);
});

/**
 * Runs for 200 s with a leader that has no voter slot but stays leader, and returns the targets and
 * delays of its leadership transfers. B and C have slots.
 */
async function recordTransfers(answer: () => Promise<void>) {
  const c = idOf('C');
  const all = { ...membership, voters: [a, b, c], learners: [] };
  const followerProgress = [b, c].map((id) => ({
    ...must(raft.followerProgress[0], 'the progress of B'),
    id,
  }));
  const peers = [b, c].map((id) => ({ id, address: `${id}:1`, silentMs: 0, unlinkedVoters: [] }));
  const status: NodeStatus = {
    ...steady,
    membership: all,
    peers,
    raft: { ...raft, membership: all, followerProgress },
  };
  const clock = new FakeClock();
  const collectChanges: { to: unknown; atMs: number }[] = [];
  const view = tree({ '/ctl/cal/0': b, '/ctl/cal/1': c });
  const node = {
    isLeader: () => true,
    status: () => status,
    view: () => view,
    transferLeadership: (to: unknown) => {
      collectChanges.push({ to, atMs: clock.now() });
      return answer();
    },
  } as unknown as NodeHandle;
  const options = { silenceMs: 0, minVoters: 1, promoteAfterMs: 200 };
  const controller = new MembershipController({ node, clock, logger: silent }, options);
  controller.start();
  await clock.advance(200_000);
  controller.stop();
  const pausesMs = collectChanges
    .slice(1)
    .map(({ atMs }, i) => atMs - (collectChanges[i]?.atMs ?? 0));
  return {
    to: collectChanges.map(({ to }) => to),
    pauses: pausesMs.map((ms) => Math.round(ms / 1000)),
  };
}

test.each([
  ['leadership returns after a transfer', () => Promise.resolve()],
  ['no voter takes over', () => Promise.reject(new ClusterError('ERR_TIMEOUT', 'No voter did'))],
])('backs off and alternates targets when %s', async (_what, answer) => {
  const { to, pauses } = await recordTransfers(answer);
  expect(pauses).toEqual([5, 10, 20, 40, 60, 60]);
  expect(to.slice(0, 4)).toEqual([b, idOf('C'), b, idOf('C')]);
});

test.each([
  ['removes a silent member', 60_000, false, 1],
  ['keeps a member that is loading', 60_000, true, 0],
  ['removes a member that never finishes loading', limits.memberLoadingMsMax, true, 1],
])('%s', async (_, silentMs, isLoading, count) => {
  const status = {
    ...steady,
    raft: { ...steady.raft, followerProgress: [] },
    peers: [{ id: b, address: 'b:1', silentMs, unlinkedVoters: [] }],
  };
  expect(await collectChanges(status, never, () => isLoading)).toEqual(
    Array(count).fill([{ kind: 'remove', id: b }, at]),
  );
});
