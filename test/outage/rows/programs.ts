// Starts the programs of the rows: `doozer` in this process, and Node scripts in their own.
import { spawn } from 'node:child_process';
import { doozer } from '../../../src/cli/doozer/main.ts';
import { FakeTerminal } from '../../cli/fake-terminal.ts';
import { until } from '../../support/until.ts';
import type { Outage } from '../table.ts';
import type { Follower, Tools } from './kinds.ts';

export type Program = {
  readonly getOutput: () => string;
  readonly getErrors: () => string;
  /** `null` while it runs. */
  status: number | null;
  readonly ended: Promise<number>;
};

function track(exit: Promise<number>, getOutput: () => string, getErrors: () => string): Program {
  const ended = exit.then((status) => (program.status = status));
  const program: Program = { getOutput, getErrors, status: null, ended };
  return program;
}

export function startCommand({ cluster, signal }: Tools, line: string, input = '') {
  const terminal = new FakeTerminal(input, { DOOZER_URI: `doozer:?ca=${cluster.address}` });
  const stop = () => {
    terminal.receive('SIGINT');
    for (const child of terminal.children) child.end(0);
  };
  signal.addEventListener('abort', stop);
  const exit = doozer(line.split(' '), terminal).finally(() =>
    signal.removeEventListener('abort', stop),
  );
  const program = track(
    exit,
    () => terminal.output,
    () => terminal.errors,
  );
  return Object.assign(program, { terminal });
}

/** `path` is relative to the repository. */
export function startScript({ cluster, signal }: Tools, path: string, ...args: string[]): Program {
  const env = { ...process.env, DOOZER_URI: `doozer:?ca=${cluster.address}` };
  const child = spawn(process.execPath, [path, ...args], { env, signal, killSignal: 'SIGKILL' });
  let [output, errors] = ['', ''];
  child.stdout.on('data', (chunk) => (output += chunk));
  child.stderr.on('data', (chunk) => (errors += chunk));
  const exit = new Promise<number>((resolve) => {
    child.on('error', () => {}).on('close', (status) => resolve(status ?? 128));
  });
  return track(
    exit,
    () => output,
    () => errors,
  );
}

/** Returns true if the program has failed. @throws if it has done so without a message. */
export function hasFailed({ status, getErrors }: Program): boolean {
  if (status === null || status === 0) return false;
  if (getErrors() === '') throw new Error(`rule 4: it exited with ${status}, but printed no error`);
  return true;
}

export const followOutput = (program: Program): Follower => ({
  hasSeen: (mark) => program.getOutput().includes(mark),
  hasFailed: () => hasFailed(program),
});

/**
 * Starts a program at the column's moment, and returns it after the outage. An outage in the middle
 * of its work waits until it `isWorking`.
 */
export async function startAround<P extends Program>(
  outage: Outage,
  start: () => P,
  isWorking: (program: P) => boolean | Promise<boolean>,
): Promise<P> {
  let program: P | undefined;
  const keepRunning = () => (program = program?.status === null ? program : start());
  if (outage.column.moment === 'during')
    await until(() => isWorking(keepRunning()), 'the program works before the outage', 100);
  await outage.around(() => (program ??= start()));
  return program as P;
}
