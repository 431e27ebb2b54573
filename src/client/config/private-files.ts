/** Local files that only this user may read. */
export type PrivateFiles = {
  /** Resolves with `null` if the file does not exist. */
  readonly read: (file: string) => Promise<string | null>;
  /** Replaces the file atomically and durably, and creates its directory if necessary. */
  readonly replace: (file: string, text: string) => Promise<void>;
  readonly toBase64: (bytes: Uint8Array) => string;
  readonly fromBase64: (text: string) => Uint8Array;
};
