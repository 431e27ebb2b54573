/** Local files that only this user may read. */
export type PrivateFiles = {
  /** Resolves with `null` if the file does not exist. */
  readonly read: (file: string) => Promise<string | null>;
  /** Replaces the file atomically and durably, and creates its directory if necessary. */
  readonly replace: (file: string, text: string) => Promise<void>;
  /**
   * Resolves with the text from the byte `offset` on, or with `null` unless the file is private, begins with `start` and
   * reaches that byte.
   */
  readonly readRest: (file: string, start: string, offset: number) => Promise<string | null>;
  /** Appends to an existing file, durably. A crash may leave a part of the text. */
  readonly append: (file: string, text: string) => Promise<void>;
  readonly toBase64: (bytes: Uint8Array) => string;
  readonly fromBase64: (text: string) => Uint8Array;
};
