// Tests the node's small bookkeeping components.
import { expect, test } from 'vitest';
import {
  bootNumber,
  ClusterError,
  clusterTime,
  emptyMembership,
  logIndex,
  type NodeId,
  revision,
  soleMembership,
  term,
  toFinalMembership,
} from '../../../src/base/index.ts';
import { emptyTree, type View } from '../../../src/core/tree/index.ts';
import type { PeerLinks } from '../../../src/io/interfaces/index.ts';
import { LeaderClock } from '../../../src/server/node/leases/leader-clock.ts';
import { PeerLiveness } from '../../../src/server/node/peers/liveness.ts';
import { Peers } from '../../../src/server/node/peers/peers.ts';
import { RevisionWaiters } from '../../../src/server/node/reads/revision-waiters.ts';
import {
  CommitTracker,
  majoritySilenceMs,
  StateAge,
} from '../../../src/server/node/reads/state-age.ts';
import { ForwardTracker } from '../../../src/server/node/writes/forward-tracker.ts';
import { MembershipChanges } from '../../../src/server/node/writes/membership-changes.ts';
import { idOf } from '../../support/cluster.ts';

const a = idOf('A');
const b = idOf('B');

test('a local stall is subtracted only from the intervals that contain it', () => {
  const liveness = new PeerLiveness(0, 10);
  liveness.track([a, b], 0);
  liveness.setLeading(true, 0);
  for (let ms = 10; ms <= 1000; ms += 10) liveness.onTick(ms);
  liveness.onMessage(a, 900);
  expect(liveness.silentMs(a, 1000)).toBe(100);
  expect(liveness.silentMs(b, 1000)).toBe(1000);
  // The process stalls for five seconds. The stall counts immediately, before the ticker fires.
  expect(liveness.silentMs(b, 6010)).toBe(1010);
  liveness.onMessage(a, 6010);
  liveness.onTick(6010);
  expect(liveness.silentMs(a, 6110)).toBe(100);
  expect(liveness.awakeMs(6010)).toBe(1010);
  expect(liveness.silentMs(b, 6010)).toBe(1010);
  expect(liveness.leadingForMs(6010)).toBe(1010);
  expect(liveness.sinceVoterChangeMs(6010)).toBe(1010);
  for (let ms = 6020; ms <= 6500; ms += 10) liveness.onTick(ms);
  expect(liveness.silentMs(b, 6510)).toBe(1510);
});

test('the age of the state grows during a stall, and messages queued meanwhile do not reset it', () => {
  const age = new StateAge();
  const applied = { index: logIndex(5), term: term(2) };
  const message = { kind: 'appendRequest', term: term(2), commit: applied.index } as never;
  expect(age.followerAgeMs(applied.term, applied, 900)).toBe(null);
  age.onMessage(a, message, 900, 890);
  expect(age.followerAgeMs(applied.term, applied, 1000)).toBe(110);
  expect(age.followerAgeMs(applied.term, applied, 6010)).toBe(5120);
  age.onMessage(a, message, 6010, 1000);
  expect(age.followerAgeMs(applied.term, applied, 6110)).toBe(5110);
});

test('a heartbeat from a new leader does not refresh the state until the node has caught up with that leader', () => {
  const age = new StateAge();
  const at = (index: number, of: number) => ({ index: logIndex(index), term: term(of) });
  const append = (of: number, commit: number) =>
    ({ kind: 'appendRequest', term: term(of), commit }) as never;
  age.onMessage(a, append(2, 5), 100, 100);
  expect(age.followerAgeMs(term(2), at(5, 2), 200)).toBe(100);
  // A heartbeat for term 3 arrives while the node is still in term 2. The old leader may have
  // committed further entries, so the age of the state is unknown.
  age.onMessage(b, { kind: 'heartbeat', term: term(3), newest: 5 } as never, 300, 300);
  expect(age.followerAgeMs(term(2), at(5, 2), 310)).toBe(null);
  expect(age.followerAgeMs(term(3), at(7, 3), 310)).toBe(null);
  age.onMessage(b, append(3, 7), 400, 400);
  expect(age.followerAgeMs(term(3), at(7, 3), 410)).toBe(10);
});

test('a leader knows the age of its state, however many members have come and gone in its term', () => {
  const age = new StateAge();
  const reply = { kind: 'heartbeatReply', term: term(2) } as never;
  const applied = { index: logIndex(5), term: term(2) };
  for (let nowMs = 1; nowMs <= 500; nowMs++) {
    const newcomer = `${nowMs}` as NodeId;
    age.onMessage(b, reply, nowMs, nowMs);
    age.onMessage(newcomer, reply, nowMs, nowMs);
    for (const voter of [b, newcomer]) {
      const membership = { ...emptyMembership, voters: [a, voter] };
      const view = { membership, term: term(2), commitIndex: applied.index };
      expect(age.leaderAgeMs(a, view, applied, nowMs + 7)).toBe(7);
    }
  }
});

