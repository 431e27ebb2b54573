export type ConfigFile = {
  readonly path: string;
  readonly body: Uint8Array;
  readonly revision: number;
  /** The revision that created the file. Only a listing has it. */
  readonly created?: number;
};

/** The files of a configuration at one moment. */
export type Snapshot = {
  readonly files: readonly ConfigFile[];
  /** The files include every change up to this revision. It is 0 if they are from a cache. */
  readonly through: number;
  /** Only `cluster` is known to be the latest state. */
  readonly origin: 'cluster' | 'node' | 'cache';
};

export type Position = Pick<Snapshot, 'origin' | 'through'>;

/** Returns the revision of the newest file, which is the same in every program that has these files. */
export const findRevision = (files: readonly { readonly revision: number }[]): number =>
  files.reduce((newest, { revision }) => Math.max(newest, revision), 0);
