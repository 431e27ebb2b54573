// Reads a run's log from another process, for `doozer run --logs`.
import { setTimeout as sleep } from 'node:timers/promises';
import { limits } from '../../../base/index.ts';
import { isSupervised, readRunView } from '../control.ts';
import type { RunDirectory } from '../run-directory.ts';
import { readUnlogged } from './last-lines.ts';
import { notePrefix } from './line-reader.ts';
import { OutputLog } from './log.ts';

const pollMs = 100;

/**
 * Yields the retained log. With a `follow` signal, then yields new output until the signal aborts or
 * the run has ended.
 */
export async function* readLog(
  runDirectory: RunDirectory,
  follow: AbortSignal | null,
): AsyncGenerator<Uint8Array> {
  const cursor = new LogCursor(new OutputLog(runDirectory.path));
  for (;;) {
    // Check before reading, so that the last lines of a run are not missed.
    const hasSupervisor = isSupervised(runDirectory);
    const isLast = follow === null || (!hasSupervisor && !readRunView(runDirectory)?.program);
    const bytes = cursor.read();
    if (bytes === null) await sleep(pollMs);
    else {
      if (bytes.length > 0) yield bytes;
      if (isLast && !hasSupervisor) yield Buffer.from(readUnlogged(runDirectory).join(''));
      if (isLast) return;
      await sleep(pollMs, null, { signal: follow }).catch(() => null);
    }
    if (follow?.aborted === true) return;
  }
}

/** A position in the log that stays valid when the file is emptied. */
class LogCursor {
  readonly #log: OutputLog;
  /** The offset of the next byte, counted from the first one ever logged. */
  #nextOffset: number | null = null;
  #wasFileTruncated = false;

  constructor(log: OutputLog) {
    this.#log = log;
  }

  /** Returns the bytes since the last call, or `null` if the file is being emptied right now. */
  read(): Buffer | null {
    const start = this.#log.startOffset();
    const from = this.#nextOffset === null ? 0 : Math.max(0, this.#nextOffset - start);
    const current = this.#log.readFrom(from);
    const earlier = this.#readRotatedTail(start);
    if (this.#log.startOffset() !== start) return null;
    if (current === null) {
      // If the offset still has not moved, a user has emptied the file.
      if (this.#wasFileTruncated) this.#nextOffset = start;
      this.#wasFileTruncated = !this.#wasFileTruncated;
      return null;
    }
    this.#wasFileTruncated = false;
    this.#nextOffset = start + from + current.length;
    return Buffer.concat([earlier, current]);
  }

  /** Returns the unread output from before the file was last emptied. */
  #readRotatedTail(start: number): Buffer {
    const unread = this.#nextOffset === null ? Number.POSITIVE_INFINITY : start - this.#nextOffset;
    if (unread <= 0) return Buffer.alloc(0);
    const old = this.#log.readPreviousTail();
    if (unread <= old.length) return old.subarray(-unread);
    const isCut = old.length === limits.runOutputKeptBytes;
    const lines = isCut ? old.subarray(old.indexOf('\n') + 1) : old;
    if (this.#nextOffset === null) return lines;
    const note = `${notePrefix}${unread - lines.length} bytes are missing here, because the log was rotated before they were read\n`;
    return Buffer.concat([Buffer.from(note), lines]);
  }
}
