import {
  decodeAsciiRange,
  type LeaseId,
  must,
  noBytes,
  noLease,
  type Revision,
} from '../../../base/index.ts';
import type { Path } from '../../paths/index.ts';
import type { Author, Authorship, Digest, Event, File } from '../types.ts';
import type { FileRecord } from './file-record.ts';
import { copyInlineBody } from './slabs.ts';

/**
 * A body of up to this size is stored as a string, which takes 16 bytes more than the body. Its own
 * buffer would take 250, and in a shared buffer it would retain its neighbours.
 */
export const inlineBodyBytesMax = 256;

/** A body in memory. A string has one character for each byte. */
export type StoredBody = Uint8Array | string;

/** Returns `body` in the form for long-term storage. A large one is not copied. */
export const toStoredBody = (body: Uint8Array): StoredBody =>
  body.length > inlineBodyBytesMax ? body : decodeAsciiRange(body, 0, body.length);

/** Like `toStoredBody`, for the range [from, to) of a buffer that must not be retained. */
export const copyStoredBody = (bytes: Uint8Array, from: number, to: number): StoredBody =>
  to - from > inlineBodyBytesMax
    ? new Uint8Array(bytes.subarray(from, to))
    : decodeAsciiRange(bytes, from, to - from);

/** A file of values on this node's disk. */
export type ValueSource = {
  readonly number: number;
  /** Reads and verifies a value while the thread waits. @throws ERR_DISK_CORRUPT */
  readonly readBlocking: (location: ValueLocation) => Uint8Array;
};

/** Where a value lies within its `ValueSource`, and its CRC-32 as a signed integer. */
export type ValueLocation = {
  readonly offset: number;
  readonly length: number;
  readonly checksum: number;
};

/**
 * A file as stored in the tree. It holds its body as a string or as a position in a buffer, instead of
 * a view: a view takes about 100 bytes and only 0.1 microseconds to create, and most files are overwritten
 * without being read.
 *
 * The body may also have a copy on disk, and can then be evicted from memory. That is local to a
 * node and invisible to `apply`, so it is the only part of a file that ever changes.
 */
export class StoredFile implements File {
  readonly created: Revision;
  readonly changed: Revision;
  readonly lease: LeaseId;
  readonly by: Author | null;
  readonly wallSeconds: number;
  #buffer: ArrayBufferLike | string | null;
  /** Inverted, and so negative, if the buffer is reused after the eviction of this body. */
  #bodyOffset: number;
  readonly length: number;
  /** The copy on disk, if there is one. See `ValueLocation`. */
  source: ValueSource | null = null;
  offset = 0;
  checksum = 0;

  /** @param body  must not be modified afterwards. For a body that is only on disk, its length. */
  constructor(
    body: StoredBody | number,
    created: Revision,
    changed: Revision,
    lease: LeaseId,
    by: Author | null,
    wallSeconds: number,
  ) {
    this.created = created;
    this.changed = changed;
    this.lease = lease;
    this.by = by;
    this.wallSeconds = wallSeconds;
    this.#buffer = typeof body === 'number' ? null : typeof body === 'string' ? body : body.buffer;
    this.#bodyOffset = typeof body === 'object' ? body.byteOffset : 0;
    this.length = typeof body === 'number' ? body : body.length;
  }