test('the age of a leader’s state is the time since its last majority contact, in both voter sets if joint', () => {
  const [c, d, e] = ['C', 'D', 'E'].map(idOf) as [typeof a, typeof a, typeof a];
  const silenceMsByPeer = new Map([
    [b, 100],
    [c, 4000],
    [d, 300],
  ]);
  const unheardMs = (peer: typeof a): number | null => silenceMsByPeer.get(peer) ?? null;
  const age = (voters: (typeof a)[], outgoing: (typeof a)[] | null = null) =>
    majoritySilenceMs({ voters, outgoing }, a, unheardMs);
  expect(age([a])).toBe(0);
  expect(age([a, b])).toBe(100);
  expect(age([c, a, b])).toBe(100);
  expect(age([a, b, c, d])).toBe(300);
  expect(age([a, b, c], [a, c])).toBe(4000);
  // The leader is not a voter: it was removed, but not all other nodes know that yet.
  expect(age([b, c, d])).toBe(300);
  expect(age([a, e])).toBe(null);
});

test('a follower’s state counts as fresh as of the leader’s last message that showed nothing newer was committed', () => {
  const caughtUp = new CommitTracker();
  const applied = (index: number) => ({ index: logIndex(index), term: term(1) });
  const reportCommit = (newest: number, nowMs: number, of = 1) =>
    caughtUp.onLeaderMessage(
      {
        kind: 'heartbeat',
        term: term(of),
        commit: logIndex(0),
        newest: logIndex(newest),
        round: 0,
      },
      nowMs,
    );
  expect(caughtUp.freshAtMs(applied(5))).toBe(null);
  for (let n = 1; n <= 10; n++) reportCommit(n, n * 100);
  expect(caughtUp.freshAtMs(applied(0))).toBe(null);
  expect(caughtUp.freshAtMs(applied(3))).toBe(300);
  // The leader sends nothing for ten seconds and then reports new commits, so the state is ten
  // seconds older.
  reportCommit(10, 1100);
  expect(caughtUp.freshAtMs(applied(10))).toBe(1100);
  reportCommit(12, 11_000);
  reportCommit(12, 11_100);
  expect(caughtUp.freshAtMs(applied(11))).toBe(1100);
  expect(caughtUp.freshAtMs(applied(12))).toBe(11_100);
  // While the leader reports commits continuously, the node has always applied a recently reported
  // index.
  for (let n = 0; n < 5000; n++) {
    reportCommit(100 + n, 12_000 + n);
    if (n > 100) expect(caughtUp.freshAtMs(applied(n))).toBeGreaterThanOrEqual(11_850 + n - 100);
  }
  // When the node is far behind, some commit reports are dropped, but its state never looks fresher
  // than it is.
  for (let n = 0; n < 5000; n++) reportCommit(10_000 + n, 20_000 + n * 100);
  for (const n of [0, 1, 2500, 4998]) {
    expect(caughtUp.freshAtMs(applied(10_000 + n)) ?? 0).toBeLessThanOrEqual(20_000 + n * 100);
  }
});

test('event loop jitter does not count as a stall', () => {
  const liveness = new PeerLiveness(0, 10);
  liveness.track([a], 0);
  for (let ms = 90; ms <= 900; ms += 90) liveness.onTick(ms);
  expect(liveness.silentMs(a, 900)).toBe(900);
});

test('the silence of a peer that never sent a message counts from when it was added', () => {
  const liveness = new PeerLiveness(0, 10);
  expect(liveness.silentMs(a, 0)).toBe(null);
  liveness.track([a], 0);
  for (let ms = 10; ms <= 1000; ms += 10) liveness.onTick(ms);
  liveness.track([a], 500);
  expect(liveness.silentMs(a, 1000)).toBe(1000);
  liveness.onMessage(b, 1000);
  expect(liveness.silentMs(b, 1000)).toBe(null);
  liveness.evictNonPeers((id) => id !== a);
  expect(liveness.silentMs(a, 1000)).toBe(null);
});

test('time as leader counts from the start of the current leadership', () => {
  const liveness = new PeerLiveness(0, 10);
  expect(liveness.leadingForMs(100)).toBe(null);
  const at = (ms: number) => {
    liveness.onTick(ms);
    return ms;
  };
  liveness.setLeading(true, at(100));
  liveness.setLeading(true, at(150));
  expect(liveness.leadingForMs(at(200))).toBe(100);
  liveness.setLeading(false, at(250));
  liveness.setLeading(true, at(300));
  expect(liveness.leadingForMs(at(350))).toBe(50);
});

