import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { order, RunFolder, viewOf } from '../../../src/agent/supervisor/index.ts';
import { processAt } from '../../../src/agent/supervisor/processes.ts';
import { startProgram } from '../../cli/program.ts';
import { until as poll } from '../../support/until.ts';

/** Creates a state directory with one run, and removes both when the test ends. */
export function aRun(name = 'web', env: Readonly<Record<string, string>> = {}) {
  const state = mkdtempSync(join(tmpdir(), 'doozer-run-'));
  const folder = new RunFolder(state, name);
  const doozer = (...words: readonly string[]) =>
    startProgram(['doozer', 'run', '-state', state, ...words], { env });
  onTestFinished(async () => {
    if (viewOf(folder) !== null) await order(folder, 'stop', { graceMs: 0, stopMs: 30_000 });
    rmSync(state, { recursive: true, force: true, maxRetries: 3 });
  });
  return {
    state,
    folder,
    doozer,
    /** Starts `doozer run -local` with a program and options. */
    start: (program: readonly string[], ...options: readonly string[]) =>
      doozer('-local', ...options, name, '--', ...program),
    now: () => viewOf(folder),
    /** Returns the program's pid, or 0 if it is not running. */
    pid: () => viewOf(folder)?.program?.pid ?? 0,
  };
}

export const isThere = (pid: number): boolean => processAt(pid) !== null;

/** Polls slowly, because most conditions here read the whole process table. */
export const until = (done: () => boolean, what: string): Promise<void> => poll(done, what, 60);
