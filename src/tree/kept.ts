import { type LeaseId, noBytes, noLease, type Revision } from '../base/index.ts';
import type { Path } from '../paths/index.ts';
import type { Author, Authorship, Digest, Event, File } from './types.ts';

/**
 * A file as the tree keeps it: with the place of its body in a buffer, and no view of it. A view takes a hundred
 * bytes, is made in a tenth of a microsecond, and most files are not read before they are written over.
 */
export class KeptFile implements File {
  readonly created: Revision;
  readonly changed: Revision;
  readonly lease: LeaseId;
  readonly by: Author | null;
  readonly wallSeconds: number;
  readonly #buffer: ArrayBufferLike;
  readonly #at: number;
  readonly length: number;

  /** Nobody may write into `body` afterwards. */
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
    this.#at = body.byteOffset;
    this.length = body.length;
  }

  /** A view of its own for whoever asks. */
  get body(): Uint8Array {
    return new Uint8Array(this.#buffer, this.#at, this.length);
  }
}

/**
 * A file that was written since this node began. It is its own digest, and knows its path: who writes over it need
 * not keep another copy of that.
 */
export class WrittenFile extends KeptFile implements Digest {
  readonly path: Path;
  readonly a: number;
  readonly b: number;
  readonly c: number;
  readonly d: number;

  /** Nobody may write into `body` afterwards. */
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

/** An event as history keeps it: with the files that it led from and to, which have the bodies. */
export class KeptEvent implements Event {
  readonly kind: Event['kind'];
  readonly path: Path;
  readonly revision: Revision;
  readonly by: Author | null;
  readonly wallSeconds: number;
  readonly #file: File | null;
  readonly #before: File | null;
  /** Once somebody asked: a thousand watchers share it. */
  #body: Uint8Array | null = null;

  constructor(
    kind: Event['kind'],
    path: Path,
    revision: Revision,
    file: File | null,
    before: File | null,
    { by, wallSeconds }: Authorship,
  ) {
    this.kind = kind;
    this.path = path;
    this.revision = revision;
    this.by = by;
    this.wallSeconds = wallSeconds;
    this.#file = file;
    this.#before = before;
  }

  get body(): Uint8Array {
    this.#body ??= this.#file?.body ?? noBytes;
    return this.#body;
  }

  get lease(): LeaseId {
    return this.#file?.lease ?? noLease;
  }

  get previous(): Uint8Array | null {
    return this.#before?.body ?? null;
  }

  /** Of both bodies, without a view of them. */
  get bytes(): number {
    return lengthOf(this.#file) + lengthOf(this.#before);
  }

  /** The file that says all of this event but what was there before; `null` when there is none. */
  get written(): WrittenFile | null {
    return this.#file instanceof WrittenFile ? this.#file : null;
  }

  get before(): File | null {
    return this.#before;
  }
}

/** What is to be kept of an event that is remembered for long. */
export type Trace = WrittenFile | Event;

/** The trace of an event, and the file that was there before unless the trace knows. */
export const traceOf = (event: Event): { readonly trace: Trace; readonly before: File | null } =>
  event instanceof KeptEvent && event.written !== null
    ? { trace: event.written, before: event.before }
    : { trace: event, before: null };

/** The event again. */
export const eventOf = (trace: Trace, before: File | null): Event =>
  trace instanceof WrittenFile
    ? new KeptEvent('set', trace.path, trace.changed, trace, before, trace)
    : trace;

/** The length of a file's body, without allocating a view of it. */
export const lengthOf = (file: File | null | undefined): number => {
  if (file === null || file === undefined) return 0;
  return file instanceof KeptFile ? file.length : file.body.length;
};

/** How many bytes its bodies have. */
export const bytesOfEvent = (event: Event): number =>
  event instanceof KeptEvent ? event.bytes : event.body.length + (event.previous?.length ?? 0);
