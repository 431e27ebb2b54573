// The files in a page of a walk. Ordinary files are encoded and decoded directly in the bytes of the
// message, which saves about a fifth of the encoding and a third of the decoding. All others go
// through the `file` codec, which defines the format and reports malformed input.
import { decodeUtf8Range, type LeaseId, type Revision } from '../../base/index.ts';
import { list, type MsgpackCodec } from './codecs.ts';
import type { Unpacker } from './msgpack.ts';
import { putAscii, putSized, ReplyWriter } from './reply-writer.ts';
import type { NativeFile } from './types.ts';
import { file as fileCodec } from './values.ts';

const plainFileList = list(fileCodec);

export const fileList: MsgpackCodec<readonly NativeFile[]> = {
  write(to, files) {
    if (to instanceof ReplyWriter) writeFiles(to, files);
    else plainFileList.write(to, files);
  },
  read: (from) => from.decodeInList(() => readFiles(from)),
};

/** The msgpack types of a list of six values and of three. */
const fileType = 0x96;
const authorType = 0x93;
/** The two lists, the headers of three strings and of the body, and four numbers. */
const fixedBytesMax = 2 + 3 * 2 + 5 + 4 * 5;

const isUint32 = (value: number): boolean => value >>> 0 === value;

function writeFiles(to: ReplyWriter, files: readonly NativeFile[]): void {
  to.beginList(files.length);
  for (const file of files) if (!tryWriteFile(to, file)) fileCodec.write(to, file);
}

/** Writes a file that has an author, short ASCII strings and 32-bit numbers, or returns false. */
function tryWriteFile(to: ReplyWriter, file: NativeFile): boolean {
  const { path, body, revision, created, lease, by } = file;
  if (!by || file.etcdCreated !== undefined || !(body instanceof Uint8Array)) return false;
  const seconds = by.time / 1000;
  if (!(isUint32(revision) && isUint32(created) && isUint32(lease) && isUint32(seconds)))
    return false;
  const { length } = body;
  let at = to.reserve(fixedBytesMax + path.length + length + by.name.length + by.address.length);
  const { bytes } = to;
  bytes[at] = fileType;
  at = putAscii(bytes, at + 1, path);
  if (at < 0) return false;
  at = putSized(bytes, at, 0xc4, length);
  bytes.set(body, at);
  at = putUint32(bytes, at + length, revision);
  at = putUint32(bytes, at, created);
  at = putUint32(bytes, at, lease);
  bytes[at] = authorType;
  at = putAscii(bytes, at + 1, by.name);
  if (at < 0) return false;
  at = putAscii(bytes, at, by.address);
  if (at < 0) return false;
  to.advanceTo(putUint32(bytes, at, seconds));
  return true;
}

function putUint32(bytes: Uint8Array, at: number, value: number): number {
  if (value >= 0x80) return putSized(bytes, at, 0xcc, value);
  bytes[at] = value;
  return at + 1;
}

function readFiles(from: Unpacker): NativeFile[] {
  const reader = new FileReader(from.bytes);
  const files: NativeFile[] = [];
  while (from.valuesLeftInList > 0) {
    const file = reader.tryRead(from.offset);
    if (file !== null) from.consumeValue(reader.offset);
    files.push(file ?? fileCodec.read(from));
  }
  return files;
}

/** Decodes the ordinary files of one message. Its methods return -1 for any other number or length. */
class FileReader {
  offset = 0;
  readonly #bytes: Uint8Array;
  readonly #buffer: ArrayBufferLike;
  readonly #byteOffset: number;
  readonly #view: DataView;
  /** The last author, and the position of its encoding without the time. */
  #author = { name: '', address: '', start: 0, length: 0 };

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
    this.#buffer = bytes.buffer;
    this.#byteOffset = bytes.byteOffset;
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  }

  /** Returns the file at `start` and sets `offset` to its end, or returns `null`. */
  tryRead(start: number): NativeFile | null {
    if (this.#bytes[start] !== fileType) return null;
    this.offset = start + 1;
    const pathLength = this.#readTextLength();
    const pathStart = this.offset;
    this.offset += pathLength;
    const bodyLength = this.#readSized(0xc4);
    const bodyStart = this.offset;
    this.offset += bodyLength;
    // If these numbers lie within the message, so do the path and the body.
    const revision = this.#readUint32() as Revision;
    const created = this.#readUint32() as Revision;
    const lease = this.#readUint32() as LeaseId;
    if (pathLength < 0 || bodyLength < 0 || revision < 0 || created < 0 || lease < 0) return null;
    if (!this.#trySkipSameAuthor() && !this.#tryReadAuthor()) return null;
    const seconds = this.#readUint32();
    if (seconds < 0) return null;
    const by = { name: this.#author.name, address: this.#author.address, time: seconds * 1000 };
    const path = decodeUtf8Range(this.#bytes, pathStart, pathLength);
    const body = new Uint8Array(this.#buffer, this.#byteOffset + bodyStart, bodyLength);
    return { path, body, revision, created, lease, by };
  }

  /** Compares four bytes at a time. The last four may overlap the previous ones. */
  #trySkipSameAuthor(): boolean {
    const { offset } = this;
    const { start, length } = this.#author;
    if (length < 4 || offset + length > this.#bytes.length) return false;
    const view = this.#view;
    let difference = view.getInt32(offset + length - 4) ^ view.getInt32(start + length - 4);
    for (let i = 0; i < length - 4; i += 4)
      difference |= view.getInt32(offset + i) ^ view.getInt32(start + i);
    if (difference === 0) this.offset += length;
    return difference === 0;
  }

  #tryReadAuthor(): boolean {
    const start = this.offset++;
    if (this.#bytes[start] !== authorType) return false;
    const name = this.#tryReadText();
    const address = this.#tryReadText();
    if (name === null || address === null) return false;
    this.#author = { name, address, start, length: this.offset - start };
    return true;
  }

  #tryReadText(): string | null {
    const length = this.#readTextLength();
    if (length < 0 || this.offset + length > this.#bytes.length) return null;
    this.offset += length;
    return decodeUtf8Range(this.#bytes, this.offset - length, length);
  }

  #readTextLength(): number {
    const type = this.#bytes[this.offset] ?? 0;
    if (type < 0xa0 || type >= 0xc0) return this.#readSized(0xd9);
    this.offset++;
    return type & 0x1f;
  }

  #readUint32(): number {
    const type = this.#bytes[this.offset];
    if (type === undefined || type >= 0x80) return this.#readSized(0xcc);
    this.offset++;
    return type;
  }

  /** The inverse of `putSized`. */
  #readSized(type: number): number {
    const { offset } = this;
    if (offset + 5 > this.#bytes.length) return -1;
    switch (this.#bytes[offset]) {
      case type:
        this.offset += 2;
        return this.#view.getUint8(offset + 1);
      case type + 1:
        this.offset += 3;
        return this.#view.getUint16(offset + 1);
      case type + 2:
        this.offset += 5;
        return this.#view.getUint32(offset + 1);
      default:
        return -1;
    }
  }
}
