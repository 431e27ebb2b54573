import { assert, ClusterError, errorMessage, isDiskFull, must } from '../../base/index.ts';
import type { StoredFile } from '../../core/tree/index.ts';
import type { DiskFile } from '../../io/interfaces/index.ts';
import { sumLengths } from './batches.ts';
import { computeChecksum, type ValueFile, type ValueFiles, valuesDirectory } from './files.ts';

/** Values are written once this many bytes, or a quarter of the cache, have collected. */
const batchBytesMax = 256 * 1024;
/** Syncing in steps keeps the last sync before a snapshot from delaying the log. */
const syncEveryBytes = 8 * 1024 * 1024;
/**
 * Waiting batches are merged up to this size. Each write takes an iteration of the event loop, in
 * which a busy node appends several batches.
 */
const mergedBytesMax = 4 * 1024 * 1024;
/** A bulk writer may queue the bytes of this many batches, or a quarter of the cache if that is more. */
const queuedBatchesMax = 16;

/** Consecutive values for one file. */
type Batch = {
  readonly file: ValueFile;
  readonly offset: number;
  readonly owners: StoredFile[];
  readonly bodies: Uint8Array[];
  bytes: number;
  /** True if the file ends with this batch. */
  isLastOfFile: boolean;
};

type AppenderEvents = {
  /** Called for each value that can now be read from its new location. */
  readonly onWritten: (owner: StoredFile) => void;
  /** Called when the disk is full. The values that were not written have lost their new location. */
  readonly onDiskFull: (error: unknown) => void;
  /** Called when a write fails for a reason other than a full disk. */
  readonly onDiskError: (error: unknown) => void;
};

/** Writes values to files of its own, in the background. It ends at its first failure. */
export class ValueAppender {
  readonly #files: ValueFiles;
  readonly #events: AppenderEvents;
  readonly #batchBytes: number;
  readonly #backlogBytes: number;
  /** The file that takes new values, and the batch that does. */
  #current: ValueFile | null = null;
  #openBatch: Batch | null = null;
  readonly #queue: Batch[] = [];
  /** Disk operations run in the order of their calls, so new values cannot hold up a flush. */
  #lastOperation: Promise<void> = Promise.resolve();
  /** A file that has been written since its last sync. It is synced when it ends, or before another is written. */
  #unsynced: ValueFile | null = null;
  #unsyncedBytes = 0;
  #failure: { readonly error: unknown } | null = null;
  #isStopped = false;
  /** Receives each new file, if set. */
  createdFiles: ValueFile[] | null = null;

  constructor(files: ValueFiles, events: AppenderEvents) {
    this.#files = files;
    this.#events = events;
    const cacheShareBytes = files.options.valueCacheBytes / 4;
    this.#batchBytes = Math.min(batchBytesMax, cacheShareBytes);
    this.#backlogBytes = Math.max(queuedBatchesMax * this.#batchBytes, cacheShareBytes);
  }

