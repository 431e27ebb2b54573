import { type InternalErrors, limits, must, nextRevision } from '../../../base/index.ts';
import type { CatalogSource } from '../../../core/catalog/index.ts';
import { compileGlob } from '../../../core/paths/index.ts';
import { ServiceTable, servicesDirectory, TableReloads } from '../../../core/services/index.ts';
import { pause } from '../../../io/async/index.ts';
import { WorkQueue } from '../../../io/catalog/index.ts';
import type { Clock } from '../../../io/interfaces/index.ts';
import {
  type Server,
  ServicesTooLargeError,
  type ServiceTableMemory,
  type TableReservation,
} from '../rpc/index.ts';

type Deps = {
  readonly node: Server['node'];
  readonly clock: Clock;
  readonly errors: InternalErrors;
  readonly memory: ServiceTableMemory;
  readonly onChange: () => void;
};

const prefix = `${servicesDirectory}/`;
const pollMs = 5;

/** A node's parsed copy of /service, regardless of permissions. `catchUp` starts following it. */
export class ServiceMirror implements CatalogSource {
  readonly #deps: Deps;
  #table = new ServiceTable();
  readonly #reloads = new TableReloads();
  #isLoaded = false;
  /** Why the last load or watch ended, if the table was too large. */
  #refusal: ServicesTooLargeError | null = null;
  #nextFallbackSweepAtMs = 0;
  /** Aborted to end the current load and watch. `null` if there are none. */
  #followAbortController: AbortController | null = null;
  /** `null` until the watch has started. */
  #subscription: { readonly isDelayed: boolean } | null = null;

  constructor(deps: Deps) {
    this.#deps = deps;
  }

  /** False while the table is missing, or may hold damaged data. */
  get isLoaded(): boolean {
    return this.#isLoaded && this.#deps.node.isServing();
  }

  get isTooLarge(): boolean {
    return this.#refusal !== null;
  }

  serviceNames(): Iterable<string> {
    return this.#table.serviceNames();
  }

  instances(service: string): ReturnType<CatalogSource['instances']> {
    return this.#table.instances(service);
  }

  endpoints(service: string): ReturnType<CatalogSource['endpoints']> {
    return this.#table.endpoints(service, this.#deps.clock.now());
  }

  /**
   * Waits, for at most the request timeout, until the table has every applied change.
   *
   * @throws ServicesTooLargeError
   */
  async catchUp(): Promise<boolean> {
    const { clock, node } = this.#deps;
    const endMs = clock.now() + limits.requestTimeoutMs;
    while (node.isServing() && clock.now() < endMs) {
      if (this.#followAbortController === null) this.#start();
      else this.#reloadIfRoom();
      if (this.#subscription?.isDelayed === false) return true;
      await pause(clock, pollMs);
      if (this.#refusal !== null) throw this.#refusal;
    }
    return false;
  }

  /** Stops following the tree, and frees the table. */
  stop(): void {
    this.#abortLoadAndWatch();
    this.#table = new ServiceTable();
    this.#isLoaded = false;
  }

  #abortLoadAndWatch(): void {
    this.#followAbortController?.abort();
    this.#followAbortController = null;
    this.#subscription = null;
  }

  #start(): void {
    this.#abortLoadAndWatch();
    this.#followAbortController = new AbortController();
    this.#refusal = null;
    const { signal } = this.#followAbortController;
    const reservation = this.#deps.memory.reserve();
    signal.addEventListener('abort', reservation.release);
    signal.addEventListener('abort', this.#deps.node.onDiverged(this.#markUnusable));
    new WorkQueue(this.#deps.clock)
      .run(this.#loadThenWatch(reservation, signal))
      .catch(this.#onError);
  }

  #reloadIfRoom(): void {
    if (this.#subscription === null) return;
    if (this.#reloads.takeReload(this.#table, this.#deps.clock.now())) this.#start();
  }

  /** Queries that are being evaluated still read the table, so it is only marked as unusable. */
  readonly #markUnusable = (): void => {
    this.#abortLoadAndWatch();
    this.#isLoaded = false;
    this.#deps.onChange();
  };

  readonly #onError = (error: unknown): void => {
    if (error instanceof ServicesTooLargeError) this.#refusal = error;
    else this.#deps.errors.report('http', error, 'catalog');
    this.#markUnusable();
  };

  *#loadThenWatch(reservation: TableReservation, signal: AbortSignal): Generator<void, void> {
    const { errors, node, onChange } = this.#deps;
    const { files, revision } = node.view();
    const table = new ServiceTable(errors);
    for (const path of files.scan(servicesDirectory, true)) {
      yield;
      if (signal.aborted) return;
      if (path === null) continue;
      if (!path.startsWith(prefix)) break;
      const file = files.get(path);
      if (file !== undefined) table.set({ path, body: file.body, lease: file.lease, atMs: null });
      reservation.resize(table.bytes);
    }
    if (signal.aborted) return;
    this.#table = table;
    this.#isLoaded = true;
    onChange();
    this.#watch(nextRevision(revision), reservation, signal);
  }

  /** Also evicts expired entries, which would otherwise fill the table if no client queries their service. */
  #deleteAndExpireFallbacks(path: string): void {
    const nowMs = this.#deps.clock.now();
    this.#table.delete(path, nowMs);
    if (nowMs < this.#nextFallbackSweepAtMs) return;
    this.#nextFallbackSweepAtMs = nowMs + limits.serviceLengthMs;
    this.#table.expireFallbacks(nowMs);
  }

  /** Applies every event, because the table must see that an instance drained before it left. */
  #watch(
    from: ReturnType<typeof nextRevision>,
    reservation: TableReservation,
    signal: AbortSignal,
  ): void {
    const { node, onChange } = this.#deps;
    this.#subscription = { isDelayed: false };
    const cancel = node.watch(must(compileGlob(`${prefix}*/*`), 'the glob is valid'), from, {
      onEvent: ({ body, kind, lease, path }) => {
        try {
          if (kind === 'set') this.#table.set({ path, body, lease, atMs: null });
          else this.#deleteAndExpireFallbacks(path);
          reservation.resize(this.#table.bytes);
          onChange();
          this.#reloadIfRoom();
        } catch (error) {
          this.#onError(error);
        }
      },
      onCompacted: () => this.#start(),
      onSubscribed: (state) => {
        this.#subscription = state;
      },
    });
    if (signal.aborted) cancel();
    else signal.addEventListener('abort', cancel);
  }
}
