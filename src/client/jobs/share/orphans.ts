// Gives the checkpoint of a deleted file an expiry, and takes that away when the file returns.
import { isExpiry, limits } from '../../../base/index.ts';
import { pause } from '../../../io/async/index.ts';
import { del, type Operation, put, when } from '../../data/index.ts';
import { toFailuresDirectory, toQueueDirectory } from './paths.ts';
import type { ShardList } from './shard-list.ts';
import type { Job } from './types.ts';

const gatherMs = 500;
const retryMs = 10_000;

export class Orphans {
  readonly #job: Job;
  readonly #shards: ShardList;
  readonly #directory: string;
  /** The names to check, or `null` for all. */
  #pending: Set<string> | null = null;
  #changed = new AbortController();

  constructor(job: Job, shards: ShardList, checkpointsDirectory: string) {
    this.#job = job;
    this.#shards = shards;
    this.#directory = checkpointsDirectory;
  }

  onChange(names: readonly string[]): void {
    for (const name of names) this.#pending?.add(name);
    this.#changed.abort();
  }

  /** Only one worker does this work. After a failure, a checkpoint only stays longer. */
  async keepChecking(
    glob: string,
    isResponsible: () => boolean,
    signal: AbortSignal,
  ): Promise<void> {
    const { clock } = this.#job;
    for (;;) {
      await pause(clock, retryMs, signal, this.#changed.signal);
      await pause(clock, gatherMs, signal);
      if (signal.aborted) return;
      this.#changed = new AbortController();
      if (!isResponsible()) this.#pending = null;
      else await this.#checkPending(glob, signal).catch(() => pause(clock, retryMs, signal));
    }
  }

  async #checkPending(glob: string, signal: AbortSignal): Promise<void> {
    const pending = this.#pending ?? (await this.#findAll(signal));
    for (const name of [...pending]) {
      pending.delete(name);
      const isSettled = await this.#check(name, glob.split('*').join(name), signal).catch(
        () => false,
      );
      if (signal.aborted) return;
      if (!isSettled) pending.add(name);
    }
  }

  async #findAll(signal: AbortSignal): Promise<Set<string>> {
    const pending = new Set<string>();
    this.#pending = pending;
    try {
      for (const directory of [this.#directory, toFailuresDirectory(this.#job)])
        for await (const { lease, path } of this.#job.client.walk(`${directory}/*`, { signal })) {
          const name = path.slice(directory.length + 1);
          if (this.#shards.has(name) === isExpiry(lease)) pending.add(name);
        }
      return pending;
    } catch (error) {
      this.#pending = null;
      throw error;
    }
  }

  /** Returns false if it must be repeated. */
  async #check(name: string, filePath: string, signal: AbortSignal): Promise<boolean> {
    const job = this.#job;
    const { client } = job;
    const isOrphan = !this.#shards.has(name);
    // A task that is stopping may still save.
    const queue =
      isOrphan && (await client.firstPage(`${toQueueDirectory(job, name)}/*`, { signal }));
    if (queue && queue.files.length > 0) return false;
    const [path, failuresPath] = [
      `${this.#directory}/${name}`,
      `${toFailuresDirectory(job)}/${name}`,
    ];
    const { file } = await client.read(path, { signal });
    const ifTrue: Operation[] = [];
    if (file !== null && isOrphan !== isExpiry(file.lease))
      ifTrue.push(put(path, file.body, isOrphan ? { ttlMs: limits.orphanCheckpointMs } : {}));
    if (isOrphan && (await client.read(failuresPath, { signal })).file)
      ifTrue.push(del(failuresPath));
    if (ifTrue.length === 0) return true;
    const compares = [when.changed(path, '=', file?.revision ?? 0)];
    if (isOrphan) compares.push(when.absent(filePath));
    return (await client.transact({ compares, ifTrue }, { signal })).succeeded;
  }
}