  /**
   * Queues the body of `owner`. A file without a location gets it at once, so that a snapshot can
   * refer to it. One that moves keeps its old location until the new one is readable.
   */
  append(owner: StoredFile, body: Uint8Array): void {
    if (this.#failure !== null) return;
    const files = this.#files;
    if (this.#current === null) {
      this.#current = files.allocate();
      this.createdFiles?.push(this.#current);
    }
    const file = this.#current;
    this.#openBatch ??= createBatch(file);
    const batch = this.#openBatch;
    if (owner.source === null) {
      owner.source = file;
      // A file size is a double, which would make V8 box this field in every file.
      owner.offset = file.bytes | 0;
      owner.checksum = computeChecksum(body);
    }
    file.oldestRevision = Math.min(file.oldestRevision, owner.changed);
    batch.owners.push(owner);
    batch.bodies.push(body);
    batch.bytes += body.length;
    files.addBytes(file, body.length);
    file.unwrittenBytes += body.length;
    if (file.bytes >= files.fileBytesMax) this.endFile();
    else if (batch.bytes >= this.#batchBytes) this.#submit();
  }

  /** Queues values for a file that the caller has allocated, and in which it has located them. */
  appendBlock(file: ValueFile, parts: Uint8Array[], isLastOfFile: boolean): void {
    if (this.#failure !== null) return;
    const bytes = sumLengths(parts);
    this.#enqueue({ file, offset: file.bytes, owners: [], bodies: parts, bytes, isLastOfFile });
    this.#files.addBytes(file, bytes);
    file.unwrittenBytes += bytes;
  }

  /** Makes the next value start a new file. */
  endFile(): void {
    if (this.#current === null) return;
    this.#openBatch ??= createBatch(this.#current);
    this.#openBatch.isLastOfFile = true;
    this.#current = null;
    this.#submit();
  }

  /**
   * Waits while writing lags behind. Call it between appends that would otherwise fill the memory.
   *
   * @throws ERR_DISK_FAILED
   */
  async waitIfBacklogged(): Promise<void> {
    const queuedBytes = this.#queue.reduce((sum, { bytes }) => sum + bytes, 0);
    if (queuedBytes > this.#backlogBytes) await this.#lastOperation;
    if (this.#failure !== null) throw this.#failure.error;
  }

  /** Makes all values appended so far durable. @throws ERR_DISK_FAILED */
  async flush(): Promise<void> {
    this.#submit();
    await this.#exclusively(() => this.#sync());
    assert(!this.#isStopped, 'V3: a stopped appender cannot make values durable');
  }

  /** Drops what is not written yet, and waits for the write in progress. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#lastOperation;
  }

  #submit(): void {
    if (this.#openBatch === null) return;
    this.#enqueue(this.#openBatch);
    this.#openBatch = null;
  }

  #enqueue(batch: Batch): void {
    // The write of the first batch may have started.
    const waiting = this.#queue.length > 1 ? this.#queue.at(-1) : undefined;
    if (waiting?.file === batch.file && waiting.bytes + batch.bytes <= mergedBytesMax)
      return mergeBatch(waiting, batch);
    this.#queue.push(batch);
    this.#exclusively(() => this.#writeNext()).catch((error: unknown) => {
      if (!isDiskFull(error) && !this.#isStopped) this.#events.onDiskError(error);
    });
  }

  #exclusively(work: () => Promise<void>): Promise<void> {
    const operation = this.#lastOperation.then(async () => {
      if (this.#failure !== null) throw this.#failure.error;
      if (!this.#isStopped) await work();
    });
    this.#lastOperation = operation.catch((error: unknown) => {
      this.#failure ??= { error };
    });
    return operation;
  }

  async #writeNext(): Promise<void> {
    const batch = must(this.#queue[0], 'the batch must still be queued');
    try {
      await this.#writeBatch(batch);
    } catch (error) {
      if (isDiskFull(error)) await this.#abandonFrom(batch, error);
      throw error;
    }
    this.#queue.shift();
  }

  async #writeBatch({
    file,
    offset,
    owners,
    bodies,
    bytes,
    isLastOfFile: isLast,
  }: Batch): Promise<void> {
    if (this.#unsynced !== null && this.#unsynced !== file) await this.#sync();
    const handle = file.handle ?? (await this.#create(file));
    if (bytes > 0) await handle.write(offset, bodies);
    this.#unsynced = file;
    this.#unsyncedBytes += bytes;
    if (isLast || this.#unsyncedBytes >= syncEveryBytes) await this.#sync();
    file.unwrittenBytes -= bytes;
    let at = offset;
    for (const owner of owners) {
      owner.source = file;
      owner.offset = at | 0;
      at += owner.length;
      this.#events.onWritten(owner);
    }
    file.isSealed = isLast;
  }

  async #create(file: ValueFile, mayRetry = true): Promise<DiskFile> {
    const { disk } = this.#files;
    await disk.makeDirectory(valuesDirectory);
    // A crash may have left the directory's own entry unsynced.
    await disk.syncDirectory('');
    try {
      file.handle ??= must(await disk.open(file.path, 'create'), 'a new file must be open');
      await disk.syncDirectory(valuesDirectory);
      return file.handle;
    } catch (error) {
      // If the directory was just deleted, this process may hold the only copy of its values.
      if (mayRetry && !(await disk.exists(valuesDirectory))) return this.#create(file, false);
      throw error;
    }
  }

  /**
   * Drops the unwritten values after a full disk. If they stayed queued, no snapshot could finish,
   * and deleting data would free nothing.
   */
  async #abandonFrom(failed: Batch, error: unknown): Promise<void> {
    await failed.file.handle?.truncate(failed.offset).catch(() => {});
    await this.#sync();
    if (this.#openBatch !== null) this.#queue.push(this.#openBatch);
    for (const { file, offset, owners, bytes } of this.#queue.splice(0)) {
      for (const owner of owners)
        if (owner.source === file && owner.offset >= offset) owner.source = null;
      this.#files.addBytes(file, -bytes);
      file.unwrittenBytes = 0;
      file.isSealed = true;
    }
    this.#current = null;
    this.#openBatch = null;
    this.#failure = { error };
    this.#events.onDiskFull(error);
  }

  async #sync(): Promise<void> {
    try {
      await this.#unsynced?.handle?.sync();
    } catch (error) {
      // Even a full disk is final here, because the kernel may have dropped the unwritten pages.
      const cause = new Error(errorMessage(error));
      throw new ClusterError('ERR_DISK_FAILED', cause.message, { cause });
    }
    this.#unsynced = null;
    this.#unsyncedBytes = 0;
  }
}

function mergeBatch(into: Batch, { owners, bodies, bytes, isLastOfFile }: Batch): void {
  for (const owner of owners) into.owners.push(owner);
  for (const body of bodies) into.bodies.push(body);
  into.bytes += bytes;
  into.isLastOfFile = isLastOfFile;
}

const createBatch = (file: ValueFile): Batch => ({
  file,
  offset: file.bytes,
  owners: [],
  bodies: [],
  bytes: 0,
  isLastOfFile: false,
});
