/** Whether a failed request may have taken effect, and whether it can be retried. */
type ErrorTraits = {
  /**
   * `none` means that the request was not applied. `unknown` means that it may have been, or may
   * still be.
   */
  readonly effect: 'none' | 'unknown';
  /**
   * Whether and how the request may be retried.
   *
   * - `same`: resend it unchanged.
   * - `leader`: send it to the leader named in the error.
   * - `session`: a retry is safe only within a session.
   * - `never`: a retry would get the same result.
   */
  readonly retry: 'same' | 'leader' | 'session' | 'never';
};

/** All error codes. docs/reference/errors.md has a section for each, and a test keeps the two in sync. */
export const errorCodes = {
  ERR_NOT_LEADER: { effect: 'none', retry: 'leader' },
  ERR_NO_LEADER: { effect: 'none', retry: 'same' },
  ERR_OVERLOADED: { effect: 'none', retry: 'same' },
  ERR_PROPOSAL_OVERWRITTEN: { effect: 'none', retry: 'same' },
  ERR_OUTCOME_UNKNOWN: { effect: 'unknown', retry: 'session' },
  ERR_COMPACTED: { effect: 'none', retry: 'never' },
  ERR_REV_MISMATCH: { effect: 'none', retry: 'never' },
  ERR_BAD_PATH: { effect: 'none', retry: 'never' },
  ERR_BAD_GLOB: { effect: 'none', retry: 'never' },
  ERR_BAD_ARGUMENT: { effect: 'none', retry: 'never' },
  ERR_NOT_DIRECTORY: { effect: 'none', retry: 'never' },
  ERR_IS_DIRECTORY: { effect: 'none', retry: 'never' },
  ERR_NO_ENTRY: { effect: 'none', retry: 'never' },
  ERR_RANGE: { effect: 'none', retry: 'never' },
  ERR_TOO_LARGE: { effect: 'none', retry: 'never' },
  ERR_BAD_SLOT: { effect: 'none', retry: 'never' },
  ERR_NO_LEASE: { effect: 'none', retry: 'never' },
  ERR_LOCK_LOST: { effect: 'none', retry: 'never' },
  ERR_SESSION_LOST: { effect: 'unknown', retry: 'never' },
  ERR_REQUEST_NUMBER: { effect: 'unknown', retry: 'never' },
  ERR_ACCESS_DENIED: { effect: 'none', retry: 'never' },
  ERR_UNKNOWN_VERB: { effect: 'none', retry: 'never' },
  ERR_MEMBERSHIP_REFUSED: { effect: 'none', retry: 'same' },
  ERR_WRONG_CLUSTER: { effect: 'none', retry: 'never' },
  ERR_UNREACHABLE: { effect: 'none', retry: 'same' },
  ERR_TIMEOUT: { effect: 'none', retry: 'same' },
  ERR_STOPPED: { effect: 'none', retry: 'same' },
  ERR_SUPERSEDED: { effect: 'none', retry: 'never' },
  ERR_CONDEMNED: { effect: 'none', retry: 'same' },
  ERR_CANCELLED: { effect: 'unknown', retry: 'never' },
  ERR_BAD_FRAME: { effect: 'none', retry: 'never' },
  ERR_INTERNAL: { effect: 'none', retry: 'never' },
  ERR_DISK_FAILED: { effect: 'unknown', retry: 'never' },
  ERR_DISK_FULL: { effect: 'none', retry: 'never' },
  ERR_QUOTA_EXCEEDED: { effect: 'none', retry: 'never' },
  ERR_DISK_CORRUPT: { effect: 'none', retry: 'never' },
  ERR_LOCKED: { effect: 'none', retry: 'never' },
  ERR_ADDRESS_IN_USE: { effect: 'none', retry: 'never' },
  ERR_STORE_UNREACHABLE: { effect: 'none', retry: 'same' },
  ERR_STORE_REFUSED: { effect: 'none', retry: 'never' },
  ERR_BACKUP_CORRUPT: { effect: 'none', retry: 'never' },
} as const satisfies Record<`ERR_${string}`, ErrorTraits>;

/** Identifies an error. docs/reference/errors.md describes each code. */
export type ErrorCode = keyof typeof errorCodes;
/**
 * `none` means that the request was not applied. `unknown` means that it may have been, or may
 * still be.
 */