test('cluster time continues from the last timestamp in the log, advances only on the leader, and never decreases', () => {
  const clock = new LeaderClock();
  expect(clock.now(5000)).toBe(0);
  clock.startLeading(clusterTime(70), 5000);
  expect(clock.now(5000)).toBe(70);
  expect(clock.now(5100.7)).toBe(170);
  // A stall that is detected late moves `awakeMs` back behind stamps that were already issued.
  expect(clock.now(5050)).toBe(170);
  expect(clock.now(5200)).toBe(270);
  // The leader has applied its no-op, so it now knows the last stamp in the log.
  clock.startLeading(clusterTime(100), 5200);
  expect(clock.now(5200)).toBe(270);
  clock.startLeading(clusterTime(1000), 5200);
  expect(clock.now(5300)).toBe(1100);
  clock.stopLeading();
  expect(clock.now(9000)).toBe(1100);
  clock.startLeading(clusterTime(1500), 20_000);
  expect(clock.now(20_010)).toBe(1510);
});

test('accepts a forwarded batch once per sender, boot, term and batch number, in any order', () => {
  const forwards = new ForwardTracker();
  const classify = (from: NodeId, boot: number, batch: number, inTerm = 3) =>
    forwards.recordAndClassify(from, bootNumber(boot), {
      kind: 'forward',
      term: term(inTerm),
      batch,
      commands: [],
    });
  expect(classify(a, 1, 1)).toBe('new');
  expect(classify(a, 1, 1)).toBe('repeat');
  // The second batch was lost with its link, and arrives after the third.
  expect(classify(a, 1, 3)).toBe('new');
  expect(classify(a, 1, 2)).toBe('new');
  expect(classify(a, 1, 2)).toBe('repeat');
  expect(classify(b, 1, 2)).toBe('new');
  expect(classify(a, 1, 9, 4)).toBe('new');
  expect(classify(a, 1, 4, 3)).toBe('repeat');
  expect(classify(a, 2, 1, 4)).toBe('new');
  expect(classify(a, 1, 10, 4)).toBe('repeat');
  // A batch that is too old to be tracked counts as a duplicate.
  expect(classify(a, 2, 20_000, 4)).toBe('new');
  expect(classify(a, 2, 11_000, 4)).toBe('repeat');
  expect(classify(a, 2, 19_000, 4)).toBe('new');
});

test('remembers recently forwarded batches with their rejections, and never accepts an old one again', () => {
  const forwards = new ForwardTracker();
  const classify = (batch: number) =>
    forwards.recordAndClassify(a, bootNumber(1), {
      kind: 'forward',
      term: term(3),
      batch,
      commands: [],
    });
  const seen = new Set();
  for (let batch = 1; batch <= 50_000; batch++) {
    classify(batch);
    forwards.recordRefusal({ from: a, term: term(3), batch }, 'overloaded');
    if (batch > 8192) seen.add(JSON.stringify([classify(batch - 8191), classify(batch - 8192)]));
  }
  expect([...seen]).toEqual([JSON.stringify([{ refused: 'overloaded' }, 'repeat'])]);
});

const joint = {
  ...soleMembership(a, 'a:1'),
  voters: [a, b],
  outgoing: [a],
  addresses: new Map([
    [a, 'a:1'],
    [b, 'b:1'],
  ]),
};
const at = (index: number, inTerm: number) => ({ index: logIndex(index), term: term(inTerm) });
const noLeader = { leader: null, membership: emptyMembership };
const outcome = (done: Promise<void>) =>
  done.then(
    () => 'made',
    (error: ClusterError) => error.code,
  );
const changeInput = (requestId: number) => ({ kind: 'changeMembership', requestId }) as never;
const appended = (requestId: number) =>
  ({ requestId, kind: 'appended', firstIndex: logIndex(5), entryCount: 1, term: term(2) }) as const;

let lastRef = 0;
function addChange(changes: MembershipChanges) {
  const ref = ++lastRef;
  return { ref, done: changes.addRequest(changeInput(ref), 1000) };
}

test('a membership change succeeds when the final membership is applied in the term that started it', async () => {
  const changes = new MembershipChanges(8);
  const first = addChange(changes);
  changes.takeInputs();
  changes.onReceipt(appended(first.ref), noLeader);
  changes.onMembershipApplied(toFinalMembership(joint), at(4, 2));
  changes.onMembershipApplied(joint, at(5, 2));
  changes.expire(999);
  changes.onMembershipApplied(toFinalMembership(joint), at(6, 2));
  expect(await outcome(first.done)).toBe('made');

  const second = addChange(changes);
  changes.takeInputs();
  changes.onReceipt(appended(second.ref), noLeader);
  changes.onMembershipApplied(toFinalMembership(joint), at(6, 3));
  expect(await outcome(second.done)).toBe('ERR_OUTCOME_UNKNOWN');
});

