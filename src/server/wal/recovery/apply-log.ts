// Applies the log of a stopped node, even if values that it reads are damaged.
import { type LogIndex, must, sameBytes, utf8 } from '../../../base/index.ts';
import type { Entry } from '../../../core/raft/index.ts';
import {
  type ApplyResult,
  beginApply,
  type Change,
  type File,
  runSteps,
  type StoredFile,
  type TreeState,
  takeValues,
  WrittenFile,
  walkValuesRead,
} from '../../../core/tree/index.ts';
import { checkEntryVersion, toChange } from '../../../protocol/index.ts';
import { batchByBytes, findCopiesIn, isCopyOf, type Values } from '../../values/index.ts';
import { findInLog } from '../logged-values.ts';

export type AppliedLog = {
  readonly state: TreeState;
  /** The entries that needed a lost value and read a placeholder instead. A node would stop at the first. */
  readonly lostReads: readonly { readonly index: LogIndex; readonly path: WrittenFile['path'] }[];
  /** The files of `state` to which an entry copied a placeholder. The caller must delete them. */
  readonly placeholderPaths: readonly WrittenFile['path'][];
};

export type OnEvents = (events: ApplyResult['events']) => void;

const isEvicted = (file: File | undefined): file is WrittenFile =>
  file instanceof WrittenFile && !file.isLoaded;

const placeholderText = utf8('\0lost value\0');
const createPlaceholder = (length: number): Uint8Array =>
  Uint8Array.from({ length }, (_, i) => placeholderText[i % placeholderText.length] ?? 0);

/** Verifies `files`, and passes the log's copies of the damaged ones to `use`. Returns how many have none. */
export async function repairFromLog(
  values: Values,
  files: Iterable<File | undefined>,
  use: (file: StoredFile, body: Uint8Array) => Promise<void>,
): Promise<number> {
  if (values.files === null || !values.hasValueFiles) return 0;
  const evicted = new Set<StoredFile>();
  for (const file of files) if (isEvicted(file)) evicted.add(file);
  const damaged: StoredFile[] = [];
  for (const batch of batchByBytes(evicted, ({ length }) => length)) {
    const copies = await values.readCopies(batch);
    damaged.push(...batch.filter((_, i) => copies[i] === null));
  }
  if (damaged.length === 0) return 0;
  const missing = new Set(damaged);
  await findInLog(values.files.disk, damaged, async (position, body) => {
    const file = must(damaged[position], 'a found value must be wanted');
    if (isCopyOf(file, body) && missing.delete(file)) await use(file, body);
  });
  return missing.size;
}

/** Lists the files of `state` that the entries may read. */
export function* listFilesRead(
  state: TreeState,
  entries: readonly Entry[],
): Generator<File | undefined> {
  for (const entry of entries) {
    const { body } = toChange(entry);
    if (body.kind === 'command') yield* walkValuesRead(state, body.envelope.command);
  }
}

/** Writes nothing to the disk. */
export async function applyLog(
  values: Values,
  before: TreeState,
  entries: readonly Entry[],
  onEvents?: OnEvents,
): Promise<AppliedLog> {
  const lostReads: AppliedLog['lostReads'][number][] = [];
  let state = before;
  for (const entry of entries) {
    checkEntryVersion(entry);
    const onLost = ({ path }: WrittenFile): void =>
      void lostReads.push({ index: entry.index, path });
    const result = await applyChange(values, state, toChange(entry), onLost);
    state = result.state;
    onEvents?.(result.events);
  }
  const placeholderPaths = [...new Set(lostReads.map(({ path }) => path))].filter((path) => {
    const file = state.files.get(path);
    return (
      file !== undefined &&
      !isEvicted(file) &&
      file.body.length > 0 &&
      sameBytes(file.body, createPlaceholder(file.body.length))
    );
  });
  return { state, lostReads, placeholderPaths };
}

async function applyChange(
  values: Values,
  state: TreeState,
  change: Change,
  onLost: (file: WrittenFile) => void,
): Promise<ApplyResult> {
  const withLoaded = async <T>(needed: readonly File[], run: () => T): Promise<T> => {
    const files = [...new Set(needed.filter(isEvicted))];
    if (files.length === 0) return run();
    const stored = await values.readCopies(files);
    const operands = stored.includes(null) ? findCopiesIn(change.body, files) : null;
    for (const [i, file] of files.entries()) {
      const body = stored[i] ?? operands?.get(file);
      if (body === undefined) onLost(file);
      file.restoreBody(body ?? createPlaceholder(file.length));
    }
    const result = run();
    for (const file of files) file.evictBody();
    return result;
  };
  const command = change.body.kind === 'command' ? change.body.envelope.command : null;
  // Every other command pauses for the values that it reads.
  const counters =
    command?.kind === 'count' ? takeValues(walkValuesRead(state, command)).files : [];
  const begun = await withLoaded(counters, () => beginApply(state, change));
  if ('state' in begun) return begun;
  const resume = () => runSteps(begun, Number.POSITIVE_INFINITY, state);
  let result = resume();
  while ('neededFiles' in result) result = await withLoaded(result.neededFiles, resume);
  return result;
}
