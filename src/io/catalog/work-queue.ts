import { limits } from '../../base/index.ts';
import type { Clock } from '../interfaces/index.ts';

/** Advances a job by one step, and returns true when it has finished. */
type Job = () => boolean;

/** Runs generators one after another, for one time slice per iteration of the event loop. */
export class WorkQueue {
  readonly #clock: Clock;
  readonly #jobs: Job[] = [];

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  run<T>(work: Iterator<unknown, T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const job: Job = () => {
        try {
          const step = work.next();
          if (step.done === true) resolve(step.value);
          return step.done === true;
        } catch (error) {
          reject(error);
          return true;
        }
      };
      if (this.#jobs.push(job) === 1) setImmediate(this.#runSlice);
    });
  }

  readonly #runSlice = (): void => {
    const endMs = this.#clock.now() + limits.catalogSliceMs;
    do {
      if (this.#jobs[0]?.() === true) this.#jobs.shift();
    } while (this.#jobs.length > 0 && this.#clock.now() < endMs);
    if (this.#jobs.length > 0) setImmediate(this.#runSlice);
  };
}
