import { createHash } from 'node:crypto';
import { setTimeout as pause } from 'node:timers/promises';
import aws4 from 'aws4';
import { backoffMs, ClusterError, decodeUtf8, limits } from '../../base/index.ts';
import {
  type Bucket,
  describeBucket,
  encryptionHeader,
  objectUrl,
  percentEncode,
} from './bucket.ts';
import type { CredentialCache } from './credentials/cache.ts';
import type { Credentials } from './credentials/values.ts';
import { type HttpResponse, readResponseBody, type Send } from './http.ts';
import {
  classifyNetworkError,
  classifyResponse,
  credentialCodes,
  type S3Failure,
  type S3Response,
  unencryptedFailure,
} from './s3-failure.ts';
import { Download, ProgressWatchdog, uploadChunkBytes, uploadChunks } from './s3-transfer.ts';
import { storeRefusedError } from './store-errors.ts';
import { findText, parseXml } from './xml.ts';

export type S3Call = {
  readonly method: 'GET' | 'PUT' | 'DELETE';
  /** Empty for the bucket itself. */
  readonly key: string;
  readonly query?: Readonly<Record<string, string>>;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Uint8Array;
  /** The response body is an object, not XML. */
  readonly returnsObjectBody?: boolean;
  /** Error codes that the caller handles. */
  readonly expectedErrorCodes?: readonly string[];
};

/** The problems already corrected in this call. Each is corrected at most once. */
type Corrections = Set<'region' | 'clock' | 'credentials'>;

type Transfer = {
  readonly watchdog: ProgressWatchdog;
  readonly download: Download;
  /** A server that refuses an upload may reset the connection, so the next attempt asks before it sends the body. */
  readonly followsLostConnection: boolean;
  isConnected: boolean;
};

export type S3Result = S3Response & {
  /** An earlier attempt of this call may have been executed. */
  readonly mayBeRepeated: boolean;
};

/** The clock skew above which the signing time is corrected. AWS accepts up to 15 minutes. */
const clockSkewMsMax = 300_000;

/** Sends signed requests to one bucket, and retries transient failures. */
export class S3Client {
  readonly #bucket: Bucket;
  readonly #credentials: CredentialCache;
  readonly #attemptTimeoutMs: number;
  readonly #send: Send;
  #region: string;
  /** How far the server's clock is ahead of ours. */
  #serverClockAheadMs = 0;

  constructor(bucket: Bucket, credentials: CredentialCache, attemptTimeoutMs: number, send: Send) {
    this.#send = send;
    this.#bucket = bucket;
    this.#region = bucket.region;
    this.#credentials = credentials;
    this.#attemptTimeoutMs = attemptTimeoutMs;
  }

  /**
   * Returns a successful response, or an error response listed in `call.expectedErrorCodes`.
   *
   * @throws ERR_STORE_UNREACHABLE, ERR_STORE_REFUSED; with effect `unknown` if the request may have
   * been executed
   */
  async request(call: S3Call): Promise<S3Result> {
    let until = performance.now() + limits.storeCallMs;
    const download = new Download();
    const corrections: Corrections = new Set();
    let isSent = false;
    let followsLostConnection = false;
    for (let tries = 1; ; tries++) {
      const { peakReceivedBytes } = download;
      const watchdog = new ProgressWatchdog(this.#attemptTimeoutMs);
      const transfer: Transfer = { watchdog, download, followsLostConnection, isConnected: false };
      const outcome = await this.#attempt(call, corrections, transfer).finally(() =>
        watchdog.stop(),
      );
      // Time and attempts during which the transfer made progress do not count towards the retry
      // limits.
      until += watchdog.startToLastProgressMs;
      if (download.peakReceivedBytes > peakReceivedBytes) {
        tries = 1;
        until = performance.now() + limits.storeCallMs;
      }
      if (outcome === null) continue;
      if ('status' in outcome) return { ...outcome, mayBeRepeated: isSent };
      followsLostConnection = outcome.isConnectionLost === true;
      isSent ||= outcome.mayHaveExecuted && call.method !== 'GET';
      const pauseMs = backoffMs(tries - 1, limits.storeRetryMsMin, limits.storeRetryMsMax);
      const waitMs = Math.random() * pauseMs;
      if (
        !outcome.isTransient ||
        tries >= limits.storeTriesMax ||
        performance.now() + waitMs > until
      )
        throw this.#createError(call, outcome, tries, isSent);
      await pause(waitMs);
    }
  }

