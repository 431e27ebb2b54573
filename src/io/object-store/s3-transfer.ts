// Transfers of request and response bodies over links that are slow or break.
import { concatBytes, limits } from '../../base/index.ts';
import type { HttpHeaders, HttpResponse } from './http.ts';

export const uploadChunkBytes = 65_536;

/** Aborts one attempt of a request once it has made no progress for `idleTimeoutMs`. */
export class ProgressWatchdog {
  readonly #abort = new AbortController();
  readonly #idleTimeoutMs: number;
  #startedAtMs = 0;
  #lastProgressAtMs = 0;
  #timer: NodeJS.Timeout | undefined;
  #isStopped = false;

  constructor(idleTimeoutMs: number) {
    this.#idleTimeoutMs = idleTimeoutMs;
  }

  start(): void {
    this.#startedAtMs = performance.now();
    this.recordProgress();
  }

  get signal(): AbortSignal {
    return this.#abort.signal;
  }

  /** The time from the start of the attempt to its latest progress. */
  get startToLastProgressMs(): number {
    return this.#lastProgressAtMs - this.#startedAtMs;
  }

  /** Restarts the timeout. `bufferedBytes` may still be draining from socket buffers, which cannot be observed. */
  recordProgress(bufferedBytes = 0): void {
    if (this.#isStopped) return;
    this.#lastProgressAtMs = performance.now();
    const waitMs = this.#idleTimeoutMs + Math.floor(bufferedBytes / limits.storeBytesPerMs);
    clearTimeout(this.#timer);
    this.#timer = setTimeout(
      () => this.#abort.abort(new Error(`no progress for ${waitMs} ms`)),
      waitMs,
    );
  }

  stop(): void {
    this.#isStopped = true;
    clearTimeout(this.#timer);
  }
}

/** Returns `body` in chunks, and reports each chunk that the socket accepts. */
export function* uploadChunks(body: Uint8Array, watchdog: ProgressWatchdog): Generator<Uint8Array> {
  for (let sent = 0; sent < body.length; sent += uploadChunkBytes) {
    const chunk = body.subarray(sent, sent + uploadChunkBytes);
    watchdog.recordProgress(Math.min(sent + chunk.length, limits.storeBufferedBytesMax));
    yield chunk;
  }
}

/** The status and headers of the response that started a download, and the byte range of its body. */
type DownloadHead = {
  readonly status: number;
  readonly headers: HttpHeaders;
  readonly range: { readonly firstByte: number; readonly lastByte: number } | null;
};

/**
 * Accumulates an object's bytes across the attempts of one request, so that a retry resumes where
 * the last attempt was interrupted.
 */
export class Download {
  #head: DownloadHead | null = null;
  #chunks: Uint8Array[] = [];
  #receivedBytes = 0;
  #peakReceivedBytes = 0;

  /**
   * The most bytes received so far. It grows only if an attempt got further than all earlier ones.
   */
  get peakReceivedBytes(): number {
    return this.#peakReceivedBytes;
  }

  /** The `Range` header for the next attempt, or `null` to start from the beginning. */
  get resumeRange(): string | null {
    const range = this.#head?.range;
    if (
      !range ||
      this.#receivedBytes === 0 ||
      range.firstByte + this.#receivedBytes > range.lastByte
    )
      return null;
    return `bytes=${range.firstByte + this.#receivedBytes}-${range.lastByte}`;
  }

  /**
   * Reads the body of a successful response, or of a 416 response to `resumeRange`.
   *
   * @throws if the body breaks off, or the object was replaced since the last attempt
   */
  async read(response: HttpResponse, watchdog: ProgressWatchdog) {
    const head = this.#resumeOrRestart(response);
    for await (const chunk of response.body) {
      this.#chunks.push(chunk);
      this.#receivedBytes += chunk.length;
      if (head.range !== null)
        this.#peakReceivedBytes = Math.max(this.#peakReceivedBytes, this.#receivedBytes);
      watchdog.recordProgress();
    }
    // A server may send less of a range than was requested.
    if (this.resumeRange !== null) throw new Error('the response is incomplete');
    return { status: head.status, headers: head.headers, body: concatBytes(this.#chunks) };
  }

  #resumeOrRestart(response: HttpResponse): DownloadHead {
    const { status, headers } = response;
    const range = parseRange(response);
    const before = this.#head;
    // Status 200: the server ignored the range and sends the whole object.
    const isResumed = before !== null && this.resumeRange !== null && status !== 200;
    const isNextPart =
      isResumed &&
      headers['etag'] === before.headers['etag'] &&
      range?.firstByte === (before.range?.firstByte ?? 0) + this.#receivedBytes;
    if (isNextPart) return before;
    this.#chunks = [];
    this.#receivedBytes = 0;
    if (isResumed) {
      response.body.destroy();
      throw new Error('the object changed during the download');
    }
    this.#head = { status, headers, range };
    return this.#head;
  }
}

function parseRange({ status, headers }: HttpResponse): DownloadHead['range'] {
  if (status === 200) {
    const length = Number(headers['content-length']);
    return length > 0 ? { firstByte: 0, lastByte: length - 1 } : null;
  }
  const [, first, last] = /^bytes (\d+)-(\d+)\//.exec(headers['content-range'] ?? '') ?? [];
  return first === undefined ? null : { firstByte: Number(first), lastByte: Number(last) };
}
