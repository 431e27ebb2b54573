import type { Digest, Reply } from './types.ts';

/** A cached reply and the sequence number of its request. */
export type SavedReply = {
  readonly seq: number;
  readonly reply: Reply;
  /** Its contribution to the digest of all leases. */
  readonly digest: Digest;
  /** The total size of the file values in the reply. */
  readonly valueBytes: number;
};

/**
 * Estimated memory of one transaction result. The next constant is for the file that a read
 * returns, excluding its value.
 */
export const resultBytes = 64;
const readFileBytes = 256;

/** Estimates the parts of a response whose size varies, except the values that it read. */
function estimateDetailBytes(reply: Reply): number {
  if (reply.kind === 'refused') return reply.detail.length;
  if (reply.kind === 'deleted') return (reply.firstKept?.length ?? 0) + (reply.next?.length ?? 0);
  if (reply.kind !== 'decided') return 0;
  let bytes = 0;
  for (const result of reply.results) {
    bytes += resultBytes + (result.kind === 'read' && result.file !== null ? readFileBytes : 0);
  }
  return bytes;
}

function sumDetailBytes(replies: readonly SavedReply[]): number {
  let bytes = 0;
  for (const { reply } of replies) bytes += estimateDetailBytes(reply);
  return bytes;
}

/**
 * The shared array may retain one acknowledged reply for this many live ones, whose estimate covers it.
 * That reply must have read no values, and have few results.
 */
const liveRepliesPerAcked = 4;
const ackedDetailBytesMax = 4 * resultBytes;

/**
 * An immutable list of replies, sorted by sequence number. Successive versions are ranges of one
 * shared array. Replies are usually appended, so sharing avoids copying the whole list on every
 * request of a client with many requests in flight.
 */
export class SavedReplies {
  readonly #sharedArray: SavedReply[];
  readonly #startIndex: number;
  readonly #endIndex: number;
  /**
   * Estimated memory of the replies' results and error messages, which counts towards the quota.
   */
  readonly resultAndErrorBytes: number;

  private constructor(
    sharedArray: SavedReply[],
    startIndex: number,
    endIndex: number,
    detailBytes: number,
  ) {
    this.resultAndErrorBytes = detailBytes;
    this.#sharedArray = sharedArray;
    this.#startIndex = startIndex;
    this.#endIndex = endIndex;
  }

  /** Takes ownership of `replies`, which must be sorted by sequence number. */
  static of(replies: SavedReply[] = []): SavedReplies {
    return new SavedReplies(replies, 0, replies.length, sumDetailBytes(replies));
  }

  get length(): number {
    return this.#endIndex - this.#startIndex;
  }

  *[Symbol.iterator](): Generator<SavedReply, void> {
    for (let i = this.#startIndex; i < this.#endIndex; i++)
      yield this.#sharedArray[i] as SavedReply;
  }

  find(seq: number): SavedReply | null {
    const at = this.#lowerBound(seq);
    const found = at < this.#endIndex ? this.#sharedArray[at] : undefined;
    return found?.seq === seq ? found : null;
  }

  /** Returns the replies with a sequence number below `seq`. */
  repliesBelow(seq: number): readonly SavedReply[] {
    return this.#sharedArray.slice(this.#startIndex, this.#lowerBound(seq));
  }

  /**
   * Returns a list with `added`, whose sequence number must be new, and without `evicted`, which
   * must be a result of `repliesBelow`.
   */
  withAddedAndEvicted(added: SavedReply, evicted: readonly SavedReply[]): SavedReplies {
    const from = this.#startIndex + evicted.length;
    const at = this.#lowerBound(added.seq);
    const to = this.#endIndex;
    // Fast path for a client that sends one request at a time.
    if (from === to) return SavedReplies.of([added]);
    const detailBytes =
      this.resultAndErrorBytes + estimateDetailBytes(added.reply) - sumDetailBytes(evicted);
    const canShareArray = from * liveRepliesPerAcked <= to - from && evicted.every(isSmall);
    if (canShareArray && at === to && to === this.#sharedArray.length) {
      this.#sharedArray.push(added);
      return new SavedReplies(this.#sharedArray, from, to + 1, detailBytes);
    }
    const own = this.#sharedArray.slice(from, to);
    own.splice(at - from, 0, added);
    return new SavedReplies(own, 0, own.length, detailBytes);
  }

  /** Returns the index of the first reply whose sequence number is at least `seq`. */
  #lowerBound(seq: number): number {
    let [low, high] = [this.#startIndex, this.#endIndex];
    // Fast path: `seq` is usually higher than all saved ones.
    if (high > low && (this.#sharedArray[high - 1] as SavedReply).seq < seq) return high;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#sharedArray[middle] as SavedReply).seq < seq) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

const isSmall = ({ reply, valueBytes }: SavedReply): boolean =>
  valueBytes === 0 && estimateDetailBytes(reply) <= ackedDetailBytesMax;
