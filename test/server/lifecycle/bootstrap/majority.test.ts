import { expect, test } from 'vitest';
import { ClusterError, createPrng } from '../../../../src/base/index.ts';
import { evaluateMajority } from '../../../../src/server/lifecycle/bootstrap/seeds/majority.ts';
import { loadingReason } from '../../../../src/server/lifecycle/index.ts';

const three = ['a', 'b', 'c'];
const failure = (message = 'refused', code = 'ERR_UNREACHABLE') => ({
  kind: 'failed',
  error: new ClusterError(code, message),
});

/** `others` has the responses that differ from an undecided, empty node's. Missing seeds are down. */
function evaluate(address, others, own = {}, seeds = three) {
  const empty = { kind: 'responded', belongsToCluster: false, seeds, seedVote: '' };
  const responses = seeds
    .filter((seed) => seed !== address)
    .map((seed) => [seed, others[seed] ? { ...empty, nodeId: seed, ...others[seed] } : failure()]);
  return evaluateMajority(
    { address, nodeId: address, seeds, vote: '', ...own },
    new Map(responses),
  );
}

test('two of three bootstrap after a vote, once the third has had time to start', () => {
  expect(evaluate('c', { b: {} }, { waitsForAll: true }).kind).toBe('wait');
  expect(evaluate('c', { b: {} })).toEqual({ kind: 'vote', candidate: 'b' });
  expect(evaluate('b', { c: {} }).kind).toBe('wait');
  expect(evaluate('b', { c: { seedVote: 'b' } })).toEqual({
    kind: 'bootstrap',
    absentSeeds: ['a'],
  });
  expect(evaluate('a', {}).kind).toBe('wait');
});

test('a wiped node that has seen its cluster does not take silence for its loss', () => {
  const seen = { seenMember: 'c' };
  expect(evaluate('b', { a: {} }, seen).kind).toBe('wait');
  expect(evaluate('a', { b: { seedVote: 'a' } }, seen).kind).toBe('wait');
  expect(evaluate('a', { b: { seedVote: 'a' }, c: {} }, seen).kind).toBe('bootstrap');
});

test('a node that does not vote supports only the lowest address', () => {
  const others = { c: { seedVote: undefined } };
  expect(evaluate('a', others).kind).toBe('bootstrap');
  expect(evaluate('b', others).kind).toBe('wait');
});

test.each([
  ['is a member', { belongsToCluster: true }, 'attach'],
  ['is loading', failure(`503 ${loadingReason}`), 'wait'],
  ['denies access', failure('denied', 'ERR_ACCESS_DENIED'), 'wait'],
  ['has another snapshot', { etcdSnapshot: 'other' }, 'wait'],
])('only restored nodes start without a seed that %s', (_, c, kind) => {
  const restored = { etcdSnapshot: 'saved' };
  expect(evaluate('a', { b: { seedVote: 'a' }, c }).kind).toBe(kind);
  expect(evaluate('a', { b: { seedVote: 'a' }, c }, restored).kind).toBe(kind);
  expect(evaluate('a', { b: { seedVote: 'a', ...restored }, c }, restored).kind).toBe('bootstrap');
});

test('exactly one node bootstraps, whichever nodes reach each other at first', () => {
  for (let seed = 1; seed <= 300; seed++) {
    const { below } = createPrng(seed);
    const seeds = [...'abcde'].slice(0, 3 + below(3));
    const votes = Object.fromEntries(seeds.map((address) => [address, '']));
    const founders = new Set();
    for (let step = 0; step < 40; step++) {
      const isHealed = step >= 20;
      const address = seeds[isHealed ? step % seeds.length : below(seeds.length)];
      if (founders.has(address)) continue;
      // A founder does not respond while it imports its snapshot.
      const reached = seeds.filter((it) => !founders.has(it) && (isHealed || below(2) === 0));
      const others = Object.fromEntries(reached.map((it) => [it, { seedVote: votes[it] }]));
      const decision = evaluate(address, others, { vote: votes[address] }, seeds);
      if (decision.kind === 'vote') votes[address] = decision.candidate;
      if (decision.kind === 'bootstrap') founders.add(address);
    }
    expect(founders.size, `seed ${seed}`).toBe(1);
  }
});
