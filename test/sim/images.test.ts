// @slow
// `npm run sim -- --images` runs hundreds more.
import { expect, test } from 'vitest';
import { ImageRun } from '../../sim/index.ts';
import { drive } from '../../tools/sim/drive.mjs';

test('machines that return to their snapshots repeat no key, and report the truth', async () => {
  const run = new ImageRun(7);
  await drive(run);
  expect(run.outcome()).toMatchObject({ violation: null, happened: { 'images.snapshots': 1 } });
});

test('a leader reports the truth after a rollback of the store has erased its objection', async () => {
  const lines = [];
  const run = new ImageRun(7022, { listener: (line) => lines.push(line) });
  await drive(run);
  expect(lines.join('\n')).toMatch(/A1 error objected.*the store returns/s);
  expect(run.outcome().violation).toBe(null);
});

test.each([
  [
    'the last write before a power cut keeps its time if an increment ends with it',
    76242162,
    /A1 power cut.*A1 start/s,
  ],
  [
    'a follower that was cut off when a copy started reports the conflict too',
    895661138,
    /partition at A1: a:1>c:1.*machines start from the images/s,
  ],
  [
    'a rollback does not give the store to the cluster that has lost it',
    1385879654,
    /([AB])1 error backup failed[^\n]*diverged.*the store returns.*\1\d error backup failed[^\n]*diverged/s,
  ],
  [
    'a restore names the true state if the clock jumped during a pause',
    1960743359,
    /A1 pause.*clocks of A1.*A1 resume/s,
  ],
])('%s', async (_, seed, faults) => {
  const lines = [];
  const run = new ImageRun(seed, { listener: (line) => lines.push(line) });
  await drive(run);
  expect(lines.join('\n')).toMatch(faults);
  expect(run.outcome().violation).toBe(null);
});
