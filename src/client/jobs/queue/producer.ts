import { ClusterError, getErrorCode, limits } from '../../../base/index.ts';
import { toDelayedPrefix, toGroupPrefix } from '../../../core/jobs/index.ts';
import { toQueuePath } from '../../../core/paths/index.ts';
import { type CallOptions, captureOptions, tooLargeError } from '../../common/index.ts';
import { type Compare, create, type Operation, put, when } from '../../data/index.ts';
import { isOutage } from '../../transport/index.ts';
import { addingRules, addRules, parseDelay, toJson, toName } from './arguments.ts';
import { type QueueSite, takeBatch } from './site.ts';
import type { AddOptions } from './types.ts';

type NewJob = { readonly compares: readonly Compare[]; readonly operations: readonly Operation[] };
type PendingAdd = NewJob & { readonly result: PromiseWithResolvers<boolean> };

/** Adds jobs. The adds of one turn of the event loop share a transaction. */
export class Producer {
  readonly #site: QueueSite;
  readonly #action: string;
  readonly #marker: Operation;
  readonly #pending: PendingAdd[] = [];
  /** Set while a batch is out that one `jobId` may fail. Its jobs are then sent again, and later ones must not overtake them. */
  #isWaiting = false;

  constructor(site: QueueSite) {
    this.#site = site;
    this.#action = `Cannot add a job to "${site.path}"`;
    this.#marker = put(toQueuePath(site.path, 'marker'), '');
  }

  adding(data: unknown, options: AddOptions = {}): Operation[] {
    const { operations } = this.#prepare(data, captureOptions(options, addingRules));
    return [...operations, this.#marker].map((operation) => ({ ...operation, isAbsolute: true }));
  }

  async add(data: unknown, given: AddOptions & CallOptions = {}): Promise<boolean> {
    const { deps, pendingWork } = this.#site;
    const { signal, timeoutMs, ...options } = captureOptions(given, addRules);
    const add = { ...this.#prepare(data, options), result: Promise.withResolvers<boolean>() };
    if (signal || timeoutMs !== undefined) {
      this.#flush();
      void this.#send([add], {
        ...(signal && { signal }),
        ...(timeoutMs !== undefined && { timeoutMs }),
      });
    } else if (this.#pending.push(add) === 1) {
      pendingWork.begin();
      deps.clock.soon(() => {
        this.#flush();
        pendingWork.end();
      });
    }
    return add.result.promise;
  }

  #prepare(data: unknown, options: AddOptions): NewJob {
    const { deps, path } = this.#site;
    const group = options.group === undefined ? '' : toName(options.group, 'group');
    const id = options.jobId === undefined ? null : toName(options.jobId, 'jobId');
    const delayMs = parseDelay(options);
    const prefix =
      delayMs === 0
        ? toQueuePath(path, 'ready', toGroupPrefix(group))
        : toQueuePath(
            path,
            'delayed',
            toDelayedPrefix({ group, delayMs, dueMs: deps.calendar.nowMs() + delayMs }),
          );
    const head = id === null ? '{"data":' : `{"jobId":"${id}","data":`;
    const job = create(prefix, `${head}${toJson(this.#action, data)}}`);
    const dataBytes = job.body.length - head.length - 1;
    if (dataBytes > limits.queueJobBytesMax)
      throw tooLargeError(
        this.#action,
        `its data has ${dataBytes} bytes, and the limit is ${limits.queueJobBytesMax}; store the data elsewhere, and pass its address`,
      );
    if (id === null) return { compares: [], operations: [job] };
    const idPath = toQueuePath(path, 'ids', id);
    return {
      compares: [when.absent(idPath)],
      operations: [put(idPath, '', { ifAbsent: true }), job],
    };
  }

  /** After an error, no batch waits for another, or an outage would cost a timeout for each. */
  #flush(mayWait = true): void {
    while (this.#pending.length > 0 && !this.#isWaiting) {
      const batch = takeBatch(this.#pending, (add) => [...add.compares, ...add.operations]);
      const sent = this.#send(batch, {});
      if (!mayWait || batch.length === 1 || batch.every((add) => add.compares.length === 0))
        continue;
      this.#isWaiting = true;
      void this.#site.pendingWork.track(async () => {
        const isAnswered = await sent;
        this.#isWaiting = false;
        this.#flush(isAnswered);
      });
    }
  }

  /** If the transaction is refused, each job is sent again alone, so that it gets its own result. Returns false if all have failed. */
  async #send(adds: readonly PendingAdd[], options: CallOptions): Promise<boolean> {
    const compares = adds.flatMap((add) => add.compares);
    const ifTrue = [...adds.flatMap((add) => add.operations), this.#marker];
    try {
      const { succeeded } = await this.#site.client.transact({ compares, ifTrue }, options);
      if (succeeded || adds.length === 1) {
        for (const { result } of adds) result.resolve(succeeded);
        return true;
      }
    } catch (error) {
      if (adds.length === 1 || !isRefusal(error)) {
        for (const { result } of adds) result.reject(error);
        return false;
      }
    }
    for (const add of adds) void this.#send([add], options);
    return true;
  }
}

const isRefusal = (error: unknown): boolean =>
  error instanceof ClusterError &&
  error.effect === 'none' &&
  !isOutage(error) &&
  getErrorCode(error) !== 'ERR_OVERLOADED';
