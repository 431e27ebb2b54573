import { type LeaseId, noBytes, noLease, type Revision } from '../../../base/index.ts';
import type { Path } from '../../paths/index.ts';
import type { Author, Authorship, Digest, Event, File } from '../types.ts';

/**
 * A file as stored in the tree. It records the position of its body in a buffer instead of a view:
 * a view takes about 100 bytes and only 0.1 microseconds to create, and most files are overwritten
 * without being read.
 */
export class StoredFile implements File {
  readonly created: Revision;
  readonly changed: Revision;
  readonly lease: LeaseId;
  readonly by: Author | null;
  readonly wallSeconds: number;
  readonly #buffer: ArrayBufferLike;
  readonly #bodyOffset: number;
  readonly length: number;

  /** The caller must not modify `body` afterwards. */
  constructor(
    body: Uint8Array,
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
    this.#buffer = body.buffer;
    this.#bodyOffset = body.byteOffset;
    this.length = body.length;
  }

  /** Creates a new view on each access. */
  get body(): Uint8Array {
    return new Uint8Array(this.#buffer, this.#bodyOffset, this.length);
  }
}

/**
 * A file written since this node started. It doubles as its own digest, and stores its path so that
 * an overwrite can reuse that string.
 */
export class WrittenFile extends StoredFile implements Digest {
  readonly path: Path;
  readonly a: number;
  readonly b: number;
  readonly c: number;
  readonly d: number;

  /** The caller must not modify `body` afterwards. */
  constructor(
    path: Path,
    body: Uint8Array,
    created: Revision,
    changed: Revision,
    lease: LeaseId,
    { by, wallSeconds }: Authorship,
    { a, b, c, d }: Digest,
  ) {
    super(body, created, changed, lease, by, wallSeconds);
    this.path = path;
    this.a = a;
    this.b = b;
    this.c = c;
    this.d = d;
  }

  get digest(): Digest {
    return this;
  }
}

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
    this.#body ??= this.#file?.body ?? noBytes;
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

  /**
   * The written file, which describes the whole event except the previous value, or `null` if there
   * is none.
   */
  get writtenFile(): WrittenFile | null {
    return this.#file instanceof WrittenFile ? this.#file : null;
  }

  get previousFile(): File | null {
    return this.#previousFile;
  }
}

/** The compact form of an event, for long-term retention. */
export type CompactEvent = WrittenFile | Event;

/** Returns an event's compact form, and the previous file if that form does not include it. */
export const compactEvent = (
  event: Event,
): { readonly trace: CompactEvent; readonly before: File | null } =>
  event instanceof StoredEvent && event.writtenFile !== null
    ? { trace: event.writtenFile, before: event.previousFile }
    : { trace: event, before: null };

/** The inverse of `compactEvent`. */
export const expandEvent = (trace: CompactEvent, before: File | null): Event =>
  trace instanceof WrittenFile
    ? new StoredEvent('set', trace.path, trace.changed, trace, before, trace)
    : trace;

/** Returns true if the file that an event replaced or deleted is known to have had a lease. */
export const wasLeased = (event: Event): boolean =>
  event instanceof StoredEvent && (event.previousFile?.lease ?? noLease) !== noLease;

/** The length of a file's body, without allocating a view of it. */
export const bodyLength = (file: File | null | undefined): number => {
  if (file === null || file === undefined) return 0;
  return file instanceof StoredFile ? file.length : file.body.length;
};

/** Returns the combined length of an event's new and previous bodies. */
export const eventBodyBytes = (event: Event): number =>
  event instanceof StoredEvent
    ? event.bodyBytes
    : event.body.length + (event.previous?.length ?? 0);
