import { limits } from './limits.ts';

/**
 * Detects progress in a message that arrives slowly, based on the chunks read from its connection.
 *
 * No progress is reported for a message that arrives within `limits.progressEveryMs`. For a slower
 * message, progress is reported at most that often, and only after each `limits.progressBytesMin`
 * bytes, so a connection that sends almost nothing does not count as active.
 */
export class TransferMeter {
  readonly #now: () => number;
  #pendingBytes = 0;
  #unreportedBytes = 0;
  #reportedAtMs = 0;
  /** The previous message was slow. The next one probably is too, and is reported without delay. */
  #wasLastMessageSlow = false;

  constructor(now: () => number) {
    this.#now = now;
  }

  /** Bytes of the incomplete message, except those in the chunk that ended the previous message. */
  get pendingBytes(): number {
    return this.#pendingBytes;
  }

  /** Records a chunk. Returns true if progress should be reported now. */
  recordChunk(bytes: number, endsMessage: boolean): boolean {
    const isFirst = this.#pendingBytes === 0;
    this.#pendingBytes = endsMessage ? 0 : this.#pendingBytes + bytes;
    if (isFirst && this.#pendingBytes === 0) return false;
    const nowMs = this.#now();
    if (isFirst) {
      if (!this.#wasLastMessageSlow) this.#startReportInterval(nowMs);
      this.#wasLastMessageSlow = false;
    }
    this.#unreportedBytes += bytes;
    if (this.#unreportedBytes < limits.progressBytesMin) return false;
    if (nowMs - this.#reportedAtMs < limits.progressEveryMs) return false;
    this.#startReportInterval(nowMs);
    this.#wasLastMessageSlow = true;
    return true;
  }

  #startReportInterval(nowMs: number): void {
    this.#reportedAtMs = nowMs;
    this.#unreportedBytes = 0;
  }
}

/** Which way a slow message travels, seen from this end of the connection. */
export type Direction = 'inbound' | 'outbound';

/** How long `bytes` take on the slowest supported link. */
export const slowTransferMs = (bytes: number): number =>
  (1000 * bytes) / limits.slowLinkBytesPerSecond;
