import type { WriteSource } from '../../base/index.ts';

/** A version of a file, without its body. */
export type PastVersion = { readonly created: number; readonly isLeased: boolean };

/** `revision` is 0 or missing if the source does not record it. */
type ReplacedVersion = PastVersion & { readonly revision?: number | undefined };

/** A write or deletion in the history or the backup. */
export type WriteRecord = {
  readonly kind: 'set' | 'delete';
  readonly path: string;
  readonly revision: number;
  /** True if the written file has a lease. */
  readonly isLeased: boolean;
  /** `time` is in Unix milliseconds. */
  readonly by: { readonly name: string; readonly address: string; readonly time: number } | null;
  readonly previous: ReplacedVersion | null;
  readonly source?: WriteSource | undefined;
};

/** A write as the tree records it, with the time in seconds. */
type TreeWrite = Omit<WriteRecord, 'by'> & {
  readonly by: { readonly name: string; readonly address: string } | null;
  readonly wallSeconds: number;
};

export function toWriteRecord(write: TreeWrite): WriteRecord {
  const { by, isLeased, kind, path, previous, revision, source, wallSeconds } = write;
  return {
    kind,
    path,
    revision,
    isLeased,
    by: by && { name: by.name, address: by.address, time: wallSeconds * 1000 },
    previous: previous && {
      created: previous.created,
      isLeased: previous.isLeased,
      revision: previous.revision,
    },
    source,
  };
}
