import { closeSync, lstatSync, openSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { setImmediate as turn } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { ClusterError, getErrorCode, limits } from '../../../base/index.ts';
import { readFully } from '../../../io/directories/index.ts';
import type { ObjectStore } from '../../../io/interfaces/index.ts';
import type { ProcessInfo } from '../processes.ts';
import { copiesDirectory, copyWhilePaused } from './copy.ts';
import { clearNewerStamps, flushOrClearStamps } from './memory-maps.ts';
import { packsPrefix } from './names.ts';
import { type FilePart, hashPart, type ObjectSealer, PackWriter } from './packs.ts';
import {
  checkManifestSize,
  encodeManifest,
  type LocalSaveEntry,
  toSaveEntry,
} from './save-list.ts';
import { type FallbackSave, referencedPacks, type SaveRecord } from './save-record.ts';
import {
  changeStamp,
  displayPath,
  joinRawPath,
  readPermissions,
  type ScannedFile,
  scanDirectory,
} from './scan.ts';
import { listPacks, objectExists } from './verify.ts';

export type KeptLocation = {
  /** The kept directory. */
  readonly root: string;
  /** Paths below `root` that are not saved, in the encoding of `ScannedFile.path`. */
  readonly excludedPaths?: readonly string[];
  readonly store: ObjectStore;
  /**
   * True if the store is an object storage bucket. An empty bucket has lost its data, whereas an
   * empty store directory may only be unmounted.
   */
  readonly isBucket?: boolean;
  readonly sealing: ObjectSealer;
  /** Identifies this machine since its last boot. */
  readonly boot?: string;
};

export type SaveRequest = {
  readonly previousSave: SaveRecord | null;
  /**
   * Finds the program's processes; `null` if none runs, or a command has prepared the directory.
   */
  readonly findProcesses: (() => readonly ProcessInfo[]) | null;
  /** Writes a new save even if no file has changed. */
  readonly isForced?: boolean;
  /** True if the program has exited. */
  readonly isFinal?: boolean;
  /** Objects in the store that failed verification, and that the new save must not reference. */
  readonly damagedObjects: ReadonlySet<string>;
  /** Throws if the store or the directory is no longer the expected one. */
  readonly assertIdentities: () => Promise<void>;
  readonly nextSaveName: () => Promise<string>;
  readonly log?: ((line: string) => void) | undefined;
};

type KnownFiles = ReadonlyMap<string, LocalSaveEntry>;

/**
 * The number of attempts to copy while the program is paused. Before each, large changes are
 * uploaded while it runs.
 */
const pauseAttemptsMax = 3;
/**
 * Heuristic costs in bytes: the overhead of copying one file, and the total above which changes are
 * uploaded before the program is paused.
 */
const fileCost = 65_536;
const preUploadCostMin = 16 * 1_048_576;

/**
 * Uploads the changes since `previousSave`, and anything that the store has lost. The result has
 * the same `known` array as `previousSave` if there was nothing to do.
 */
export async function saveDirectory(
  location: KeptLocation,
  request: SaveRequest,
): Promise<SaveRecord> {
  const { excludedPaths, root, store } = location;
  const { isFinal = false, isForced = false, previousSave, findProcesses } = request;
  const asOf = new Date().toISOString();
  const { fallback, lost: lostPacks, lostObjects } = await findLosses(store, request);
  const knownFiles: KnownFiles = new Map(
    previousSave?.known.map((scanned) => [scanned.path, scanned]),
  );
  const scannedFiles = await scanDirectory(root, excludedPaths);
  const permissions = readPermissions(root);
  const isReusable =
    previousSave !== null &&
    !isForced &&
    (previousSave.isFinal ?? false) === isFinal &&
    lostObjects === 0 &&
    isDeepStrictEqual(previousSave.root, permissions);
  if (isReusable && previousSave.isConsistent && matches(scannedFiles, knownFiles))
    return { ...previousSave, asOf };
  await turn();
  checkManifestSize(root, scannedFiles);
  await turn();
  const { files, isConsistent } = await upload(location, findProcesses, {
    scannedFiles,
    knownFiles,
    lostPacks,
  });
  await turn();
  const state = { isConsistent, isFinal, asOf, root: permissions, known: files };
  if (
    isReusable &&
    previousSave.isConsistent === isConsistent &&
    sameFiles(previousSave.known, files)
  ) {
    return { ...previousSave, ...state };
  }
  const saved = await publish(location, request, { ...state, ...(!isConsistent && { fallback }) });
  if (lostObjects > 0) {
    request.log?.(
      `${store.name} had missing or damaged objects (${lostObjects}); "${root}" was saved again`,
    );
  }
  return saved;
}

/** Compares the last save with the store. `fallback` is the latest consistent save, if it is intact. */
async function findLosses(store: ObjectStore, { damagedObjects, previousSave }: SaveRequest) {
  if (previousSave === null)
    return { lost: new Set<string>(), lostObjects: 0, fallback: undefined };
  const stored = await listPacks(store);
  const isPackLost = (pack: string) => !stored.has(pack) || damagedObjects.has(packsPrefix + pack);
  const isListLost = async (name: string) =>
    damagedObjects.has(name) || !(await objectExists(store, name));
  const packs = [...referencedPacks(previousSave.known)];
  const lost = new Set(packs.filter(isPackLost));
  const lostObjects = lost.size + ((await isListLost(previousSave.name)) ? 1 : 0);
  const { asOf, name } = previousSave;
  const latest: FallbackSave | undefined = previousSave.isConsistent
    ? { name, asOf, packs }
    : previousSave.fallback;
  if (latest === undefined) return { lost, lostObjects, fallback: undefined };
  const isLost = previousSave.isConsistent
    ? lostObjects > 0
    : latest.packs.some(isPackLost) || (await isListLost(latest.name));
  return { lost, lostObjects, fallback: isLost ? undefined : latest };
}

/**
 * Writes the file list, which makes the save visible. Then verifies that the store is still the
 * expected one and has all objects of the save.
 */
async function publish(
  { root, sealing, store }: KeptLocation,
  { assertIdentities, nextSaveName }: SaveRequest,
  state: Omit<SaveRecord, 'name'>,
): Promise<SaveRecord> {
  const { fallback, isConsistent, isFinal, known } = state;
  const vanished = () => new Error(`objects disappeared from ${store.name} during the save`);
  await assertIdentities();
  const stored = await listPacks(store);
  if (![...referencedPacks(known)].every((pack) => stored.has(pack))) throw vanished();
  const name = await nextSaveName();
  const body = await encodeManifest({
    format: 1,
    savedAt: new Date().toISOString(),
    isConsistent,
    isFinal,
    lastConsistent: fallback && { name: fallback.name, asOf: fallback.asOf },
    root: state.root,
    entries: known.map(toSaveEntry),
  });
  await turn();
  if (!(await store.createIfAbsent(name, sealing.seal(name, body)))) {
    const message = `another machine is also saving "${root}" in ${store.name}`;
    throw new ClusterError('ERR_SUPERSEDED', message);
  }
  await assertIdentities();
  if (!(await objectExists(store, name))) throw vanished();
  return { name, ...state };
}

type UploadInput = {
  readonly scannedFiles: readonly ScannedFile[];
  readonly knownFiles: KnownFiles;
  /** The packs (objects with file contents) that are missing from the store. */
  readonly lostPacks: ReadonlySet<string>;
};

/** Uploads the contents of the files that changed, and returns the entries of the new save. */
async function upload(
  { excludedPaths = [], root, sealing, store }: KeptLocation,
  processes: SaveRequest['findProcesses'],
  changes: UploadInput,
): Promise<{ readonly files: readonly LocalSaveEntry[]; readonly isConsistent: boolean }> {
  let { scannedFiles, knownFiles } = changes;
  const retired = new Set([...findSparsePacks(knownFiles), ...changes.lostPacks]);
  const packs = new PackWriter(store, sealing);
  const isWanted = (scanned: ScannedFile) =>
    isChanged(scanned, knownFiles) || usesAnyPack(retired, knownFiles.get(scanned.path));
  const uploadFiles = async (from: readonly ScannedFile[], copies: ReadonlyMap<string, string>) => {
    const next = new Map<string, LocalSaveEntry>();
    let reads = 0;
    for (const scanned of from) {
      const before = knownFiles.get(scanned.path);
      const { bytes: _, ...entry } = scanned;
      if (scanned.kind !== 'file') next.set(scanned.path, { ...entry, parts: [], sums: [] });
      else if (before !== undefined && !isWanted(scanned)) {
        next.set(scanned.path, { ...entry, parts: before.parts, sums: before.sums });
      } else {
        const stored = (index: number, sum: string) => {
          const part = before?.sums[index] === sum ? before.parts[index] : undefined;
          return part === undefined || retired.has(part[0]) ? undefined : part;
        };
        const uploaded = await uploadFile(root, scanned, copies.get(scanned.path), stored, packs);
        if (uploaded !== null) next.set(scanned.path, uploaded);
        if (++reads % 64 === 0) await turn();
      }
    }
    return next;
  };
  let isConsistent = processes === null;
  let copyByPath: ReadonlyMap<string, string> = new Map();
  // Only the save of a running program needs stamps to be consistent.
  const flushDeadline = processes === null ? AbortSignal.timeout(limits.keptFlushMs) : null;
  try {
    scannedFiles = await flushOrClearStamps(root, scannedFiles, isWanted, flushDeadline);
    for (let tries = 0; processes !== null && tries < pauseAttemptsMax && !isConsistent; tries++) {
      if (estimateCost(scannedFiles.filter(isWanted)) > preUploadCostMin)
        knownFiles = await uploadFiles(scannedFiles, copyByPath);
      const copied = await copyWhilePaused(root, excludedPaths, processes, isWanted);
      isConsistent = copied !== null;
      if (copied === null) {
        scannedFiles = await scanDirectory(root, excludedPaths);
        scannedFiles = await flushOrClearStamps(root, scannedFiles, isWanted, flushDeadline);
      } else {
        copyByPath = copied.copyByPath;
        scannedFiles = clearNewerStamps(copied, scannedFiles);
      }
    }
    knownFiles = await uploadFiles(scannedFiles, copyByPath);
    await packs.end();
  } finally {
    await rm(copiesDirectory(root), { recursive: true, force: true });
  }
  // If no file has changed since it was read, the save is consistent without pausing the program.
  isConsistent ||= matches(await scanDirectory(root, excludedPaths), knownFiles);
  return { files: [...knownFiles.values()], isConsistent };
}

const matches = (found: readonly ScannedFile[], known: KnownFiles): boolean =>
  found.length === known.size && !found.some((scanned) => isChanged(scanned, known));

function isChanged({ bytes, path, stamp }: ScannedFile, known: KnownFiles): boolean {
  const entry = known.get(path);
  if (stamp === '' || entry?.stamp !== stamp) return true;
  // Earlier releases could save a truncated copy under the stamp of the whole file.
  return entry.parts.reduce((sum, [, , length]) => sum + length, 0) !== bytes;
}

const usesAnyPack = (packs: ReadonlySet<string>, file: LocalSaveEntry | undefined): boolean =>
  packs.size > 0 && file?.parts.some(([pack]) => packs.has(pack)) === true;

const estimateCost = (found: readonly ScannedFile[]): number =>
  found.reduce((sum, { bytes }) => sum + bytes + fileCost, 0);

const sameFiles = (some: readonly LocalSaveEntry[], others: readonly LocalSaveEntry[]): boolean =>
  some.length === others.length &&
  some.every((scanned, i) =>
    isDeepStrictEqual(toSaveEntry(scanned), others[i] && toSaveEntry(others[i])),
  );

/**
 * Returns the packs (objects with file contents) that should be rewritten. If there are too many
 * packs, these are the ones with little live data.
 */
function findSparsePacks(known: KnownFiles): Set<string> {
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

/**
 * Uploads the changed parts of a file. Returns `null` if the file no longer exists.
 *
 * @throws if `copy` is incomplete, because the save would count as consistent.
 */
async function uploadFile(
  root: string,
  scanned: ScannedFile,
  copy: string | undefined,
  stored: (index: number, sum: string) => FilePart | undefined,
  packs: PackWriter,
): Promise<LocalSaveEntry | null> {
  const path = joinRawPath(root, scanned.path);
  const file = openFile(copy ?? path, scanned.path);
  if (file === null) {
    if (copy === undefined) return null;
    throw incompleteCopyError(scanned, 0);
  }
  const parts: FilePart[] = [];
  const sums: string[] = [];
  let from = 0;
  try {
    while (from < scanned.bytes) {
      const part = new Uint8Array(Math.min(limits.keptChunkBytes, scanned.bytes - from));
      const bytes = readFully(file, part, from);
      if (bytes.length === 0) break;
      from += bytes.length;
      const sum = hashPart(bytes);
      parts.push(stored(parts.length, sum) ?? (await packs.add(bytes)));
      // Hashing a large, mostly unchanged file would otherwise block the event loop.
      if (sums.push(sum) % 32 === 0) await turn();
    }
  } finally {
    closeSync(file);
  }
  const isShort = from < scanned.bytes;
  if (isShort && copy !== undefined) throw incompleteCopyError(scanned, from);
  const { bytes: _, ...entry } = scanned;
  const hasChanged = copy === undefined && (isShort || stampAt(path) !== scanned.stamp);
  return { ...entry, parts, sums, stamp: hasChanged ? '' : scanned.stamp };
}

const incompleteCopyError = ({ bytes, path }: ScannedFile, copiedBytes: number): Error =>
  new Error(
    `the copy of "${displayPath(path)}" has ${copiedBytes} of ${bytes} bytes; check the disk, and that only the program changes the directory`,
  );

function openFile(path: string | Buffer, name: string): number | null {
  try {
    return openSync(path, 'r');
  } catch (error) {
    if (getErrorCode(error) === 'ENOENT') return null;
    throw new ClusterError(
      'ERR_BAD_ARGUMENT',
      `cannot read "${displayPath(name)}": ${getErrorCode(error)}`,
    );
  }
}

function stampAt(path: string | Buffer): string {
  try {
    return changeStamp(lstatSync(path));
  } catch {
    return '';
  }
}
