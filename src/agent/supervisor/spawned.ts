import { type ChildProcess, type SpawnOptions, spawn } from 'node:child_process';

/**
 * Starts a process, or says why it cannot. Node tells some reasons by an event, and throws others, such as a lack of memory:
 * nobody who keeps something alive may end of that.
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
