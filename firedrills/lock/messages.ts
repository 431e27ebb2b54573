// The IPC messages between the drill and its client processes.

/** One acquisition of the lock. Times are in milliseconds of the machine's monotonic clock. */
export type Acquisition = {
  readonly token: number;
  /** When the client learned that it held the lock. */
  readonly fromMs: number;
  /** The last time at which the client knew that it still held the lock. */
  readonly untilMs: number;
  /** The revision of the guarded write, or `null` if it was rejected or its outcome is unknown. */
  readonly wroteAt: number | null;
  readonly write: 'done' | 'refused' | 'failed';
};

export type FromClients =
  /** The client holds the lock and waits for a `go` message. */
  | { readonly kind: 'took'; readonly token: number }
  | { readonly kind: 'turn'; readonly turn: Acquisition }
  /** The client lost its position in the queue, or a request failed. */
  | { readonly kind: 'failed'; readonly code: string }
  | { readonly kind: 'stopped' };

export type ToClients = { readonly kind: 'go'; readonly token: number } | { readonly kind: 'stop' };
