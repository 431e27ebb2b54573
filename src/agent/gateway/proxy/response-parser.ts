// Parses the HTTP/1.1 response of an instance (RFC 9112). It rejects every ambiguous message,
// because a wrong boundary on a shared connection would send one client's data to another.
import { limits } from '../../../base/index.ts';

export type InstanceResponse = {
  readonly status: number;
  readonly reasonPhrase: string;
  /** Alternating names and values, in wire order. */
  readonly rawHeaders: readonly string[];
  /** The value of Content-Length. */
  readonly contentLength: number | null;
  /** The transfer codings in the order of their application, in lower case. */
  readonly transferCodings: readonly string[];
  /** The options of the Connection header, in lower case. */
  readonly connectionOptions: readonly string[];
  /** Whether another request may follow on this connection. */
  readonly isPersistent: boolean;
};

export type ResponseListener = {
  /** Receives each 1xx response except 101, which is final. */
  readonly onInterim: (response: InstanceResponse) => void;
  readonly onHead: (response: InstanceResponse) => void;
  /** `bytes` is valid only during the call. */
  readonly onBody: (bytes: Buffer, start: number, end: number) => void;
};

export class InvalidResponse extends Error {
  override name = 'InvalidResponse';
}

type State =
  | 'status'
  | 'headers'
  | 'sized body'
  | 'body until close'
  | 'chunk size'
  | 'chunk'
  | 'chunk end'
  | 'trailers'
  | 'done';