test('a membership change can be rejected, be complete already, or time out', async () => {
  const changes = new MembershipChanges(8);
  const refused = addChange(changes);
  const done = addChange(changes);
  const begun = addChange(changes);
  expect(changes.takeInputs().length).toBe(3);
  const notStarted = addChange(changes);
  changes.onReceipt(
    { requestId: refused.ref, kind: 'refused', reason: 'stale', detail: '' },
    noLeader,
  );
  changes.onReceipt({ requestId: done.ref, kind: 'done' }, noLeader);
  changes.onReceipt(appended(begun.ref), noLeader);
  changes.expire(1000);
  expect(await outcome(refused.done)).toBe('ERR_MEMBERSHIP_REFUSED');
  expect(await outcome(done.done)).toBe('made');
  expect(await outcome(begun.done)).toBe('ERR_OUTCOME_UNKNOWN');
  expect(await outcome(notStarted.done)).toBe('ERR_TIMEOUT');
  expect(changes.takeInputs()).toEqual([]);
});

test('a membership change that times out after reaching the Raft core has an unknown outcome', async () => {
  const changes = new MembershipChanges(8);
  const one = addChange(changes);
  expect(changes.takeInputs()).toEqual([changeInput(one.ref)]);
  changes.expire(1000);
  expect(await outcome(one.done)).toBe('ERR_OUTCOME_UNKNOWN');
});

test('N3: the number of pending membership changes is bounded', () => {
  const changes = new MembershipChanges(1);
  expect(changes.isFull).toBe(false);
  addChange(changes).done.catch(() => {});
  expect(changes.isFull).toBe(true);
  changes.failAll(new ClusterError('ERR_STOPPED', 'stopping'));
  expect(changes.isFull).toBe(false);
});

test('notifies a revision waiter when the revision is reached or skipped', () => {
  let now = 5;
  let oldest = 1;
  const view = emptyTree();
  const viewAt = (r: number): View | 'compacted' | 'future' =>
    r > now ? 'future' : r < oldest ? 'compacted' : view;
  const waiters = new RevisionWaiters(viewAt);
  const reportCommit: string[] = [];
  const add = (r: number) =>
    waiters.add(revision(r), {
      onReady: () => reportCommit.push(`${r}`),
      onFailed: ({ code }) => reportCommit.push(`${r} ${code}`),
    });
  add(5);
  expect(reportCommit.splice(0)).toEqual(['5']);
  add(7);
  add(8)();
  add(9);
  add(20);
  now = 6;
  waiters.onRevisionReached(revision(6));
  expect(reportCommit.splice(0)).toEqual([]);
  now = 7;
  waiters.onRevisionReached(revision(7));
  expect(reportCommit.splice(0)).toEqual(['7']);
  now = 15;
  oldest = 15;
  waiters.onRevisionReached(revision(15));
  expect(reportCommit.splice(0)).toEqual(['9 ERR_COMPACTED']);
  waiters.failAll(new ClusterError('ERR_STOPPED', 'stopping'));
  expect(reportCommit).toEqual(['20 ERR_STOPPED']);
});

test('a node without members dials the peers that have reported, to get their reports again', () => {
  const dialled: string[][] = [];
  const peers = new Peers(a, { setPeers: (all) => dialled.push([...all.values()]) }, 1000);
  peers.redial(new Map([[b, 'b:2']]));
  expect(dialled).toEqual([[], ['b:2']]);
  peers.setMembers(joint.addresses, 0);
  expect(dialled.at(-1)).not.toContain('b:2');
});

test('keeps dialling a removed member briefly, so that it learns of its removal', () => {
  let dialled: string[] = [];
  const links = {
    setPeers: (peers: ReadonlyMap<string, string>) => {
      // The links also receive this node's own address, but never dial it.
      dialled = [...peers.values()].filter((address) => address !== 'a:1');
    },
  } as unknown as PeerLinks;
  const peers = new Peers(a, links, 1000);
  peers.setMembers(joint.addresses, 0);
  expect(dialled).toEqual(['b:1']);
  peers.setMembers(new Map([[a, 'a:1']]), 100);
  expect(dialled).toEqual(['b:1']);
  expect(peers.isPeer(b)).toBe(false);
  peers.expireRemovedMembers(1000);
  expect(dialled).toEqual(['b:1']);
  peers.expireRemovedMembers(1100);
  expect(dialled).toEqual([]);
});
