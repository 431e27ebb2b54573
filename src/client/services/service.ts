import {
  ClusterError,
  errorMessage,
  getErrorCode,
  type Prng,
  timerMsMax,
} from '../../base/index.ts';
import {
  type Endpoint,
  type ServiceFile,
  ServiceTable,
  serviceDirectory,
  TableReloads,
} from '../../core/services/index.ts';
import { offAbort, onAbort, pause } from '../../io/async/index.ts';
import type { Clock } from '../../io/interfaces/index.ts';
import type { EventOptions, WaitOptions } from '../common/index.ts';
import { bindMethods, warnEachTime } from '../common/index.ts';
import type { WalkedFile } from '../data/index.ts';
import {
  type AtomicChanges,
  type BeforeRetry,
  type ChangesClient,
  cancellableIterator,
  type ListingOrEvent,
  streamChanges,
} from '../data/index.ts';
import { streamWithReloads } from './reloading-stream.ts';

/**
 * A live view of the instances of one service. While the cluster is unreachable, it keeps the last
 * known state.
 */
export type Service = {
  readonly name: string;
  /** The endpoints that may receive requests now. */
  readonly endpoints: readonly Endpoint[];
  /**
   * Picks a random endpoint in proportion to its weight, or returns `null` if there is none.
   * `except` is picked only if there is no other.
   */
  readonly pick: (except?: Endpoint | null) => Endpoint | null;
  /**
   * Yields the current endpoints, and again whenever they change. Ends when you leave the loop or
   * close the service.
   *
   * @throws ERR_WRONG_CLUSTER if another cluster has replaced this one.
   */
  readonly changes: () => AsyncIterableIterator<readonly Endpoint[], undefined>;
  /** Stops watching the service. Closing the client does that too. */
  readonly close: () => void;
  /** Supports `using`, which calls `close`. */
  readonly [Symbol.dispose]: () => void;
};

/**
 * The options of `Client.service`. `timeoutMs` applies to the initial read; aborting `signal` later
 * also closes the service.
 */
export type ServiceOptions = WaitOptions & {
  /**
   * Includes only instances with this tag. Failing instances are used if no healthy instance has
   * the tag.
   */
  readonly tag?: string;
};

type ServiceDeps = {
  readonly clock: Clock;
  readonly prng: Prng;
  readonly connections: { readonly outage: { readonly waitForEnd: BeforeRetry } };
};

