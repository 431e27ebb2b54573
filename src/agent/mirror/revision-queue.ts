import { closeSync } from 'node:fs';
import { deserialize, serialize } from 'node:v8';
import { limits } from '../../base/index.ts';
import { readFully, writeFully } from '../../io/directories/index.ts';
import type { KeyValue } from '../../protocol/etcd/index.ts';
import { openTemporaryFile } from './temporary-file.ts';

/** The events of one revision. A deleted key has version 0. */
export type Revision = { readonly number: number; readonly keys: KeyValue[]; bytes: number };

type Segment = { readonly offset: number; readonly length: number };

/**
 * The revisions that the mirror has yet to apply. All but the latest wait in a temporary file, because
 * etcd may compact them long before a load or a backlog ends.
 */
export class RevisionQueue {
  readonly #segmentBytes: number;
  readonly #fileBytesMax: number;
  #latest: Revision[] = [];
  #latestBytes = 0;
  readonly #segments: Segment[] = [];
  #descriptor: number | null = null;

  constructor(segmentBytes = 4 * 1024 * 1024, fileBytesMax = limits.etcdMirrorQueueBytesMax) {
    this.#segmentBytes = segmentBytes;
    this.#fileBytesMax = fileBytesMax;
  }

  get isEmpty(): boolean {
    return this.#latest.length + this.#segments.length === 0;
  }

  /** The file has no room, so the producer must wait for `take`. */
  get isFull(): boolean {
    return this.#latestBytes > this.#segmentBytes;
  }

  push(revision: Revision): void {
    const wasFull = this.isFull;
    this.#latest.push(revision);
    this.#latestBytes += revision.bytes;
    if (this.isFull && !wasFull) this.#spill();
  }

  /** Removes and returns the oldest revisions. */
  take(): Revision[] {
    const segment = this.#segments.shift();
    if (segment === undefined || this.#descriptor === null) return this.#takeLatest();
    const bytes = readFully(this.#descriptor, Buffer.allocUnsafe(segment.length), segment.offset);
    if (bytes.length < segment.length) {
      throw new Error(
        `the mirror's temporary file returned ${bytes.length} of ${segment.length} bytes; check the disk of TMPDIR`,
      );
    }
    if (this.#segments.length === 0) this.close();
    return deserialize(bytes) as Revision[];
  }

  /** Frees the file. */
  close(): void {
    if (this.#descriptor !== null) closeSync(this.#descriptor);
    this.#descriptor = null;
    this.#segments.length = 0;
  }

  #takeLatest(): Revision[] {
    const taken = this.#latest;
    [this.#latest, this.#latestBytes] = [[], 0];
    return taken;
  }

  #spill(): void {
    const last = this.#segments.at(-1);
    const offset = last === undefined ? 0 : last.offset + last.length;
    const bytes = serialize(this.#latest);
    if (offset + bytes.length > this.#fileBytesMax) return;
    try {
      this.#descriptor ??= openTemporaryFile();
      writeFully(this.#descriptor, bytes, offset);
    } catch {
      // Without room on the disk, the revisions wait in etcd's history.
      return;
    }
    this.#segments.push({ offset, length: bytes.length });
    this.#takeLatest();
  }
}
