import { ClusterError, must } from '../../base/index.ts';
import {
  diskValuesVersion,
  type Event,
  eventFiles,
  type File,
  isResidentPath,
  StoredFile,
  type TreeState,
} from '../../core/tree/index.ts';
import { ValueAppender } from './appender.ts';
import { ValueCache } from './cache.ts';
import type { ValueFile, ValueFiles, ValueRead } from './files.ts';
import { SharedReads } from './shared-reads.ts';

export type ValueCounts = {
  readonly fileBytes: number;
  readonly cachedBytes: number;
  readonly reads: number;
  readonly blockingReads: number;
};

/** The callbacks of a node. Other users of a value store need none. */
export type ValueEvents = {
  /** Resolves when it is worth reading the file's damaged values again. */
  readonly onDamage: (file: ValueFile) => Promise<void>;
  /** Called if a write fails, or a caller of `load` throws. */
  readonly onFatalError: (error: unknown) => void;
};

/** Moves large values to the disk, keeps the recent ones in memory, and loads the others. */
export class Values {
  /** `null` without a data directory. All values then stay in memory. */
  readonly files: ValueFiles | null;
  events: ValueEvents | null = null;
  /** The damaged values of which no copy was found. A past one is only in the node's own history. */
  lost: ReadonlyMap<File, { readonly isPast?: true }> = new Map();
  readonly #cache: ValueCache;
  readonly #appenders = new Set<ValueAppender>();
  /** New values and moved ones go to separate files, because the latter tend to live longer. */
  #newValues: ValueAppender | null = null;
  #movedValues: ValueAppender | null = null;
  readonly #sharedReads = new SharedReads((files) => this.readCopies(files));
  #lastDiskFullError: unknown = null;
  /** True from a full disk until `resumeAdoption`. New values then stay in memory and in snapshots. */
  #isAdoptionPaused = false;
  /** The size of the stored snapshot, or 0 if there is none. */
  snapshotBytes = 0;

  constructor(files: ValueFiles | null = null) {
    this.files = files;
    this.#cache = new ValueCache(files?.options.valueCacheBytes ?? 0);
  }

  /** True if some value may be evicted. */
  get hasValueFiles(): boolean {
    return this.files !== null && !this.files.isEmpty;
  }

  /** The disk space that a snapshot and the cleaning of one file need before they free any. */
  get workingSpaceBytes(): number {
    if (this.files === null || !this.hasValueFiles) return 0;
    return Math.ceil(1.25 * this.snapshotBytes + this.files.fileBytesMax);
  }

  counts(): ValueCounts {
    const { bytes = 0, readCount = 0, blockingReadCount = 0 } = this.files ?? {};
    return {
      fileBytes: bytes,
      cachedBytes: this.#cache.bytes,
      reads: readCount,
      blockingReads: blockingReadCount,
    };
  }

  /** Returns true if the large values of `state` belong on disk. Small trees never need the disk. */
  shouldStore({ behaviourVersion, fileBytes, etcd }: TreeState): boolean {
    if (this.files === null || behaviourVersion < diskValuesVersion) return false;
    const bytes = fileBytes + (etcd?.history.bytes ?? 0);
    return this.hasValueFiles || bytes > this.files.options.valueCacheBytes;
  }

  /** Returns true if the large values of a snapshot of this size go to the disk as it is read. */
  shouldStoreSnapshot(sizeBytes: number): boolean {
    return sizeBytes > (this.files?.options.valueCacheBytes ?? Infinity);
  }

  isLarge(path: string, length: number): boolean {
    return length >= (this.files?.options.diskValueBytesMin ?? Infinity) && !isResidentPath(path);
  }

  /** Moves the values that one applied entry wrote to the disk. `state` is the state after it. */
  adoptWritten(state: TreeState, events: readonly Event[]): void {
    if (!this.shouldStore(state)) return;
    for (const event of events) {
      if (event.kind !== 'set') continue;
      const [file] = eventFiles(event, false);
      if (file instanceof StoredFile && this.isLarge(event.path, file.length)) this.adopt(file);
    }
  }

