import { closeSync, constants, openSync, write } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { ClusterError, getErrorCode, limits } from '../../../base/index.ts';
import type { Logger } from '../../../io/interfaces/index.ts';

/** One finished request. docs/reference/gateway.md describes the fields. */
export type AccessEntry = Readonly<Record<string, string | number | boolean | null>>;

const writeAsync = promisify(write);
/** Lines are collected for this long, and a full pipe is tried again after it. */
const flushMs = 50;
const standardOutput = '-';

/** Writes one JSON line per request. A slow or failing output loses lines, and never delays a request. */
export class AccessLog {
  /** The number of lines that were dropped. */
  droppedLineCount = 0;
  readonly #path: string;
  readonly #logger: Logger;
  #fd: number;
  #pendingLines: string[] = [];
  /** Includes the batch that is being written. */
  #pendingBytes = 0;
  #flushing: Promise<void> | null = null;
  #shouldReopen = false;
  #isDroppingLines = false;
  #isLinePartial = false;
  #isClosed = false;

  /** @param path  a file, or `-` for standard output. @throws ERR_BAD_ARGUMENT */
  constructor(path: string, logger: Logger) {
    this.#path = path;
    this.#logger = logger;
    // Creating `process.stdout` makes a pipe non-blocking.
    this.#fd = path === standardOutput ? process.stdout.fd : openLog(path);
  }

  add(entry: AccessEntry): void {
    // JSON escapes only the first 32 control characters, and terminals interpret others too.
    const json = JSON.stringify(entry).replace(/[^ -~]/g, escapeCharacter);
    if (this.#pendingBytes + json.length >= limits.proxyAccessLogBytesMax) {
      return this.#recordDroppedLines(1, 'the output is too slow');
    }
    this.#pendingLines.push(`${json}\n`);
    this.#pendingBytes += json.length + 1;
    this.#flushing ??= this.#flush();
  }

  /** Opens the file again before the next write, for log rotation. */
  reopen(): void {
    this.#shouldReopen = this.#path !== standardOutput;
    this.#flushing ??= this.#flush();
  }

  /** Writes the remaining lines, unless the output is full. */
  async close(): Promise<void> {
    const timer = setTimeout(() => {
      this.#isClosed = true;
    }, limits.closeGraceMs);
    await this.#flushing;
    clearTimeout(timer);
    this.#isClosed = true;
    if (this.#path !== standardOutput) closeSync(this.#fd);
  }

  async #flush(): Promise<void> {
    do {
      await sleep(flushMs);
      if (this.#shouldReopen) this.#reopenNow();
      const lostBefore = this.droppedLineCount;
      const batch = Buffer.from(this.#pendingLines.splice(0).join(''), 'latin1');
      await this.#write(batch);
      this.#pendingBytes -= batch.length;
      if (this.#isDroppingLines && batch.length > 0 && this.droppedLineCount === lostBefore) {
        this.#isDroppingLines = false;
        this.#logger.info({ lost: this.droppedLineCount }, 'the access log is being written again');
      }
    } while (this.#pendingLines.length > 0 || this.#shouldReopen);
    this.#flushing = null;
  }

  async #write(batch: Buffer): Promise<void> {
    let at = 0;
    while (at < batch.length) {
      try {
        if (this.#isClosed) throw new Error('the gateway is stopping');
        if (at === 0 && this.#isLinePartial) await writeAsync(this.#fd, '\n');
        at += (await writeAsync(this.#fd, batch.subarray(at))).bytesWritten;
        this.#isLinePartial = batch[at - 1] !== 0x0a;
      } catch (error) {
        if (getErrorCode(error) !== 'EAGAIN') {
          return this.#recordDroppedLines(
            batch.toString('latin1', at).split('\n').length - 1,
            String(error),
          );
        }
        await sleep(flushMs);
      }
    }
  }

  #reopenNow(): void {
    this.#shouldReopen = false;
    try {
      const before = this.#fd;
      this.#fd = openLog(this.#path);
      closeSync(before);
    } catch (error) {
      this.#logger.error({ reason: String(error) }, 'failed to reopen the access log');
    }
  }

  #recordDroppedLines(lines: number, reason: string): void {
    this.droppedLineCount += lines;
    if (!this.#isDroppingLines) this.#logger.error({ reason }, 'dropping lines of the access log');
    this.#isDroppingLines = true;
  }
}

const escapeCharacter = (character: string): string =>
  `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;

function openLog(path: string): number {
  const { O_APPEND, O_CREAT, O_NONBLOCK, O_WRONLY } = constants;
  try {
    return openSync(path, O_WRONLY | O_APPEND | O_CREAT | O_NONBLOCK, 0o600);
  } catch (error) {
    const message = `Cannot open the access log ${JSON.stringify(path)} (${getErrorCode(error)}); give a writable file, or - for standard output`;
    throw new ClusterError('ERR_BAD_ARGUMENT', message, { cause: error });
  }
}
