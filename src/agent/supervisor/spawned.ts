import { type ChildProcess, type SpawnOptions, spawn } from 'node:child_process';

/**
 * Starts a process and reports any failure to `onError`. Node emits some spawn errors and throws
 * others, such as lack of memory, and neither may crash a supervisor.
 */
export function spawned(
  [command, ...args]: readonly [string, ...string[]],
  options: SpawnOptions,
  whyNot: (error: Error) => void = () => undefined,
): ChildProcess | null {
  try {
    return spawn(command, args, options).once('error', whyNot);
  } catch (error) {
    whyNot(error as Error);
    return null;
  }
}
