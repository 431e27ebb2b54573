import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { RunDirectory, readRunView, sendOrder } from '../../../src/agent/supervisor/index.ts';
import { readProcess } from '../../../src/agent/supervisor/processes.ts';
import { startProgram } from '../../cli/program.ts';
import { until as poll } from '../../support/until.ts';

/** Creates a state directory with one run, and removes both when the test ends. */
export function createTestRun(name = 'web', env: Readonly<Record<string, string>> = {}) {
  const state = mkdtempSync(join(tmpdir(), 'doozer-run-'));
  const folder = new RunDirectory(state, name);
  const doozer = (...words: readonly string[]) =>
    startProgram(['doozer', 'run', '-state', state, ...words], { env });
  onTestFinished(async () => {
    if (readRunView(folder) !== null)
      await sendOrder(folder, 'stop', { graceMs: 0, stopMs: 30_000 });
    rmSync(state, { recursive: true, force: true, maxRetries: 3 });
  });
  return {
    state,
    folder,
    doozer,
    /** Starts `doozer run -local` with a program and options. */
    start: (program: readonly string[], ...options: readonly string[]) =>
      doozer('-local', ...options, name, '--', ...program),
    now: () => readRunView(folder),
    /** Returns the program's pid, or 0 if it is not running. */
    pid: () => readRunView(folder)?.program?.pid ?? 0,
  };
}

export const isRunning = (pid: number): boolean => readProcess(pid) !== null;

/** Polls slowly, because most conditions here read the whole process table. */
export const until = (done: () => boolean, what: string): Promise<void> => poll(done, what, 100);

/** Rejects the pid 0 of a missing process, which would signal the whole test run. */
export function kill(pid: number, signal: NodeJS.Signals): void {
  if (pid === 0) throw new Error(`there is no process to send ${signal} to`);
  process.kill(pid, signal);
}
