/** The read-only operations of a file. */
export type ReadableFile = {
  /** Reads `length` bytes at `position`, or fewer at the end of the file. */
  readonly read: (position: number, length: number) => Promise<Uint8Array>;
  /** Returns the current file size in bytes. */
  readonly size: () => Promise<number>;
};

/**
 * An open file. Calls other than reads must not overlap, and buffers must not be modified until the
 * promise settles.
 */
export type DiskFile = ReadableFile & {
  /** Like `read`, but the thread waits. Absent in the simulator, so that no node relies on it. */
  readonly readBlocking?: (position: number, length: number) => Uint8Array;
  /** Writes all the buffers consecutively, starting at `position`. Not durable until `sync`. */
  readonly write: (position: number, parts: readonly Uint8Array[]) => Promise<void>;
  /**
   * Makes the written data and the file size durable. After a failure the state on disk is unknown,
   * so the process must exit and recover (fsyncgate; Rebello et al., ATC 2020).
   */
  readonly sync: () => Promise<void>;
  /** Shrinks the file to `size` bytes, or extends it with zeros. Not durable until `sync`. */
  readonly truncate: (size: number) => Promise<void>;
  /**
   * Extends an empty file with `size` zeros and reserves their space, without writing them. Returns
   * false if it cannot, and may then have done so for a part. Not durable until `sync`.
   */
  readonly tryAllocate?: (size: number) => Promise<boolean>;
  /**
   * Reserves `size` bytes beyond the end of an empty file, where a copy of the file cannot share them.
   * Returns false if it cannot. Only `measureUnsharedBytes` shows whether it had an effect.
   */
  readonly tryReserve?: (size: number) => Promise<boolean>;
  /** Returns the space that no copy or snapshot shares with this file, or `null` if it is unknown. */
  readonly measureUnsharedBytes?: () => Promise<number | null>;
  /** Closes the file without syncing it. Call at most once. */
  readonly close: () => Promise<void>;
};

/** How `Disk.open` opens a file. */
export type OpenMode = 'create' | 'write' | 'read' | 'poll';

/** A part of a file to read. */
export type FileRange = {
  /** Must be the object that the same disk's `open` returned. */
  readonly file: DiskFile;
  /** The offset of the first byte. */
  readonly position: number;
  /** The number of bytes. */
  readonly length: number;
};

/** An exclusive lock on a directory, held by this process. */
export type DiskLock = {
  /** Rereads the lock. @throws ERR_LOCKED if this process has lost it. */
  readonly verify?: () => void;
  /** Releases the lock. Idempotent. */
  readonly release: () => Promise<void>;
};

/**
 * A directory on disk. Paths are relative to it and use `/`. Every failure except a missing file
 * throws a `ClusterError` ERR_DISK_FAILED that names the file and the operation. Its cause carries
 * the system error `code`.
 */
export type Disk = {
  /** The location, for use in messages. */
  readonly name: string;
  /** True if overwriting a file may need free space, so that preallocation guarantees nothing. */
  readonly isCopyOnWrite?: boolean;
  /**
   * Opens a file. `create` makes a new, empty file and fails if it exists. `write` and `read` open
   * an existing file and return `null` if it is missing. `poll` is `read` for a few bytes that are
   * read every few seconds: they stay in the page cache, so the thread may wait for them.
   */
  readonly open: (path: string, how: OpenMode) => Promise<DiskFile | null>;
  /** Returns the sorted names in a directory, or an empty list if the directory does not exist. */
  readonly list: (directory: string) => Promise<readonly string[]>;
  /** Returns true if a file or directory exists at `path`. */
  readonly exists: (path: string) => Promise<boolean>;
  /** Durably creates the directory and its parents. */
  readonly makeDirectory: (directory: string) => Promise<void>;
  /** Atomically replaces `to`. Durable once both directories have been synced. */
  readonly rename: (from: string, to: string) => Promise<void>;
  /** Removes a file, or a directory recursively. Does nothing if the path does not exist. */
  readonly remove: (path: string) => Promise<void>;
  /** Makes a directory's entries durable. Pass `''` for the root directory. */
  readonly syncDirectory: (directory: string) => Promise<void>;
  /**
   * Reads many ranges of open files as one operation. A range that cannot be read completely gives
   * `null`. The results may share one buffer.
   */
  readonly readRanges?: (ranges: readonly FileRange[]) => Promise<(Uint8Array | null)[]>;
  /** Returns the free space in bytes, or `null` if it is unknown. */
  readonly getFreeBytes?: () => Promise<number | null>;
  /**
   * Locks the directory for this process. Creates the file `takeoverMarker` first if the previous
   * holder is only unresponsive, and so may still have files open.
   *
   * @throws ERR_LOCKED, naming the process that holds the lock.
   */
  readonly lock: (path: string, takeoverMarker?: string) => Promise<DiskLock>;
};
