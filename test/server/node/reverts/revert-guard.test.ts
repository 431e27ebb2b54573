import { expect, test } from 'vitest';
import {
  bootNumber,
  ClusterError,
  emptyMembership,
  nodeId,
  soleMembership,
} from '../../../../src/base/index.ts';
import {
  decodeStartsReport,
  emptyRevertRecord,
  encodeStartsReport,
} from '../../../../src/protocol/index.ts';
import { RevertGuard } from '../../../../src/server/node/reverts/revert-guard.ts';
import { componentsWith } from '../support.ts';

const peer = nodeId('B'.repeat(16));
/** Waits for pending saves and their callbacks. */
const saved = () => new Promise((resolve) => setImmediate(resolve));

/** Creates the detector of a started node, with a disk that can be made full. */
function started(
  onRevertedDataDirectory = () => expect.unreachable(),
  membership = emptyMembership,
  now = () => 0,
  term = 1,
  queueRaftInput = () => {},
) {
  const disk = { isFull: false, saves: 0 };
  const ownStarts = [{ boot: bootNumber(1), nonce: 'N'.repeat(16), beats: 0 }];
  const save = async () => {
    disk.saves++;
    const cause = Object.assign(new Error('no room'), { code: 'ENOSPC' });
    if (disk.isFull) throw new ClusterError('ERR_DISK_FAILED', 'no room', { cause });
  };
  const at = { index: 0, term: 0 };
  const view = { term, suspect: null, membership, membershipAt: at };
  const outbox = { add: () => {} };
  const raft = { ...view, lastPosition: at, view: () => view };
  const parts = componentsWith({
    raft,
    outbox,
    owner: { onRevertedDataDirectory, queueRaftInput },
    awakeMs: now,
  });
  const store = {
    loadedHistory: { ownStarts, latestStartByPeer: new Map() },
    save,
    loadedReverts: emptyRevertRecord,
    saveReverts: async () => {},
  };
  const starts = new RevertGuard(parts, store, membership !== emptyMembership);
  return { disk, starts };
}

const start = (letter) => ({ boot: bootNumber(1), nonce: letter.repeat(16), beats: 0 });

/** Delivers a report from a peer whose data directory records only one start. */
function deliverReport(starts, from, letter, more = {}) {
  const own = [start(letter)];
  const report = {
    ...decodeStartsReport(starts.encodeReport(peer, false)),
    own,
    yours: null,
    ...more,
  };
  return starts.onReport(from, 'a:1', false, encodeStartsReport(report));
}

test('tells a node on an reverted data directory whether the original node is still running, even at the same address', () => {
  const { starts } = started();
  const isElsewhere = () => decodeStartsReport(starts.encodeReport(peer, false)).isElsewhere;
  expect(deliverReport(starts, peer, 'M')).toBe(null);
  starts.recordAndAdmitFrame(peer);
  expect(deliverReport(starts, peer, 'N')).toContain('outdated copy');
  expect(isElsewhere()).toBe(false);
  starts.recordAndAdmitFrame(peer);
  expect(isElsewhere()).toBe(true);
});

test('a node suspects that the original node is still running as soon as its data directory is found to be reverted', () => {
  const plans = [];
  const { starts } = started(() => plans.push(starts.planRecovery()));
  const yours = { boot: bootNumber(1), nonce: 'L'.repeat(16), beats: 0 };
  deliverReport(starts, peer, 'M', { yours, isElsewhere: true });
  expect(plans).toEqual([{ kind: 'wait', awaitedMembers: [] }]);
});

test('a sole voter stays inactive while a spare is connected to another node with the voter’s id', () => {
  const sole = soleMembership(nodeId('A'.repeat(16)), 'a:1');
  const addresses = new Map([...sole.addresses, [peer, 'b:1']]);
  const membership = { ...sole, learners: [peer], addresses };
  const { starts } = started(undefined, membership);
  deliverReport(starts, peer, 'M', { isElsewhere: true });
  starts.heartbeatAndTryActivate(1);
  starts.heartbeatAndTryActivate(3000);
  expect(starts.mayParticipate).toBe(false);
  deliverReport(starts, peer, 'M');
  starts.heartbeatAndTryActivate(3001);
  expect(starts.mayParticipate).toBe(true);
});

