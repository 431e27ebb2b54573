// Classifies S3 and network errors, and explains them to the operator.
import {
  decodeUtf8,
  type ErrorCode,
  formatByteSize,
  limits,
  trimBlanks,
} from '../../base/index.ts';
import type { HttpHeaders } from './http.ts';
import { ProxyFailure } from './proxy.ts';

export type S3Response = {
  readonly status: number;
  readonly headers: HttpHeaders;
  readonly body: Uint8Array;
  /** The S3 error code, or empty if the response has none. */
  readonly code: string;
  readonly message: string;
  /** The bucket's region, if the response names it. */
  readonly region: string | null;
  /** The proxy that has forwarded the request, and may have responded itself. */
  readonly proxyHost?: string | undefined;
};

/** The reason why an attempt failed. */
export type S3Failure = {
  readonly code: ErrorCode;
  readonly message: string;
  readonly cause?: unknown;
  /**
   * True if the failure concerns only this object and not the whole bucket. The error then names
   * the object.
   */
  readonly isAboutObject?: boolean;
  /** The failure may be transient, so a retry is worthwhile. */
  readonly isTransient: boolean;
  /** The server may have executed the request, or may still do so. */
  readonly mayHaveExecuted: boolean;
  /** The connection broke before the response was complete. */
  readonly isConnectionLost?: boolean;
};

/**
 * Error codes that are transient whatever the HTTP status.
 * https://docs.aws.amazon.com/AmazonS3/latest/API/ErrorResponses.html
 */
const transientCodes =
  /^(?:SlowDown|Throttling|RequestTimeout|InternalError|ServiceUnavailable|OperationAborted|ConditionalRequestConflict|BadDigest|IncompleteBody|XAmzContentSHA256Mismatch|RequestLimitExceeded|TooManyRequests|BandwidthLimitExceeded)/;
/** 417 rejects the header `Expect`, which the next attempt omits. */
const transientStatuses: ReadonlySet<number> = new Set([408, 409, 417, 429, 500, 502, 503, 504]);
/**
 * A CDN in front of the server, such as Cloudflare's for R2, uses these status codes to report a
 * problem with the origin server.
 */
const isOriginErrorStatus = (status: number): boolean => status >= 520 && status <= 530;

/** Returns true if a proxy or a source of credentials may respond differently to a retry. */
export const isTransientStatus = (status: number): boolean =>
  status >= 500 || transientStatuses.has(status);

export const unencryptedFailure: S3Failure = {
  code: 'ERR_STORE_REFUSED',
  message:
    'the server stored an object without confirming server-side encryption: unset DOOZER_S3_SSE and DOOZER_S3_SSE_KMS_KEY_ID, and use --backup-key',
  isTransient: false,
  mayHaveExecuted: true,
};

export const credentialCodes: ReadonlySet<string> = new Set([
  'ExpiredToken',
  'ExpiredTokenException',
  'InvalidToken',
  'TokenRefreshRequired',
  'InvalidAccessKeyId',
  'SignatureDoesNotMatch',
]);

const advice = new Map([
  ['NoSuchBucket', 'the bucket does not exist: create it, or correct its name'],
  [
    'AccessDenied',
    'access denied: grant s3:GetObject, s3:PutObject and s3:ListBucket, and s3:DeleteObject to prune old backups; a bucket policy may also require DOOZER_S3_SSE',
  ],
  ['InvalidAccessKeyId', 'unknown access key: correct the credentials'],
  [
    'SignatureDoesNotMatch',
    'the secret key does not match the access key: correct the credentials',
  ],
  ['ExpiredToken', 'the credentials have expired: log in again, or assign a role to this machine'],
  [
    'InvalidObjectState',
    'the object is in cold storage: restore it there first (aws s3api restore-object), and exclude this prefix from lifecycle rules',
  ],
  ['RequestTimeTooSkewed', "this machine's clock is wrong: correct it"],
]);

type SentRequest = {
  /** The region for which the request was signed. */
  readonly region: string;
  /** Where its credentials came from. */
  readonly source: string;
  readonly bodyBytes: number;
};

