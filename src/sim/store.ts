// A simulated backup store with latency and fault injection.
import { ClusterError, limits, type Prng } from '../base/index.ts';
import type { ObjectStore, StoredObject } from '../io/interfaces/index.ts';
import { type MemoryStore, memoryStore, type StoreCall } from './memory-store.ts';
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
  readonly who: string | null;
};

/** The wall-clock time at the start of a simulation. */
const wallStartMs = 1_800_000_000_000;
/** How long listings omit a new object during a `late` fault. */
export const listedAfterMs = 1500;
/** The maximum one-way latency of a call, which also bounds the wait for a lost response. */
export const slowMs = 3000;
const pageNames = 1000;

export class SimStore {
  /** Direct access to the stored objects, without faults. */
  readonly memory: MemoryStore;
  readonly #world: World;
  readonly #prng: Prng;
  #faults: readonly ScheduledStoreFault[] = [];
  /** The machines that cannot reach the store. */
  readonly cutOff = new Set<string>();

  constructor(world: World) {
    this.#world = world;
    this.#prng = world.prng('store');
    this.memory = memoryStore(this.wallMs);
  }

  readonly wallMs = (): number => Math.floor(wallStartMs + this.#world.nowMs);

  /** Schedules faults relative to the current time. */
  scheduleFaults(faults: readonly ScheduledStoreFault[]): void {
    for (const problem of faults) {
      const { kind, who, atMs, forMs } = problem;
      this.#world.after(atMs, () => {
        this.#world.say(() => `store ${kind} for ${who ?? 'all'}, ${forMs} ms`);
        this.#faults = [...this.#faults, problem];
      });
      this.#world.after(atMs + forMs, () => {
        this.#faults = this.#faults.filter((one) => one !== problem);
      });
    }
  }

  /** Returns the store as seen by one process on a machine. */
  of(process: SimProcess, machine: string): ObjectStore {
    const { memory } = this;
    const call = <T>(callKind: StoreCall, act: () => Promise<T>): Promise<T> =>
      this.#call(process, machine, callKind, act);
    const page = (prefix: string, after: string): Promise<StoredObject[]> =>
      call('list', () => readPage(memory.list(prefix, after)));
    const isListed = ({ storedMs }: StoredObject): boolean =>
      !this.#has('late', machine) || storedMs + listedAfterMs <= this.wallMs();
    return {
      name: 'made-up',
      create: (name, bytes) => call('create', () => memory.create(name, bytes)),
      claim: (name, bytes) => call('claim', () => memory.claim(name, bytes)),
      read: (name, range) => call('read', () => memory.read(name, range)),
      async *list(prefix, after = '') {
        for (let from = after; ; ) {
          const found = await page(prefix, from);
          yield* found.filter(isListed);
          const last = found.at(-1);
          if (last === undefined || found.length < pageNames) return;
          from = last.name;
        }
      },
      folders: () => call('list', () => memory.folders()),
      remove: (names) => call('remove', () => memory.remove(names)),
      nowMs: () => call('nowMs', () => memory.nowMs()),
    };
  }

  #has(kind: ScheduledStoreFault['kind'], machine: string): boolean {
    return this.#faults.some(
      (one) => one.kind === kind && (one.who === null || machine.startsWith(one.who)),
    );
  }

  async #call<T>(
    process: SimProcess,
    machine: string,
    callKind: StoreCall,
    act: () => Promise<T>,
  ): Promise<T> {
    const { below } = this.#prng;
    const isFull = this.#has('full', machine) && (callKind === 'create' || callKind === 'claim');
    if (isFull || this.#has('refuses', machine)) {
      await process.sleep(1 + below(20));
      throw new ClusterError(
        'ERR_STORE_REFUSED',
        `The simulated store rejected the request (${callKind})`,
      );
    }
    if (this.cutOff.has(machine) || this.#has('away', machine)) {
      await process.sleep(100 + below(limits.storeTryMs));
      throw new ClusterError('ERR_STORE_UNREACHABLE', 'The simulated store is unreachable');
    }
    const losesResponse = this.#has('forgets', machine) && below(3) === 0;
    const drawLatencyMs = (): number => 1 + below(this.#has('slow', machine) ? slowMs : 20);
    // A request in flight arrives even if its process has ended.
    const [requestMs, responseMs] = [
      losesResponse ? below(slowMs) : drawLatencyMs(),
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
    await process.sleep(100 + below(slowMs));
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
