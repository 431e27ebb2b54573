import { isByOperator, isExpiringData, type WriteSource } from '../../base/index.ts';

/** A version of a file, without its body. */
export type PastVersion = {
  readonly created: number;
  /** True for a lease or an expiry. */
  readonly isLeased: boolean;
  /** With `isLeased`, 0 stands for a lease, and `undefined` for a node that does not say which it is. */
  readonly expiry?: number | undefined;
};

/** `revision` is 0 or missing if the source does not record it. */
type ReplacedVersion = PastVersion & { readonly revision?: number | undefined };

/** A write or deletion in the history or the backup. */
export type WriteRecord = {
  readonly kind: 'set' | 'delete';
  readonly path: string;
  readonly revision: number;
  /** These two describe the written file, as in `PastVersion`. */
  readonly isLeased: boolean;
  readonly expiry?: number | undefined;
  /** `time` is in Unix milliseconds. */
  readonly by: { readonly name: string; readonly address: string; readonly time: number } | null;
  readonly previous: ReplacedVersion | null;
  readonly source?: WriteSource | undefined;
};

export const isOperatorWrite = ({ previous, source }: WriteRecord): boolean =>
  isByOperator(source?.purpose, previous === null);

/** Returns true if an operator created, replaced or deleted a file that expires. */
export const isOperatorWriteOfExpiringFile = (record: WriteRecord): boolean =>
  isExpiringData(record.path, (record.previous ?? record).expiry) && isOperatorWrite(record);

/** A write as the tree records it, with the time in seconds. */
type TreeWrite = Omit<WriteRecord, 'by'> & {
  readonly by: { readonly name: string; readonly address: string } | null;
  readonly wallSeconds: number;
};

export function toWriteRecord(write: TreeWrite): WriteRecord {
  const { by, expiry, isLeased, kind, path, previous, revision, source, wallSeconds } = write;
  return {
    kind,
    path,
    revision,
    isLeased,
    expiry,
    by: by && { name: by.name, address: by.address, time: wallSeconds * 1000 },
    previous: previous && {
      created: previous.created,
      isLeased: previous.isLeased,
      expiry: previous.expiry,
      revision: previous.revision,
    },
    source,
  };
}
