import { expect, it } from 'vitest';
import {
  formatRunState,
  formatRunStatus,
  type RunStatus,
} from '../../../src/cli/doozer/run/screen.ts';

const now = new Date().toISOString();
const record = {
  format: 1,
  program: ['node', 'server.js'],
  line: ['run', '--local', '--port', '80', 'web', '--', 'node', 'server.js'],
  unit: null,
  cwd: '/srv/shop',
  state: 'running',
  since: now,
  health: null,
  nextStart: null,
  deaths: 0,
  lastDeath: null,
} as const;
const healthy: RunStatus = {
  name: 'web',
  record,
  program: { pid: 7, ageMs: 5000 },
  keepers: [8, 9],
  stopped: [],
  isDiskFull: false,
  kept: [],
  folder: '/state/run/web',
  host: 'box',
  lines: [],
  others: null,
};
const gone = { ...healthy, program: null, keepers: [] };

it.each<[string, RunStatus, string, string]>([
  ['runs', healthy, 'runs for 5s', 'nothing'],
  ['is suspended', { ...healthy, stopped: [7, 8] }, 'is SUSPENDED', 'kill -CONT 7 8'],
  [
    'listens elsewhere',
    {
      ...healthy,
      record: {
        ...record,
        health: { state: 'unknown', reason: 'h:80: connection refused', since: now },
      },
    },
    'runs for 5s',
    'make the program listen on h:80',
  ],
  [
    'has no supervisor',
    { ...healthy, keepers: [] },
    'NO SUPERVISOR',
    'doozer run --local --port 80 web -- node server.js',
  ],
  [
    'is misconfigured',
    { ...gone, record: { ...record, state: 'misconfigured' } },
    'its configuration is wrong',
    'fix its configuration, then start it again',
  ],
  [
    'belongs to a unit',
    { ...gone, record: { ...record, state: 'ended', unit: 'web.service' } },
    'was stopped',
    'sudo systemctl start web.service',
  ],
  [
    'stands by without a cluster',
    {
      ...healthy,
      program: null,
      record: { ...record, state: 'standby' },
      others: 'cannot be queried: connection refused',
    },
    'stands by',
    'find out why the cluster does not respond',
  ],
  [
    'cannot use the cluster',
    { ...healthy, others: 'cannot be queried' },
    'runs for',
    'restore access',
  ],
  [
    'is not registered',
    { ...healthy, program: { pid: 7, ageMs: 60_000 }, others: { queue: [], instances: [] } },
    'runs for',
    'does not list it',
  ],
  [
    'finds its port in use',
    {
      ...healthy,
      program: null,
      record: {
        ...record,
        state: 'waiting',
        lastDeath: { at: now, why: 'ended', ranMs: 5, lines: ["  code: 'EADDRINUSE',"] },
      },
    },
    'DOES NOT RUN',
    'sudo ss -ltnp',
  ],
])('suggests the next step for a program that %s', (_, shown, state, next) => {
  expect(formatRunState(shown)).toContain(state);
  expect(formatRunStatus(shown).split('\nnext ')[1]).toContain(next);
});
