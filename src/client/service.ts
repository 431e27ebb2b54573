import { ClusterError, type Prng } from '../base/index.ts';
import {
  type Endpoint,
  type ServiceFile,
  ServiceTable,
  serviceFolder,
} from '../core/services/index.ts';
import { offAbort, onAbort, pause } from '../io/async/index.ts';
import type { Clock } from '../io/interfaces/index.ts';
import { bindMethods } from './bind-methods.ts';
import type { WalkedFile } from './bodies.ts';
import { type Changes, type ChangesClient, changes } from './changes.ts';
import { loop } from './loop.ts';
import type { EventOptions, WaitOptions } from './types.ts';

/** What is known of one service, kept up to date. While the cluster does not answer it stays as it was. */
export type Service = {
  readonly name: string;
  /** Where requests may go now. */
  readonly endpoints: readonly Endpoint[];
  /** One of them, more often the higher its weight; `except` only if there is no other. `null`: there is none. */
  readonly pick: (except?: Endpoint | null) => Endpoint | null;
  /** The endpoints now, and again whenever they change. Ends when the loop is left or the service is closed. */
  readonly changes: () => AsyncIterableIterator<readonly Endpoint[], undefined>;
  /** Ends the watch. It is ended with its client, too. */
  readonly close: () => void;
  /** `using`: as `close`. */
  readonly [Symbol.dispose]: () => void;
};

/** Which instances count, and what ends the first reading. */
export type ServiceOptions = WaitOptions & {
  /** Only instances with this tag: those that fail if no other one has it. */
  readonly tag?: string;
};

type Parts = { readonly clock: Clock; readonly prng: Prng };

/** A file as a table of services takes it. */
export const serviceFileOf = ({
  body,
  by,
  lease,
  path,
}: Pick<WalkedFile, 'path' | 'body' | 'by'> & { readonly lease?: number }): ServiceFile => ({
  path,
  body,
  lease: lease ?? null,
  atMs: by?.time ?? null,
});

/** Takes a change into the table. @returns the services that may answer otherwise. */
export function applyTo(table: ServiceTable, change: Changes, nowMs: number): ReadonlySet<string> {
  if (change.kind === 'all') return table.replace(change.files.map(serviceFileOf), nowMs);
  const isSet = change.kind === 'set';
  const name = isSet ? table.set(serviceFileOf(change)) : table.delete(change.path, nowMs);
  return new Set(name === null ? [] : [name]);
}

/**
 * Resolves once its instances were read. `signal` ends it, then and later; `options` are for the first reading.
 *
 * @throws what `walk` throws that would come again.
 */
export async function followService(
  client: ChangesClient,
  parts: Parts,
  { name, tag }: { readonly name: string; readonly tag: string | null },
  options: EventOptions,
  signal = options.signal,
): Promise<Service> {
  const followed = new FollowedService(parts, name, tag);
  const close = (): void => followed.close();
  for (const each of new Set([signal, options.signal])) {
    onAbort(each, close);
    // A signal may outlive a thousand services.
    onAbort(followed.ended, () => offAbort(each, close));
  }
  const read = () => changes(client, `${serviceFolder(name)}/*`, { signal: followed.ended });
  const all = read();
  const first = await all.next().catch((error: unknown) => {
    close();
    throw error;
  });
  if (first.done === true) followed.close();
  else {
    followed.take(first.value);
    void followed.takeAll(all, read);
  }
  if (options.signal?.aborted !== true) return followed;
  const told = { cause: options.signal.reason, effect: 'none' } as const;
  throw new ClusterError('ERR_CANCELLED', `Cannot follow service ${name}: cancelled`, told);
}

class FollowedService implements Service {
  readonly name: string;
  readonly #parts: Parts;
  readonly #tag: string | null;
  readonly #table = new ServiceTable();
  readonly #end = new AbortController();
  #changed = new AbortController();

  constructor(parts: Parts, name: string, tag: string | null) {
    this.#parts = parts;
    this.#tag = tag;
    this.name = name;
    bindMethods(this);
  }

  get ended(): AbortSignal {
    return this.#end.signal;
  }

  get endpoints(): readonly Endpoint[] {
    return this.#table.endpoints(this.name, this.#parts.clock.now(), this.#tag) ?? [];
  }

  pick(except: Endpoint | null = null): Endpoint | null {
    const all = this.endpoints;
    const others = all.filter(({ address }) => address !== except?.address);
    return pickByWeight(others.length > 0 ? others : all, this.#parts.prng);
  }

  changes(): AsyncIterableIterator<readonly Endpoint[], undefined> {
    return loop({ signal: this.ended }, ({ signal }) => this.#changes(signal));
  }

  async *#changes(over: AbortSignal): AsyncGenerator<readonly Endpoint[], undefined> {
    const { clock } = this.#parts;
    let last: readonly Endpoint[] | null = null;
    while (!over.aborted) {
      const changed = this.#changed.signal;
      const now = this.endpoints;
      if (last === null || !sameEndpoints(last, now)) {
        last = now;
        yield now;
      }
      const leftMs = this.#table.changesAtMs(this.name) - clock.now();
      await pause(clock, Math.max(1, Math.min(leftMs, longestMs)), changed, over);
    }
  }

  close(): void {
    this.#end.abort();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  take(change: Changes): void {
    applyTo(this.#table, change, this.#parts.clock.now());
    this.#changed.abort();
    this.#changed = new AbortController();
  }

  /** Until it is closed, or its client is. `again` reads from the beginning. */
  async takeAll(all: AsyncIterable<Changes>, again: () => AsyncIterable<Changes>): Promise<void> {
    for (let from = all; !this.ended.aborted; from = again()) {
      try {
        for await (const change of from) this.take(change);
      } catch (error) {
        if (error instanceof ClusterError && error.code === 'ERR_STOPPED') this.close();
      }
      // It may not read this, for now perhaps: what was known last stays.
      await pause(this.#parts.clock, againMs, this.ended);
    }
  }
}

/** Between two attempts to read what was refused. */
const againMs = 5000;
/** What timers can hold. */
const longestMs = 2 ** 31 - 1;

/** One of them, more often the higher its weight; `null`: there is none. */
export function pickByWeight<T extends Pick<Endpoint, 'weight'>>(
  all: readonly T[],
  prng: Prng,
): T | null {
  let left = prng.below(
    Math.max(
      1,
      all.reduce((sum, { weight }) => sum + weight, 0),
    ),
  );
  for (const one of all) {
    left -= one.weight;
    if (left < 0) return one;
  }
  return null;
}

const sameEndpoints = (a: readonly Endpoint[], b: readonly Endpoint[]): boolean =>
  a === b || JSON.stringify(a) === JSON.stringify(b);
