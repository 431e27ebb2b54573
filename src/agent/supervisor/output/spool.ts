import {
  closeSync,
  fstatSync,
  openSync,
  readdirSync,
  readSync,
  renameSync,
  rmSync,
  statSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { limits } from '../../../base/index.ts';
import { relayBytesMax } from './relay.ts';

export const streams = ['stdout', 'stderr'] as const;
export type Stream = (typeof streams)[number];

type Segment = {
  readonly fd: number;
  readonly inode: bigint;
  path: string;
  /** The stream offset of its first byte. */
  start: number;
  size: number;
  /** Its size when it was rotated; null for the file that new writers open. */
  rotatedAt: number | null;
};

/**
 * One output stream on disk, addressed by byte offset. The relay appends to the file `stdout` (or
 * `stderr`). Rotation renames that file to `stdout.OFFSET`, where it keeps growing until the relay
 * creates the next one. Only complete files are deleted, so rotation cannot lose a write.
 */
export class Spool {
  readonly path: string;
  readonly #segments: Segment[] = [];

  constructor(directory: string, stream: Stream) {
    this.path = join(directory, stream);
    const starts = readdirSync(directory)
      .filter((name) => new RegExp(`^${stream}\\.\\d+$`).test(name))
      .map((name) => Number(name.slice(stream.length + 1)));
    for (const start of starts.sort((a, b) => a - b)) this.#open(start, true);
    this.refresh();
  }

  get start(): number {
    return this.#segments[0]?.start ?? 0;
  }

  get end(): number {
    const last = this.#segments.at(-1);
    return last === undefined ? 0 : last.start + last.size;
  }

  /** Picks up what was appended since the last call. Returns true if there is a new file. */
  refresh(): boolean {
    // Stat the current file first: once it exists, the size of the rotated file before it is final.
    const current = statSync(this.path, { bigint: true, throwIfNoEntry: false });
    const last = this.#segments.at(-1);
    if (last !== undefined) {
      const { size } = fstatSync(last.fd);
      // A program that writes to the file directly truncates it when it opens /dev/stderr.
      if (size < last.size) last.start += last.size;
      last.size = size;
    }
    return current !== undefined && current.ino !== last?.inode && this.#open(this.end, false);
  }

  /** Reads the bytes from offset `from` up to `to`. */
  read(from: number, to: number): Buffer {
    const chunks = this.#segments.flatMap(({ fd, size, start }) => {
      const at = Math.max(from, start);
      const length = Math.min(to, start + size) - at;
      if (length <= 0) return [];
      const bytes = Buffer.allocUnsafe(length);
      return [bytes.subarray(0, readSync(fd, bytes, 0, length, at - start))];
    });
    return Buffer.concat(chunks);
  }

  /** Returns the first offset at or after `offset` that is still stored, or the end. */
  firstStored(offset: number): number {
    const segment = this.#segments.find(({ size, start }) => size > 0 && offset < start + size);
    return segment === undefined ? this.end : Math.max(offset, segment.start);
  }

  /** Rotates the current file if it is large, and deletes the files that end before `offset`. */
  trim(offset: number): void {
    try {
      this.#rotate(offset);
      for (;;) {
        const [first, next] = this.#segments;
        if (first === undefined || next === undefined || next.start > offset) return;
        if (first.size === 0 && next.rotatedAt === null) return;
        // An empty file records the offset of the current one for the next supervisor.
        if (next.rotatedAt === null) writeFileSync(this.#pathAt(next.start), '', { mode: 0o600 });
        if (first.rotatedAt !== null && first.start !== next.start)
          rmSync(first.path, { force: true });
        closeSync(first.fd);
        this.#segments.shift();
      }
    } catch {
      // The disk is full or the directory was removed. The next call retries.
    }
  }

  close(): void {
    for (const { fd } of this.#segments.splice(0)) closeSync(fd);
  }

  #rotate(offset: number): void {
    const last = this.#segments.at(-1);
    if (last === undefined) return;
    if (last.rotatedAt === null) {
      if (last.size <= limits.runOutputBytesMax) return;
      this.#rename(last);
      last.rotatedAt = last.size;
      // The rename has overwritten the empty placeholder file that recorded this offset.
      const marker = this.#segments.at(-2);
      if (marker?.start === last.start) closeSync(this.#segments.splice(-2, 1)[0]?.fd ?? -1);
    } else if (last.size - last.rotatedAt > relayBytesMax + limits.runOutputBytesMax) {
      // The output relay process would have reopened the path by now, so the program itself must be
      // holding this file open.
      if (offset < this.end && last.size < limits.runBacklogBytesMax) return;
      const end = last.start + fstatSync(last.fd).size;
      truncateSync(last.path);
      Object.assign(last, { start: end, size: 0, rotatedAt: 0 });
      this.#rename(last);
    }
  }

  #rename(segment: Segment): void {
    const path = this.#pathAt(segment.start);
    renameSync(segment.path, path);
    segment.path = path;
  }

  #open(start: number, isRotated: boolean): boolean {
    try {
      const path = isRotated ? this.#pathAt(start) : this.path;
      const fd = openSync(path, 'r');
      const stat = fstatSync(fd, { bigint: true });
      const size = Number(stat.size);
      this.#segments.push({
        fd,
        inode: stat.ino,
        path,
        start,
        size,
        rotatedAt: isRotated ? size : null,
      });
      return true;
    } catch {
      // Another process has rotated or deleted it.
      return false;
    }
  }

  #pathAt(start: number): string {
    return `${this.path}.${start}`;
  }
}