test('a startup confirmation from a peer counts only while that peer stays connected', () => {
  const self = nodeId('A'.repeat(16));
  const voters = [self, peer, nodeId('C'.repeat(16))];
  const addresses = new Map(voters.map((id) => [id, `${id[0]}:1`]));
  const { starts } = started(undefined, { ...emptyMembership, voters, addresses });
  deliverReport(starts, peer, 'M');
  starts.heartbeatAndTryActivate(1);
  starts.onPeerDisconnected(peer);
  starts.heartbeatAndTryActivate(60_000);
  expect(starts.mayParticipate).toBe(false);
  expect(starts.awaitedConfirmers).toContain(peer);
  deliverReport(starts, peer, 'M');
  starts.heartbeatAndTryActivate(60_001);
  starts.heartbeatAndTryActivate(120_000);
  expect(starts.mayParticipate).toBe(true);
});

test('asks connected peers for their boot histories again, since new voters may complete a quorum', () => {
  const ids = [...'ABCDE'].map((letter) => nodeId(letter.repeat(16)));
  const [self, , c, d, e] = ids;
  const among = (voters) => {
    const addresses = new Map(ids.map((id) => [id, `${id[0]}:1`]));
    const learners = ids.filter((id) => !voters.includes(id));
    return { ...emptyMembership, voters, learners, addresses };
  };
  const { starts } = started(undefined, among([self, peer, c, d]));
  deliverReport(starts, peer, 'M');
  deliverReport(starts, e, 'M');
  starts.heartbeatAndTryActivate(1);
  expect([1, 60_000, 60_001].map((nowMs) => starts.shouldQueryAgain(nowMs))).toEqual([
    false,
    true,
    false,
  ]);
  expect(starts.mayParticipate).toBe(false);
  const membershipAt = { index: 9, term: 1 };
  deliverReport(starts, peer, 'M', { membership: among([self, peer, d, e]), membershipAt });
  starts.heartbeatAndTryActivate(60_002);
  expect(starts.shouldQueryAgain(120_000)).toBe(false);
  starts.heartbeatAndTryActivate(120_000);
  expect(starts.mayParticipate).toBe(true);
});

test('when two nodes with the same id both wait for startup confirmation, exactly one gives up the id', () => {
  const yields = (other) => {
    const clock = { ms: 0 };
    let hasYielded = false;
    const { starts } = started(
      () => {
        hasYielded = starts.planRecovery().kind === 'yield';
      },
      soleMembership(peer, 'b:1'),
      () => clock.ms,
    );
    const waitingElsewhere = other === null ? null : start(other);
    for (; clock.ms < 60_000; clock.ms += 1000) {
      deliverReport(starts, peer, 'M', { isElsewhere: true, waitingElsewhere });
      starts.heartbeatAndTryActivate(clock.ms + 1);
    }
    return hasYielded;
  };
  expect(yields('Z')).toBe(true);
  expect(yields('A')).toBe(false);
  expect(yields(null)).toBe(true);
});

test('a new node gives up its id to the node whose data directory it copied, but an established node does not', () => {
  const yieldsTo = (term) => {
    const clock = { ms: 0 };
    let plan = null;
    const olderCopy = () => {
      plan = starts.planRecovery().kind;
    };
    const { starts } = started(olderCopy, emptyMembership, () => clock.ms, term);
    for (; clock.ms < 20_000; clock.ms += 1000) {
      deliverReport(starts, peer, 'M', { isElsewhere: true });
      starts.heartbeatAndTryActivate(clock.ms + 1);
    }
    return plan;
  };
  expect(yieldsTo(0)).toBe('yield');
  expect(yieldsTo(1)).toBe(null);
});

test('reports to the core a later membership from a peer that could be leader', () => {
  const own = soleMembership(nodeId('A'.repeat(16)), 'a:1');
  const addresses = new Map([...own.addresses, [peer, 'b:1']]);
  const theirs = { ...own, voters: [...own.voters, peer], addresses };
  const membershipAt = { index: 5, term: 1 };
  const toldOf = (report) => {
    const inputs = [];
    const { starts } = started(
      () => {},
      own,
      undefined,
      1,
      (input) => inputs.push(input),
    );
    deliverReport(starts, peer, 'M', { membership: theirs, membershipAt, ...report });
    return inputs;
  };
  expect(toldOf({})).toEqual([{ kind: 'membershipReported', membershipAt }]);
  const without = { ...theirs, voters: [peer], addresses: new Map([[peer, 'b:1']]) };
  expect(toldOf({ membership: without })).toEqual([{ kind: 'membershipReported', membershipAt }]);
  expect(toldOf({ membership: own })).toEqual([{ kind: 'membershipReported', membershipAt: null }]);
  expect(toldOf({ isReverted: true })).toEqual([
    { kind: 'membershipReported', membershipAt: null },
  ]);
});

