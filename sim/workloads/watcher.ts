import { ClusterError } from '../../src/base/index.ts';
import { type Client, oldestRevision } from '../../src/client/index.ts';
import type { WatchRecord } from '../history.ts';
import { toEventWithPrevious, toObservedEvent } from './library-requests.ts';
import type { Workload } from './workload.ts';

const globs = ['/**', '/**', '/hot/*', '/hot/**', '/hot/a', '/new/*/*', '/ctl/cal/*'] as const;

/**
 * Watches until the run ends. The client pauses, cancels and resumes its watch, and restarts it
 * after falling behind compaction.
 */
export async function runWatcher(workload: Workload, client: Client): Promise<void> {
  const { prng, process, requester } = workload;
  const { history, name } = requester;
  const glob = globs[prng.below(globs.length)] as string;
  let from: number | null = prng.below(2) === 0 ? null : 1;
  for (;;) {
    const record = history.recordWatch(name, glob, from);
    const stop = new AbortController();
    try {
      const previous = prng.below(2) === 0;
      const options = { signal: stop.signal, previous, ...(from !== null && { from }) };
      const show = previous ? toEventWithPrevious : toObservedEvent;
      from = await consume(workload, record, client.watch(glob, options), stop, show);
      history.recordWatchItem(record, { kind: 'ended' });
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      if (error.code === 'ERR_COMPACTED') {
        const oldest = oldestRevision(error);
        history.recordWatchItem(record, { kind: 'compacted', oldest });
        from = oldest;
      } else {
        history.recordWatchItem(record, { kind: 'ended' });
      }
      await process.sleep(50);
    }
  }
}

async function consume(
  { prng, cluster, process }: Workload,
  record: WatchRecord,
  stream: AsyncIterable<Parameters<typeof toObservedEvent>[0]>,
  stop: AbortController,
  show: typeof toObservedEvent,
): Promise<number> {
  const { history } = cluster;
  let next = record.from ?? 1;
  const eventsMax = prng.below(3) === 0 ? 1 + prng.below(30) : 1_000_000;
  let count = 0;
  for await (const event of stream) {
    history.recordWatchItem(record, {
      kind: 'event',
      event: show(event),
      ceiling: history.highestAppliedRevision,
    });
    next = event.revision + 1;
    if (++count >= eventsMax) {
      stop.abort();
      break;
    }
    if (prng.below(20) === 0 && !cluster.haveFaultsStopped) await process.sleep(prng.below(800));
  }
  return next;
}
