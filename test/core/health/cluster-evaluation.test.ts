import { expect, test } from 'vitest';
import { clusterAlarmNames, evaluateCluster } from '../../../src/core/health/index.ts';

const member = (n: number, changes = {}) => ({
  id: `N${n}`,
  address: `10.0.0.${n}:8046`,
  part: 'voter',
  silentMs: 50,
  behindMs: 50,
  flow: 'replicate',
  ...changes,
});
const silent = { silentMs: 60_000, behindMs: 60_000 };
const behind = { behindMs: 60_000 };

const evaluate = (members, changes = {}) => {
  const view = {
    clusterName: 'prod',
    leaderAddress: '10.0.0.1:8046',
    members,
    emptySlots: [],
    uncommittedMs: 100,
    alarms: [],
    ...changes,
  };
  const { writes, failureTolerance, alarms } = evaluateCluster(view);
  for (const { name } of alarms) expect(clusterAlarmNames).toContain(name);
  return [writes, failureTolerance, alarms.map(({ name }) => name).join()];
};

test.each([
  ['three voters', [member(1), member(2), member(3)], {}, [true, 1, '']],
  ['five', [1, 2, 3, 4, 5].map((n) => member(n)), {}, [true, 2, '']],
  [
    'slow voters with a long election timeout',
    [member(1), member(2, { silentMs: 3000 }), member(3, { behindMs: 9000 })],
    { uncommittedMs: 4000, timeoutScale: 5 },
    [true, 1, ''],
  ],
  ['a single node', [member(1)], {}, [true, 0, '']],
  ['two voters', [member(1), member(2)], {}, [true, 0, 'few-voters']],
  [
    'one voter and two spares',
    [member(1), member(2, { part: 'spare' }), member(3, { part: 'parked' })],
    {},
    [true, 0, 'few-voters'],
  ],
  [
    'an unresponsive voter',
    [member(1), member(2), member(3, silent)],
    {},
    [true, 0, 'voter-silent'],
  ],
  [
    'a voter that stays behind',
    [member(1), member(2), member(3, behind)],
    {},
    [true, 0, 'voter-behind'],
  ],
  [
    'a reachable leader that cannot commit',
    [member(1), member(2, silent), member(3, behind)],
    { uncommittedMs: 12_000 },
    [false, 0, 'no-commit'],
  ],
  [
    'no leader',
    [member(1), member(2, { silentMs: null })],
    { leaderAddress: null },
    [false, 0, 'no-leader'],
  ],
  ['an empty slot', [member(1), member(2)], { emptySlots: ['2'] }, [true, 0, 'slot-empty']],
  [
    'a leader with a full disk',
    [member(1), member(2), member(3)],
    { alarms: [{ name: 'disk-full', cause: '', next: '' }] },
    [false, 0, ''],
  ],
  [
    'a cluster at its memory quota',
    [member(1), member(2), member(3)],
    { alarms: [{ name: 'memory-full', cause: '', next: '' }] },
    [false, 1, ''],
  ],
  [
    'a superseded cluster whose voter has joined the successor',
    [member(1), member(2), member(3, silent)],
    { alarms: [{ name: 'superseded', cause: '', next: '' }] },
    [false, 0, ''],
  ],
  [
    'an older release that reports fewer fields',
    [1, 2, 3].map((n) => member(n, { behindMs: null, flow: null })),
    { uncommittedMs: null },
    [true, 1, ''],
  ],
])('%s', (_name, members, changes, expected) => {
  expect(evaluate(members, changes)).toEqual(expected);
});

