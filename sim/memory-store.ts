// An in-memory object store with fault injection.
import { ClusterError, compareText, sameBytes } from '../src/base/index.ts';
import type { ObjectStore, StoredObject } from '../src/io/interfaces/index.ts';

export type StoreCall = 'create' | 'claim' | 'read' | 'list' | 'remove' | 'nowMs';

/** With `lost`, the call takes effect but its response is lost. */
export type StoreFault = 'unreachable' | 'refused' | 'lost' | null;

export type MemoryStore = ObjectStore & {
  /** The stored objects, exposed for inspection and corruption. */
  readonly objects: Map<string, { bytes: Uint8Array; storedMs: number }>;
  /**
   * Called before each call and for each listed object. Return a promise to slow the store down.
   */
  chooseFault: (call: StoreCall, name: string) => StoreFault | Promise<StoreFault>;
  /** The total capacity in bytes. */
  capacityBytes: number;
  /**
   * If true, `createIfAbsent` (create only if absent) overwrites an existing object, as it does on
   * some servers.
   */
  doesClaimOverwrite: boolean;
};

/** @param clock  returns the store's time in ms since the Unix epoch. */
export function createMemoryObjectStore(clock: () => number): MemoryStore {
  const objects: MemoryStore['objects'] = new Map();

  const call = async <T>(kind: StoreCall, name: string, run: () => T): Promise<T> => {
    const fault = await store.chooseFault(kind, name);
    if (fault === 'unreachable')
      throw new ClusterError('ERR_STORE_UNREACHABLE', 'The in-memory store is unreachable');
    if (fault === 'refused')
      throw new ClusterError('ERR_STORE_REFUSED', 'The in-memory store rejected the request');
    const result = run();
    if (fault !== 'lost') return result;
    throw kind === 'claim'
      ? new ClusterError('ERR_OUTCOME_UNKNOWN', `It is not known whether "${name}" was claimed`)
      : new ClusterError('ERR_STORE_UNREACHABLE', 'The in-memory store did not respond');
  };

  const put = (name: string, bytes: Uint8Array) => {
    let used = bytes.length;
    for (const [other, object] of objects) if (other !== name) used += object.bytes.length;
    if (used > store.capacityBytes)
      throw new ClusterError('ERR_STORE_REFUSED', 'The in-memory store is full');
    objects.set(name, { bytes: bytes.slice(), storedMs: clock() });
  };

  const store: MemoryStore = {
    name: 'memory',
    objects,
    chooseFault: () => null,
    capacityBytes: Number.POSITIVE_INFINITY,
    doesClaimOverwrite: false,
    create: (name, bytes) => call('create', name, () => put(name, bytes)),
    createIfAbsent: (name, bytes) =>
      call('claim', name, () => {
        const existing = objects.get(name);
        if (existing !== undefined && !store.doesClaimOverwrite)
          return sameBytes(existing.bytes, bytes);
        put(name, bytes);
        return true;
      }),
    read: (name, range) =>
      call('read', name, () => {
        const bytes = objects.get(name)?.bytes;
        if (bytes === undefined) return null;
        return range === undefined
          ? bytes.slice()
          : bytes.slice(range.from, range.from + range.bytes);
      }),
    async *list(prefix, after = ''): AsyncGenerator<StoredObject> {
      await call('list', prefix, () => {});
      for (const name of [...objects.keys()].sort(compareText)) {
        if (!name.startsWith(prefix) || name <= after) continue;
        await call('list', name, () => {});
        const object = objects.get(name);
        if (object !== undefined)
          yield { name, sizeBytes: object.bytes.length, storedAtMs: object.storedMs };
      }
    },
    listTopDirectories: () =>
      call('list', '', () => {
        const segments = [...objects.keys()].map((name) => name.split('/'));
        const first = segments.flatMap(([segment = '', ...more]) =>
          more.length > 0 ? segment : [],
        );
        return [...new Set(first)].sort(compareText);
      }),
    remove: async (names) => {
      for (const name of names) await call('remove', name, () => objects.delete(name));
    },
    nowMs: () => call('nowMs', '', clock),
  };
  return store;
}
