import { type ChildProcess, type SpawnOptions, spawn } from 'node:child_process';

/**
 * Starts a process and reports any failure to `onError`. Node emits some spawn errors and throws
 * others, such as lack of memory, and neither may crash a supervisor.
 */
export function trySpawn(
  [command, ...args]: readonly [string, ...string[]],
  options: SpawnOptions,
  onError: (error: Error) => void = () => undefined,
): ChildProcess | null {
  try {
    return spawn(command, args, options).once('error', onError);
  } catch (error) {
    onError(error as Error);
    return null;
  }
}
