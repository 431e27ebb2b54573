import { expect, it } from 'vitest';
import { describeSchedule } from '../../../src/core/jobs/describe.ts';
import { formatJobRecord, stoppedRunError } from '../../../src/core/locks/index.ts';

const nowMs = Date.parse('2030-01-01T12:00:00Z');
const at = (minutes: number) => nowMs + minutes * 60_000;
const file = (path, created = 7) => ({
  path,
  created,
  lease: 1,
  by: { time: at(-2) },
  text: () => 'a',
});
const recent = [file('/job/.processes/1.recent.process')];
const connected = [file('/job/.processes/1.process'), ...recent];
const holder = file('/job/0000000000000007');

const idle = {
  ...{ expression: '0 3 * * *', timeZone: 'UTC', sinceMs: 0, throughMs: 0 },
  ...{ openMs: null, attempts: 0, nextMs: at(60), last: null },
};
const open = { openMs: at(-30), attempts: 1 };
const runningSince = (minutes) => ({
  ...open,
  running: { worker: 'a', sinceMs: at(minutes), token: 7 },
});
const failure = {
  worker: 'a',
  dueMs: at(-30),
  startedMs: at(-1),
  endedMs: at(0),
  error: 'no',
  attempt: 3,
};
const success = { worker: 'a', startedMs: at(-90), endedMs: at(-60), error: null };

function describe(record, { format = formatJobRecord, ...files } = {}) {
  const text = format({ ...idle, ...record });
  return describeSchedule('/job', { text, holder: null, processFiles: connected, ...files }, nowMs);
}

const old = { format: JSON.stringify, processFiles: [] };

it.each([
  ['has a process', 'waiting', {}, {}],
  ['is being deployed', 'waiting', {}, { processFiles: recent }],
  ['is being deployed during a long run', 'waiting', runningSince(-30), { processFiles: recent }],
  ['has just been created', 'waiting', { sinceMs: at(0) }, { processFiles: [] }],
  ['has lost its processes', 'no process', {}, { processFiles: [] }],
  ['is a little late', 'waiting', { nextMs: at(-4) }, {}],
  ['has a process that misses its time', 'overdue', { nextMs: at(-6) }, {}],
  [
    'has processes that end before their turn',
    'overdue',
    { nextMs: at(-6) },
    { processFiles: recent },
  ],
  ['has a long run', 'running', runningSince(-30), { holder }],
  ['has just begun to catch up', 'running', { ...runningSince(-1), nextMs: at(-20) }, { holder }],
  ['holds up a later time', 'stuck', { ...runningSince(-30), nextMs: at(-1) }, { holder }],
  [
    'is as slow as usual',
    'running',
    { ...runningSince(-30), nextMs: at(-1), lastSuccess: success },
    { holder },
  ],
  ['awaits a retry', 'failing', { ...open, attempts: 3, last: failure }, {}],
  ['is being retried', 'failing', { ...runningSince(0), attempts: 4, last: failure }, { holder }],
  [
    'was stopped',
    'waiting',
    { ...open, attempts: 3, last: { ...failure, error: stoppedRunError } },
    {},
  ],
  ['keeps ending its process', 'failing', { ...runningSince(0), attempts: 6 }, {}],
  ['has given a time up', 'failing', { last: failure }, {}],
  [
    'was then run by hand',
    'waiting',
    { last: failure, lastSuccess: { ...success, endedMs: at(1) } },
    {},
  ],
  ['has an invalid record', 'damaged', { running: 1 }, {}],
  ['only 0.11.0 runs', 'waiting', {}, old],
  ['0.11.0 is running', 'running', open, { ...old, holder }],
  ['0.11.0 has missed', 'overdue', { nextMs: at(-6) }, old],
])('a schedule that %s is %s', (_, state, record, files) => {
  const status = describe(record, files);
  expect(status.state).toBe(state);
  expect(status.nextMs ?? nowMs).toBeGreaterThanOrEqual(nowMs);
});

it('shows the attempts and the next retry of a failing schedule', () => {
  expect(describe({ ...open, attempts: 3, last: failure })).toMatchObject({
    attempts: 3,
    retryMs: nowMs + 4000,
    lastFailure: { error: 'no' },
  });
});

it('does not claim to know the processes of 0.11.0', () => {
  expect(describe({}, old).processes).toBeNull();
});
