// Implements `Namespace.queue`; core/jobs/queue-layout.ts describes what it stores. A `Producer` adds jobs. Each call of
// `work` is a `Worker`, and one of those is elected as the `Dispatcher`, which writes a claim for each job that should
// start. The worker ends the claim and the attempt in one transaction.

import { utf8 } from '../../../base/index.ts';
import {
  locateQueueFile,
  parsePath,
  pathSyntaxHint,
  toQueuePath,
} from '../../../core/paths/index.ts';
import { badPathError, isArrayCallback } from '../../common/index.ts';
import type { Leadership, QueueEntry } from '../../locks/index.ts';
import { Activity } from '../activity.ts';
import { checkJobArguments, Runner, type Setback } from '../runner.ts';
import { parseWorkOptions } from './arguments.ts';
import { Dispatcher } from './dispatcher.ts';
import { Producer } from './producer.ts';
import type { QueueTask } from './run.ts';
import type { QueueSite, Work } from './site.ts';
import { QueueTime } from './time.ts';
import type { Queue, WorkOptions } from './types.ts';
import { formatWorker, Worker } from './worker.ts';

/** Short, because the whole queue waits for it, and its loss repeats no job. */
const dispatcherLengthMs = 2000;

/** @throws ERR_BAD_PATH */
export function openQueue<Data>(site: QueueSite): Queue<Data> {
  const { path } = site;
  if (parsePath(path) === null) throw badPathError(path, pathSyntaxHint);
  if (/^\/ctl(\/|$)/.test(path) || locateQueueFile(toQueuePath(path, 'marker'))?.queue !== path)
    throw badPathError(path, 'a queue cannot be below /ctl, /etcd or a directory named ".queue"');
  const producer = new Producer(site);
  return {
    // `items.map(queue.add)` also passes an index.
    add: (...args) => producer.add(args[0], isArrayCallback(args) ? {} : args[1]),
    adding: (...args) => producer.adding(args[0], isArrayCallback(args) ? {} : args[1]),
    work: (task, options = {}) => runWorker(site, task as QueueTask, options),
  };
}

async function runWorker(site: QueueSite, task: QueueTask, given: WorkOptions): Promise<void> {
  const [options, settings] = parseWorkOptions(given);
  checkJobArguments(site.path, task, options);
  const runner = new Runner(site.deps, 'queue', site.path, options);
  // It never rests, because the dispatcher speaks for all workers.
  const activity = new Activity(runner);
  const time = new QueueTime(site, activity);
  try {
    await runner.run(() => runner.repeat(() => serve({ ...site, runner, settings }, task, time)));
  } finally {
    activity.end();
  }
}

/** Works until the lease is lost or the job stops. */
async function serve(work: Work, task: QueueTask, time: QueueTime): Promise<Setback | null> {
  const { deps, path, runner, settings } = work;
  const { lengthMs, stopped: signal } = runner;
  await time.readNodeClock(signal);
  const id = [0, 1].map(() => deps.prng.below(36 ** 6).toString(36)).join('');
  const record = utf8(formatWorker(work, settings.concurrency));
  const entry = (await deps.client.campaign(toQueuePath(path, 'workers', id), record, {
    lengthMs,
    signal,
  })) as Leadership & QueueEntry;
  const worker = new Worker(work, task, id, entry);
  const standing = runner
    .repeat(() => stand(work, id, time, worker.leaving), { signal: worker.leaving })
    .catch(worker.fail);
  return runner.hold(entry, () => worker.run().finally(() => standing));
}

/** Waits for the election, and dispatches. */
async function stand(work: Work, id: string, time: QueueTime, signal: AbortSignal): Promise<null> {
  const election = toQueuePath(work.path, 'dispatcher');
  const leadership = await work.deps.client.campaign(election, utf8(id), {
    lengthMs: dispatcherLengthMs,
    signal,
  });
  try {
    await new Dispatcher(work, time, leadership.guard).run(signal, leadership.lost);
  } finally {
    await leadership[Symbol.asyncDispose]();
  }
  return null;
}
