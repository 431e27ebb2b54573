/** An object as a listing shows it. */
export type StoredObject = {
  /** As it was stored. */
  readonly name: string;
  /** Its length. */
  readonly bytes: number;
  /** When it was stored, by the store's clock, in ms since 1970. */
  readonly storedMs: number;
};

/**
 * Where backups are kept: a folder or a bucket. Objects come whole or not at all, and a name is never given to other
 * bytes. Names are words of `A-Za-z0-9._=-` joined by `/`; none begins with a dot, and none is another one's folder.
 *
 * Every call fails after a bounded time without progress, retries included.
 *
 * @throws ERR_STORE_UNREACHABLE for what may pass by itself, ERR_STORE_REFUSED where somebody has to change something.
 */
export type ObjectStore = {
  /** For people: where it is, without secrets. */
  readonly name: string;
  /** Durable when the promise resolves. Repeating it is harmless. */
  readonly create: (name: string, bytes: Uint8Array) => Promise<void>;
  /**
   * As `create`, and only if there is no object of that name. `false`: there is one, and it is not this. Some stores
   * overwrite it instead (`holdsClaims` tells): there, read first.
   *
   * @throws ERR_OUTCOME_UNKNOWN when an answer was lost and the name cannot be read back.
   */
  readonly claim: (name: string, bytes: Uint8Array) => Promise<boolean>;
  /**
   * The whole object, or so many bytes of it from `from` on; `null`: there is none.
   *
   * @throws ERR_STORE_REFUSED with the cause `{ isArchived: true }` if the object is in cold storage.
   */
  readonly read: (
    name: string,
    range?: { readonly from: number; readonly bytes: number },
  ) => Promise<Uint8Array | null>;
  /** Objects whose names begin with `prefix`, in byte order, those after the name `after` only. */
  readonly list: (prefix: string, after?: string) => AsyncIterable<StoredObject>;
  /** The first words of names that have several, in byte order. What others keep in such a folder is not looked at. */
  readonly folders: () => Promise<readonly string[]>;
  /** What is not there is no failure. */
  readonly remove: (names: readonly string[]) => Promise<void>;
  /** What the store's clock shows, in ms since 1970. */
  readonly nowMs: () => Promise<number>;
};
