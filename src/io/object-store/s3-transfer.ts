// Transfers of request and response bodies over links that are slow or break.
import { concatBytes, limits } from '../../base/index.ts';

const uploadChunkBytes = 65_536;

/** Aborts one attempt of a request once it has made no progress for `idleMs`. */
export class ProgressWatchdog {
  readonly #abort = new AbortController();
  readonly #idleMs: number;
  #startMs = 0;
  #progressMs = 0;
  #timer: NodeJS.Timeout | undefined;
  #isStopped = false;

  constructor(idleMs: number) {
    this.#idleMs = idleMs;
  }

  start(): void {
    this.#startMs = performance.now();
    this.progressed();
  }

  get signal(): AbortSignal {
    return this.#abort.signal;
  }

  /** The time from the start of the attempt to its latest progress. */
  get activeMs(): number {
    return this.#progressMs - this.#startMs;
  }

  /** Restarts the timeout. `bufferedBytes` may still be draining from socket buffers, which cannot be observed. */
  progressed(bufferedBytes = 0): void {
    if (this.#isStopped) return;
    this.#progressMs = performance.now();
    const waitMs = this.#idleMs + Math.floor(bufferedBytes / limits.storeBytesPerMs);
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

/** Returns the `fetch` options that send `body` and report each chunk that the socket accepts. */
export function uploadOptions(
  body: Uint8Array,
  watchdog: ProgressWatchdog,
): RequestInit & { duplex?: 'half' } {
  if (body.length <= uploadChunkBytes) {
    watchdog.progressed(body.length);
    return { body: body as Uint8Array<ArrayBuffer> };
  }
  let sent = 0;
  const pull = (controller: ReadableStreamDefaultController<Uint8Array>) => {
    const chunk = body.subarray(sent, sent + uploadChunkBytes);
    sent += chunk.length;
    watchdog.progressed(Math.min(sent, limits.storeBufferedBytesMax));
    controller.enqueue(chunk);
    if (sent === body.length) controller.close();
  };
  // With credentials, `fetch` tries to resend the body after a 401, which a stream does not allow.
  return { body: new ReadableStream({ pull }), duplex: 'half', credentials: 'omit' };
}

/** The status and headers of the response that started a download, and the byte range of its body. */
type Head = {
  readonly status: number;
  readonly headers: Headers;
  readonly range: { readonly first: number; readonly last: number } | null;
};

/**
 * Accumulates an object's bytes across the attempts of one request, so that a retry resumes where
 * the last attempt was interrupted.
 */
export class Download {
  #head: Head | null = null;
  #chunks: Uint8Array[] = [];
  #bytes = 0;
  #furthestBytes = 0;

  /**
   * The most bytes received so far. It grows only if an attempt got further than all earlier ones.
   */
  get furthestBytes(): number {
    return this.#furthestBytes;
  }

  /** The `Range` header for the next attempt, or `null` to start from the beginning. */
  get resumeRange(): string | null {
    const range = this.#head?.range;
    if (!range || this.#bytes === 0 || range.first + this.#bytes > range.last) return null;
    return `bytes=${range.first + this.#bytes}-${range.last}`;
  }

  /**
   * Reads the body of a successful response, or of a 416 response to `resumeRange`.
   *
   * @throws if the body breaks off, or the object was replaced since the last attempt
   */
  async read(response: Response, watchdog: ProgressWatchdog) {
    const head = this.#headFor(response);
    for await (const chunk of response.body ?? []) {
      this.#chunks.push(chunk);
      this.#bytes += chunk.length;
      if (head.range !== null) this.#furthestBytes = Math.max(this.#furthestBytes, this.#bytes);
      watchdog.progressed();
    }
    // A server may send less of a range than was requested.
    if (this.resumeRange !== null) throw new Error('the response is incomplete');
    const [only] = this.#chunks;
    const body = only !== undefined && this.#chunks.length === 1 ? only : concatBytes(this.#chunks);
    return { status: head.status, headers: head.headers, body };
  }

  #headFor(response: Response): Head {
    const { status, headers } = response;
    const range = parseRange(response);
    const before = this.#head;
    // Status 200: the server ignored the range and sends the whole object.
    const isResumed = before !== null && this.resumeRange !== null && status !== 200;
    const isNextPart =
      isResumed &&
      headers.get('etag') === before.headers.get('etag') &&
      range?.first === (before.range?.first ?? 0) + this.#bytes;
    if (isNextPart) return before;
    this.#chunks = [];
    this.#bytes = 0;
    if (isResumed) {
      void response.body?.cancel().catch(() => {});
      throw new Error('the object changed during the download');
    }
    this.#head = { status, headers, range };
    return this.#head;
  }
}

function parseRange({ status, headers }: Response): Head['range'] {
  // `fetch` decodes such a body, so the bytes received are not offsets in the object.
  if ((headers.get('content-encoding') ?? 'identity') !== 'identity') return null;
  if (status === 200) {
    const length = Number(headers.get('content-length'));
    return length > 0 ? { first: 0, last: length - 1 } : null;
  }
  const [, first, last] = /^bytes (\d+)-(\d+)\//.exec(headers.get('content-range') ?? '') ?? [];
  return first === undefined ? null : { first: Number(first), last: Number(last) };
}
