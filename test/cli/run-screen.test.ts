import { expect, it } from 'vitest';
import { type Shown, screenOf, stateText } from '../../src/cli/run/screen.ts';

const now = new Date().toISOString();
const record = {
  format: 1,
  program: ['node', 'server.js'],
  line: ['run', '-local', '-port', '80', 'web', '--', 'node', 'server.js'],
  unit: null,
  cwd: '/srv/shop',
  state: 'running',
  since: now,
  health: null,
  nextStart: null,
  deaths: 0,
  lastDeath: null,
} as const;
const well: Shown = {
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
const gone = { ...well, program: null, keepers: [] };

it.each<[string, Shown, string, string]>([
  ['runs', well, 'runs for 5s', 'nothing'],
  ['is suspended', { ...well, stopped: [7, 8] }, 'STANDS STILL', 'kill -CONT 7 8'],
  [
    'has no supervisor',
    { ...well, keepers: [] },
    'NO SUPERVISOR',
    'doozer run -local -port 80 web -- node server.js',
  ],
  [
    'is misconfigured',
    { ...gone, record: { ...record, state: 'misconfigured' } },
    'was GIVEN UP',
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
      ...well,
      program: null,
      record: { ...record, state: 'standby' },
      others: 'cannot be queried: connection refused',
    },
    'stands by',
    'find out why the cluster does not respond',
  ],
  [
    'finds its port in use',
    {
      ...well,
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
  expect(stateText(shown)).toContain(state);
  expect(screenOf(shown).split('\nnext ')[1]).toContain(next);
});
