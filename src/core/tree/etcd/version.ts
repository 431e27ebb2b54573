// The objects of the etcd index. A live key has one, which is also its file under /etcd.
import {
  decodeAsciiRange,
  type LeaseId,
  limits,
  noRevision,
  type Revision,
  utf8,
} from '../../../base/index.ts';
import { etcdKeyToPath, type Path } from '../../paths/index.ts';
import type { FileRecord } from '../storage/file-record.ts';
import { copyInlineBody } from '../storage/slabs.ts';
import { type StoredBody, WrittenFile } from '../storage/stored.ts';
import type { Author, Digest, File } from '../types.ts';

/** One version of a key. A tombstone has only a key and a `modRevision`; its `version` is 0. */
export type EtcdVersion = {
  readonly key: string;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly version: number;
  readonly etcdLease: bigint;
  /** The version itself, or `null` for a tombstone. */
  readonly file: EtcdFile | null;
  /** The length of the value. */
  readonly length: number;
  /**
   * The lowest position at which any history recorded a change to this version, or -1. That entry may
   * have been rejected.
   */
  replacedAtPosition: number;
};

/** Its creator sets the etcd fields before anything else sees it; a snapshot has them after the file. */
export type EtcdFile = ShortEtcdFile | LongEtcdFile;

/** Holds its value as a string, which takes 16 bytes more than the value. A buffer would take 200. */
class ShortEtcdFile implements EtcdVersion, File {
  readonly key: string;
  createRevision = 0;
  modRevision = 0;
  version = 0;
  etcdLease = 0n;
  replacedAtPosition = -1;
  readonly created: Revision;
  readonly changed: Revision;
  readonly lease: LeaseId;
  readonly by: Author | null;
  readonly wallSeconds: number;
  readonly #value: string;

  constructor(key: string, value: string, record: FileRecord) {
    this.key = key;
    this.created = record.created;
    this.changed = record.changed;
    this.lease = record.lease;
    this.by = record.by;
    this.wallSeconds = record.wallSeconds;
    this.#value = value;
  }

  get file(): this {
    return this;
  }

  get path(): Path {
    return etcdKeyToPath(this.key);
  }

  get length(): number {
    return this.#value.length;
  }

  /** Creates a new copy on each access. */
  get body(): Uint8Array {
    return copyInlineBody(this.#value);
  }
}

/** Its value may move to the disk. */
export class LongEtcdFile extends WrittenFile implements EtcdVersion {
  readonly key: string;
  createRevision = 0;
  modRevision = 0;
  version = 0;
  etcdLease = 0n;
  replacedAtPosition = -1;

  constructor(key: string, body: StoredBody | number, record: FileRecord, digest: Digest) {
    super(body, record, digest);
    this.key = key;
  }

  get file(): this {
    return this;
  }

  get path(): Path {
    return etcdKeyToPath(this.key);
  }

  /** A snapshot has neither the file's fields nor the digest of a replaced version. */
  override get digest(): Digest | undefined {
    return this.created === noRevision ? undefined : this;
  }
}

export const isShortValue = (length: number): boolean => length < limits.diskValueBytesMin;

/** Copies the value from `bytes`, where it has the offsets [from, to). */
export const createShortEtcdFile = (
  key: string,
  bytes: Uint8Array,
  from: number,
  to: number,
  record: FileRecord,
): EtcdFile => new ShortEtcdFile(key, decodeAsciiRange(bytes, from, to - from), record);

export const isEtcdFile = (file: unknown): file is EtcdFile =>
  file instanceof ShortEtcdFile || file instanceof LongEtcdFile;

export const createTombstone = (key: string, modRevision: number): EtcdVersion => ({
  key,
  createRevision: 0,
  modRevision,
  version: 0,
  etcdLease: 0n,
  file: null,
  length: 0,
  replacedAtPosition: -1,
});

/**
 * The value of a replaced version that a restored snapshot lacked. The history needs a version for
 * each change to replace, but clients never see this one.
 */
export const unknownEtcdValue: Uint8Array = utf8('\0unknown previous value');

export const hasUnknownValue = ({ file, length }: EtcdVersion): boolean =>
  length === unknownEtcdValue.length &&
  file?.body.every((byte, i) => byte === unknownEtcdValue[i]) === true;
