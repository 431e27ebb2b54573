import { ClusterError } from '../base/index.ts';
import { offAbort, onAbort } from '../io/async/index.ts';

/** A quarter of a session's window, so that the client's other writes still find room. */
const concurrentMax = 64;

type AdmissionQueue = { active: number; readonly waiting: Set<() => void> };

/**
 * Limits how many calls of one client join the same queue at a time, and admits the others in order. Otherwise
 * thousands of calls would spend their request timeouts, and their new leases, waiting for each other.
 */
export class JoinLimiter {
  readonly #lines = new Map<string, AdmissionQueue>();

  /** Runs `join` once it is admitted. @throws ERR_CANCELLED if `signal` aborts before that. */
  async run<T>(
    directory: string,
    signal: AbortSignal | undefined,
    join: () => Promise<T>,
  ): Promise<T> {
    const line = this.#lines.get(directory) ?? { active: 0, waiting: new Set() };
    this.#lines.set(directory, line);
    if (line.active < concurrentMax) line.active++;
    else await waitForAdmission(line, directory, signal);
    try {
      return await join();
    } finally {
      const [next] = line.waiting;
      if (next !== undefined) next();
      else if (--line.active === 0) this.#lines.delete(directory);
    }
  }
}

function waitForAdmission(
  { waiting }: AdmissionQueue,
  directory: string,
  signal: AbortSignal | undefined,
): Promise<void> {
  return new Promise((resolve, reject) => {
    const admit = (): void => {
      waiting.delete(admit);
      offAbort(signal, cancel);
      resolve();
    };
    const cancel = (): void => {
      waiting.delete(admit);
      const message = `Cannot join the queue "${directory}": cancelled`;
      reject(new ClusterError('ERR_CANCELLED', message, { cause: signal?.reason, effect: 'none' }));
    };
    onAbort(signal, cancel);
    if (signal?.aborted !== true) waiting.add(admit);
  });
}
