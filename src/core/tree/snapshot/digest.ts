import { limits, readUint32LE, writeLatin1 } from '../../../base/index.ts';
import type { Path, PathBytes } from '../../paths/index.ts';
import { hashAuthor } from '../authors.ts';
import type { FileRecord } from '../storage/file-record.ts';
import type { Digest, File } from '../types.ts';

export const zeroDigest: Digest = { a: 0, b: 0, c: 0, d: 0 };

export const addDigests = (x: Digest, y: Digest): Digest => ({
  a: (x.a + y.a) | 0,
  b: (x.b + y.b) | 0,
  c: (x.c + y.c) | 0,
  d: (x.d + y.d) | 0,
});

export const sameDigest = (x: Digest, y: Digest): boolean =>
  x.a === y.a && x.b === y.b && x.c === y.c && x.d === y.d;

const hex = (lane: number): string => (lane >>> 0).toString(16).padStart(8, '0');

/** Formats a digest as 32 hexadecimal digits. */
export const digestHex = ({ a, b, c, d }: Digest): string => hex(a) + hex(b) + hex(c) + hex(d);

/**
 * A mutable sum of digests, used while a change is applied. It serves as a `Digest` once it is no
 * longer modified.
 */
export class DigestSum implements Digest {
  a: number;
  b: number;
  c: number;
  d: number;

  constructor(start: Digest) {
    this.a = start.a;
    this.b = start.b;
    this.c = start.c;
    this.d = start.d;
  }

  addFile(path: Path, file: File): void {
    this.addDigest(mixFile(path, file));
  }

  subtractFile(path: Path, file: File): void {
    this.subtractDigest(file.digest ?? mixFile(path, file));
  }

  addDigest(digest: Digest): void {
    this.a = (this.a + digest.a) | 0;
    this.b = (this.b + digest.b) | 0;
    this.c = (this.c + digest.c) | 0;
    this.d = (this.d + digest.d) | 0;
  }

  subtractDigest(digest: Digest): void {
    this.a = (this.a - digest.a) | 0;
    this.b = (this.b - digest.b) | 0;
    this.c = (this.c - digest.c) | 0;
    this.d = (this.d - digest.d) | 0;
  }

  get sum(): Digest {
    return copyDigest(this);
  }
}

/**
 * Returns the digest of a file at `path`. The result is a shared object that the next call
 * overwrites.
 */
export const mixFile = (path: Path, file: Omit<File, 'digest'>): Digest =>
  mixFileFields(path, file.body, file);

/** Like `mixFile`, but takes the body separately. */
export function mixFileFields(path: Path, body: Uint8Array, file: FileRecord): Digest {
  mixer.reset();
  mixer.mixAscii(path);
  mixer.mixByteRange(body);
  return finishFileDigest(body.length, file);
}

/**
 * Like `mixFile`, for an encoded file whose body runs from `bodyAt` to `end` in the same buffer as
 * its path.
 */
export function mixEncodedFile(
  { bytes, offset, length }: PathBytes,
  bodyAt: number,
  end: number,
  file: FileRecord,
): Digest {
  mixer.reset();
  mixer.mixByteRange(bytes, offset, offset + length);
  mixer.mixByteRange(bytes, bodyAt, end);
  return finishFileDigest(end - bodyAt, file);
}

function finishFileDigest(
  length: number,
  { created, changed, lease, by, wallSeconds }: FileRecord,
): Digest {
  mixer.mixBlock(length, created | 0, changed | 0, lease | 0);
  mixer.mixBlock(0, highBits(created), highBits(changed), highBits(lease));
  if (by !== null) mixer.mixBlock(wallSeconds | 0, highBits(wallSeconds), hashAuthor(by), 0);
  mixer.finish();
  return mixer;
}

export function computeBytesDigest(bytes: Uint8Array): Digest {
  return copyDigest(mixBytes(bytes, bytes.length));
}

/**
 * Returns the digest of `length` bytes from `from` on. The result is a shared object that the next
 * call overwrites.
 */
export function mixBytes(bytes: Uint8Array, length: number, from = 0): Digest {
  mixer.reset();
  mixer.mixByteRange(bytes, from, from + length);
  mixer.mixBlock(length, 0, 0, 0);
  mixer.finish();
  return mixer;
}

export const copyDigest = ({ a, b, c, d }: Digest): Digest => ({ a, b, c, d });

/** Returns the bits of a safe integer above the low 32. */
const highBits = (n: number): number => Math.floor(n / 2 ** 32);

/** For fewer bytes, creating a `DataView` costs more than it saves. */
const viewBytesMin = 512;

const pathScratch = new Uint8Array(limits.pathBytesMax);

const rotate = (x: number, by: number): number => (x << by) | (x >>> (32 - by));

function avalanche(lane: number): number {
  let x = Math.imul(lane ^ (lane >>> 16), 0x85ebca6b);
  x = Math.imul(x ^ (x >>> 13), 0xc2b2ae35);
  return x ^ (x >>> 16);
}

/**
 * Mixes 16 bytes at a time into four lanes, with the rounds and constants of MurmurHash3 x86_128
 * (Austin Appleby, public domain). Input is zero-padded to a whole block, so callers that mix bytes
 * must also mix their length. The hash detects accidental corruption and is not cryptographic.
 */
class DigestMixer {
  a = 0;
  b = 0;
  c = 0;
  d = 0;

  reset(): void {
    this.a = 0;
    this.b = 0;
    this.c = 0;
    this.d = 0;
  }

