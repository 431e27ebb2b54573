// Tests invariant C1: which nodes count as diverged.
import { expect, test } from 'vitest';
import {
  bootNumber,
  createPrng,
  logIndex,
  type Membership,
  type NodeId,
  term,
} from '../../../src/base/index.ts';
import { emptyTree } from '../../../src/core/tree/index.ts';
import {
  compareDigests,
  type DigestComparison,
} from '../../../src/server/node/integrity/digest-comparison.ts';
import {
  DigestExchange,
  DigestPoints,
} from '../../../src/server/node/integrity/digest-exchange.ts';
import { idOf, letterOf } from '../../support/cluster.ts';
import { componentsWith } from './support.ts';

const ids = (letters: string): NodeId[] => [...letters].map(idOf);

const membershipOf = (
  voters: string,
  outgoing: string | null = null,
  learners = '',
): Membership => ({
  voters: ids(voters),
  outgoing: outgoing === null ? null : ids(outgoing),
  learners: ids(learners),
  learnersNext: [],
  parked: [],
  addresses: new Map(),
});

/**
 * Parses a node's digest report. `A 64:x 128:y` means that A had digest x at index 64 and y at 128;
 * `64/2:x` means behaviour version 2.
 */
const parseReport = (text: string) => {
  const [letter = '', ...points] = text.split(' ');
  return {
    node: idOf(letter),
    points: points.map((point) => {
      const [at = '', digest = ''] = point.split(':');
      const [index, version = '1'] = at.split('/');
      return { index: logIndex(Number(index)), version: Number(version), digest };
    }),
  };
};

const compare = (self: string, membership: Membership, ...reports: string[]): DigestComparison =>
  compareDigests(idOf(self), membership, reports.map(parseReport));

const abc = membershipOf('ABC');

test('a node has diverged if the other two of three voters agree on another digest', () => {
  const reports = ['A 64:x', 'B 64:y', 'C 64:x'];
  expect(compare('B', abc, ...reports).ownDivergence).toEqual({
    index: 64,
    ownDigest: 'y',
    majorityDigest: 'x',
    majorityVoters: ids('AC'),
  });
  expect(compare('A', abc, ...reports)).toEqual({
    ownDivergence: null,
    divergedPeers: ids('B'),
    dispute: null,
  });
});

test('voters that have reported no digest do not count towards a majority', () => {
  expect(compare('B', abc, 'A 64:x', 'B 64:y').ownDivergence).toBeNull();
  expect(
    compare('B', membershipOf('ABCDE'), 'A 64:x', 'B 64:y', 'C 64:x').ownDivergence,
  ).toBeNull();
  expect(compare('B', membershipOf('AB'), 'A 64:x', 'B 64:y').ownDivergence).toBeNull();
});

test('half of the voters is not a majority', () => {
  const four = membershipOf('ABCD');
  const { ownDivergence, dispute } = compare('B', four, 'A 1:x', 'B 1:y', 'C 1:x', 'D 1:y');
  expect(ownDivergence).toBeNull();
  expect([...(dispute?.votersByDigest.entries() ?? [])]).toEqual([
    ['x', ids('AC')],
    ['y', ids('BD')],
  ]);
});

test('digests at different indexes or behaviour versions are not compared', () => {
  expect(compare('B', abc, 'A 64:x', 'B 128:y', 'C 64:x')).toEqual(compare('B', abc));
  expect(compare('B', abc, 'A 64/2:x', 'B 64/1:y', 'C 64/2:x')).toEqual(compare('B', abc));
});

test('a joint membership needs both majorities to agree', () => {
  const joint = membershipOf('ADE', 'ABC');
  const onlyNew = ['A 64:x', 'B 64:y', 'C 64:z', 'D 64:x', 'E 64:x'];
  expect(compare('B', joint, ...onlyNew).ownDivergence).toBeNull();
  expect(compare('B', joint, ...onlyNew).dispute).not.toBeNull();
  const onlyOld = ['A 64:x', 'B 64:x', 'C 64:x', 'D 64:y', 'E 64:z'];
  expect(compare('D', joint, ...onlyOld).ownDivergence).toBeNull();
  const both = ['A 64:x', 'B 64:x', 'C 64:z', 'D 64:x', 'E 64:y'];
  expect(compare('C', joint, ...both).ownDivergence?.majorityVoters).toEqual(ids('ABD'));
  expect(compare('E', joint, ...both).ownDivergence?.majorityDigest).toBe('x');
});

test('learners can be found diverged, but do not count towards a majority', () => {
  const withLearners = membershipOf('AB', null, 'CD');
  expect(compare('C', withLearners, 'A 64:x', 'B 64:x', 'C 64:y').ownDivergence).not.toBeNull();
  const split = compare('B', withLearners, 'A 64:x', 'B 64:y', 'C 64:x', 'D 64:x');
  expect(split.ownDivergence).toBeNull();
  expect(split.dispute?.votersByDigest.get('x')).toEqual(ids('A'));
  expect(compare('A', withLearners, 'A 64:x', 'C 64:y').dispute).toBeNull();
});