  #createError(call: S3Call, failure: S3Failure, tries: number, isSent: boolean): ClusterError {
    const attemptsSuffix = tries > 1 ? ` (${tries} attempts)` : '';
    const object = failure.isAboutObject ? `"${call.key}" in ` : '';
    const message = `Cannot use ${object}${describeBucket(this.#bucket)}: ${failure.message}${attemptsSuffix}`;
    return new ClusterError(failure.code, message, {
      cause: failure.cause,
      effect: isSent ? 'unknown' : 'none',
    });
  }

  /**
   * Makes one attempt. Returns `null` if it corrected a problem and the call should be repeated at
   * once.
   */
  async #attempt(
    call: S3Call,
    corrections: Corrections,
    transfer: Transfer,
  ): Promise<S3Response | S3Failure | null> {
    let credentials: Credentials;
    try {
      credentials = await this.#credentials.get();
    } catch (error) {
      return unsentFailure(error);
    }
    let reply: S3Response;
    const region = this.#region;
    try {
      reply = await this.#sendFollowingRedirects(call, credentials, transfer);
    } catch (error) {
      return error instanceof ClusterError
        ? unsentFailure(error)
        : classifyNetworkError(error, transfer.isConnected);
    }
    // A web server that is not S3 may respond with 200 to any request.
    const isTagged = call.key === '' || call.method === 'DELETE' || 'etag' in reply.headers;
    const isSuccess = reply.status >= 200 && reply.status < 300 && reply.code === '' && isTagged;
    const wantsEncryption =
      call.method === 'PUT' && encryptionHeader in this.#bucket.encryptionHeaders;
    if (isSuccess && wantsEncryption && !(encryptionHeader in reply.headers))
      return unencryptedFailure;
    if (isSuccess || call.expectedErrorCodes?.includes(reply.code)) return reply;
    try {
      if (await this.#correctRequestSettings(reply, region, credentials, corrections)) return null;
    } catch (error) {
      return unsentFailure(error);
    }
    const bodyBytes = call.body?.length ?? 0;
    return classifyResponse(reply, { region, source: credentials.source, bodyBytes });
  }

  /**
   * Corrects the region, clock offset or credentials. Returns true if repeating the call may now
   * succeed.
   */
  async #correctRequestSettings(
    reply: S3Response,
    region: string,
    credentials: Credentials,
    corrections: Corrections,
  ): Promise<boolean> {
    const once = (what: 'region' | 'clock' | 'credentials') => {
      const isFirst = !corrections.has(what);
      corrections.add(what);
      return isFirst;
    };
    if (reply.region !== null && reply.region !== region && reply.status < 500) {
      if (!once('region')) return false;
      this.#region = reply.region;
      return true;
    }
    const dateMs = Date.parse(reply.headers['date'] ?? '');
    const isSkewed = Math.abs(dateMs - Date.now() - this.#serverClockAheadMs) > clockSkewMsMax;
    if ((reply.status === 403 || reply.status === 400) && isSkewed && once('clock')) {
      this.#serverClockAheadMs = dateMs - Date.now();
      return true;
    }
    return (
      credentialCodes.has(reply.code) &&
      once('credentials') &&
      (await this.#credentials.renewAfterRejection(credentials))
    );
  }

  /** Sends the request, and signs it again for each redirect. Redirects are temporary, so their target is not cached. */
  async #sendFollowingRedirects(
    call: S3Call,
    credentials: Credentials,
    transfer: Transfer,
  ): Promise<S3Response> {
    transfer.watchdog.start();
    let url = objectUrl(this.#bucket, this.#region, call.key);
    url.search = Object.entries(call.query ?? {})
      .map(([name, value]) => `${name}=${percentEncode(value)}`)
      .join('&');
    for (let redirects = 0; redirects <= limits.storeRedirectsMax; redirects++) {
      const region = this.#region;
      const reply = await this.#signAndSend(url, call, credentials, transfer);
      const location =
        reply.status === 307 || reply.status === 308 ? reply.headers['location'] : undefined;
      // `#correctRequestSettings` handles a response that names another region.
      if (location === undefined || (reply.region ?? region) !== region) return reply;
      url = redirectTarget(url, location, call.key);
    }
    throw storeRefusedError(
      `the server redirects more than ${limits.storeRedirectsMax} times: correct AWS_ENDPOINT_URL`,
    );
  }

  async #signAndSend(
    url: URL,
    call: S3Call,
    credentials: Credentials,
    transfer: Transfer,
  ): Promise<S3Response> {
    const { download, followsLostConnection, watchdog } = transfer;
    const { method, body } = call;
    const headers: Record<string, string> = {
      ...call.headers,
      ...(method === 'PUT' && this.#bucket.encryptionHeaders),
    };
    const { resumeRange } = download;
    if (resumeRange !== null) headers['range'] = resumeRange;
    // The hash is signed to detect tampering on an unencrypted connection. Not every server
    // verifies it.
    headers['x-amz-content-sha256'] = createHash('sha256')
      .update(body ?? '')
      .digest('hex');
    if (body !== undefined)
      headers['content-md5'] ??= createHash('md5').update(body).digest('base64');
    headers['x-amz-date'] = new Date(Date.now() + this.#serverClockAheadMs)
      .toISOString()
      .replace(/[:-]|\.\d{3}/g, '');
    const path = url.pathname + url.search;
    const signed = aws4.sign(
      { method, host: url.host, path, headers, service: 's3', region: this.#region },
      credentials,
    );
    const response = await this.#send(url, {
      method,
      headers: {
        ...(signed.headers as Record<string, string>),
        // Requests objects exactly as stored. The header is not signed, because proxies change it.
        'accept-encoding': 'identity',
        ...(body !== undefined && { 'content-length': String(body.length) }),
      },
      ...(body !== undefined && { body: uploadChunks(body, watchdog) }),
      expectsContinue: followsLostConnection && (body?.length ?? 0) > uploadChunkBytes,
      signal: watchdog.signal,
      onConnected: () => {
        transfer.isConnected = true;
      },
    });
    watchdog.recordProgress();
    const isObject =
      call.returnsObjectBody === true && response.status < 300 && 'etag' in response.headers;
    if (isObject || (resumeRange !== null && response.status === 416))
      return { ...(await download.read(response, watchdog)), code: '', message: '', region: null };
    return this.#readResponse(response, watchdog);
  }

  async #readResponse(response: HttpResponse, watchdog: ProgressWatchdog): Promise<S3Response> {
    const { status, headers, proxyHost } = response;
    const body = await readResponseBody(response, limits.storeResponseBytesMax, () =>
      watchdog.recordProgress(),
    );
    const xml = body.length === 0 ? null : parseXml(decodeUtf8(body));
    const error = xml?.name === 'Error' ? xml : null;
    const region = headers['x-amz-bucket-region'] ?? findText(error, 'Region') ?? '';
    return {
      status,
      headers,
      body,
      proxyHost,
      code: findText(error, 'Code') ?? '',
      message: findText(error, 'Message') ?? '',
      // Validated because it becomes part of a host name.
      region: /^[\w-]+$/.test(region) ? region : null,
    };
  }
}

