import { spawnSync } from 'node:child_process';
import { CannotRun } from './cannot-run.ts';

/** Runs a command to completion and returns its output. @throws with its stderr if it fails. */
export function run(command: string, ...args: string[]): string {
  const { status, stdout, stderr, error } = spawnSync(command, args, {
    encoding: 'utf8',
    timeout: 20_000,
  });
  if (status === 0) return stdout;
  throw new Error(`${command} ${args.join(' ')}: ${error?.message ?? stderr.trim()}`);
}

/** @throws CannotRun unless the process runs as root. */
export function requireRoot(reason: string): void {
  if (process.getuid?.() !== 0) throw new CannotRun(`needs root: ${reason}`);
}

/**
 * Returns true if the process no longer exists. Used to find leftovers that are named after a pid.
 */
export function hasExited(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return false;
  } catch {
    return true;
  }
}
