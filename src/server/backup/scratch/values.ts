import { limits } from '../../../base/index.ts';
import type { Entry, SnapshotMeta } from '../../../core/raft/index.ts';
import {
  type ApplyResult,
  beginApply,
  encodeSnapshot,
  eventFiles,
  type File,
  runSteps,
  StoredFile,
  stateUsage,
  type TreeState,
  takeValues,
  walkValuesRead,
} from '../../../core/tree/index.ts';
import type { SnapshotSource } from '../../../io/interfaces/index.ts';
import { checkEntryVersion, toChange } from '../../../protocol/index.ts';
import {
  batchByBytes,
  IncomingSnapshot,
  LocalSnapshot,
  toPortableSnapshot,
  type ValueCensus,
  type ValueFile,
  ValueFiles,
  Values,
  valueDefaults,
} from '../../values/index.ts';
import { type ScratchSpace, Spool } from './spool.ts';

/** Holds the large values of a state that is rebuilt from a backup. Its owner must close it. */
export class ScratchValues {
  readonly #space: ScratchSpace | undefined;
  readonly #values: Values;
  #bytesAfterCleaning = 0;

  private constructor(space: ScratchSpace | undefined, values: Values) {
    this.#space = space;
    this.#values = values;
  }

  /** Without `space`, all values stay in memory. */
  static async open(space: ScratchSpace | undefined): Promise<ScratchValues> {
    if (space === undefined) return new ScratchValues(space, new Values());
    const valueCacheBytes = space.memoryBytesMax;
    const valueFileBytesMin = Math.min(4 * valueCacheBytes, limits.valueFileBytesMin);
    const files = await ValueFiles.open(space.disk, {
      ...valueDefaults,
      valueCacheBytes,
      valueFileBytesMin,
    });
    return new ScratchValues(space, new Values(files));
  }

  get isOnDisk(): boolean {
    return this.#values.hasValueFiles;
  }

  /** @throws ERR_DISK_CORRUPT if the snapshot is invalid; ERR_DISK_FAILED */
  async decodeSnapshot(
    chunks: AsyncIterable<Uint8Array>,
    estimatedBytes: number,
  ): Promise<TreeState> {
    const snapshot = new IncomingSnapshot(this.#values, estimatedBytes);
    try {
      for await (const chunk of chunks) await snapshot.push(chunk);
      const state = snapshot.decoder.finish();
      await snapshot.finish();
      return state;
    } catch (error) {
      await snapshot.abort();
      throw error;
    }
  }

  /** Returns the snapshot of `state`, with all its values. The caller must close it. */
  async encodeSnapshot(state: TreeState, meta: SnapshotMeta): Promise<SnapshotSource> {
    const spool = new Spool(this.#space);
    const { write, read, close } = spool;
    try {
      await new LocalSnapshot(this.#values, state).writeAll({
        write,
        finish: async () => {},
        abort: close,
      });
    } catch (error) {
      await close();
      throw error;
    }
    return toPortableSnapshot({ meta, sizeBytes: spool.sizeBytes, read, close }, this.#values);
  }

  async apply(before: TreeState, entry: Entry): Promise<ApplyResult> {
    const result = await applyWithValues(this.#values, before, entry);
    this.#values.adoptWritten(result.state, result.events);
    if (this.isOnDisk) await this.#values.waitIfBacklogged();
    return result;
  }

  readBodies(files: readonly File[]): Promise<Uint8Array[]> {
    return withLoaded(this.#values, files, () => files.map(({ body }) => body));
  }

  /** Frees the space of overwritten values if there are many. Earlier states become unreadable. */
  async cleanIfDue(state: TreeState): Promise<void> {
    const { files } = this.#values;
    const liveBytes = stateUsage(state);
    if (files === null) return;
    if (
      files.bytes <=
      Math.max(liveBytes, this.#bytesAfterCleaning) + liveBytes / 2 + 4 * files.fileBytesMax
    )
      return;
    const census = await this.#takeCensus(state);
    for (const [file, live] of census) {
      const bytes = live.reduce((sum, { length }) => sum + length, 0);
      if (!file.isSealed || bytes > 0.75 * file.bytes) census.delete(file);
    }
    await this.#evacuate(census, this.#values);
    this.#bytesAfterCleaning = files.bytes;
  }

  /** Moves the values of `state` into a data directory, and frees their space here as it goes. */
  async moveTo(target: Values, state: TreeState): Promise<void> {
    if (this.isOnDisk) await this.#evacuate(await this.#takeCensus(state), target);
  }

  close(): Promise<void> {
    return this.#values.stop();
  }

  /** Lists the values of `state` by file, including the files that are still being written. */
  async #takeCensus(state: TreeState): Promise<ValueCensus> {
    await this.#values.flush();
    const census: ValueCensus = new Map(this.#values.files?.list().map((file) => [file, []]));
    const add = (file: StoredFile): boolean => {
      census.get(file.source as ValueFile)?.push(file);
      return file.source !== null;
    };
    // Only the encoder knows every value that a snapshot refers to. Its output is not needed.
    const chunks = encodeSnapshot({ ...state, lastEvent: null }, add);
    while (chunks.next().done !== true);
    for (const file of state.lastEvent === null ? [] : eventFiles(state.lastEvent, true))
      if (file instanceof StoredFile) add(file);
    return census;
  }

  async #evacuate(census: ValueCensus, target: Values): Promise<void> {
    const verifyWrites = target.createLostWriteCheck();
    for (const [file, live] of census) {
      for (const batch of batchByBytes([...new Set(live)], ({ length }) => length)) {
        const bodies = await this.#values.readCopies(batch);
        for (const [i, owner] of batch.entries()) {
          const body = bodies[i] ?? null;
          if (body === null) throw file.createError(owner);
          target.move(owner, body);
        }
        await target.waitIfBacklogged();
        verifyWrites();
      }
      await target.flush();
      verifyWrites();
      await this.#values.files?.discard(file);
    }
  }
}

/**
 * Applies an entry outside a running node, after loading the values that it reads.
 *
 * @throws LaterReleaseError
 */
async function applyWithValues(
  values: Values,
  state: TreeState,
  entry: Entry,
): Promise<ApplyResult> {
  checkEntryVersion(entry);
  const change = toChange(entry);
  const { body } = change;
  const files =
    values.hasValueFiles && body.kind === 'command'
      ? takeValues(walkValuesRead(state, body.envelope.command)).files
      : [];
  const begun = await withLoaded(values, files, () => beginApply(state, change));
  if ('state' in begun) return begun;
  const resume = () => runSteps(begun, Number.POSITIVE_INFINITY, state);
  let result = resume();
  while ('neededFiles' in result) result = await withLoaded(values, result.neededFiles, resume);
  return result;
}

const withLoaded = <T>(values: Values, files: readonly File[], use: () => T): Promise<T> =>
  new Promise((resolve, reject) => {
    values.load(files, (error) => {
      if (error !== null) return reject(error);
      try {
        resolve(use());
      } catch (thrown) {
        reject(thrown);
      }
    });
  });