  /** Gives a loaded file a copy on disk, unless it has one or the disk is full. */
  adopt(file: StoredFile): void {
    if (file.source !== null || this.#isAdoptionPaused) return;
    this.#newValues ??= this.#createAppender((written) => this.#cache.add(written));
    this.#newValues.append(file, file.body);
  }

  /** Call when the disk has space. The next snapshot adopts the values that were left in memory. */
  resumeAdoption(): void {
    this.#isAdoptionPaused = false;
  }

  /** Replaces a file's copy on disk with a new one. */
  move(file: StoredFile, body: Uint8Array): void {
    this.#movedValues ??= this.#createAppender(() => {});
    this.#movedValues.append(file, body);
  }

  /** Returns an appender for the values of a snapshot, which would only displace each other in the cache. */
  createBulkAppender(): ValueAppender {
    return this.#createAppender((file) => file.evictBody());
  }

  #createAppender(onWritten: (file: StoredFile) => void): ValueAppender {
    const appender: ValueAppender = new ValueAppender(
      must(this.files, 'values need a data directory'),
      {
        onWritten,
        onDiskFull: (error) => {
          this.#lastDiskFullError = error;
          this.#appenders.delete(appender);
          if (appender === this.#movedValues) this.#movedValues = null;
          if (appender !== this.#newValues) return;
          this.#newValues = null;
          this.#isAdoptionPaused = true;
        },
        onDiskError: (error) => this.events?.onFatalError(error),
      },
    );
    this.#appenders.add(appender);
    return appender;
  }

  async stopAppender(appender: ValueAppender): Promise<void> {
    await appender.stop();
    this.#appenders.delete(appender);
  }

  /** See `ValueAppender.drain`. */
  async waitIfBacklogged(): Promise<void> {
    // Only a node can free space and resume.
    if (this.#isAdoptionPaused && this.events === null) throw this.#lastDiskFullError;
    await this.#newValues?.waitIfBacklogged();
    await this.#movedValues?.waitIfBacklogged();
  }

  /** Makes every location durable that `adopt` and `move` have assigned. @throws ERR_DISK_FAILED */
  async flush(): Promise<void> {
    await this.#newValues?.flush();
    await this.#movedValues?.flush();
  }

  /** Returns a function that throws ERR_DISK_FAILED if a full disk has undone a write since this call. */
  createLostWriteCheck(): () => void {
    const before = this.#lastDiskFullError;
    return () => {
      if (this.#lastDiskFullError !== before) throw this.#lastDiskFullError;
    };
  }

  /** Ends the files that are being written, so that they can be cleaned. @throws ERR_DISK_FAILED */
  sealFiles(): Promise<void> {
    this.#newValues?.endFile();
    this.#movedValues?.endFile();
    return this.flush();
  }

  /**
   * Calls `done` once all bodies are in memory, synchronously if they are now. They are only certain
   * to be there during that call, but a body that was read then stays valid.
   *
   * @param caches  false for a scan, whose values would only displace more useful ones.
   */
  load(files: Iterable<File>, done: (error: ClusterError | null) => void, caches = true): void {
    if (!this.hasValueFiles) return done(null);
    const list: StoredFile[] = [];
    let isLoaded = true;
    for (const file of files) {
      if (!(file instanceof StoredFile)) continue;
      list.push(file);
      isLoaded &&= file.isLoaded;
    }
    if (isLoaded) return done(null);
    const distinct = [...new Set(list)];
    void this.#readBodies(distinct)
      .then(
        (bodies) => this.withBodies(distinct, bodies, () => done(null), caches),
        (error: unknown) => {
          if (error instanceof ClusterError) return done(error);
          this.events?.onFatalError(error);
        },
      )
      .catch((error: unknown) => this.events?.onFatalError(error));
  }

  /** Runs `use` while the files have these bodies, which were taken from them earlier. */
  withBodies(
    files: readonly File[],
    bodies: readonly Uint8Array[],
    use: () => void,
    caches = true,
  ): void {
    const restored: StoredFile[] = [];
    for (const [i, file] of files.entries()) {
      if (!(file instanceof StoredFile) || file.isLoaded) continue;
      file.restoreBody(must(bodies[i], 'every file must have a body'));
      restored.push(file);
    }
    try {
      this.#cache.withoutEviction(use);
    } finally {
      for (const file of restored) {
        if (caches) this.#cache.add(file);
        else file.evictBody();
      }
    }
  }

  /**
   * Keeps the values of the current and of recent states readable until the result is called, or
   * disk space is short.
   */
  hold(): () => void {
    return this.files?.holds.add() ?? (() => {});
  }

  /** Reads the files' copies on disk, bypassing the cache. A damaged one gives `null`. */
  readCopies(files: readonly StoredFile[]): Promise<(Uint8Array | null)[]> {
    return must(this.files, 'values need a data directory').read(files.map(toRead));
  }

  async stop(): Promise<void> {
    this.events = null;
    for (const appender of this.#appenders) await this.stopAppender(appender);
    await this.files?.close();
  }

  async #readBodies(files: readonly StoredFile[]): Promise<Uint8Array[]> {
    // Taken now, because the loaded files may be evicted while the others are read.
    const bodies = files.map((file) => (file.isLoaded ? file.body : null));
    for (let attempt = 1; ; attempt++) {
      const missing = files.filter((_, i) => bodies[i] === null);
      const found = await this.#sharedReads.read(missing);
      let next = 0;
      for (const i of bodies.keys()) bodies[i] ??= found[next++] ?? null;
      const unread = missing.filter((_, i) => found[i] === null);
      const losses = unread.flatMap((file) => this.lost.get(file) ?? []);
      if (losses.length > 0) throw lostValueError(losses.every(({ isPast }) => isPast));
      const failed = unread.map(toRead);
      const [first] = failed;
      if (first === undefined) return bodies as Uint8Array[];
      const expired = failed.find(({ file }) => file.isExpired);
      if (expired !== undefined) throw expired.file.createError(expired);
      const damaged = new Set(failed.map(({ file }) => file));
      const { events } = this;
      if (attempt > 1 || events === null) throw first.file.createError(first);
      await Promise.all([...damaged].map(events.onDamage));
    }
  }
}

/** Clients react to ERR_COMPACTED by reading the current state, instead of retrying for ever. */
const lostValueError = (isPast: boolean): ClusterError =>
  isPast
    ? new ClusterError(
        'ERR_COMPACTED',
        'A replaced value is damaged on this node; read a later revision',
      )
    : new ClusterError(
        'ERR_DISK_CORRUPT',
        'Cannot read a value: it is damaged on this node, which has found no copy; run "doozer lost-keys"',
      );

export const toRead = ({ source, offset, length, checksum }: StoredFile): ValueRead => ({
  file: source as ValueFile,
  offset,
  length,
  checksum,
});
