import { hash } from 'node:crypto';
import { limits } from '../../../base/index.ts';
import { type Fingerprint, toFingerprint } from '../../../core/undo/index.ts';
import type { StoredBody } from '../../../operations/undo/plan.ts';
import type { Spool } from '../../../server/backup/index.ts';
import type { Terminal } from '../../kit/terminal.ts';

const bufferBytes = 1024 * 1024;

/** Holds the bodies of a plan, in a temporary file if they are large. */
export class BodyStore {
  readonly fingerprint = fingerprintBody;
  readonly #spool: Spool;
  #buffer = Buffer.alloc(0);
  #bufferedBytes = 0;

  private constructor(spool: Spool) {
    this.#spool = spool;
  }

  static async open({ env }: Terminal): Promise<BodyStore> {
    const { openTemporaryDisk } = await import('../backup/stored-state.ts');
    const { Spool } = await import('../../../server/backup/index.ts');
    return new BodyStore(
      new Spool({ disk: openTemporaryDisk(env), memoryBytesMax: limits.undoMemoryBytes }),
    );
  }

  async add(body: Uint8Array): Promise<StoredBody> {
    const { length } = body;
    if (this.#bufferedBytes + length > this.#buffer.length) {
      await this.#spool.write(this.#buffer.subarray(0, this.#bufferedBytes));
      this.#buffer = Buffer.alloc(Math.max(bufferBytes, length));
      this.#bufferedBytes = 0;
    }
    const position = this.#spool.sizeBytes + this.#bufferedBytes;
    this.#buffer.set(body, this.#bufferedBytes);
    this.#bufferedBytes += length;
    return { position, length };
  }

  async read({ length, position }: StoredBody): Promise<Uint8Array> {
    const offset = position - this.#spool.sizeBytes;
    return offset < 0
      ? this.#spool.read(position, length)
      : this.#buffer.subarray(offset, offset + length);
  }

  close(): Promise<void> {
    return this.#spool.close();
  }
}

export const fingerprintBody = (body: Uint8Array): Fingerprint =>
  toFingerprint(body, (long) => hash('sha256', long, 'binary'));
