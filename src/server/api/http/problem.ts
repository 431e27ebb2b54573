import { type OutgoingHttpHeaders, STATUS_CODES } from 'node:http';
import { type Effect, type ErrorCode, errorCodes } from '../../../base/index.ts';

/** Optional details of a problem. */
export type ProblemOptions = {
  /** Overrides the default HTTP status of the error code. */
  readonly status?: number;
  readonly headers?: OutgoingHttpHeaders;
  readonly effect?: Effect;
  /** The file's current revision, or 0 if it does not exist. */
  readonly revision?: number | undefined;
  /** The oldest revision that can still be read. */
  readonly oldestRevision?: number | undefined;
  /** The files that a recursive DELETE is known to have deleted. */
  readonly deletedFileCount?: number | undefined;
};

/** An error that is sent as a problem details response (RFC 9457). */
export class Problem extends Error {
  override readonly name = 'Problem';
  readonly code: ErrorCode;
  readonly status: number;
  readonly #options: ProblemOptions;

  constructor(code: ErrorCode, detail: string, options: ProblemOptions = {}) {
    super(detail);
    this.code = code;
    this.#options = options;
    this.status = options.status ?? toHttpStatus(code, this.effect);
  }

  get effect(): Effect {
    return this.#options.effect ?? errorCodes[this.code].effect;
  }

  get headers(): OutgoingHttpHeaders {
    const isRetryable = this.status === 503 || this.status === 429;
    return { ...(isRetryable && { 'retry-after': '1' }), ...this.#options.headers };
  }

  get json(): string {
    const { code, effect, message: detail, status } = this;
    const { deletedFileCount, oldestRevision, revision } = this.#options;
    const title = STATUS_CODES[status];
    return `${JSON.stringify({ status, title, code, detail, effect, revision, oldest: oldestRevision, deleted: deletedFileCount })}\n`;
  }
}

const statuses: { readonly [Code in ErrorCode]?: number } = {
  ERR_ACCESS_DENIED: 403,
  ERR_NO_ENTRY: 404,
  ERR_BAD_SLOT: 409,
  ERR_IS_DIRECTORY: 409,
  ERR_NO_LEASE: 409,
  ERR_NOT_DIRECTORY: 409,
  ERR_COMPACTED: 410,
  ERR_REV_MISMATCH: 412,
  ERR_TOO_LARGE: 413,
  ERR_DISK_CORRUPT: 500,
  ERR_INTERNAL: 500,
  ERR_UNKNOWN_VERB: 501,
  ERR_SUPERSEDED: 503,
  ERR_DISK_FULL: 507,
  ERR_QUOTA_EXCEEDED: 507,
};

/** Status 504 means that a write may have been applied. */
function toHttpStatus(code: ErrorCode, effect: Effect): number {
  if (effect === 'unknown') return 504;
  return statuses[code] ?? (errorCodes[code].retry === 'never' ? 400 : 503);
}
