import { bodyLength, type Event, eventBodyBytes, type File } from '../../../../core/tree/index.ts';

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
  /** A scan between two time slices, without its results. */
  scan: 4096,
  /** One byte of a write in flight: the request, the encoded command and its unused capacity. */
  writtenByte: 3,
  /** A response, or one of its files or events, before it is encoded. */
  responseItem: 320,
  /** One write in a socket's send buffer. */
  socketWrite: 512,
  /** An HTTP request that waits behind another on its connection. */
  pipelinedRequest: 3072,
  /** An HTTP request that is running. */
  httpRequest: 8192,
  /** The timer, the signal and the promises of a catalog query that waits for a change. */
  blockingQuery: 4096,
  /** The session of an HTTP connection or a page, beyond the cost of any connection. */
  httpSession: 6144,
  httpHeader: 160,
  /** A row of a list that is open in the web view. */
  webRow: 256,
} as const;

/** Returns the memory of an event in a response. `files` is the result of `eventFiles`. */
export function estimateEvent(event: Event, files: readonly File[]): number {
  let bytes = estimates.responseItem + event.path.length;
  if (files.length === 0 && event.kind === 'set') return bytes + eventBodyBytes(event);
  for (const file of files) bytes += bodyLength(file);
  return bytes;
}
