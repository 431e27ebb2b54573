/**
 * The bytes that a node holds for each of these things, apart from their paths and values.
 * test/server/api/rpc/estimates.test.ts compares them with the heap.
 */
export const estimates = {
  /** A request that has been received but not admitted. */
  queuedRequest: 256,
  /** An admitted request. */
  request: 2048,
  /** A wait or a watch. */
  wait: 2560,
  /** A response, or one of its files or events, before it is encoded. */
  responseItem: 320,
  /** One write in a socket's send buffer. */
  socketWrite: 512,
  /** An HTTP request that waits behind another on its connection. */
  pipelinedRequest: 4096,
} as const;
