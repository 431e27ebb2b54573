// The options that calls of every kind share.

/** The timeout and cancellation signal of one request. */
export type CallOptions = {
  /** Cancels the request, which then fails with ERR_CANCELLED. */
  readonly signal?: AbortSignal;
  /** Overrides the client's `requestTimeoutMs`. This deadline is fixed, even on a slow link. */
  readonly timeoutMs?: number;
};

/**
 * The options of a read. By default a read is linearizable: it sees every write that was
 * acknowledged to any client before the call. Pass at most one of `revision`, `local` and
 * `atLeast`.
 */
export type ReadOptions = CallOptions & {
  /** Reads the state as of this revision, and waits for it if it is in the future. */
  readonly revision?: number;
  /**
   * Reads the connected node's own state without consulting the other nodes, so it also works
   * without a majority, unless the node has restarted and may lack writes to the path. The state
   * may be stale, but is never older than `floor`.
   */
  readonly local?: boolean;
  /** Like `local`, but waits until the node has reached this revision. */
  readonly atLeast?: number;
};

/** The options of `Namespace.list` and `Namespace.walk`: which state to read, and which part of it. */
export type ListOptions = ReadOptions & {
  /** Start after this name (`list`) or path (`walk`), which need not exist. It resumes an interrupted listing. */
  readonly after?: string | undefined;
  /** The maximum number of items. By default there is no limit. */
  readonly limit?: number | undefined;
};

/** The options of a stream, which has a cancellation signal but no timeout. */
export type EventOptions = {
  /** Ends the call when it is aborted. */
  readonly signal?: AbortSignal;
};

/**
 * The timeout and cancellation signal of a wait. Without either, it waits indefinitely, except that
 * `Keys` fails when its request times out.
 */
export type WaitOptions = EventOptions & {
  /** Fails with ERR_TIMEOUT after this time. */
  readonly timeoutMs?: number;
};