const statusLine = /^HTTP\/1\.[01] [1-9][0-9]{2}(?: [\t -~\x80-\xff]*)?$/;
const fieldLine = /^[\w!#$%&'*+.^`|~-]+:[\t -~\x80-\xff]*$/;
/** Twelve digits keep the size a safe integer. Extensions are ignored. */
const chunkSizeLine = /^0{0,16}[0-9a-f]{1,12}[\t ]*(?:;[\t -~\x80-\xff]*)?$/i;
const token = /^[\w!#$%&'*+.^`|~-]+$/;
const none: readonly string[] = [];

/** Parses one response, including the interim responses before it. */
export class ResponseParser {
  readonly #listener: ResponseListener;
  readonly #isHeadRequest: boolean;
  #state: State = 'status';
  #partialLine = '';
  /** The bytes that the current head, chunk size line or trailer section may still take. */
  #sectionBytesLeft: number = limits.proxyHeadBytesMax;
  #statusLine = '';
  #fields: string[] = [];
  #remainingBodyBytes = 0;

  constructor(listener: ResponseListener, isHeadRequest: boolean) {
    this.#listener = listener;
    this.#isHeadRequest = isHeadRequest;
  }

  get isDone(): boolean {
    return this.#state === 'done';
  }

  /** True if the end of the connection completes the response. */
  get endsAtClose(): boolean {
    return this.#state === 'body until close';
  }

  /** Alternating names and values. Valid once the response is done. */
  get trailers(): readonly string[] {
    return this.#fields;
  }

  /** Ignores all further input. A listener may call this. */
  stop(): void {
    this.#state = 'done';
  }

  /**
   * Parses the first `length` bytes, and returns how many of them belong to the response.
   * @throws InvalidResponse
   */
  push(bytes: Buffer, length: number): number {
    let at = 0;
    while (at < length && this.#state !== 'done') {
      const state = this.#state;
      const isBody = state === 'sized body' || state === 'chunk' || state === 'body until close';
      at = isBody ? this.#readBody(bytes, at, length) : this.#readLine(bytes, at, length);
    }
    return at;
  }

  #readBody(bytes: Buffer, start: number, length: number): number {
    const end = Math.min(length, start + this.#remainingBodyBytes);
    this.#remainingBodyBytes -= end - start;
    if (this.#remainingBodyBytes === 0) this.#enter(this.#state === 'chunk' ? 'chunk end' : 'done');
    this.#listener.onBody(bytes, start, end);
    return end;
  }

  #readLine(bytes: Buffer, start: number, length: number): number {
    let end = start;
    while (end < length && bytes[end] !== 0x0a) end++;
    const isComplete = end < length;
    const next = isComplete ? end + 1 : end;
    this.#sectionBytesLeft -= next - start;
    if (this.#sectionBytesLeft < 0)
      throw new InvalidResponse('the headers or a chunk size are too long');
    const line = this.#partialLine + bytes.toString('latin1', start, end);
    this.#partialLine = isComplete ? '' : line;
    if (isComplete) {
      if (!line.endsWith('\r')) throw new InvalidResponse('a line does not end with CRLF');
      this.#onLine(line.slice(0, -1));
    }
    return next;
  }

  #enter(state: State): void {
    this.#state = state;
    this.#sectionBytesLeft = limits.proxyHeadBytesMax;
  }

  #onLine(line: string): void {
    const state = this.#state;
    if (state === 'status') {
      // Some servers send an extra CRLF after the previous body.
      if (line === '') return;
      if (!statusLine.test(line)) throw new InvalidResponse('the status line is invalid');
      this.#statusLine = line;
      this.#state = 'headers';
    } else if (state === 'chunk size') {
      if (!chunkSizeLine.test(line)) throw new InvalidResponse('a chunk size is invalid');
      this.#remainingBodyBytes = Number.parseInt(line, 16);
      this.#enter(this.#remainingBodyBytes === 0 ? 'trailers' : 'chunk');
    } else if (state === 'chunk end') {
      if (line !== '') throw new InvalidResponse('a chunk is longer than its size');
      this.#enter('chunk size');
    } else if (line !== '') {
      if (!fieldLine.test(line)) throw new InvalidResponse('a header line is invalid');
      const colon = line.indexOf(':');
      this.#fields.push(line.slice(0, colon), trimField(line, colon + 1));
    } else if (state === 'headers') this.#onHeadEnd();
    else this.#enter('done');
  }

  #onHeadEnd(): void {
    const response = interpretHead(this.#statusLine, this.#fields, this.#isHeadRequest);
    const { transferCodings, contentLength: length, status } = response;
    this.#fields = [];
    if (status < 200 && status !== 101) {
      this.#enter('status');
      return this.#listener.onInterim(response);
    }
    this.#remainingBodyBytes = length ?? Number.POSITIVE_INFINITY;
    if (!hasResponseBody(status, this.#isHeadRequest) || length === 0) this.#enter('done');
    else if (length !== null) this.#enter('sized body');
    else this.#enter(transferCodings.at(-1) === 'chunked' ? 'chunk size' : 'body until close');
    this.#listener.onHead(response);
  }
}

export const hasResponseBody = (status: number, isHeadRequest: boolean): boolean =>
  !isHeadRequest && status >= 200 && status !== 204 && status !== 304;

function interpretHead(
  line: string,
  rawHeaders: string[],
  isHeadRequest: boolean,
): InstanceResponse {
  const status = Number(line.slice(9, 12));
  const isOld = line[7] === '0';
  let length: number | null = null;
  let transferCodings = none;
  let connectionOptions = none;
  for (let i = 0; i < rawHeaders.length; i += 2) {
    const name = rawHeaders[i]?.toLowerCase();
    const value = rawHeaders[i + 1] ?? '';
    if (name === 'content-length') {
      if (length !== null || !/^[0-9]{1,15}$/.test(value)) {
        throw new InvalidResponse('Content-Length is invalid or repeated');
      }
      length = Number(value);
    } else if (name === 'transfer-encoding') transferCodings = appendList(transferCodings, value);
    else if (name === 'connection') connectionOptions = appendList(connectionOptions, value);
  }
  const chunkedAt = transferCodings.indexOf('chunked');
  if (transferCodings.length > 0) {
    const isInOrder = chunkedAt === -1 || transferCodings.slice(chunkedAt).every(isChunked);
    if (length !== null || !isInOrder || !transferCodings.every((name) => token.test(name))) {
      throw new InvalidResponse('Transfer-Encoding is invalid or contradicts other framing');
    }
  }
  // An instance that announces a body where none is allowed may also send it.
  const isFramed = hasResponseBody(status, isHeadRequest)
    ? length !== null || chunkedAt !== -1
    : isHeadRequest || (status !== 101 && !length && transferCodings.length === 0);
  // Faulty servers send chunks in HTTP/1.0, or name the coding twice although they apply it once.
  const isFaulty = chunkedAt !== -1 && (isOld || chunkedAt < transferCodings.length - 1);
  const isPersistent =
    isFramed &&
    !isFaulty &&
    !connectionOptions.includes('close') &&
    (!isOld || connectionOptions.includes('keep-alive'));
  return {
    status,
    reasonPhrase: line.slice(13),
    rawHeaders,
    contentLength: length,
    transferCodings,
    connectionOptions,
    isPersistent,
  };
}

const isChunked = (coding: string): boolean => coding === 'chunked';

function appendList(before: readonly string[], value: string): readonly string[] {
  const list = before === none ? [] : (before as string[]);
  const lower = value.toLowerCase();
  if (!lower.includes(',')) list.push(lower);
  else for (const item of lower.split(',')) list.push(trimField(item, 0));
  return list;
}

/** Unlike `trim`, keeps 0xA0, which is part of many UTF-8 sequences. */
function trimField(line: string, from: number): string {
  let [start, end] = [from, line.length];
  while (start < end && isBlank(line.charCodeAt(start))) start++;
  while (end > start && isBlank(line.charCodeAt(end - 1))) end--;
  return line.slice(start, end);
}

const isBlank = (code: number): boolean => code === 0x20 || code === 0x09;

/** Returns the values of the field `name` (in lower case) as a list, or `null` if it is absent. */
export function fieldValue(fields: readonly string[], name: string): string | null {
  let found: string | null = null;
  for (let i = 0; i < fields.length; i += 2) {
    if (fields[i]?.length !== name.length || fields[i]?.toLowerCase() !== name) continue;
    const value = fields[i + 1] ?? '';
    found = found === null ? value : `${found}, ${value}`;
  }
  return found;
}
