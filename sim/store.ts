// A simulated backup store with latency and fault injection.

import { ClusterError, limits, type Prng } from '../src/base/index.ts';
import type { ObjectStore, StoredObject } from '../src/io/interfaces/index.ts';
import { wallStartMs } from './host.ts';
import { createMemoryObjectStore, type MemoryStore, type StoreCall } from './memory-store.ts';
import type { SimProcess } from './process.ts';
import type { World } from './world.ts';

/**
 * A temporary fault of the store:
 *
 * - `away`: it does not respond.
 * - `refuses`: it denies access.
 * - `slow`: a round trip takes seconds.
 * - `forgets`: some calls take effect, possibly much later, but their responses are lost.
 * - `full`: it rejects new objects.
 * - `late`: listings omit recent objects.
 */
export type ScheduledStoreFault = {
  readonly kind: 'away' | 'refuses' | 'slow' | 'forgets' | 'full' | 'late';
  readonly atMs: number;
  readonly forMs: number;
  /** The letter of the affected machine, or `null` for all machines. */
  readonly machineLetter: string | null;
};

/** The wall-clock time at the start of a simulation. */
/** How long listings omit a new object during a `late` fault. */
export const listingDelayMs = 1500;
/** The maximum one-way latency of a call, which also bounds the wait for a lost response. */
export const storeLatencyMsMax = 3000;
const pageNames = 1000;

export class SimStore {
  /** Direct access to the stored objects, without faults. */
  readonly memoryStore: MemoryStore;
  readonly #world: World;
  readonly #prng: Prng;
  #activeFaults: readonly ScheduledStoreFault[] = [];
  /** The machines that cannot reach the store. */
  readonly cutOffMachines = new Set<string>();

  constructor(world: World) {
    this.#world = world;
    this.#prng = world.createPrng('store');
    this.memoryStore = createMemoryObjectStore(this.wallMs);
  }

  readonly wallMs = (): number => Math.floor(wallStartMs + this.#world.nowMs);

  /** Schedules faults relative to the current time. */
  scheduleFaults(faults: readonly ScheduledStoreFault[]): void {
    for (const problem of faults) {
      const { kind, machineLetter, atMs, forMs } = problem;
      this.#world.after(atMs, () => {
        this.#world.trace(() => `store ${kind} for ${machineLetter ?? 'all'}, ${forMs} ms`);
        this.#activeFaults = [...this.#activeFaults, problem];
      });
      this.#world.after(atMs + forMs, () => {
        this.#activeFaults = this.#activeFaults.filter((one) => one !== problem);
      });
    }
  }

  /** Returns the store as seen by one process on a machine. */
  createView(process: SimProcess, machine: string): ObjectStore {
    const { memoryStore } = this;
    const call = <T>(callKind: StoreCall, act: () => Promise<T>): Promise<T> =>
      this.#call(process, machine, callKind, act);
    const page = (prefix: string, after: string): Promise<StoredObject[]> =>
      call('list', () => readPage(memoryStore.list(prefix, after)));
    const isListed = ({ storedAtMs }: StoredObject): boolean =>
      !this.#hasFault('late', machine) || storedAtMs + listingDelayMs <= this.wallMs();
    return {
      name: 'made-up',
      create: (name, bytes) => call('create', () => memoryStore.create(name, bytes)),
      createIfAbsent: (name, bytes) => call('claim', () => memoryStore.createIfAbsent(name, bytes)),
      read: (name, range) => call('read', () => memoryStore.read(name, range)),
      async *list(prefix, after = '') {
        for (let from = after; ;) {
          const found = await page(prefix, from);
          yield* found.filter(isListed);
          const last = found.at(-1);
          if (last === undefined || found.length < pageNames) return;
          from = last.name;
        }
      },
      listTopDirectories: () => call('list', () => memoryStore.listTopDirectories()),
      remove: (names) => call('remove', () => memoryStore.remove(names)),
      nowMs: () => call('nowMs', () => memoryStore.nowMs()),
    };
  }

  #hasFault(kind: ScheduledStoreFault['kind'], machine: string): boolean {
    return this.#activeFaults.some(
      (one) =>
        one.kind === kind && (one.machineLetter === null || machine.startsWith(one.machineLetter)),
    );
  }

  async #call<T>(
    process: SimProcess,
    machine: string,
    callKind: StoreCall,
    act: () => Promise<T>,
  ): Promise<T> {
    const { below } = this.#prng;
    const isFull =
      this.#hasFault('full', machine) && (callKind === 'create' || callKind === 'claim');
    if (isFull || this.#hasFault('refuses', machine)) {
      await process.sleep(1 + below(20));
      throw new ClusterError(
        'ERR_STORE_REFUSED',
        `The simulated store rejected the request (${callKind})`,
      );
    }
    if (this.cutOffMachines.has(machine) || this.#hasFault('away', machine)) {
      await process.sleep(100 + below(limits.storeTryMs));
      throw new ClusterError('ERR_STORE_UNREACHABLE', 'The simulated store is unreachable');
    }
    const losesResponse = this.#hasFault('forgets', machine) && below(3) === 0;
    const drawLatencyMs = (): number =>
      1 + below(this.#hasFault('slow', machine) ? storeLatencyMsMax : 20);
    // A request in flight arrives even if its process has ended.
    const [requestMs, responseMs] = [
      losesResponse ? below(storeLatencyMsMax) : drawLatencyMs(),
      drawLatencyMs(),
    ];
    const answer = new Promise<T>((resolve, reject) => {
      this.#world.after(requestMs, () => {
        act().then(
          (value) => process.after(responseMs, () => resolve(value)),
          (error: unknown) => process.after(responseMs, () => reject(error)),
        );
      });
    });
    if (!losesResponse) return answer;
    answer.catch(() => {});
    await process.sleep(100 + below(storeLatencyMsMax));
    throw callKind === 'claim'
      ? new ClusterError('ERR_OUTCOME_UNKNOWN', 'The simulated store did not respond to a claim')
      : new ClusterError('ERR_STORE_UNREACHABLE', 'The simulated store did not respond');
  }
}

async function readPage(objects: AsyncIterable<StoredObject>): Promise<StoredObject[]> {
  const found: StoredObject[] = [];
  for await (const object of objects) if (found.push(object) === pageNames) break;
  return found;
}