  /** Mixes one byte per character, which is sufficient for paths. */
  mixAscii(text: string): void {
    const { length } = text;
    const bytes = length <= pathScratch.length ? pathScratch : new Uint8Array(length);
    writeLatin1(text, bytes, 0);
    this.mixByteRange(bytes, 0, length);
  }

  /** Copies the lanes into locals to avoid loading and storing fields in every round. */
  mixByteRange(bytes: Uint8Array, from = 0, to = bytes.length): void {
    let i = to - from < viewBytesMin ? from : this.#mixWholeBlocks(bytes, from, to);
    let { a, b, c, d } = this;
    for (; i + 16 <= to; i += 16) {
      a ^= Math.imul(rotate(Math.imul(readUint32LE(bytes, i), 0x239b961b), 15), 0xab0e9789);
      a = (Math.imul((rotate(a, 19) + b) | 0, 5) + 0x561ccd1b) | 0;
      b ^= Math.imul(rotate(Math.imul(readUint32LE(bytes, i + 4), 0xab0e9789), 16), 0x38b34ae5);
      b = (Math.imul((rotate(b, 17) + c) | 0, 5) + 0x0bcaa747) | 0;
      c ^= Math.imul(rotate(Math.imul(readUint32LE(bytes, i + 8), 0x38b34ae5), 17), 0xa1e38b93);
      c = (Math.imul((rotate(c, 15) + d) | 0, 5) + 0x96cd1c35) | 0;
      d ^= Math.imul(rotate(Math.imul(readUint32LE(bytes, i + 12), 0xa1e38b93), 18), 0x239b961b);
      d = (Math.imul((rotate(d, 13) + a) | 0, 5) + 0x32ac3b17) | 0;
    }
    this.a = a;
    this.b = b;
    this.c = c;
    this.d = d;
    let [k1, k2, k3, k4] = [0, 0, 0, 0];
    for (let n = 0; i < to; i++, n++) {
      const byte = (bytes[i] ?? 0) << ((n & 3) << 3);
      if (n < 4) k1 |= byte;
      else if (n < 8) k2 |= byte;
      else if (n < 12) k3 |= byte;
      else k4 |= byte;
    }
    this.mixBlock(k1, k2, k3, k4);
  }

  /** Mixes all whole blocks like `bytes`, but loads a word at a time. Returns where they end. */
  #mixWholeBlocks(bytes: Uint8Array, from: number, to: number): number {
    const length = (to - from) & ~15;
    const view = new DataView(bytes.buffer, bytes.byteOffset + from, length);
    let { a, b, c, d } = this;
    for (let i = 0; i < length; i += 16) {
      a ^= Math.imul(rotate(Math.imul(view.getInt32(i, true), 0x239b961b), 15), 0xab0e9789);
      a = (Math.imul((rotate(a, 19) + b) | 0, 5) + 0x561ccd1b) | 0;
      b ^= Math.imul(rotate(Math.imul(view.getInt32(i + 4, true), 0xab0e9789), 16), 0x38b34ae5);
      b = (Math.imul((rotate(b, 17) + c) | 0, 5) + 0x0bcaa747) | 0;
      c ^= Math.imul(rotate(Math.imul(view.getInt32(i + 8, true), 0x38b34ae5), 17), 0xa1e38b93);
      c = (Math.imul((rotate(c, 15) + d) | 0, 5) + 0x96cd1c35) | 0;
      d ^= Math.imul(rotate(Math.imul(view.getInt32(i + 12, true), 0xa1e38b93), 18), 0x239b961b);
      d = (Math.imul((rotate(d, 13) + a) | 0, 5) + 0x32ac3b17) | 0;
    }
    this.a = a;
    this.b = b;
    this.c = c;
    this.d = d;
    return from + length;
  }

  finish(): void {
    this.#crossAddLanes();
    this.a = avalanche(this.a);
    this.b = avalanche(this.b);
    this.c = avalanche(this.c);
    this.d = avalanche(this.d);
    this.#crossAddLanes();
  }

  #crossAddLanes(): void {
    this.a = (this.a + this.b + this.c + this.d) | 0;
    this.b = (this.b + this.a) | 0;
    this.c = (this.c + this.a) | 0;
    this.d = (this.d + this.a) | 0;
  }

  mixBlock(k1: number, k2: number, k3: number, k4: number): void {
    const a = this.a ^ Math.imul(rotate(Math.imul(k1, 0x239b961b), 15), 0xab0e9789);
    this.a = (Math.imul((rotate(a, 19) + this.b) | 0, 5) + 0x561ccd1b) | 0;
    const b = this.b ^ Math.imul(rotate(Math.imul(k2, 0xab0e9789), 16), 0x38b34ae5);
    this.b = (Math.imul((rotate(b, 17) + this.c) | 0, 5) + 0x0bcaa747) | 0;
    const c = this.c ^ Math.imul(rotate(Math.imul(k3, 0x38b34ae5), 17), 0xa1e38b93);
    this.c = (Math.imul((rotate(c, 15) + this.d) | 0, 5) + 0x96cd1c35) | 0;
    const d = this.d ^ Math.imul(rotate(Math.imul(k4, 0xa1e38b93), 18), 0x239b961b);
    this.d = (Math.imul((rotate(d, 13) + this.a) | 0, 5) + 0x32ac3b17) | 0;
  }
}

/** Shared instance: callers consume each result before the next use. */
const mixer = new DigestMixer();
