import { ClusterError, type Effect, type ErrorCode } from '../base/index.ts';

/** An operation cannot be done as asked. A `conflict` is caused by the write of another client. */
export class OperationError extends Error {
  override readonly name = 'OperationError';
  readonly kind: 'invalid' | 'conflict';
  readonly effect: Effect;

  constructor(
    message: string,
    kind: OperationError['kind'] = 'invalid',
    effect: Effect = 'none',
    options?: ErrorOptions,
  ) {
    super(message, options);
    this.kind = kind;
    this.effect = effect;
  }
}

/** Throws `error` with an unknown effect, for an operation that fails after it has made changes. The original is its `cause`. */
export function throwWithUnknownEffect(error: unknown): never {
  const effect = 'unknown';
  if (error instanceof OperationError)
    throw new OperationError(error.message, error.kind, effect, { cause: error });
  if (!(error instanceof ClusterError)) throw error;
  throw Object.assign(new ClusterError(error.code, error.message, { effect, cause: error }), error);
}

/** Returns a handler for `catch` that ignores these codes. */
export const ignoreErrors =
  (...codes: readonly ErrorCode[]) =>
  (error: unknown): undefined => {
    if (!(error instanceof ClusterError && codes.includes(error.code))) throw error;
  };
