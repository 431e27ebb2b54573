import type { ChildProcess } from 'node:child_process';
import { createWriteStream } from 'node:fs';
import { join } from 'node:path';
import type { Scratch } from '../processes.ts';

/**
 * Starts `doozer ARGS` and appends its output, with timestamps, to `name`.log in the drill's
 * directory.
 */
export function startLogged(
  scratch: Scratch,
  uri: string,
  argv: readonly string[],
  name: string,
  via: readonly string[] = [],
): ChildProcess {
  const child = scratch.client(uri, argv, via);
  const log = createWriteStream(join(scratch.folder, `${name}.log`), { flags: 'a' });
  const write = (chunk: Buffer) => log.write(`${new Date().toISOString()} ${chunk}`);
  child.stdout?.on('data', write);
  child.stderr?.on('data', write);
  return child;
}

/**
 * Sends `signal` and waits for the process to exit. Pass `null` if it has already been signalled.
 */
export async function stopProcess(
  child: ChildProcess | null,
  signal: 'SIGTERM' | 'SIGKILL' | null,
): Promise<void> {
  if (child === null || child.exitCode !== null || child.signalCode !== null) return;
  const ended = new Promise((resolve) => child.once('exit', resolve));
  if (signal !== null) child.kill(signal);
  await ended;
}