export type Effect = ErrorTraits['effect'];
/** Whether and where a failed request can be retried. */
export type Retry = ErrorTraits['retry'];

/**
 * Makes `instanceof type` also true for the errors of another copy of the library, because a bundler
 * may put several copies into one process. Subclasses keep the ordinary test.
 */
export function shareErrorClass(type: { readonly prototype: Error }, name: string): void {
  const brand = Symbol.for(`doozer.${name}`);
  Object.defineProperty(type.prototype, brand, { value: true });
  Object.defineProperty(type, Symbol.hasInstance, {
    value(this: unknown, value: unknown): boolean {
      if (this !== type) return Function.prototype[Symbol.hasInstance].call(this, value);
      return typeof value === 'object' && value !== null && brand in value;
    },
  });
}

/** An expected failure, identified by its `code`. Bugs throw `AssertionError` instead. */
export class ClusterError extends Error {
  override readonly name = 'ClusterError';
  readonly code: ErrorCode;
  /** For ERR_COMPACTED, the oldest revision that is still available, if the node reported it. */
  declare readonly oldestRevision?: number;
  /** For ERR_NOT_LEADER, the leader's host:port, if the node knows it. */
  declare readonly leaderAddress?: string;
  /**
   * For ERR_TIMEOUT of a wait for a lock, permit or leadership: `true` if the cluster is working and
   * another client is ahead in the queue, and `false` if the cluster does not respond. It is absent if
   * the timeout was too short to join the queue.
   */
  declare readonly isHeld?: boolean;
  readonly #effect: Effect;

  /** `options.effect` overrides the default effect of the code. */
  constructor(
    code: ErrorCode,
    message: string,
    options?: ErrorOptions & { readonly effect?: Effect },
  ) {
    super(message, options);
    this.code = code;
    this.#effect = options?.effect ?? errorCodes[code].effect;
  }

  /** Whether the request may have been applied. */
  get effect(): Effect {
    return this.#effect;
  }

  /** Whether and where the request can be retried. */
  get retry(): Retry {
    return errorCodes[this.code].retry;
  }

  /** Includes `message`, `effect` and `retry`, which `JSON.stringify` would omit. */
  toJSON(): Readonly<Record<string, unknown>> {
    const { cause, effect, message, retry } = this;
    const isPlainError = cause instanceof Error && !(cause instanceof ClusterError);
    return {
      ...Object.fromEntries(Object.entries(this)),
      message,
      effect,
      retry,
      ...(cause instanceof ClusterError && { cause: cause.toJSON() }),
      ...(isPlainError && { cause: { name: cause.name, message: cause.message } }),
    };
  }
}
shareErrorClass(ClusterError, 'ClusterError');

/**
 * Rethrows the error of one step as that of a whole operation, whose other steps may have had an
 * effect. It is the same object, because callers compare errors by identity.
 */
export function rethrowAsPartial(error: unknown): never {
  if (error instanceof ClusterError) Reflect.defineProperty(error, 'effect', { value: 'unknown' });
  throw error;
}

export const isErrorCode = (text: string): text is ErrorCode => Object.hasOwn(errorCodes, text);

const diskFullCodes: ReadonlySet<string> = new Set(['ENOSPC', 'EDQUOT']);

/**
 * Returns true for an `ERR_DISK_FAILED` that was caused by a full disk or an exceeded disk quota.
 */
export function isDiskFull(error: unknown): boolean {
  if (!(error instanceof ClusterError) || error.code !== 'ERR_DISK_FAILED') return false;
  const { cause } = error;
  return cause instanceof Error && 'code' in cause && diskFullCodes.has(String(cause.code));
}

// Reads the value that a `catch` clause received, which can be of any type.

/** Also recognises errors of another realm. Under jest, those include all errors from Node itself. */
const isError = (value: unknown): value is Error =>
  value instanceof Error || Object.prototype.toString.call(value) === '[object Error]';

/** Returns the message of an error, or any other value as a string. */
export function errorMessage(error: unknown): string {
  try {
    return isError(error) ? error.message : String(error);
  } catch {
    // An object without a prototype has no `toString`.
    return 'an unprintable value was thrown';
  }
}

/** Returns the `code` of an error, such as `ENOENT`, or an empty string if it has none. */
export const getErrorCode = (error: unknown): string =>
  isError(error) && 'code' in error && typeof error.code === 'string' ? error.code : '';
