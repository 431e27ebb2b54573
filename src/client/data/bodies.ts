import {
  decodeUtf8,
  errorMessage,
  getLeftMs,
  isExpiry,
  type LeaseId,
  type Revision,
  toExportText,
} from '../../base/index.ts';
import type { NativeEvent, NativeFile, WrittenBy } from '../../protocol/native/index.ts';

/** `Buffer` if the program has Node's type definitions, otherwise `Uint8Array`. */
// oxlint-disable-next-line no-restricted-globals -- Only the type is used.
export type NodeBuffer = typeof globalThis extends {
  readonly Buffer: { readonly prototype: infer Found };
}
  ? Found
  : Uint8Array;

/** Decodes the body of a file, an event or a leader. */
export abstract class BodyReader {
  abstract readonly body: Uint8Array;

  /** Decodes the body as UTF-8, without a byte order mark. */
  text(): string {
    return decodeUtf8(this.body);
  }

  /** Parses the body as JSON. @throws SyntaxError if it is not valid JSON. */
  json<Value = unknown>(): Value {
    try {
      return JSON.parse(this.text()) as Value;
    } catch (cause) {
      throw new SyntaxError(`The body is not valid JSON: ${errorMessage(cause)}`, { cause });
    }
  }

  /** Returns the body as a `Buffer` that shares its memory. */
  buffer(): NodeBuffer {
    const { buffer, byteLength, byteOffset } = this.body;
    // oxlint-disable-next-line no-restricted-globals -- Node programs expect a Buffer.
    return Buffer.from(buffer, byteOffset, byteLength);
  }
}

const inspectKey = Symbol.for('nodejs.util.inspect.custom');

type Inspect = (value: unknown, options: object) => string;

/** Makes `console.log` show a body that is text as `Uint8Array(5) 'hello'`. */
function inspectBodies(
  this: BodyReader,
  _depth: number,
  options: object,
  inspect?: Inspect,
): object {
  const shown = Object.create(Object.getPrototypeOf(this), { [inspectKey]: { value: undefined } });
  for (const [name, value] of Object.entries(this)) {
    const text = value instanceof Uint8Array && inspect ? toExportText(value) : null;
    const format = () => `Uint8Array(${value.length}) ${inspect?.(text, options)}`;
    shown[name] = text === null ? value : { [inspectKey]: format };
  }
  return shown;
}

Object.defineProperty(BodyReader.prototype, inspectKey, { value: inspectBodies, writable: true });

/*
 * A decoded body is a view of its message, so retaining a small body would retain the whole
 * message. Each result therefore gets a copy. The classes assign every field, because spreading
 * into an object with another prototype takes three times as long.
 */
const copyBytes = (bytes: Uint8Array): Uint8Array => new Uint8Array(bytes);

/** The content and metadata of a file. */
export class FileContent extends BodyReader {
  readonly body: Uint8Array;
  /** The revision of the file's last write. */
  readonly revision: number;
  /** The revision that created the file. It changes if the file is deleted and created again. */
  readonly created: number;
  /**
   * The id of the lease that the file is attached to, or 0 if the file is permanent. With a `ttl`, the id
   * stands for the file's expiry: another write can use it, but it cannot be renewed or revoked.
   */
  readonly lease: number;
  /** For a file with a `ttl` from `get`, `read` or `walk`: about how many milliseconds it had left. */
  declare readonly leftMs?: number;
  /**
   * The client that last wrote the file, or `null` if the cluster wrote it or the writer is
   * unknown.
   */
  declare readonly by?: WrittenBy | null;

  constructor(
    file: Pick<FileContent, 'body' | 'revision' | 'created' | 'lease' | 'leftMs' | 'by'>,
  ) {
    super();
    this.body = copyBytes(file.body);
    this.revision = file.revision;
    this.created = file.created;
    this.lease = file.lease;
    if (file.leftMs !== undefined) this.leftMs = file.leftMs;
    if (file.by !== undefined) this.by = file.by;
  }
}

/** Adds the remaining time to a file that has an expiry. `clusterMs` is from the same reply. */
export const withLeftMs = <Found extends { readonly lease: number }>(
  file: Found,
  clusterMs: number | undefined,
): Found & { readonly leftMs?: number } =>
  clusterMs !== undefined && isExpiry(file.lease)
    ? { ...file, leftMs: getLeftMs(file.lease, clusterMs) }
    : file;

/** A file returned by `Namespace.walk`, with its path. */
export class WalkedFile extends FileContent {
  readonly path: string;
  declare readonly revision: Revision;
  declare readonly created: Revision;
  declare readonly lease: LeaseId;
  /**
   * etcd's create revision, which orders the queue of an etcd lock. Only an etcd key with a lease
   * has it.
   */
  declare readonly etcdCreated?: number;

  constructor(file: NativeFile) {
    super(file);
    this.path = file.path;
    if (file.etcdCreated !== undefined) this.etcdCreated = file.etcdCreated;
  }
}

/**
 * One change to a file, or a nop (whose path is `/`). The body is empty unless the kind is `set`.
 * Each event has its own revision.
 */
export class Event extends BodyReader {
  readonly kind: 'set' | 'delete' | 'nop';
  readonly path: string;
  readonly body: Uint8Array;
  readonly revision: Revision;
  /**
   * The previous body, or `null` if the file did not exist, or the body was not requested or is
   * unknown.
   */
  readonly previous: Uint8Array | null;
  /** The client that made the change, or `null` if the cluster made it or the writer is unknown. */
  declare readonly by?: WrittenBy | null;
  /**
   * For a `set`, the id of the file's lease, or 0 if it has none. Absent if the node does not
   * report leases.
   */
  declare readonly lease?: LeaseId;

  constructor(event: NativeEvent) {
    super();
    this.kind = event.kind;
    this.path = event.path;
    this.body = copyBytes(event.body);
    this.revision = event.revision;
    this.previous = event.previous === null ? null : copyBytes(event.previous);
    if (event.by !== undefined) this.by = event.by;
    if (event.lease !== undefined) this.lease = event.lease;
  }
}
