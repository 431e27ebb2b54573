import { expect, test } from 'vitest';
import { ClusterError } from '../../../../src/base/index.ts';
import { ScanRunner } from '../../../../src/server/api/rpc/index.ts';
import { Scheduler } from '../../../../src/server/node/index.ts';

const damaged = new ClusterError('ERR_DISK_CORRUPT', 'damaged');

/** Starts a scan whose loads wait for `finishLoad`. */
function start(scan: Generator) {
  const state = { reservedBytes: 0, holds: 0, outcomes: [] };
  const [tasks, loads] = [[], []];
  const clock = { now: () => 0, soon: (task) => tasks.push(task) };
  const values = {
    hold: () => {
      state.holds = 1;
      return () => Object.assign(state, { holds: 0 });
    },
    load: (_, done) => loads.push(done),
  };
  const add = (bytes: number) =>
    Object.assign(state, { reservedBytes: state.reservedBytes + bytes });
  const owner = {
    lane: new Scheduler(clock).createLane(),
    scanMemory: { tryReserve: add, release: (bytes) => add(-bytes) },
    fail: (error) => state.outcomes.push(['failed', error]),
    onException: (error) => state.outcomes.push(['threw', error]),
  };
  const runner = new ScanRunner({ clock, node: { values } }, owner, scan, (result) =>
    state.outcomes.push(['done', result]),
  );
  runner.start();
  const runTasks = () => {
    while (tasks.length > 0) tasks.shift()();
  };
  return { runner, state, runTasks, finishLoad: (error = null) => loads.shift()(error) };
}

function* load(isRetained = false) {
  yield { files: [], bytes: 100, isRetained };
  yield 1;
  return 'loaded';
}

function* recover() {
  try {
    return yield* load(true);
  } catch {
    return 'recovered';
  }
}

function* crash() {
  yield* load(true);
  throw 'bug';
}

test.each([
  ['succeeds', load, null, ['done', 'loaded']],
  ['does not catch a failed load', load, damaged, ['failed', damaged]],
  ['catches a failed load', recover, damaged, ['done', 'recovered']],
  ['throws', crash, null, ['threw', 'bug']],
])('releases everything after a scan that %s', (_, scan, error, outcome) => {
  const { state, finishLoad, runTasks } = start(scan());
  expect(state).toEqual({ reservedBytes: 100, holds: 1, outcomes: [] });
  finishLoad(error);
  runTasks();
  expect(state).toEqual({ reservedBytes: 0, holds: 0, outcomes: [outcome] });
});

test.each([false, true])('a batch with isRetained %s outlasts its step or not', (isRetained) => {
  const { state, finishLoad } = start(load(isRetained));
  finishLoad();
  expect(state.reservedBytes).toBe(isRetained ? 100 : 0);
});

test('a stopped scan keeps its memory until the load has finished', () => {
  const { runner, state, finishLoad, runTasks } = start(load(true));
  runner.stop();
  expect(state.reservedBytes).toBe(100);
  finishLoad(damaged);
  runTasks();
  expect(state).toEqual({ reservedBytes: 0, holds: 0, outcomes: [] });
});
