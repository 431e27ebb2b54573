import { closeSync, lstatSync, openSync, readSync, rmSync } from 'node:fs';
import { setImmediate as turn } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { ClusterError, errorCodeOf, limits } from '../../../base/index.ts';
import type { ObjectStore } from '../../../io/interfaces/index.ts';
import type { Process } from '../processes.ts';
import { copiesFolder, copyStill } from './copy.ts';
import { packsFolder } from './names.ts';
import { PackWriter, type Part, type Sealing, sumOf } from './packs.ts';
import { checkListSize, encodeList, entryOf, type Known } from './save-list.ts';
import { type Fallback, packsOf, type Saved } from './saved.ts';
import { at, type Found, permissionsOf, scan, shownPath, stampOf } from './scan.ts';
import { exists, listPacks } from './verify.ts';

export type Place = {
  /** The kept directory. */
  readonly root: string;
  /** Paths below `root` that are not saved, in the encoding of `ScannedFile.path`. */
  readonly excluded?: readonly string[];
  readonly store: ObjectStore;
  /** An empty bucket has lost its data, whereas an empty directory may only be unmounted. */
  readonly isBucket?: boolean;
  readonly sealing: Sealing;
};

export type SaveRequest = {
  readonly last: Saved | null;
  /**
   * Finds the program's processes; `null` if none runs, or a command has prepared the directory.
   */
  readonly processes: (() => readonly Process[]) | null;
  /** Write a new list even if nothing has changed. */
  readonly isForced?: boolean;
  /** Objects that exist but must not be referenced. */
  readonly damaged: ReadonlySet<string>;
  /** Throws if the store is no longer the expected one. */
  readonly checkStore: () => Promise<void>;
  readonly nextName: () => Promise<string>;
  readonly log?: ((line: string) => void) | undefined;
};

type KnownFiles = ReadonlyMap<string, Known>;

/**
 * The number of attempts to copy while the program is paused. Before each, large changes are
 * uploaded while it runs.
 */
const triesMax = 3;
/**
 * The cost of a file in addition to its size, and the total cost above which changes are uploaded
 * before pausing the program.
 */
const fileCost = 65_536;
const muchCost = 16 * 1_048_576;

/**
 * Uploads the changes since `last`, and anything that the store has lost. The result has the same
 * `known` array as `last` if there was nothing to do.
 */
export async function save(place: Place, request: SaveRequest): Promise<Saved> {
  const { excluded, root, store } = place;
  const { isForced = false, last, processes } = request;
  const asOf = new Date().toISOString();
  const { fallback, lost, lostObjects } = await findLosses(store, request);
  const known: KnownFiles = new Map(last?.known.map((one) => [one.path, one]));
  const found = await scan(root, excluded);
  const permissions = permissionsOf(root);
  const isReusable =
    last !== null && !isForced && lostObjects === 0 && isDeepStrictEqual(last.root, permissions);
  if (isReusable && last.isConsistent && matches(found, known)) return { ...last, asOf };
  await turn();
  checkListSize(root, found);
  await turn();
  const { files, isConsistent } = await upload(place, processes, { found, known, lost });
  await turn();
  const state = { isConsistent, asOf, root: permissions, known: files };
  if (isReusable && last.isConsistent === isConsistent && sameFiles(last.known, files)) {
    return { ...last, ...state };
  }
  const saved = await publish(place, request, { ...state, ...(!isConsistent && { fallback }) });
  if (lostObjects > 0) {
    request.log?.(
      `${store.name} had missing or damaged objects (${lostObjects}); "${root}" was saved again`,
    );
  }
  return saved;
}

/** Compares the last save with the store. `fallback` is the latest consistent save, if it is intact. */
async function findLosses(store: ObjectStore, { damaged, last }: SaveRequest) {
  if (last === null) return { lost: new Set<string>(), lostObjects: 0, fallback: undefined };
  const stored = await listPacks(store);
  const isPackLost = (pack: string) => !stored.has(pack) || damaged.has(packsFolder + pack);
  const isListLost = async (name: string) => damaged.has(name) || !(await exists(store, name));
  const packs = [...packsOf(last.known)];
  const lost = new Set(packs.filter(isPackLost));
  const lostObjects = lost.size + ((await isListLost(last.name)) ? 1 : 0);
  const { asOf, name } = last;
  const latest: Fallback | undefined = last.isConsistent ? { name, asOf, packs } : last.fallback;
  if (latest === undefined) return { lost, lostObjects, fallback: undefined };
  const isLost = last.isConsistent
    ? lostObjects > 0
    : latest.packs.some(isPackLost) || (await isListLost(latest.name));
  return { lost, lostObjects, fallback: isLost ? undefined : latest };
}

/** Writes the list, which makes the save visible, and verifies that the right store has all of it. */
async function publish(
  { root, sealing, store }: Place,
  { checkStore, nextName }: SaveRequest,
  state: Omit<Saved, 'name'>,
): Promise<Saved> {
  const { fallback, isConsistent, known } = state;
  const vanished = () => new Error(`objects disappeared from ${store.name} during the save`);
  await checkStore();
  const stored = await listPacks(store);
  if (![...packsOf(known)].every((pack) => stored.has(pack))) throw vanished();
  const name = await nextName();
  const body = await encodeList({
    format: 1,
    savedAt: new Date().toISOString(),
    isConsistent,
    lastConsistent: fallback && { name: fallback.name, asOf: fallback.asOf },
    root: state.root,
    entries: known.map(entryOf),
  });
  await turn();
  if (!(await store.claim(name, sealing.seal(name, body)))) {
    const message = `another machine is also saving "${root}" in ${store.name}`;
    throw new ClusterError('ERR_SUPERSEDED', message);
  }
  await checkStore();
  if (!(await exists(store, name))) throw vanished();
  return { name, ...state };
}

