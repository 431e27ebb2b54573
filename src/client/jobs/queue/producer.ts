import { limits } from '../../../base/index.ts';
import { toNewJobPrefix } from '../../../core/jobs/index.ts';
import { toQueuePath } from '../../../core/paths/index.ts';
import { type CallOptions, captureOptions, tooLargeError } from '../../common/index.ts';
import { Batcher, create, type Operation, put, type Write, when } from '../../data/index.ts';
import { addingRules, addRules, parseDelay, toJson, toName } from './arguments.ts';
import type { QueueSite } from './site.ts';
import type { AddOptions } from './types.ts';

/** Adds jobs. Concurrent adds share a transaction. */
export class Producer {
  readonly #site: QueueSite;
  readonly #action: string;
  readonly #marker: Operation;
  readonly #batcher: Batcher;

  constructor(site: QueueSite) {
    const { client, deps, path, pendingWork } = site;
    this.#site = site;
    this.#action = `Cannot add a job to "${path}"`;
    this.#marker = put(toQueuePath(path, 'marker'), '');
    this.#batcher = new Batcher({
      clock: deps.clock,
      pendingWork,
      keepsOrder: true,
      transact: ({ compares, ifTrue }, options) =>
        client.transact({ compares, ifTrue: [...ifTrue, this.#marker] }, options),
    });
  }

  adding(data: unknown, options: AddOptions = {}): Operation[] {
    const { ifTrue } = this.#prepare(data, captureOptions(options, addingRules));
    return [...ifTrue, this.#marker].map((operation) => ({ ...operation, isAbsolute: true }));
  }

  async add(data: unknown, given: AddOptions & CallOptions = {}): Promise<boolean> {
    const { signal, timeoutMs, ...options } = captureOptions(given, addRules);
    const own = { ...(signal && { signal }), ...(timeoutMs !== undefined && { timeoutMs }) };
    const isAlone = signal || timeoutMs !== undefined;
    const write = this.#prepare(data, options);
    return (await this.#batcher.write(write, isAlone ? own : undefined)) !== null;
  }

  #prepare(data: unknown, options: AddOptions): Write {
    const { deps, path } = this.#site;
    const group = options.group === undefined ? '' : toName(options.group, 'group');
    const id = options.jobId === undefined ? null : toName(options.jobId, 'jobId');
    const delayMs = parseDelay(options);
    const prefix = toNewJobPrefix(path, group, delayMs, deps.calendar.nowMs());
    const head = id === null ? '{"data":' : `{"jobId":"${id}","data":`;
    const job = create(prefix, `${head}${toJson(this.#action, data)}}`);
    const dataBytes = job.body.length - head.length - 1;
    if (dataBytes > limits.queueJobBytesMax)
      throw tooLargeError(
        this.#action,
        `its data has ${dataBytes} bytes, and the limit is ${limits.queueJobBytesMax}; store the data elsewhere, and pass its address`,
      );
    if (id === null) return { compares: [], ifTrue: [job] };
    const idPath = toQueuePath(path, 'ids', id);
    return {
      compares: [when.absent(idPath)],
      ifTrue: [put(idPath, '', { ifAbsent: true }), job],
    };
  }
}
