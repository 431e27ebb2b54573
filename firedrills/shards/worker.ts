// One worker of the drill's job: `node worker.ts SETTINGS`. It reports to the drill over IPC.
import { setTimeout as sleep } from 'node:timers/promises';
import { connect, type Shard, type ShareOptions } from '../../src/client/connect/index.ts';

export type WorkerSettings = {
  readonly addresses: readonly string[];
  readonly count: number;
  readonly options: ShareOptions;
};

export type WorkerReport = {
  readonly kind: 'started' | 'saved' | 'returned';
  readonly shard: number;
  readonly token: number;
  /** The checkpoint, which counts the shard's saves. */
  readonly offset: number;
  readonly atMs: number;
};

/** What the running task of a shard does next. One that is `deaf` keeps saving after its signal. */
export type TaskFault = { readonly kind: 'throws' | 'hangs' | 'deaf'; readonly shard: number };

const { addresses, count, options }: WorkerSettings = JSON.parse(process.argv[2] ?? '');
const faultByShard = new Map<number, TaskFault['kind']>();
const stop = new AbortController();
process.on('message', ({ kind, shard }: TaskFault) => faultByShard.set(shard, kind));
process.on('SIGTERM', () => stop.abort());
process.on('disconnect', () => process.exit());

async function task(shard: Shard): Promise<void> {
  const { id, signal, token } = shard;
  let offset = Number(shard.checkpoint?.text() ?? 0);
  // All processes of a machine share this clock.
  const report = (kind: WorkerReport['kind']): unknown =>
    process.send?.({ kind, shard: id, token, offset, atMs: Number(process.hrtime.bigint()) / 1e6 });
  report('started');
  try {
    while (!signal.aborted || faultByShard.get(id) === 'deaf') {
      const fault = faultByShard.get(id);
      if (fault !== 'deaf') faultByShard.delete(id);
      if (fault === 'throws') throw new Error('the task failed');
      if (fault === 'hangs') await new Promise(() => {});
      await shard.save(String(++offset));
      report('saved');
      await sleep(250, undefined, signal.aborted ? {} : { signal }).catch(() => undefined);
    }
  } finally {
    report('returned');
  }
}

const client = await connect({ addresses, onlyThese: true, openTimeoutMs: 30_000 });
await client.share('/jobs/billing', count, task, {
  ...options,
  onRetry: () => {},
  signal: stop.signal,
});
await client.close();
process.disconnect?.();