type Changes = {
  readonly found: readonly Found[];
  readonly known: KnownFiles;
  /** Packs that the store no longer has. */
  readonly lost: ReadonlySet<string>;
};

/** Uploads the contents of the files that changed, and returns the entries of the new save. */
async function upload(
  { excluded = [], root, sealing, store }: Place,
  processes: SaveRequest['processes'],
  changes: Changes,
): Promise<{ readonly files: readonly Known[]; readonly isConsistent: boolean }> {
  let { found, known } = changes;
  const retired = new Set([...wornPacks(known), ...changes.lost]);
  const packs = new PackWriter(store, sealing);
  const isWanted = (one: Found) => isChanged(one, known) || isIn(retired, known.get(one.path));
  const take = async (from: readonly Found[], copies: ReadonlyMap<string, string>) => {
    const next = new Map<string, Known>();
    let reads = 0;
    for (const one of from) {
      const before = known.get(one.path);
      const { bytes: _, ...entry } = one;
      if (one.kind !== 'file') next.set(one.path, { ...entry, parts: [], sums: [] });
      else if (before !== undefined && !isWanted(one)) {
        next.set(one.path, { ...entry, parts: before.parts, sums: before.sums });
      } else {
        const stored = (index: number, sum: string) => {
          const part = before?.sums[index] === sum ? before.parts[index] : undefined;
          return part === undefined || retired.has(part[0]) ? undefined : part;
        };
        const taken = await takeFile(root, one, copies.get(one.path), stored, packs);
        if (taken !== null) next.set(one.path, taken);
        if (++reads % 64 === 0) await turn();
      }
    }
    return next;
  };
  let isConsistent = processes === null;
  let copies: ReadonlyMap<string, string> = new Map();
  try {
    for (let tries = 0; processes !== null && tries < triesMax && !isConsistent; tries++) {
      if (costOf(found.filter(isWanted)) > muchCost) known = await take(found, copies);
      const copied = copyStill(root, excluded, processes, isWanted);
      isConsistent = copied !== null;
      if (copied !== null) ({ copies, found } = copied);
      else found = await scan(root, excluded);
    }
    known = await take(found, copies);
    await packs.end();
  } finally {
    rmSync(copiesFolder(root), { recursive: true, force: true });
  }
  // If no file has changed since it was read, the save is consistent without pausing the program.
  isConsistent ||= matches(await scan(root, excluded), known);
  return { files: [...known.values()], isConsistent };
}

const matches = (found: readonly Found[], known: KnownFiles): boolean =>
  found.length === known.size && !found.some((one) => isChanged(one, known));

const isChanged = ({ path, stamp }: Found, known: KnownFiles): boolean =>
  stamp === '' || known.get(path)?.stamp !== stamp;

const isIn = (packs: ReadonlySet<string>, file: Known | undefined): boolean =>
  packs.size > 0 && file?.parts.some(([pack]) => packs.has(pack)) === true;

const costOf = (found: readonly Found[]): number =>
  found.reduce((sum, { bytes }) => sum + bytes + fileCost, 0);

const sameFiles = (some: readonly Known[], others: readonly Known[]): boolean =>
  some.length === others.length &&
  some.every((one, i) => isDeepStrictEqual(entryOf(one), others[i] && entryOf(others[i])));

/**
 * Returns the packs whose contents should be repacked: if there are too many packs, those with
 * little live data.
 */
function wornPacks(known: KnownFiles): Set<string> {
  const used = new Map<string, number>();
  let all = 0;
  for (const { parts } of known.values()) {
    for (const [pack, , bytes] of parts) {
      used.set(pack, (used.get(pack) ?? 0) + bytes);
      all += bytes;
    }
  }
  const { keptPackBytes, keptPacksMax } = limits;
  if (used.size <= keptPacksMax + (2 * all) / keptPackBytes) return new Set();
  return new Set([...used].filter(([, bytes]) => bytes < keptPackBytes / 2).map(([pack]) => pack));
}

/** Uploads the changed parts of a file. Returns `null` if the file no longer exists. */
async function takeFile(
  root: string,
  one: Found,
  copy: string | undefined,
  stored: (index: number, sum: string) => Part | undefined,
  packs: PackWriter,
): Promise<Known | null> {
  const path = at(root, one.path);
  const file = openFile(copy ?? path, one.path);
  if (file === null) return null;
  const parts: Part[] = [];
  const sums: string[] = [];
  try {
    for (let from = 0; from < one.bytes; ) {
      const part = new Uint8Array(Math.min(limits.keptPartBytes, one.bytes - from));
      const got = readSync(file, part, 0, part.length, from);
      if (got === 0) break;
      from += got;
      const bytes = part.subarray(0, got);
      const sum = sumOf(bytes);
      parts.push(stored(parts.length, sum) ?? (await packs.add(bytes)));
      // Hashing a large, mostly unchanged file would otherwise block the event loop.
      if (sums.push(sum) % 32 === 0) await turn();
    }
  } finally {
    closeSync(file);
  }
  const { bytes: _, ...entry } = one;
  const stamp = copy === undefined && stampAt(path) !== one.stamp ? '' : one.stamp;
  return { ...entry, parts, sums, stamp };
}

function openFile(path: string | Buffer, name: string): number | null {
  try {
    return openSync(path, 'r');
  } catch (error) {
    if (errorCodeOf(error) === 'ENOENT') return null;
    throw new ClusterError(
      'ERR_BAD_ARGUMENT',
      `cannot read "${shownPath(name)}": ${errorCodeOf(error)}`,
    );
  }
}

function stampAt(path: string | Buffer): string {
  try {
    return stampOf(lstatSync(path));
  } catch {
    return '';
  }
}
