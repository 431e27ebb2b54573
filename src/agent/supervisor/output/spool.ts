import { closeSync, fstatSync, openSync, readdirSync, statSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import { limits } from '../../../base/index.ts';
import { readFully } from '../../../io/directories/index.ts';
import { StateWriter } from '../state-writer.ts';
import { relayBytesMax } from './relay.ts';

export const streams = ['stdout', 'stderr'] as const;
export type Stream = (typeof streams)[number];

type Segment = {
  readonly fd: number;
  readonly inode: bigint;
  path: string;
  /** The stream offset of its first byte. */
  startOffset: number;
  size: number;
  /** Its size when it was rotated; null for the file that new writers open. */
  sizeAtRotation: number | null;
};

/**
 * One output stream on disk, addressed by byte offset. The relay appends to the file `stdout` (or
 * `stderr`). Rotation renames that file to `stdout.OFFSET`, where it keeps growing until the relay
 * creates the next one. Only complete files are deleted, so rotation cannot lose a write.
 */
export class Spool {
  readonly path: string;
  readonly #writer: StateWriter;
  readonly #segments: Segment[] = [];

  constructor(directory: string, stream: Stream, writer = new StateWriter()) {
    this.#writer = writer;
    this.path = join(directory, stream);
    const starts = readdirSync(directory)
      .filter((name) => new RegExp(`^${stream}\\.\\d+$`).test(name))
      .map((name) => Number(name.slice(stream.length + 1)));
    for (const start of starts.sort((a, b) => a - b)) this.#open(start, true);
    this.refresh();
  }

  get startOffset(): number {
    return this.#segments[0]?.startOffset ?? 0;
  }

  get endOffset(): number {
    const last = this.#segments.at(-1);
    return last === undefined ? 0 : last.startOffset + last.size;
  }

  /** Picks up what was appended since the last call. Returns true if there is a new file. */
  refresh(): boolean {
    // Stat the current file first: once it exists, the size of the rotated file before it is final.
    const current = statSync(this.path, { bigint: true, throwIfNoEntry: false });
    const last = this.#segments.at(-1);
    if (last !== undefined) {
      const { size } = fstatSync(last.fd);
      // A program that writes to the file directly truncates it when it opens /dev/stderr.
      if (size < last.size) last.startOffset += last.size;
      last.size = size;
    }
    return (
      current !== undefined && current.ino !== last?.inode && this.#open(this.endOffset, false)
    );
  }

  /** Reads the bytes from offset `from` up to `to`. */
  read(from: number, to: number): Buffer {
    const chunks = this.#segments.flatMap(({ fd, size, startOffset }) => {
      const at = Math.max(from, startOffset);
      const length = Math.min(to, startOffset + size) - at;
      if (length <= 0) return [];
      return [readFully(fd, Buffer.allocUnsafe(length), at - startOffset)];
    });
    return Buffer.concat(chunks);
  }

  /** Returns the first offset at or after `offset` that is still stored, or the end. */
  firstStoredOffset(offset: number): number {
    const segment = this.#segments.find(
      ({ size, startOffset }) => size > 0 && offset < startOffset + size,
    );
    return segment === undefined ? this.endOffset : Math.max(offset, segment.startOffset);
  }

  /** Rotates the current file if it is large, and deletes the files that end before `offset`. */
  rotateAndTrim(offset: number): void {
    try {
      this.#rotate(offset);
      for (;;) {
        const [first, next] = this.#segments;
        if (first === undefined || next === undefined || next.startOffset > offset) return;
        if (first.size === 0 && next.sizeAtRotation === null) return;
        // An empty file records the offset of the current one for the next supervisor.
        if (next.sizeAtRotation === null)
          this.#writer.call('writeFileSync', this.#pathAt(next.startOffset), '', { mode: 0o600 });
        // Close it first, because closing a deleted file is a write.
        closeSync(first.fd);
        this.#segments.shift();
        if (first.sizeAtRotation !== null && first.startOffset !== next.startOffset)
          this.#writer.call('rmSync', first.path, { force: true });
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
    if (last.sizeAtRotation === null) {
      if (last.size <= limits.runOutputBytesMax) return;
      this.#renameToStartOffset(last);
      last.sizeAtRotation = last.size;
      // The rename has overwritten the empty placeholder file that recorded this offset.
      const marker = this.#segments.at(-2);
      if (marker?.startOffset === last.startOffset)
        closeSync(this.#segments.splice(-2, 1)[0]?.fd ?? -1);
    } else if (last.size - last.sizeAtRotation > relayBytesMax + limits.runOutputBytesMax) {
      // The output relay process would have reopened the path by now, so the program itself must be
      // holding this file open.
      if (offset < this.endOffset && last.size < limits.runBacklogBytesMax) return;
      const end = last.startOffset + fstatSync(last.fd).size;
      truncateSync(last.path);
      Object.assign(last, { startOffset: end, size: 0, sizeAtRotation: 0 });
      this.#renameToStartOffset(last);
    }
  }

  #renameToStartOffset(segment: Segment): void {
    const path = this.#pathAt(segment.startOffset);
    this.#writer.call('renameSync', segment.path, path);
    segment.path = path;
  }

  #open(startOffset: number, isRotated: boolean): boolean {
    try {
      const path = isRotated ? this.#pathAt(startOffset) : this.path;
      const fd = openSync(path, 'r');
      const stat = fstatSync(fd, { bigint: true });
      const size = Number(stat.size);
      this.#segments.push({
        fd,
        inode: stat.ino,
        path,
        startOffset,
        size,
        sizeAtRotation: isRotated ? size : null,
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
