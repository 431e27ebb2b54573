import { expect, test } from 'vitest';
import { initialState, step } from '../../../src/server/backup/copying/state.ts';

const phases = ['standby', 'verifying', 'copying', 'refused', 'superseded'];

test.each([
  ['activated', 'verifying verifying copying refused superseded'],
  ['yielded', 'standby standby standby refused superseded'],
  ['endVerified', 'standby copying copying refused superseded'],
  ['endDoubted', 'standby verifying verifying refused superseded'],
  ['roundFailed', 'standby verifying verifying refused superseded'],
  ['roundSucceeded', 'standby verifying copying refused superseded'],
  ['storeDoubted', 'standby verifying copying refused superseded'],
  ['storeChecked', 'standby verifying copying verifying verifying'],
])('%s turns the five phases into: %s', (kind, expected) => {
  const next = phases.map((from) => step({ ...initialState, phase: { kind: from } }, { kind }));
  expect(next.map(({ phase }) => phase.kind).join(' ')).toBe(expected);
});

test.each(['storeDoubted', 'epochRefused', 'successorFound', 'roundFailed'])(
  '%s requires a new check of the store',
  (kind) => {
    expect(step({ ...initialState, storeCheckedAtMs: 5 }, { kind }).storeCheckedAtMs).toBe(null);
  },
);

test('a run of failures is dated by its first, and ends with a successful round', () => {
  const failing = [1, 2]
    .map((atMs) => ({ kind: 'roundFailed', atMs, error: `error ${atMs}` }))
    .reduce(step, initialState);
  expect(failing.failure).toEqual({ error: 'error 2', sinceMs: 1, count: 2 });
  expect(step(failing, { kind: 'roundSucceeded' }).failure).toBe(null);
});