/** Converts a file or event to the form that `ServiceTable` accepts. */
export const toServiceFile = ({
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

/**
 * Applies a change to the table. Returns the names of the services whose endpoints may have
 * changed.
 */
export function applyServiceChange(
  table: ServiceTable,
  change: ListingOrEvent,
  nowMs: number,
): ReadonlySet<string> {
  if (change.kind === 'all') return table.replace(change.files.map(toServiceFile), nowMs);
  const isSet = change.kind === 'set';
  const name = isSet ? table.set(toServiceFile(change)) : table.delete(change.path, nowMs);
  return new Set(name === null ? [] : [name]);
}

/**
 * Starts watching a service, and resolves once its instances have been read. `signal` closes it at
 * any time; `options` apply to the initial read only.
 *
 * @throws Any permanent error of `walk`.
 */
export async function followService(
  client: ChangesClient,
  deps: ServiceDeps,
  { name, tag }: { readonly name: string; readonly tag: string | null },
  options: EventOptions,
  signal = options.signal,
): Promise<Service> {
  const followed = new FollowedService(deps, name, tag);
  const close = (): void => followed.close();
  for (const each of new Set([signal, options.signal])) {
    onAbort(each, close);
    // Remove the listener, because the signal may outlive many services.
    onAbort(followed.closeSignal, () => offAbort(each, close));
  }
  const readOnce = (signal: AbortSignal) =>
    streamChanges(
      client,
      `${serviceDirectory(name)}/*`,
      { signal },
      deps.connections.outage.waitForEnd,
    );
  const read = () => streamWithReloads(readOnce, followed, deps.clock, followed.closeSignal);
  const all = read();
  const first = await all.next().catch((error: unknown) => {
    close();
    throw error;
  });
  if (first.done === true) followed.close();
  else {
    followed.applyChanges(first.value);
    void followed.applyChangesUntilClosed(all, read);
  }
  if (options.signal?.aborted !== true) return followed;
  const details = { cause: options.signal.reason, effect: 'none' } as const;
  throw new ClusterError('ERR_CANCELLED', `Cannot follow service ${name}: cancelled`, details);
}

class FollowedService implements Service {
  readonly name: string;
  readonly #deps: ServiceDeps;
  readonly #tag: string | null;
  readonly #table = new ServiceTable();
  readonly #reloads = new TableReloads();
  readonly #closeController = new AbortController();
  #changeNotifier = new AbortController();
  /** The error that has stopped the updates, or `null` if the last read succeeded. */
  #failure: unknown = null;

  constructor(deps: ServiceDeps, name: string, tag: string | null) {
    this.#deps = deps;
    this.#tag = tag;
    this.name = name;
    bindMethods(this);
  }

  get closeSignal(): AbortSignal {
    return this.#closeController.signal;
  }

  get hasIgnoredFiles(): boolean {
    return this.#table.hasIgnoredFiles;
  }

  takeReload(): boolean {
    return this.#reloads.takeReload(this.#table, this.#deps.clock.now());
  }

  get endpoints(): readonly Endpoint[] {
    return this.#table.endpoints(this.name, this.#deps.clock.now(), this.#tag) ?? [];
  }

  pick(except: Endpoint | null = null): Endpoint | null {
    const all = this.endpoints;
    const others = all.filter(({ address }) => address !== except?.address);
    return pickByWeight(others.length > 0 ? others : all, this.#deps.prng);
  }

  changes(): AsyncIterableIterator<readonly Endpoint[], undefined> {
    return cancellableIterator({ signal: this.closeSignal }, ({ signal }) =>
      this.#streamEndpoints(signal),
    );
  }

  async *#streamEndpoints(stopSignal: AbortSignal): AsyncGenerator<readonly Endpoint[], undefined> {
    const { clock } = this.#deps;
    let last: readonly Endpoint[] | null = null;
    while (!stopSignal.aborted) {
      if (getErrorCode(this.#failure) === 'ERR_WRONG_CLUSTER') throw this.#failure;
      const changed = this.#changeNotifier.signal;
      const now = this.endpoints;
      if (last === null || !sameEndpoints(last, now)) {
        last = now;
        yield now;
      }
      const leftMs = this.#table.nextChangeAtMs(this.name) - clock.now();
      await pause(clock, Math.max(1, Math.min(leftMs, timerMsMax)), changed, stopSignal);
    }
  }

  close(): void {
    this.#closeController.abort();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  applyChanges(changes: AtomicChanges): void {
    for (const change of changes) applyServiceChange(this.#table, change, this.#deps.clock.now());
    this.#failure = null;
    this.#notify();
  }

  #onFailure(error: unknown): void {
    if (getErrorCode(error) === 'ERR_STOPPED') return this.close();
    if (this.#failure === null) {
      const reason = errorMessage(error);
      warnEachTime(`The instances of service ${this.name} are no longer updated: ${reason}`);
    }
    this.#failure = error;
    this.#notify();
  }

  #notify(): void {
    this.#changeNotifier.abort();
    this.#changeNotifier = new AbortController();
  }

  /**
   * Applies changes until the service or its client is closed. `again` restarts the stream from a
   * full read.
   */
  async applyChangesUntilClosed(
    all: AsyncIterable<AtomicChanges>,
    again: () => AsyncIterable<AtomicChanges>,
  ): Promise<void> {
    for (let from = all; !this.closeSignal.aborted; from = again()) {
      try {
        for await (const changes of from) this.applyChanges(changes);
      } catch (error) {
        this.#onFailure(error);
      }
      // The read may be denied only temporarily, so keep the last known state and retry.
      await pause(this.#deps.clock, rereadDelayMs, this.closeSignal);
    }
  }
}

/** The delay before retrying a rejected read. */
const rereadDelayMs = 5000;

/** Picks a random item in proportion to its weight, or returns `null` if there is none. */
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
  for (const item of all) {
    left -= item.weight;
    if (left < 0) return item;
  }
  return null;
}

const sameEndpoints = (a: readonly Endpoint[], b: readonly Endpoint[]): boolean =>
  a === b || JSON.stringify(a) === JSON.stringify(b);