export function classifyResponse(
  response: S3Response,
  { bodyBytes, region, source }: SentRequest,
): S3Failure {
  const { status, code, region: other } = response;
  const isTransient =
    transientCodes.test(code) || transientStatuses.has(status) || isOriginErrorStatus(status);
  let reason = advice.get(code.replace(/Exception$/, ''));
  if (code === 'AccessDenied') reason += quoteMessage(response.message);
  if (reason !== undefined && credentialCodes.has(code)) reason += ` (from ${source})`;
  if (other !== null && other !== region && status < 500)
    reason = `the bucket is in the region ${other}, not ${region}: set AWS_REGION=${other}`;
  if (code === '' && !isTransient) reason = describeForeignResponse(response);
  if (/Quota|StorageFull|TooManyKeys/i.test(code) || status === 507)
    reason = 'the store is full: free some space, or raise the quota';
  if (status === 413 || code === 'EntityTooLarge') reason = describeSizeLimit(status, bodyBytes);
  // A proxy also responds with 503 if it has lost the server's response.
  const isThrottled = status === 429 || code === 'SlowDown';
  return {
    code: isTransient ? 'ERR_STORE_UNREACHABLE' : 'ERR_STORE_REFUSED',
    message:
      reason ??
      `the server responded with ${code || `status ${status}`}${quoteMessage(response.message)}`,
    ...(code === 'InvalidObjectState' && { cause: { isArchived: true }, isAboutObject: true }),
    isTransient,
    mayHaveExecuted: status < 300 || (isTransient && !isThrottled),
  };
}

function describeSizeLimit(status: number, bodyBytes: number): string {
  const neededMib = Math.ceil(Math.max(bodyBytes, limits.storeUploadBytesMax) / 2 ** 20);
  return `an upload of ${formatByteSize(bodyBytes)} exceeds the size limit of the server or its proxy (status ${status}): raise that limit to at least ${neededMib} MiB, in nginx with client_max_body_size ${neededMib}m`;
}

/** Explains a response without an S3 error code. Only the title of a page is quoted, because the rest may repeat the request. */
function describeForeignResponse({ body, proxyHost, status }: S3Response): string {
  const title = /<title>([^<]*)</i.exec(decodeUtf8(body))?.[1] ?? '';
  const response = `status ${status}${quoteMessage(title)}`;
  if (status !== 401 && status !== 403)
    return `the response (${response}) is not from an S3 server: correct AWS_ENDPOINT_URL`;
  return proxyHost === undefined
    ? `a proxy or firewall in front of the store denied the request (${response}): allow this machine's requests there`
    : `the proxy ${proxyHost}, or one behind it, denied the request (${response}): allow the store there, or add it to NO_PROXY`;
}

const quoteMessage = (message: string): string => {
  const words = trimBlanks(message.replace(/\s+/g, ' '));
  return words === '' ? '' : `, "${words.slice(0, 200)}"`;
};

const certificateCodes = /CERT|SELF_SIGNED|UNABLE_TO_VERIFY/;
const tlsCodes = /^(?:ERR_TLS|ERR_SSL|EPROTO$)/;

/** Classifies an attempt that received no complete response. `isConnected`: the request had a connection. */
export function classifyNetworkError(error: unknown, isConnected: boolean): S3Failure {
  const { code, message } = rootCause(error);
  const via = error instanceof ProxyFailure ? ` through the proxy ${error.proxyHost}` : '';
  if (error instanceof ProxyFailure && error.status !== null) {
    const isTransient = isTransientStatus(error.status);
    return {
      code: isTransient ? 'ERR_STORE_UNREACHABLE' : 'ERR_STORE_REFUSED',
      message: `no connection${via}, which responded with status ${error.status}: ${error.status === 403 ? 'allow the store there, or add it to NO_PROXY' : 'check HTTPS_PROXY, HTTP_PROXY and NO_PROXY'}`,
      cause: error,
      isTransient,
      mayHaveExecuted: false,
    };
  }
  const isUntrusted = certificateCodes.test(code);
  // A failed handshake is retried, because a damaged one looks like that with a server without TLS.
  const isRefused = isUntrusted || (!isConnected && tlsCodes.test(code));
  return {
    code: isRefused ? 'ERR_STORE_REFUSED' : 'ERR_STORE_UNREACHABLE',
    message: isRefused
      ? `TLS connection failed${via}: ${code}; set AWS_CA_BUNDLE or NODE_EXTRA_CA_CERTS to the server's CA certificate, or correct AWS_ENDPOINT_URL`
      : `no response${via}: ${code || message}; check the server and the network`,
    cause: error,
    isTransient: !isUntrusted,
    mayHaveExecuted: isConnected,
    isConnectionLost: isConnected,
  };
}

/** An abort has its reason as the cause, and a failed connection has one error per address. */
function rootCause(error: unknown): { readonly code: string; readonly message: string } {
  let inner = error;
  while (inner instanceof Error && inner.cause instanceof Error) inner = inner.cause;
  if (inner instanceof AggregateError && inner.errors[0] instanceof Error) inner = inner.errors[0];
  if (!(inner instanceof Error)) return { code: '', message: 'unknown' };
  return {
    code: 'code' in inner && typeof inner.code === 'string' ? inner.code : '',
    message: inner.message,
  };
}
