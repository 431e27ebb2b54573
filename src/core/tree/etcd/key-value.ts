import { noBytes } from '../../../base/index.ts';
import { bodyLength } from '../storage/stored.ts';
import type { File } from '../types.ts';

/** One version of a key. A tombstone has only a key and a `modRevision`; its `version` is 0. */
export class EtcdKeyValue {
  readonly key: string;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  readonly lease: bigint;
  /** Holds the value, which the index therefore shares with the tree. */
  readonly file: File | null;
  #replacedAtPosition = -1;

  constructor(
    key: string,
    createRevision: number,
    modRevision: number,
    version: number,
    lease: bigint,
    file: File | null,
  ) {
    this.key = key;
    this.createRevision = createRevision;
    this.modRevision = modRevision;
    this.version = version;
    this.lease = lease;
    this.file = file;
  }

  /** Where a history last recorded a change to this version, or -1. That entry may have been rejected. */
  get replacedAtPosition(): number {
    return this.#replacedAtPosition;
  }

  markReplaced(position: number): void {
    this.#replacedAtPosition = position;
  }

  /** Creates a new view on each access. */
  get value(): Uint8Array {
    return this.file?.body ?? noBytes;
  }

  get valueLength(): number {
    return bodyLength(this.file);
  }
}

export const createTombstone = (key: string, revision: number): EtcdKeyValue =>
  new EtcdKeyValue(key, 0, revision, 0, 0n, null);
