// @slow
import { spawn } from 'node:child_process';
import { mkdirSync, readdirSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { RunDirectory, supervise } from '../../../src/agent/supervisor/index.ts';
import { acquireName, programLockName } from '../../../src/agent/supervisor/machine-lock.ts';
import { readProcess } from '../../../src/agent/supervisor/processes.ts';
import { createPlan } from './plan.ts';
import { createTestRun, until } from './runs.ts';

it('preallocates all state files', () => {
  const { folder } = createTestRun();
  folder.create();
  const sizes = readdirSync(folder.path).map((file) => [
    file,
    statSync(join(folder.path, file)).size,
  ]);
  expect(new Map(sizes as [string, number][])).toEqual(
    new Map([
      ...[
        ...['choices', 'data', 'env', 'keeper', 'kept', 'last-run', 'lease-watchdog', 'lock'],
        ...['options', 'order', 'progress', 'run.json', 'second', 'signal', 'status', 'stop'],
      ].map((name) => [name, 8192] as const),
      ['output', 0],
    ]),
  );
});

it('starts an existing run even if a state file cannot be preallocated', async () => {
  const run = createTestRun();
  run.folder.create();
  run.folder.writeFirstLine('keeper', '1 0 end');
  // Make the file unwritable.
  rmSync(join(run.folder.path, 'lock'));
  mkdirSync(join(run.folder.path, 'lock'));
  run.start(['sleep', '600']);
  await until(() => run.pid() > 0, 'the program');
});

it('stops on a signal even if the stop request cannot be written to its state file', async () => {
  class Full extends RunDirectory {
    override writeFirstLine(file: string, line: string): boolean {
      return file !== 'order' && super.writeFirstLine(file, line);
    }
  }
  const run = createTestRun();
  const runDirectory = new Full(run.state, 'web');
  runDirectory.create();
  let stop = (): void => undefined;
  const plan = { ...createPlan(), runDirectory };
  const ended = supervise(plan, (it) => {
    stop = it;
  });
  await until(() => run.pid() > 0, 'the program');
  stop();
  expect(await ended).toBe(0);
  expect(run.pid()).toBe(0);
});

it.runIf(process.platform === 'linux')(
  "does not show a supervisor that holds the program's lock as the program",
  async () => {
    const run = createTestRun();
    run.folder.create();
    const lock = await acquireName(programLockName(run.folder.processMarker()));
    const holder = spawn('sleep', ['600'], { stdio: ['ignore', 'ignore', 'ignore', lock.fd] });
    lock.release();
    try {
      run.folder.writeFirstLine('keeper', '1 0 end');
      expect(run.pid()).toBe(holder.pid);
      run.folder.writeFirstLine('keeper', `${holder.pid} ${readProcess(holder.pid).start} 0`);
      expect(run.now()).toMatchObject({ program: null, keepers: [holder.pid] });
    } finally {
      holder.kill('SIGKILL');
    }
  },
);