test('a majority digest at one index resolves a disagreement without a majority at another', () => {
  const { ownDivergence, dispute } = compare('B', abc, 'A 70:u 64:x', 'B 70:v 64:y', 'C 64:x');
  expect(ownDivergence?.index).toBe(64);
  expect(dispute).toBeNull();
});

test('reports the latest index that shows the divergence', () => {
  const reports = ['A 64:x 128:u', 'B 64:y 128:v', 'C 64:x 128:u'];
  expect(compare('B', abc, ...reports).ownDivergence?.index).toBe(128);
});

/**
 * Returns the digests of a node that has applied everything through `index`. Only the digests that
 * it could retain are created.
 */
function pointsThrough(index: number): DigestPoints {
  const points = new DigestPoints();
  const passed = new Set<number>();
  for (let exponent = 6; exponent <= 22; exponent++) {
    const last = Math.floor(index / 2 ** exponent);
    for (const n of [last - 2, last - 1, last]) if (n > 0) passed.add(n * 2 ** exponent);
  }
  for (const at of [...passed].sort((a, b) => a - b)) {
    points.recordCheckpoint({ ...emptyTree(), appliedIndex: logIndex(at) });
  }
  points.sample({ ...emptyTree(), appliedIndex: logIndex(index) });
  return points;
}

test('a lagging node retains a digest at an index for which nodes far ahead also have one', () => {
  const prng = createPrng(5);
  for (let round = 0; round < 12; round++) {
    const ahead = 3_000_000 + prng.below(1_000_000);
    const behind = ahead - prng.below(2 ** (7 + round));
    const seen = new Set(
      pointsThrough(ahead)
        .all()
        .map(({ index }) => index),
    );
    const shared = pointsThrough(behind)
      .all()
      .filter(({ index }) => seen.has(index));
    expect(shared.length, `${behind} and ${ahead}`).toBeGreaterThan(0);
    expect(seen.size).toBeLessThanOrEqual(18);
  }
});

test('clear discards the digests of a replaced tree', () => {
  const points = pointsThrough(1000);
  expect(points.all().length).toBeGreaterThan(2);
  points.clear();
  expect(points.all()).toEqual([]);
});

/** Creates the digest exchange of B, a follower of A and C with an empty tree at index 64. */
function digestsOfB() {
  const view = { role: 'follower' as const, term: term(1), membership: membershipOf('ABC') };
  const addresses = new Map(ids('ABC').map((id) => [id, 'x:1']));
  const membership = { ...view.membership, addresses };
  const state = { ...emptyTree(), appliedIndex: logIndex(64) };
  const digests = new DigestExchange(
    componentsWith({ id: idOf('B'), raft: { ...view, membership } }),
  );
  const beat = (nowMs: number): boolean => digests.runRoundIfDue(nowMs, state);
  beat(0);
  return { digests, beat };
}

const sent = (boot: number, n: number, ...reports: string[]) => ({
  kind: 'digest' as const,
  term: term(1),
  reports: reports.map((text) => ({ ...parseReport(text), boot: bootNumber(boot), n })),
});

test('the later of two digest reports from a node counts, whatever their arrival order', () => {
  const { digests, beat } = digestsOfB();
  digests.onMessage(sent(1, 7, 'A 64/0:wrong', 'C 64/0:wrong'));
  beat(2000);
  expect(digests.comparison.ownDivergence?.majorityDigest).toBe('wrong');
  digests.onMessage(sent(2, 1, 'A 128/0:x'));
  digests.onMessage(sent(1, 8, 'A 64/0:wrong'));
  beat(4000);
  expect(digests.comparison.ownDivergence).toBeNull();
  digests.onMessage(sent(2, 3, 'A 64/0:wrong'));
  digests.onMessage(sent(2, 2, 'A 128/0:x'));
  beat(6000);
  expect(digests.comparison.ownDivergence?.majorityDigest).toBe('wrong');
});

test('ignores digests of non-members, and relayed digests of this node', () => {
  const { digests, beat } = digestsOfB();
  digests.onMessage(sent(1, 7, 'D 64/0:wrong', 'E 64/0:wrong', 'B 64/0:wrong'));
  beat(2000);
  expect(digests.comparison).toEqual({ ownDivergence: null, divergedPeers: [], dispute: null });
});

test('a follower sends only its own digests, once per comparison round to each peer', () => {
  const { digests, beat } = digestsOfB();
  digests.onMessage(sent(1, 7, 'A 64/0:x', 'C 64/0:x'));
  const message = digests.takeMessageFor(idOf('A'));
  expect(message?.kind === 'digest' && message.reports.map(({ node }) => letterOf(node))).toEqual([
    'B',
  ]);
  expect(digests.takeMessageFor(idOf('A'))).toBeNull();
  expect(beat(500)).toBe(false);
  expect(digests.takeMessageFor(idOf('A'))).toBeNull();
  beat(2000);
  expect(digests.takeMessageFor(idOf('A'))).not.toBeNull();
  expect(digests.takeMessageFor(idOf('D'))).toBeNull();
});
