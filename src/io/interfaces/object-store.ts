/** An entry of an object listing. */
export type StoredObject = {
  /** The full object name. */
  readonly name: string;
  /** The size in bytes. */
  readonly sizeBytes: number;
  /** The time of the write in Unix milliseconds, by the store's clock. */
  readonly storedAtMs: number;
};

/**
 * Storage for backups: a directory or a bucket. Writes are atomic, and a name is never reused for
 * different contents. A name consists of components of `A-Za-z0-9._=-` joined by `/`. No component
 * starts with a dot, and no name is the directory of another.
 *
 * Every call times out after a bounded time without progress, including retries.
 *
 * @throws ERR_STORE_UNREACHABLE for transient failures, ERR_STORE_REFUSED for failures that need an
 * operator.
 */
export type ObjectStore = {
  /** The location, without secrets, for use in messages. */
  readonly name: string;
  /** True for a server, which may limit the size of a request. */
  readonly mayLimitUploads?: boolean;
  /** Writes an object, which is durable when the promise resolves. Idempotent. */
  readonly create: (name: string, bytes: Uint8Array) => Promise<void>;
  /**
   * Like `create`, but only writes if the name is unused. Returns false if a different object
   * already has the name. Some stores ignore the condition and overwrite (see `holdsClaims`), so
   * callers must read first on those.
   *
   * @throws ERR_OUTCOME_UNKNOWN if a response was lost and the object cannot be read back.
   */
  readonly createIfAbsent: (name: string, bytes: Uint8Array) => Promise<boolean>;
  /**
   * Reads an object, or the given byte range of it. Returns `null` if it does not exist.
   *
   * @throws ERR_STORE_REFUSED with the cause `{ isArchived: true }` if the object is in cold
   * storage.
   */
  readonly read: (
    name: string,
    range?: { readonly from: number; readonly bytes: number },
  ) => Promise<Uint8Array | null>;
  /**
   * Lists the objects whose names start with `prefix`, in byte order, starting after the name
   * `after`.
   */
  readonly list: (prefix: string, after?: string) => AsyncIterable<StoredObject>;
  /** Lists the top-level directories in byte order, without examining their contents. */
  readonly listTopDirectories: () => Promise<readonly string[]>;
  /** Removes objects. Missing objects are ignored. */
  readonly remove: (names: readonly string[]) => Promise<void>;
  /**
   * Verifies that this process may create objects in `directory`, without storing one. Absent if
   * the store has no permissions.
   */
  readonly checkWritable?: (directory: string) => Promise<void>;
  /** Returns the time on the store's clock in Unix milliseconds. */
  readonly nowMs: () => Promise<number>;
};
