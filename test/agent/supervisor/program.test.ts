import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { startProgram } from '../../../src/agent/supervisor/program.ts';
import { createTestRun, until } from './runs.ts';

it('reports why a program cannot start, whether Node throws or emits the error', async () => {
  const { folder: runDirectory, state } = createTestRun();
  runDirectory.create();
  const file = join(state, 'file');
  writeFileSync(file, '');
  const lock = { fd: null, release: () => undefined };
  const output = { stdout: 'ignore', stderr: 'ignore' } as const;
  for (const cwd of [join(state, 'gone'), file]) {
    const plan = { runDirectory, processMarker: 'none', argv: ['true'], cwd, env: {} };
    expect(await startProgram(plan, lock, output, () => true).exited).toEqual({
      status: null,
      reason: `cannot start: its directory ${cwd} does not exist`,
    });
  }
  const argv = ['x'.repeat(1_000_000)];
  const plan = { runDirectory, processMarker: 'none', argv, cwd: state, env: {} };
  expect((await startProgram(plan, lock, output, () => true).exited).reason).toBe(
    'cannot start: spawn E2BIG',
  );
});

it('does not start if the lock expires during its last write', () => {
  const { folder: runDirectory, state } = createTestRun();
  runDirectory.create();
  const plan = { runDirectory, processMarker: 'none', argv: ['true'], cwd: state, env: {} };
  const output = { stdout: 'ignore', stderr: 'ignore' };
  const mayStart = () => runDirectory.readFirstLine('status') !== 'begun';
  expect(startProgram(plan, { fd: null }, output, mayStart)).toBeNull();
});

it('runs without a watchdog under systemd, and stops gracefully', async () => {
  const run = createTestRun('web', { DOOZER_RUN_UNIT: 'web.service' });
  const { child, exit } = run.start(['sleep', '600']);
  await until(() => run.pid() > 0, 'the program');
  const now = run.now();
  expect([now?.keepers.length, now?.record?.unit]).toEqual([1, 'web.service']);
  child.kill();
  expect([(await exit).code, run.pid()]).toEqual([0, 0]);
});