test('a sole voter detects that its data directory is reverted if other voters were added after the end of its log', () => {
  const own = soleMembership(nodeId('A'.repeat(16)), 'a:1');
  const addresses = new Map([...own.addresses, [peer, 'b:1']]);
  const two = { ...own, voters: [...own.voters, peer], addresses };
  const isOlder = (membership, index) => {
    const { starts } = started(() => {}, own);
    deliverReport(starts, peer, 'M', { membership, membershipAt: { index, term: 0 } });
    return starts.isDataDirectoryReverted;
  };
  expect(isOlder(two, 5)).toBe(true);
  expect(isOlder(two, 0)).toBe(false);
  expect(isOlder(own, 5)).toBe(false);
  // The node may have crashed before it saved that change.
  expect(isOlder({ ...two, outgoing: own.voters }, 5)).toBe(false);
});

test('treats the confirmation of a peer that may have lost data as unreliable, so that the node skips terms', () => {
  const own = soleMembership(nodeId('A'.repeat(16)), 'a:1');
  const two = {
    ...own,
    voters: [...own.voters, peer],
    addresses: new Map([...own.addresses, [peer, 'b:1']]),
  };
  const unsure = (isInDoubt) => {
    const { starts } = started(undefined, two, () => 0);
    deliverReport(starts, peer, 'M', { membership: two, isInDoubt });
    return starts.heartbeatAndTryActivate(1);
  };
  expect(unsure(false)).toBe(0);
  expect(unsure(true)).toBe(1);
});

test('reports only the heartbeat count that is saved on disk, since a higher count would be lost in a restart', async () => {
  const { disk, starts } = started();
  const reportedBeats = () =>
    decodeStartsReport(starts.encodeReport(peer, false)).own.at(-1)?.beats;
  starts.heartbeatAndTryActivate(1);
  starts.heartbeatAndTryActivate(20_000);
  expect(reportedBeats()).toBe(0);
  await saved();
  expect(reportedBeats()).toBe(1);
  disk.isFull = true;
  starts.heartbeatAndTryActivate(40_000);
  await saved();
  expect(reportedBeats()).toBe(1);
});

test('does not record the start of a node on a copied data directory that connected but never participated', () => {
  const { starts } = started();
  const known = () => decodeStartsReport(starts.encodeReport(peer, false)).yours?.nonce[0];
  deliverReport(starts, peer, 'M');
  deliverReport(starts, peer, 'L', { own: [start('M'), start('L')], isWaiting: true });
  expect(known()).toBe('M');
  starts.recordAndAdmitFrame(peer);
  expect(known()).toBe('L');
});

test('saves nothing after stop, since the data directory may have been replaced', async () => {
  const { disk, starts } = started();
  deliverReport(starts, peer, 'M');
  const stopped = starts.stop();
  deliverReport(starts, peer, 'N');
  await stopped;
  await saved();
  expect(disk.saves).toBe(1);
});

test('the known addresses include those from which peers sent their boot histories', () => {
  const { starts } = started();
  deliverReport(starts, peer, 'M');
  expect(starts.otherMemberAddresses()).toContain('a:1');
});

test.each([
  [
    'was reverted',
    (starts) => [deliverReport(starts, peer, 'N'), deliverReport(starts, peer, 'M')],
  ],
  ['may lack entries', (starts) => deliverReport(starts, peer, 'M', { isInDoubt: true })],
  ['has discarded committed entries', (starts) => starts.onConflict('committed')],
])('the log does not count as continued by a peer that %s', (_, lose) => {
  const { starts } = started(() => {}, soleMembership(peer, 'b:1'));
  expect(starts.ownEntries).toBe('unknown');
  deliverReport(starts, peer, 'M', { isWaiting: false });
  expect(starts.ownEntries).toBe('continued');
  lose(starts);
  expect(starts.ownEntries).not.toBe('continued');
});
