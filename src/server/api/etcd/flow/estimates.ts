/**
 * The bytes that a node holds for each of these things, apart from their keys and values.
 * test/server/api/etcd/estimates.test.ts compares them with the heap.
 */
export const etcdEstimates = {
  /** An HTTP/2 stream whose call is not admitted yet, or has ended with unsent output. */
  unadmittedStream: 2560,
  /** An admitted call, with a result of up to `includedResult`. */
  call: 3584,
  /** A call that may last indefinitely, with its stream. */
  longLivedCall: 6144,
  includedResult: 1024,
  /** A compare or an operation of a transaction, with its result. */
  txnItem: 512,
  watch: 1536,
  /** A keep-alive that has no response yet. */
  renewal: 192,
  /** A lease in a list, or a key of a lease. */
  listedItem: 24,
  /** A key of a result, without its value, and one that is being sorted by value. */
  copiedKey: 112,
  sortedKey: 336,
  /** The part of the index that a read of a past revision rebuilds. */
  pastIndex: 256 * 1024,
  /** A response that waits to be encoded, each of its events, and each value of its next part. */
  queuedResponse: 2048,
  queuedEvent: 240,
  queuedValue: 48,
  /** One byte array in the queue of an HTTP/2 stream. */
  unsentPart: 160,
  /** The text of all metrics, until it is rendered. */
  scrape: 128 * 1024,
} as const;
