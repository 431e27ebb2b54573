import { expect, it } from 'vitest';
import { ProgramVariables } from '../../../src/agent/supervisor/variables.ts';
import { until } from '../../support/until.ts';
import { createTestRun } from './runs.ts';

/** Returns the variables of a program that was started with A=1, and the requests for the lock. */
function startVariables(stopMs = 60_000) {
  const locks = [];
  let report;
  const source = {
    follow: async (given) => {
      report = given;
    },
    lockRestart: () =>
      new Promise((resolve) => {
        const lock = { isReleased: false, grant: () => resolve(unlock) };
        const unlock = () => {
          lock.isReleased = true;
        };
        locks.push(lock);
      }),
  };
  const { folder: runDirectory } = createTestRun();
  const deps = { runDirectory, inheritedEnv: {}, stopMs, log: () => {}, onProblem: () => {} };
  const variables = new ProgramVariables(source, deps);
  report({ A: '1' });
  variables.takeForStart();
  return { variables, report, locks };
}

it('restarts only under the lock, and holds it until the restart has ended', async () => {
  const { locks, report, variables } = startVariables();
  let isDue = false;
  const due = variables
    .untilChangedAndRestartLocked(new AbortController().signal)
    .then((result) => {
      isDue = result;
    });
  report({ A: '2' });
  await until(() => locks.length === 1);
  expect(isDue).toBe(false);
  locks[0].grant();
  await due;
  expect([isDue, variables.takeForStart(), locks[0].isReleased]).toEqual([true, { A: '2' }, false]);
  variables.onHealthy();
  expect(locks[0].isReleased).toBe(true);
});

it('does not restart if the change is undone while another machine restarts', async () => {
  const { locks, report, variables } = startVariables();
  const over = new AbortController();
  const due = variables.untilChangedAndRestartLocked(over.signal);
  report({ A: '2' });
  await until(() => locks.length === 1);
  report({ A: '1' });
  locks[0].grant();
  await until(() => locks[0].isReleased);
  over.abort();
  expect(await due).toBe(false);
});

async function restartWith({ locks, report, variables }, A) {
  const due = variables.untilChangedAndRestartLocked(new AbortController().signal);
  report({ A });
  await until(() => locks.length === 1);
  locks[0].grant();
  await due;
  variables.takeForStart();
}

it('holds the lock through every wrong value, but not if the old one fails too', async () => {
  const run = startVariables();
  for (const value of ['wrong', 'also wrong', '1']) {
    await restartWith(run, value);
    run.variables.onDeath();
    expect(run.locks[0].isReleased).toBe(value === '1');
  }
});

it('does not halt a rollout if the program was down before the change', async () => {
  const run = startVariables(1);
  run.variables.onFailingCheck();
  await restartWith(run, '2');
  await until(() => run.locks[0].isReleased);
});
