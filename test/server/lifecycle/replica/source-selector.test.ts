import { expect, test } from 'vitest';
import { createPrng, limits } from '../../../../src/base/index.ts';
import { SourceSelector } from '../../../../src/server/lifecycle/replica/source-selector.ts';
import { idOf } from '../../../support/cluster.ts';

const [a, b, c] = ['A', 'B', 'C'].map(idOf) as [never, never, never];

test('a replica stops reading from its configured source while that node is the leader, and returns to it afterwards', () => {
  const sources = new SourceSelector(['a:1'], 'x:1', createPrng(1));
  sources.setMembers(['a:1', 'b:1', 'c:1']);
  expect(sources.selectBest(0)).toBe('a:1');
  expect(sources.recordSuccess('a:1', { leader: a, leads: true }, 0)).toBe('findBetter');
  const other = sources.selectBest(0) ?? '';
  expect(['b:1', 'c:1']).toContain(other);
  const laterMs = limits.replicaSourceCheckMs;
  expect(sources.recordSuccess(other, { leader: a, leads: false }, laterMs)).toBe('stay');
  const leader = other === 'b:1' ? c : b;
  expect(sources.recordSuccess(other, { leader, leads: false }, 2 * laterMs)).toBe('findBetter');
  expect(sources.selectBest(2 * laterMs)).toBe('a:1');
});
