/** Opens connections to nodes, for the client library. */
export type Dial = {
  /** Connects to host:port. Rejects with ERR_UNREACHABLE after `timeoutMs`, or when `signal` aborts. */
  readonly connect: (address: string, timeoutMs: number, signal?: AbortSignal) => Promise<Socket>;
};

/** The client side of a message-oriented connection. */
export type Socket = {
  /** If true, the client connects anonymously, because others could read its secret. */
  readonly withholdsSecret?: boolean;
  /**
   * Sends one complete message. If sending fails, the connection closes and `onClose` reports it.
   */
  readonly send: (bytes: Uint8Array) => void;
  /**
   * Registers a handler for complete messages, which arrive in order. The handler may retain the
   * bytes.
   */
  readonly onMessage: (handler: (bytes: Uint8Array) => void) => void;
  /**
   * Registers a handler for progress on a slow message in either direction. Absent if the transport
   * only reports complete messages.
   */
  readonly onProgress?: (handler: () => void) => void;
  /**
   * Registers a handler that is called once when the connection closes. `reason` is human-readable.
   */
  readonly onClose: (handler: (reason: string) => void) => void;
  /** Closes the connection and triggers `onClose`. Idempotent. */
  readonly close: () => void;
};
