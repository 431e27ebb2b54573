import { ClusterError } from '../../../base/index.ts';
import type { QueuedJob } from '../../../core/jobs/index.ts';
import { toQueuePath, unescapeName } from '../../../core/paths/index.ts';

import { when } from '../../data/index.ts';
import { LazySignal } from '../../locks/index.ts';
import { rejectGenerator } from '../attempt.ts';
import { type ReadyJob, toGroup } from './endings.ts';
import type { Work } from './site.ts';
import type { QueueJob } from './types.ts';

export type QueueTask = (job: QueueJob) => unknown;

export type RunOutcome =
  | { readonly kind: 'done' | 'stopped' }
  | { readonly kind: 'threw' | 'timedOut'; readonly error: unknown };

/** One call of a queue's function. An `Attempt` needs a lock of its own, and costs more than a short job. */
export class JobRun {
  readonly #work: Work;
  readonly #stop = new LazySignal();
  #isSignalTaken = false;

  constructor(work: Work) {
    this.#work = work;
  }

  stop(reason: Error): void {
    this.#stop.abort(() => reason);
  }

  /** `checkLease` may call `stop`. */
  async call(
    task: QueueTask,
    job: ReadyJob,
    record: QueuedJob,
    checkLease: () => void,
  ): Promise<RunOutcome> {
    const { deps, path } = this.#work;
    const given = this.#toQueueJob(job, record);
    const start = async (): Promise<'done' | 'stopped'> => {
      try {
        rejectGenerator(await this.#limit(task(given)));
      } finally {
        checkLease();
      }
      return this.#stop.isAborted && this.#isSignalTaken ? 'stopped' : 'done';
    };
    const { attempt, group, jobId } = given;
    const trace = { kind: 'queue', path, attempt, group, jobId };
    try {
      return { kind: await (deps.diagnostics?.run(trace, start) ?? start()) };
    } catch (error) {
      if (error instanceof RunTimeout) return { kind: 'timedOut', error };
      return this.#stop.isAborted ? { kind: 'stopped' } : { kind: 'threw', error };
    }
  }

  /** Abandons the function after `runTimeoutMs`. */
  #limit(result: unknown): unknown {
    const { deps, runner } = this.#work;
    const { runTimeoutMs } = runner.options;
    if (runTimeoutMs === undefined) return result;
    const { promise, reject, resolve } = Promise.withResolvers();
    const timer = deps.clock.after(runTimeoutMs, () => {
      const text = `The function has run for ${runTimeoutMs} ms, which is its "runTimeoutMs", so it is fenced`;
      const error = new RunTimeout('ERR_TIMEOUT', text, { effect: 'unknown' });
      reject(error);
      this.stop(error);
    });
    Promise.resolve(result).then(resolve, reject);
    return promise.finally(() => timer.cancel());
  }

  #toQueueJob({ file, name }: ReadyJob, { attempts = 0, data, jobId }: QueuedJob): QueueJob {
    const path = toQueuePath(this.#work.path, 'ready', name);
    const takeSignal = (): AbortSignal => {
      this.#isSignalTaken = true;
      return this.#stop.signal;
    };
    return {
      data,
      group: toText(toGroup(name) || undefined),
      jobId: toText(jobId),
      attempt: attempts + 1,
      token: file.created,
      guard: Object.assign(when.created(path, '=', file.created), { absolutePath: path }),
      get signal() {
        return takeSignal();
      },
    };
  }
}

class RunTimeout extends ClusterError {}

/** Another program may have written a name that `encodeName` would not return. */
const toText = (name: string | undefined): string | undefined =>
  name && (unescapeName(name) ?? name);
