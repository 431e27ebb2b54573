// The shards that keep failing on this worker. Its entry lists them, so that other workers run them.

import { backoffMs } from '../../../base/index.ts';
import { pause } from '../../../io/async/index.ts';
import type { QueueEntry } from '../../locks/index.ts';
import { toSetback } from '../runner.ts';
import type { Fleet } from './fleet.ts';
import type { Job } from './types.ts';

/** Lets shards that fail together share one write. */
const gatherMs = 20;
const trialMsMin = 10_000;
const trialMsMax = 300_000;

export class Refusals {
  readonly #job: Job;
  /** The oldest first. */
  readonly #ids = new Set<number>();
  /** The shard that this worker has taken back, to learn whether it has recovered. */
  #trialId: number | null = null;
  #trials = 0;
  #changed = new AbortController();
  #refused = new AbortController();

  constructor(job: Job) {
    this.#job = job;
  }

  isOnTrial(id: number): boolean {
    return id === this.#trialId;
  }

  /** Returns false if the shard was refused already. */
  refuse(id: number): boolean {
    if (this.#ids.has(id)) return false;
    if (this.isOnTrial(id)) this.#trialId = null;
    this.#ids.add(id);
    this.#changed.abort();
    this.#refused.abort();
    return true;
  }

  /** Progress on a shard that has failed here shows that the worker has recovered. */
  onProgress(id: number): void {
    if (!this.isOnTrial(id) && !this.#ids.has(id)) return;
    [this.#trialId, this.#trials] = [null, 0];
    this.#ids.clear();
    this.#changed.abort();
  }

  /** Takes back one shard after each backoff, until `signal` is aborted. */
  async keepTrying(fleet: Fleet, signal: AbortSignal): Promise<void> {
    const { clock } = this.#job;
    while (!signal.aborted) {
      this.#refused = new AbortController();
      if (this.#ids.size === 0) await pause(clock, trialMsMax, signal, this.#refused.signal);
      if (this.#ids.size === 0) continue;
      await pause(clock, backoffMs(this.#trials++, trialMsMin, trialMsMax), signal);
      const [own, offered] = [new Set(fleet.findOwnShards()), new Set(fleet.findOwnShards(true))];
      for (const id of this.#ids) if (!offered.has(id)) this.#ids.delete(id);
      const id = this.#ids.values().find((one) => !own.has(one));
      if (id !== undefined && this.#ids.delete(id)) this.#trialId = id;
      this.#changed.abort();
    }
  }

  /** Keeps the worker's entry current, until `signal` is aborted. */
  async keepPublishing({ guard, lease, path }: QueueEntry, signal: AbortSignal): Promise<void> {
    const { client, clock, runner, worker } = this.#job;
    let published: string | null = JSON.stringify(worker);
    for (let failures = 0; ;) {
      await pause(clock, trialMsMax, signal, this.#changed.signal);
      await pause(clock, gatherMs, signal);
      if (signal.aborted) return;
      this.#changed = new AbortController();
      const body = JSON.stringify({ ...worker, refused: [...this.#ids] });
      try {
        if (body !== published) await client.set(path, body, { guard, lease, signal });
        [published, failures] = [body, 0];
      } catch (error) {
        if (signal.aborted) return;
        published = null;
        await runner.backOff(toSetback(error), failures++, { signal });
        this.#changed.abort();
      }
    }
  }
}
