import { errorMessage, type LeaseId, type Revision } from '../base/index.ts';
import type { NativeEvent, NativeFile, WrittenBy } from '../protocol/native/index.ts';
import type { Added } from './added.ts';

/** A `Buffer`, as far as the program has the types of Node. */
// oxlint-disable-next-line no-restricted-globals -- Only a type is asked for.
export type NodeBuffer = typeof globalThis extends {
  readonly Buffer: { readonly prototype: infer Found };
}
  ? Found
  : Uint8Array;

/** Decodes the body of a file, an event or a leader. */
export abstract class BodyReader {
  abstract readonly body: Uint8Array;

  /** The body as text: UTF-8, without a byte order mark. */
  text(): string {
    return new TextDecoder().decode(this.body);
  }

  /** The value that the body says. @throws SyntaxError when it is no JSON. */
  json<Value = unknown>(): Value {
    try {
      return JSON.parse(this.text()) as Value;
    } catch (cause) {
      throw new SyntaxError(`The body is no JSON: ${errorMessage(cause)}`, { cause });
    }
  }

  /** The same bytes as a `Buffer`. */
  buffer(): NodeBuffer {
    const { buffer, byteLength, byteOffset } = this.body;
    // oxlint-disable-next-line no-restricted-globals -- What programs on Node are used to.
    return Buffer.from(buffer, byteOffset, byteLength);
  }
}

/**
 * The base class of results that have a body. Programs may build such results without the methods.
 *
 * @alias
 */
export const WithBody: abstract new () => Added<Omit<BodyReader, 'body'>> = BodyReader;

/*
 * What is read from a message is a view of it: a small body that is kept would keep the whole message. So each gets
 * bytes of its own. Classes with all fields, since a copy by spread with another prototype takes three times as long.
 */
const own = (bytes: Uint8Array): Uint8Array => new Uint8Array(bytes);

/** A file as it is read. */
export class FileContent extends WithBody {
  readonly body: Uint8Array;
  /** Of its last write. */
  readonly revision: number;
  /** Of the write that made it; another one after it was deleted and made again. */
  readonly created: number;
  /** The lease it goes with; 0: none. */
  readonly lease: number;
  /** Who wrote it last; `null`: the cluster itself, or it is not known. */
  declare readonly by?: WrittenBy | null;

  constructor(file: Omit<NativeFile, 'path'>) {
    super();
    this.body = own(file.body);
    this.revision = file.revision;
    this.created = file.created;
    this.lease = file.lease;
    if (file.by !== undefined) this.by = file.by;
  }
}

/** A file that a walk met. */
export class WalkedFile extends FileContent {
  readonly path: string;
  declare readonly revision: Revision;
  declare readonly created: Revision;
  declare readonly lease: LeaseId;

  constructor(file: NativeFile) {
    super(file);
    this.path = file.path;
  }
}

/** One change, or a nop, whose path is `/`. Its body is empty unless it is a `set`. One event, one revision. */
export class Event extends WithBody {
  readonly kind: 'set' | 'delete' | 'nop';
  readonly path: string;
  readonly body: Uint8Array;
  readonly revision: Revision;
  /** What the file held before; `null`: there was none, it was not asked for, or it is not known. */
  readonly previous: Uint8Array | null;
  /** `null`: the cluster itself, or it is not known. */
  declare readonly by?: WrittenBy | null;
  /** Of a `set`: the lease that the file goes with; 0: none. Not given: the node does not tell. */
  declare readonly lease?: LeaseId;

  constructor(event: NativeEvent, tellsLeases: boolean) {
    super();
    this.kind = event.kind;
    this.path = event.path;
    this.body = own(event.body);
    this.revision = event.revision;
    this.previous = event.previous === null ? null : own(event.previous);
    if (event.by !== undefined) this.by = event.by;
    if (tellsLeases && event.lease !== undefined) this.lease = event.lease;
  }
}