  /** Creates a new view or copy on each access. Blocks on the disk unless the file `isLoaded`. */
  get body(): Uint8Array {
    if (this.#buffer === null)
      return must(this.source, 'V1: an evicted value must be on disk').readBlocking(this);
    if (typeof this.#buffer === 'string') return copyInlineBody(this.#buffer);
    if (this.#bodyOffset >= 0) return new Uint8Array(this.#buffer, this.#bodyOffset, this.length);
    return new Uint8Array(new Uint8Array(this.#buffer, ~this.#bodyOffset, this.length));
  }

  /** The number of bytes that an access to `body` copies into a buffer of their own. */
  get copiedBytes(): number {
    return this.#buffer !== null && this.#bodyOffset < 0 ? this.length : 0;
  }

  /** Like `body`, but copies into `buffer` at `offset`. `copiedBytes` must be positive. */
  copyBodyTo(buffer: ArrayBuffer, offset: number): Uint8Array {
    const copy = new Uint8Array(buffer, offset, this.length);
    copy.set(new Uint8Array(this.#buffer as ArrayBufferLike, ~this.#bodyOffset, this.length));
    return copy;
  }

  get isLoaded(): boolean {
    return this.#buffer !== null;
  }

  get isInline(): boolean {
    return typeof this.#buffer === 'string';
  }

  /** Puts the body back into memory. */
  restoreBody(body: Uint8Array): void {
    this.#buffer = body.buffer;
    this.#bodyOffset = body.byteOffset;
  }

  /** Copies the loaded body into `block`, where the caller may overwrite it after `evictBody`. */
  moveBodyTo(block: Uint8Array, offset: number): void {
    block.set(this.body, offset);
    this.#buffer = block.buffer;
    this.#bodyOffset = ~(block.byteOffset + offset);
  }

  evictBody(): void {
    this.#buffer = null;
  }
}

/**
 * A file that was written since this node started, or has a large body. It doubles as its own digest,
 * so that replacing it does not need the body.
 */
export abstract class WrittenFile extends StoredFile implements Digest {
  abstract readonly path: Path;
  readonly a: number;
  readonly b: number;
  readonly c: number;
  readonly d: number;

  constructor(
    body: StoredBody | number,
    { created, changed, lease, by, wallSeconds }: FileRecord,
    { a, b, c, d }: Digest,
  ) {
    super(body, created, changed, lease, by, wallSeconds);
    this.a = a;
    this.b = b;
    this.c = c;
    this.d = d;
  }

  get digest(): Digest | undefined {
    return this;
  }
}

/** A written file that is not an etcd key. It stores its path so that an overwrite can reuse that string. */
export class NativeFile extends WrittenFile {
  readonly path: Path;

  constructor(path: Path, body: StoredBody | number, record: FileRecord, digest: Digest) {
    super(body, record, digest);
    this.path = path;
  }
}

/** A file that describes the event that wrote it, except for the previous value. */
type NamedFile = File & { readonly path: Path };

/**
 * An event as stored in the history. It references the old and new files, which hold the bodies.
 */
export class StoredEvent implements Event {
  readonly kind: Event['kind'];
  readonly path: Path;
  readonly revision: Revision;
  readonly by: Author | null;
  readonly wallSeconds: number;
  readonly #file: File | null;
  readonly #previousFile: File | null;
  /** Cached on first access, so that all watchers share one view. */
  #body: Uint8Array | null = null;

  constructor(
    kind: Event['kind'],
    path: Path,
    revision: Revision,
    file: File | null,
    previousFile: File | null,
    { by, wallSeconds }: Authorship,
  ) {
    this.kind = kind;
    this.path = path;
    this.revision = revision;
    this.by = by;
    this.wallSeconds = wallSeconds;
    this.#file = file;
    this.#previousFile = previousFile;
  }

  get body(): Uint8Array {
    const file = this.#file;
    if (this.#body !== null || file === null) return this.#body ?? noBytes;
    // The copy of an inline body would retain its whole slab.
    if (!(file instanceof StoredFile) || file.isInline) return file.body;
    this.#body = file.body;
    return this.#body;
  }

  get lease(): LeaseId {
    return this.#file?.lease ?? noLease;
  }

  get previous(): Uint8Array | null {
    return this.#previousFile?.body ?? null;
  }

  /** The combined length of both bodies, computed without allocating views. */
  get bodyBytes(): number {
    return bodyLength(this.#file) + bodyLength(this.#previousFile);
  }

  get file(): File | null {
    return this.#file;
  }

  get previousFile(): File | null {
    return this.#previousFile;
  }
}

/** The compact form of an event, for long-term retention. */
export type CompactEvent = NamedFile | Event;

/** Returns an event's compact form, and the previous file if that form does not include it. */
export const compactEvent = (
  event: Event,
): { readonly trace: CompactEvent; readonly before: File | null } =>
  event instanceof StoredEvent && event.file !== null && 'path' in event.file
    ? { trace: event.file as NamedFile, before: event.previousFile }
    : { trace: event, before: null };

/** The inverse of `compactEvent`. */
export const expandEvent = (trace: CompactEvent, before: File | null): Event =>
  'kind' in trace ? trace : new StoredEvent('set', trace.path, trace.changed, trace, before, trace);

/** Returns true if the file that an event replaced or deleted is known to have had a lease. */
export const wasLeased = (event: Event): boolean =>
  event instanceof StoredEvent && (event.previousFile?.lease ?? noLease) !== noLease;

/** The length of a file's body, without allocating a view of it. */
export const bodyLength = (file: File | null | undefined): number => {
  if (file === null || file === undefined) return 0;
  return file.length ?? file.body.length;
};

/**
 * Returns the bodies of `files` for short-lived use. The copies of cached bodies share one buffer,
 * because a buffer for each would add a third to the cost of a walk.
 */
export function readBodies(files: readonly File[]): Uint8Array[] {
  let copiedBytes = 0;
  for (const file of files) if (file instanceof StoredFile) copiedBytes += file.copiedBytes;
  const buffer = new ArrayBuffer(copiedBytes);
  let offset = 0;
  return files.map((file) => {
    if (!(file instanceof StoredFile) || file.copiedBytes === 0) return file.body;
    offset += file.length;
    return file.copyBodyTo(buffer, offset - file.length);
  });
}

/** Returns the combined length of an event's new and previous bodies. */
export const eventBodyBytes = (event: Event): number =>
  event instanceof StoredEvent
    ? event.bodyBytes
    : event.body.length + (event.previous?.length ?? 0);

/** Returns true if reading `file.body` does not need the disk. */
export const isLoaded = (file: File | null | undefined): boolean =>
  !(file instanceof StoredFile) || file.isLoaded;

/** Returns the files that hold an event's body and, if requested, its previous body. */
export function eventFiles(event: Event, includesPrevious: boolean): File[] {
  if (!(event instanceof StoredEvent)) return [];
  const files = event.file === null ? [] : [event.file];
  if (includesPrevious && event.previousFile !== null) files.push(event.previousFile);
  return files;
}

/** Returns a copy of a loaded file, whose body is never evicted. */
export const copyFile = ({ body, created, changed, lease, by, wallSeconds }: File): File =>
  new StoredFile(toStoredBody(body), created, changed, lease, by, wallSeconds);
