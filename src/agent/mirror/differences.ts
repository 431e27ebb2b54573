// Finds the differences between etcd and its mirror. Each is one line for the operator.
import { isDeepStrictEqual } from 'node:util';
import { limits, type ProgressReporter } from '../../base/index.ts';
import { type EtcdAuth, encodeEtcdRole, encodeEtcdUser } from '../../core/tree/index.ts';
import { grpcCodes, type KeyValue, type SnapshotAuth } from '../../protocol/etcd/index.ts';
import { GrpcError } from './errors.ts';
import type { EtcdClient } from './etcd-client.ts';
import { describeKey } from './import/snapshot-limits.ts';
import { noUsers, readAuthVersion, readTtls, withSnapshot } from './source.ts';

export const listedMax = 20;
const pageKeysMax = 2000;

export type KeyComparison = {
  /** The number of keys in etcd. */
  readonly keyCount: number;
  /** The key of etcd that has the most bytes, together with its value. */
  readonly largest: { readonly key: string; readonly bytes: number } | null;
  readonly differenceCount: number;
  /** The first few. */
  readonly differences: readonly string[];
};

/** Compares all keys at `revision`, in pages. @throws GrpcError, also if a side has compacted it. */
export async function compareKeys(
  etcd: EtcdClient,
  mirror: EtcdClient,
  revision: number,
  show: ProgressReporter,
): Promise<KeyComparison> {
  const differences: string[] = [];
  let [keyCount, differenceCount, limit] = [0, 0, pageKeysMax];
  let largest: KeyComparison['largest'] = null;
  for (let key: string | null = '\0'; key !== null;) {
    const page: Page | null = await readPage(etcd, mirror, { key, revision, limit });
    limit = page === null ? Math.ceil(limit / 4) : Math.min(pageKeysMax, 2 * limit);
    if (page === null) continue;
    const found = compareMaps(await withoutLostLeases(etcd, page), page.copies, describeKeyChange);
    differences.push(
      ...found
        .slice(0, listedMax - differences.length)
        .map(([name, what]) => `key ${describeKey(name)} ${what}`),
    );
    differenceCount += found.length;
    keyCount += page.originals.size;
    for (const kv of page.originals.values()) {
      const bytes = kv.key.length + kv.value.length;
      if (bytes > (largest?.bytes ?? 0)) largest = { key: kv.key, bytes };
    }
    show(() => `${keyCount} keys compared`);
    key = page.nextKey;
  }
  return { keyCount, largest, differenceCount, differences };
}

type Page = {
  readonly originals: Map<string, KeyValue>;
  readonly copies: Map<string, KeyValue>;
  readonly nextKey: string | null;
};

/** Returns `null` if a response is too large. The mirror sets the end, because etcd counts the whole range. */
async function readPage(
  etcd: EtcdClient,
  mirror: EtcdClient,
  range: { key: string; revision: number; limit: number },
): Promise<Page | null> {
  const findEnd = ({ kvs, more }: { kvs: readonly KeyValue[]; more: boolean }): string | null =>
    more ? `${kvs.at(-1)?.key}\0` : null;
  try {
    const copied = await mirror.call('range', { ...range, rangeEnd: '\0' });
    const original = await etcd.call('range', { ...range, rangeEnd: findEnd(copied) ?? '\0' });
    const nextKey = findEnd(original) ?? findEnd(copied);
    const toMap = (kvs: readonly KeyValue[]) =>
      new Map(kvs.filter(({ key }) => nextKey === null || key < nextKey).map((kv) => [kv.key, kv]));
    return { originals: toMap(original.kvs), copies: toMap(copied.kvs), nextKey };
  } catch (error) {
    const isTooLarge = error instanceof GrpcError && error.code === grpcCodes.resourceExhausted;
    if (isTooLarge && range.limit > 1) return null;
    throw error;
  }
}

/** A fault in etcd can leave a key with a lease that does not exist. Its copy has none. */
async function withoutLostLeases(
  etcd: EtcdClient,
  { originals, copies }: Page,
): Promise<Map<string, KeyValue>> {
  const detached = [...originals.values()].filter(
    ({ key, lease }) => lease !== 0n && copies.get(key)?.lease === 0n,
  );
  const live = await readTtls(
    etcd,
    detached.map(({ lease }) => lease),
  );
  for (const kv of detached) if (!live.has(kv.lease)) originals.set(kv.key, { ...kv, lease: 0n });
  return originals;
}

function describeKeyChange(original: KeyValue, copy: KeyValue): string | null {
  if (Buffer.compare(original.value, copy.value) !== 0) return 'has another value in the mirror';
  const field = (['modRevision', 'createRevision', 'version', 'lease'] as const).find(
    (name) => original[name] !== copy[name],
  );
  return field ? `has ${field} ${original[field]} in etcd, but ${copy[field]} in the mirror` : null;
}

/** @param originals  the granted TTLs by lease id. */
export const compareLeases = (
  originals: ReadonlyMap<bigint, number>,
  copies: ReadonlyMap<bigint, number>,
): string[] =>
  compareMaps(originals, copies, (original, copy) =>
    Math.max(original, limits.etcdLeaseSecondsMin) === copy
      ? null
      : `has a TTL of ${original} s in etcd, but ${copy} s in the mirror`,
  ).map(([id, what]) => `lease ${BigInt.asUintN(64, id).toString(16).padStart(16, '0')} ${what}`);

export async function readUsers(etcd: EtcdClient, show: ProgressReporter): Promise<SnapshotAuth> {
  if ((await readAuthVersion(etcd)) === noUsers)
    return { isEnabled: false, revision: 1, users: [], roles: [] };
  return await withSnapshot(etcd, show, (reader) => reader.readAuth());
}

export function compareUsers(original: SnapshotAuth, copy: EtcdAuth): string[] {
  const compare = <T extends { readonly name: string }>(
    kind: string,
    sides: readonly [Iterable<T>, Iterable<T>],
    encode: (record: T) => Uint8Array,
  ): string[] => {
    const toMap = (all: Iterable<T>) => new Map(Array.from(all, (it) => [it.name, encode(it)]));
    return compareMaps(toMap(sides[0]), toMap(sides[1]), (a, b) =>
      isDeepStrictEqual(a, b) ? null : 'is different in the mirror',
    ).map(([name, what]) => `${kind} ${JSON.stringify(name)} ${what}`);
  };
  return [
    ...(original.isEnabled === (copy.tokenKey !== null)
      ? []
      : [`authentication is enabled only in ${original.isEnabled ? 'etcd' : 'the mirror'}`]),
    ...compare('user', [original.users, copy.users], encodeEtcdUser),
    ...compare('role', [original.roles, copy.roles], encodeEtcdRole),
  ];
}

function compareMaps<Name, T>(
  originals: ReadonlyMap<Name, T>,
  copies: ReadonlyMap<Name, T>,
  describe: (original: T, copy: T) => string | null,
): [Name, string][] {
  const found: [Name, string][] = [];
  for (const [name, original] of originals) {
    const copy = copies.get(name);
    const what = copy === undefined ? 'is only in etcd' : describe(original, copy);
    if (what !== null) found.push([name, what]);
  }
  for (const name of copies.keys())
    if (!originals.has(name)) found.push([name, 'is only in the mirror']);
  return found;
}

/** Formats the first differences as indented lines. */
export function listDifferences(
  differences: readonly string[],
  count = differences.length,
): string {
  const listed = differences.slice(0, listedMax);
  const more = count > listed.length ? [`and ${count - listed.length} more`] : [];
  return [...listed, ...more].map((line) => `\n  ${line}`).join('');
}