function unsentFailure(error: unknown): S3Failure {
  if (!(error instanceof ClusterError)) throw error;
  const isTransient = error.code === 'ERR_STORE_UNREACHABLE';
  return {
    code: error.code,
    message: error.message,
    cause: error,
    isTransient,
    mayHaveExecuted: false,
  };
}

/**
 * Returns the URL at which to repeat a request for `key` that was redirected from `from`.
 *
 * @throws ERR_STORE_REFUSED if following the redirect would be unsafe
 */
export function redirectTarget(from: URL, location: string, key: string): URL {
  const to = URL.canParse(location, from.href) ? new URL(location, from) : null;
  if (to === null || !/^https?:$/.test(to.protocol) || to.username + to.password !== '')
    throw storeRefusedError(
      'the server redirects to an invalid location: correct AWS_ENDPOINT_URL',
    );
  if (from.protocol === 'https:' && to.protocol === 'http:')
    throw storeRefusedError(
      `the server redirects from HTTPS to unencrypted ${to.origin}: correct the server or AWS_ENDPOINT_URL`,
    );
  // Otherwise a PUT or DELETE could reach another object, or the bucket itself.
  if (key !== '' && !decodedPath(to).endsWith(`/${key}`))
    throw storeRefusedError(
      `the server redirects to another object at ${to.origin}: correct AWS_ENDPOINT_URL`,
    );
  // A listing without its parameters would return other objects.
  const missing = [...from.searchParams].filter(([name]) => !to.searchParams.has(name));
  const added = missing.map(([name, value]) => `${percentEncode(name)}=${percentEncode(value)}`);
  to.search = [to.search.slice(1), ...added].filter((part) => part !== '').join('&');
  return to;
}

function decodedPath({ pathname }: URL): string {
  try {
    return decodeURIComponent(pathname);
  } catch {
    return pathname;
  }
}
