// Enumerates every input of the decision about reverts. Entries are lost if a node follows a log that lacks them, leaves
// although only it has them, or deletes the copy that it has set aside.
import { expect, test } from 'vitest';
import { decide } from '../../../../src/server/node/reverts/decide.ts';
import { hasStopped, standings } from '../../../../src/server/node/reverts/state.ts';

const flag = [false, true];
const duplicate = [null, 'suspected', 'certain'];
const valuesByKind = {
  handshake: {
    ...{ lacksOwnStart: flag, peerLacksStart: flag, hasForgottenVoters: flag, hasRun: flag },
    ...{ hasPeerRun: flag, isPeerActive: flag, hasPeerStopped: flag, outranksPeer: flag },
    quorum: ['activeRivals', 'neither', 'thisNodeAlone', 'thisSide'],
    duplicate: [null, 'peer', 'thisNode'],
  },
  tick: {
    duplicate,
    confirmers: ['noQuorum', 'noPeer', 'somePeers', 'allPeers'],
    waited: ['briefly', 'forLinkedPeers', 'forAnyPeer'],
  },
  conflict: { entries: ['committed', 'contested'] },
  recovery: { duplicate, isNeeded: flag, otherVoters: ['none', 'unreported', 'reported'] },
  departure: { isContested: flag, arePeersIntact: flag },
};

const cases = Object.entries(valuesByKind).flatMap(([kind, values]) =>
  Object.entries({ ...values, before: standings })
    .reduce(
      (all, [name, choices]) => all.flatMap((one) => choices.map((is) => ({ ...one, [name]: is }))),
      [{ kind }],
    )
    .map(({ before, ...event }) => ({ before, ...event, decision: decide(before, event) })),
);

/** Checks that `rule` holds for every case that `applies` selects, and that there are some. */
function always(applies, rule) {
  const selected = cases.filter(applies);
  expect(selected.length).toBeGreaterThan(0);
  expect(selected.find((one) => !rule(one.decision, one))).toBeUndefined();
}

const isRefusedAtOnce = ({ decision }) => decision.refusal === 'separateCopies';

test('N5: a node that has stopped never takes part again, and stops only once', () => {
  always(
    ({ before }) => hasStopped(before),
    ({ standing, stopCause }) => hasStopped(standing) && stopCause === undefined,
  );
  always(
    ({ before, decision }) => !hasStopped(before) && hasStopped(decision.standing),
    ({ stopCause }) => stopCause !== undefined,
  );
});

test('a restarted node takes part only with a quorum, and without a duplicate', () => {
  always(
    ({ before, decision }) => before === 'waiting' && decision.standing === 'active',
    (_, one) => one.kind === 'tick' && one.confirmers !== 'noQuorum' && one.duplicate === null,
  );
});

test('N8: no entry passes between two nodes while either is reverted', () => {
  always(
    (one) =>
      one.kind === 'handshake' &&
      (one.lacksOwnStart || one.peerLacksStart || one.hasPeerStopped || hasStopped(one.before)),
    ({ refusal }) => refusal !== null,
  );
});

test('a node that lacks its own past stops, unless its side of two copies prevails', () => {
  always(
    (one) => (one.lacksOwnStart || one.hasForgottenVoters) && !isRefusedAtOnce(one),
    ({ standing }) => hasStopped(standing),
  );
  always(isRefusedAtOnce, ({ standing }, { before }) => standing === before);
});

test('every log becomes contested once a reverted node may have taken part', () => {
  always(
    (one) =>
      ((one.lacksOwnStart && one.hasRun) || (one.peerLacksStart && one.hasPeerRun)) &&
      !isRefusedAtOnce(one),
    ({ isFork }) => isFork,
  );
  always(
    ({ entries }) => entries === 'committed',
    ({ isFork }) => isFork,
  );
});

test('of two copies that have both run, the one that gives way keeps its writes for an operator', () => {
  always(
    (one) => one.lacksOwnStart && one.peerLacksStart && !hasStopped(one.before),
    (decision, one) => isRefusedAtOnce(one) || decision.standing === 'separated',
  );
  always(
    ({ kind }) => kind === 'conflict',
    ({ standing }) => standing === 'overruled',
  );
  always(
    ({ before, kind }) => kind === 'departure' && ['separated', 'overruled'].includes(before),
    ({ ownEntries }) => ownEntries === 'otherHistory',
  );
});

test('data that is set aside counts as continued only without any sign of a revert', () => {
  always(
    ({ decision }) => decision.ownEntries === 'continued',
    (_, { arePeersIntact, isContested }) => arePeersIntact && !isContested,
  );
});

test('a node that a quorum needs does not leave, and resumes only once all voters have reported', () => {
  always(
    ({ duplicate, isNeeded }) => isNeeded && duplicate === null,
    ({ recovery }, { otherVoters }) =>
      recovery.startsWith(otherVoters === 'reported' ? 'resume' : 'await'),
  );
  always(
    ({ decision }) => decision.recovery?.startsWith('resume'),
    ({ recovery }, { before }) => (recovery === 'resumeWithoutLog') === (before === 'overruled'),
  );
});
