// Classifies S3 and network errors, and explains them to the operator.
import { type ErrorCode, trimBlanks } from '../../base/index.ts';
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
};

/**
 * Error codes that are transient whatever the HTTP status.
 * https://docs.aws.amazon.com/AmazonS3/latest/API/ErrorResponses.html
 */
const transientCodes =
  /^(?:SlowDown|Throttling|RequestTimeout|InternalError|ServiceUnavailable|OperationAborted|ConditionalRequestConflict|BadDigest|IncompleteBody|XAmzContentSHA256Mismatch|RequestLimitExceeded|TooManyRequests|BandwidthLimitExceeded)/;
const transientStatuses: ReadonlySet<number> = new Set([408, 409, 429, 500, 502, 503, 504]);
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

/** Classifies an error response. `region` is the region for which the request was signed. */
export function classifyResponse(response: S3Response, region: string, source: string): S3Failure {
  const { status, code, region: other } = response;
  const isTransient =
    transientCodes.test(code) || transientStatuses.has(status) || isOriginErrorStatus(status);
  let reason = advice.get(code.replace(/Exception$/, ''));
  if (code === 'AccessDenied') reason += quoteMessage(response.message);
  if (reason !== undefined && credentialCodes.has(code)) reason += ` (from ${source})`;
  if (other !== null && other !== region && status < 500)
    reason = `the bucket is in the region ${other}, not ${region}: set AWS_REGION=${other}`;
  if (/Quota|StorageFull|TooManyKeys/i.test(code) || status === 507)
    reason = 'the store is full: free some space, or raise the quota';
  if (code === '' && !isTransient)
    reason = `the response (status ${status}) is not from an S3 server: correct AWS_ENDPOINT_URL`;
  return {
    code: isTransient ? 'ERR_STORE_UNREACHABLE' : 'ERR_STORE_REFUSED',
    message:
      reason ??
      `the server responded with ${code || `status ${status}`}${quoteMessage(response.message)}`,
    ...(code === 'InvalidObjectState' && { cause: { isArchived: true }, isAboutObject: true }),
    isTransient,
    mayHaveExecuted: isTransient && status !== 503 && status !== 429,
  };
}

const quoteMessage = (message: string): string => {
  const words = trimBlanks(message.replace(/\s+/g, ' '));
  return words === '' ? '' : `, "${words.slice(0, 200)}"`;
};

const notSentCodes = /^(?:ECONNREFUSED|ENOTFOUND|EAI_AGAIN|EHOSTUNREACH|ENETUNREACH)$/;
const tlsCodes = /CERT|SELF_SIGNED|UNABLE_TO_VERIFY|ERR_TLS|ERR_SSL|^EPROTO$/;

/** Classifies an attempt that received no complete response. */
export function classifyNetworkError(error: unknown): S3Failure {
  const { code, message } = rootCause(error);
  const via = error instanceof ProxyFailure ? ` through the proxy ${error.proxyHost}` : '';
  if (error instanceof ProxyFailure && error.status !== null) {
    const isTransient = isTransientStatus(error.status);
    return {
      code: isTransient ? 'ERR_STORE_UNREACHABLE' : 'ERR_STORE_REFUSED',
      message: `no connection${via}, which responded with status ${error.status}: check HTTPS_PROXY, HTTP_PROXY and NO_PROXY`,
      cause: error,
      isTransient,
      mayHaveExecuted: false,
    };
  }
  const isRefused = tlsCodes.test(code);
  return {
    code: isRefused ? 'ERR_STORE_REFUSED' : 'ERR_STORE_UNREACHABLE',
    message: isRefused
      ? `TLS connection failed${via}: ${code}; set AWS_CA_BUNDLE or NODE_EXTRA_CA_CERTS to the server's CA certificate, or correct AWS_ENDPOINT_URL`
      : `no response${via}: ${code || message}; check the server and the network`,
    cause: error,
    isTransient: !isRefused,
    mayHaveExecuted: !isRefused && !notSentCodes.test(code),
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