test('the advice contains copyable commands in backquotes', () => {
  const next = (members, changes = {}) =>
    evaluateCluster({
      clusterName: '~prod',
      leaderAddress: '10.0.0.1:8046',
      members,
      emptySlots: [],
      uncommittedMs: 0,
      alarms: [],
      ...changes,
    }).alarms[0].next;
  expect(next([member(1), member(2, { part: 'spare' }), member(3, { part: 'spare' })])).toBe(
    '`doozer promote 10.0.0.2:8046`; `doozer promote 10.0.0.3:8046`',
  );
  expect(next([member(1), member(2), member(3, silent)])).toBe(
    "at 10.0.0.3:8046: `systemctl restart doozerd`; if that does not help, check its log: `journalctl -u doozerd -n 20`; if a machine is permanently lost, on a new machine, use the others' --config file or, with the same secrets and TLS options: `doozerd --cluster '~prod' --listen HOST:8046 --join 10.0.0.1:8046`",
  );
  expect(next([member(1), member(2), member(3, { ...silent, address: '127.0.0.1:8048' })])).toMatch(
    /^at 127.0.0.1:8048: restart the node; if that does not help, check its log; /,
  );
  // After losing all data directories, the nodes may be waiting for their backup, so do not advise
  // a forced recovery.
  expect(next([], { leaderAddress: null })).toMatch(/^check each node's log/);
  const starting = [member(1), member(2, { part: 'spare' })];
  expect(next(starting, { emptySlots: ['1'] })).toMatch(/^wait: a spare takes/);
  expect(next(starting, { emptySlots: ['1', '2'] })).toMatch(/^on a new machine/);
  const backup = { store: '/mnt/our backup', keyFingerprint: 'ab12' };
  expect(next([member(1), member(2)], { backup })).toContain(
    "secrets, backup key and TLS options: `doozerd --cluster '~prod' --listen HOST:8046 --join 10.0.0.1:8046 --backup '/mnt/our backup'`",
  );
  const withSpare = (changes) =>
    next([member(1), member(2), member(3, silent), member(4, { part: 'spare', ...changes })]);
  expect(withSpare({})).toMatch(
    /permanently lost, run `doozer kick N3`, and the spare at 10.0.0.4:8046 takes its place$/,
  );
  for (const unready of [silent, behind, { part: 'parked' }])
    expect(withSpare(unready)).toContain('permanently lost, on a new machine');
});

test("if a spare cannot reach any voter, the advice starts with restarting it with a voter's new address", () => {
  const members = [member(1, { silentMs: null }), member(2, { part: 'spare' })];
  const view = { clusterName: 'prod', leaderAddress: null, members, emptySlots: [], alarms: [] };
  expect(evaluateCluster({ ...view, uncommittedMs: null }).alarms[0].next).toMatch(
    /^if the voters have moved, restart 10\.0\.0\.2:8046 with the new address of one: `--join /,
  );
});

test('a voter that is not yet recorded in its slot counts towards that slot', () => {
  const members = [member(1), member(2, { slot: null }), member(3, { slot: null })];
  const view = { leaderAddress: '10.0.0.1:8046', members, emptySlots: ['1', '2'], alarms: [] };
  expect(evaluateCluster(view).alarms).toMatchObject([
    { cause: expect.stringContaining('3 of 3 voters'), next: expect.stringMatching(/^wait/) },
  ]);
});

test('a cluster that awaits its seeds does not advise a new machine', () => {
  const alarms = [{ name: 'awaiting-seeds', cause: '', next: '' }];
  expect(evaluate([member(1)], { emptySlots: ['1', '2'], alarms })).toEqual([false, 0, '']);
});

test('empty nodes with a backup give the command that restores it, without --force', () => {
  const view = { leaderAddress: null, members: [], emptySlots: [], alarms: [] };
  const advise = (backup) => evaluateCluster({ ...view, backup }).alarms[0].next;
  expect(advise({ store: 's3://b/p' })).toMatch(
    /^check each node's log.*permanently lost, .*`doozerd restore --config FILE DIR --replace`/,
  );
  expect(advise(null)).not.toContain('restore');
});

test('the advice on an overdue election names a voter that is down, or else the way to recover', () => {
  const advise = (members, alarms) =>
    evaluateCluster({
      clusterName: 'prod',
      leaderAddress: null,
      members,
      emptySlots: [],
      uncommittedMs: null,
      alarms,
    }).alarms[0].next;
  const all = [member(1), member(2), member(3)];
  const overdue = [{ name: 'no-leader', cause: '', next: '' }];
  expect(advise(all, [])).not.toContain('new-epoch');
  expect(advise(all, overdue)).toMatch(/latest directory back.*doozerd new-epoch/);
  expect(advise(all, overdue)).not.toMatch(/restart|start the/);
  expect(advise(all.with(2, member(3, silent)), overdue)).toMatch(/^at 10.0.0.3:8046: .*restart/);
});

test('a voter on a reverted directory does not count as up to date, nor as a survivor', () => {
  const [{ cause, next }] = evaluateCluster({
    clusterName: 'prod',
    leaderAddress: null,
    members: [member(1, { isReverted: true }), member(2, { part: 'spare' })],
    emptySlots: [],
    uncommittedMs: null,
    alarms: [{ name: 'no-leader', cause: '', next: '' }],
  }).alarms;
  expect(cause).toMatch(/0 of 1 voters .*reverted or copied directory: N1/);
  expect(next).toMatch(
    /stop the node at 10.0.0.1:8046.*Choose among 10.0.0.2:8046, and not 10.0.0.1/,
  );
});
