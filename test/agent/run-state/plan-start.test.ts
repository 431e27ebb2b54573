import { expect, it } from 'vitest';
import { findLastRun, findRestore } from '../../../src/agent/run-state/index.ts';
import { planStart } from '../../../src/agent/run-state/plan-start.ts';

const run = {
  format: 1,
  id: 'x',
  number: 2,
  version: 1,
  lineage: 'old',
  host: 'a',
  boot: 'a1',
  saves: { command: '2' },
  savedAtMs: 0,
  end: 'open',
};
const own = { starts: ['x'], note: null, save: { store: 'command', name: '2' } };
const clusterWith = (last, lineage = 'old', more = {}) => ({
  lineage,
  note: last && 'note',
  last,
  waiters: [],
  ...more,
});

/** Summarises the plan of a machine with --load. */
function plan(
  cluster,
  { copy = own, known = run, answers = {}, connectedMs = 60_000, ...more } = {},
) {
  const context = {
    name: 'shop',
    isFenced: false,
    wasInterrupted: false,
    owesSave: false,
    offer: null,
  };
  const facts = { cluster, known, copies: [copy], answers, connectedMs, wallMs: 0 };
  const result = planStart(facts, { ...context, ...more });
  if (result.kind === 'ask')
    return result.question.options.map(({ choice }) => choice).join(' or ');
  if (result.kind !== 'start') return result.kind;
  return result.isCurrent[0] ? 'local' : 'load';
}

it('continues with the data of the last start, unless it lacks the last save', () => {
  const image = { ...own, save: { store: 'command', name: '1' } };
  expect([plan(clusterWith(run)), plan(clusterWith(run), { copy: image })]).toEqual([
    'local',
    'load',
  ]);
});

it('offers the lock once to each waiter, unless the last save was final', () => {
  const offer = { id: 'old x', waiters: ['a 1'] };
  const planWith = (last, waiters) =>
    plan(clusterWith(last, 'old', { waiters }), { copy: null, offer });
  expect(planWith(run, ['a 1'])).toBe('load');
  expect(planWith(run, ['a 1', 'a 2'])).toBe('giveWay');
  expect(planWith({ ...run, end: 'final' }, ['a 2'])).toBe('load');
});

it('lets the operator keep unsaved data whose record was lost with the state directory', () => {
  const cluster = clusterWith({ ...run, end: 'unsaved' });
  const fresh = { copy: { starts: [], note: null, save: null }, known: null };
  expect(plan(cluster, fresh)).toBe('newest or local');
  expect(plan(cluster, { ...fresh, answers: { 'unsaved x': 'local' } })).toBe('local');
});

it.each([
  ['founded again', 'new'],
  ['emptied', 'old'],
])('does not load over unsaved data in a cluster that was %s', (_, lineage) => {
  const empty = clusterWith(null, lineage);
  const restored = clusterWith(findRestore(empty, findLastRun(empty, run), true), lineage);
  expect(plan(restored, { connectedMs: 0 })).toBe('wait');
  expect(plan(restored, { wasInterrupted: true })).toBe('local');
  expect(plan(restored)).toBe('local or store');

  // A machine that has only read the restored record cannot confirm it.
  expect(findRestore(restored, findLastRun(restored, null), false)).toBe(null);
  const confirmed = findRestore(restored, findLastRun(restored, run), false);
  expect(plan(clusterWith(confirmed, lineage))).toBe('local');
});

it.each([
  ['discarded', null],
  ['unreadable', 'note'],
])('asks before it loads over unsaved data if the record is %s', (damage, note) => {
  const cluster = clusterWith(null, 'new', { damage, note });
  expect(findLastRun(cluster, run)).toBe(null);
  expect([plan(cluster, { owesSave: true }), plan(cluster)]).toEqual(['local or store', 'load']);
});
