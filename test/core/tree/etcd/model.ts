// A reference model of etcd's key-value store. It keeps a full copy of the keys for every revision.
import { decodeUtf8 } from '../../../../src/base/index.ts';
import type {
  EtcdCompare,
  EtcdKeyRange,
  EtcdOperation,
  EtcdRange,
  EtcdTxn,
} from '../../../../src/core/tree/index.ts';

export type Kv = {
  key: string;
  value: string;
  create: number;
  mod: number;
  version: number;
  lease: bigint;
};
type Keys = Map<string, Kv>;

const missing: Kv = { key: '', value: '', create: 0, mod: 0, version: 0, lease: 0n };
const order = (a: unknown, b: unknown) => (a! < b! ? -1 : a! > b! ? 1 : 0);

const select = (keys: Keys, { key: from, rangeEnd: to }: EtcdKeyRange): Kv[] =>
  [...keys.values()]
    .filter(({ key }) => (to === '' ? key === from : key >= from && (to === '\0' || key < to)))
    .sort((a, b) => order(a.key, b.key));

function holds(keys: Keys, compare: EtcdCompare): boolean {
  const kvs = select(keys, compare);
  if (kvs.length === 0 && compare.kind === 'value') return false;
  const operand = compare.kind === 'value' ? decodeUtf8(compare.operand) : compare.operand;
  const accepted = { equal: [0], unequal: [-1, 1], less: [-1], greater: [1] }[compare.relation];
  return (kvs.length > 0 ? kvs : [missing]).every((kv) =>
    accepted.includes(order(kv[compare.kind], operand)),
  );
}

function read(keys: Keys, range: EtcdRange) {
  const { limit, sortOrder, sortTarget } = range;
  const { minModRevision, maxModRevision, minCreateRevision, maxCreateRevision } = range;
  const all = select(keys, range);
  const isFiltered = minModRevision || maxModRevision || minCreateRevision || maxCreateRevision;
  const fetched = limit > 0 && sortOrder === 'none' && !isFiltered ? all.slice(0, limit + 1) : all;
  const kvs = (range.countOnly ? [] : fetched)
    .filter(({ mod }) => mod >= minModRevision && mod <= (maxModRevision || mod))
    .filter(({ create }) => create >= minCreateRevision && create <= (maxCreateRevision || create))
    .sort((a, b) => order(a[sortTarget], b[sortTarget]) * (sortOrder === 'descend' ? -1 : 1))
    .map((kv) => (range.keysOnly ? { ...kv, value: '' } : kv));
  const more = limit > 0 && kvs.length > limit;
  return { kvs: more ? kvs.slice(0, limit) : kvs, count: all.length, more };
}

export class Model {
  revision = 1;
  compactRevision = 0;
  readonly leases = new Set<bigint>();
  readonly changes = new Map<number, { kv: Kv; previous: Kv | null }[]>();
  readonly #revisions = new Map<number, Keys>([[1, new Map()]]);

  keysAt(revision = this.revision): Keys {
    return this.#revisions.get(revision)!;
  }

  checkRevision(revision: number): string | null {
    if (revision > this.revision) return 'futureRevision';
    return revision > 0 && revision < this.compactRevision ? 'compacted' : null;
  }

  range(range: EtcdRange) {
    return (
      this.checkRevision(range.revision) ?? read(this.keysAt(range.revision || undefined), range)
    );
  }

  /** Runs a transaction whose shape is valid. */
  txn(request: EtcdTxn) {
    const before = this.keysAt();
    const succeeds = (it: EtcdTxn) => it.compares.every((compare) => holds(before, compare));
    const branch = (it: EtcdTxn) => (succeeds(it) ? it.success : it.failure);
    const flatten = (it: EtcdOperation): EtcdOperation[] =>
      it.kind === 'txn' ? branch(it).flatMap(flatten) : [it];
    const reason = this.#check(flatten(request));
    if (reason !== null) return reason;
    const keys = new Map(before);
    const changes: { kv: Kv; previous: Kv | null }[] = [];
    const mod = this.revision + 1;
    const revision = () => (changes.length > 0 ? mod : this.revision);
    let isKeyMissing = false;
    const run = (it: EtcdOperation): object => {
      const { kind } = it;
      if (kind === 'txn') return { kind, succeeded: succeeds(it), results: branch(it).map(run) };
      if (kind === 'range') {
        const source = it.revision > 0 ? this.keysAt(it.revision) : keys;
        return { kind, revision: revision(), ...read(source, it) };
      }
      if (kind === 'deleteRange') {
        const old = select(keys, it);
        for (const previous of old) {
          keys.delete(previous.key);
          changes.push({ kv: { ...missing, key: previous.key, mod }, previous });
        }
        return {
          kind,
          revision: revision(),
          deletedCount: old.length,
          previous: it.prevKv ? old : [],
        };
      }
      const previous = keys.get(it.key) ?? null;
      isKeyMissing ||= previous === null && (it.ignoreValue || it.ignoreLease);
      const old = previous ?? missing;
      const value = it.ignoreValue ? old.value : decodeUtf8(it.value);
      const lease = it.ignoreLease ? old.lease : it.lease;
      const kv = {
        key: it.key,
        value,
        create: old.create || mod,
        mod,
        version: old.version + 1,
        lease,
      };
      keys.set(it.key, kv);
      changes.push({ kv, previous });
      return { kind, revision: revision(), previous: it.prevKv ? previous : null };
    };
    const result = run(request);
    if (isKeyMissing) return 'keyNotFound';
    if (changes.length > 0) {
      this.revision = mod;
      this.#revisions.set(mod, keys);
      this.changes.set(mod, changes);
    }
    return result;
  }

  compact(revision: number): string | null {
    if (revision <= this.compactRevision) return 'compacted';
    if (revision > this.revision) return 'futureRevision';
    this.compactRevision = revision;
    return null;
  }

  revoke(id: bigint): void {
    const kvs = select(this.keysAt(), { key: '\0', rangeEnd: '\0' });
    const success = kvs
      .filter(({ lease }) => lease === id)
      .map(({ key }) => ({ kind: 'deleteRange', key, rangeEnd: '', prevKv: false }) as const);
    this.txn({ kind: 'txn', compares: [], success, failure: [] });
    this.leases.delete(id);
  }

  #check(operations: EtcdOperation[]): string | null {
    for (const it of operations) {
      if (it.kind !== 'put') continue;
      if ((it.ignoreValue || it.ignoreLease) && !this.keysAt().has(it.key)) return 'keyNotFound';
      if (it.lease !== 0n && !this.leases.has(it.lease)) return 'leaseNotFound';
    }
    for (const it of operations) {
      const reason = it.kind === 'range' ? this.checkRevision(it.revision) : null;
      if (reason !== null) return reason;
    }
    return null;
  }
}
