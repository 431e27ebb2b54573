import type { Digest, Reply } from './types.ts';

/** An answer under the number of its request. */
export type SavedReply = {
  readonly seq: number;
  readonly reply: Reply;
  /** What it adds to the digest of all leases. */
  readonly digest: Digest;
  /** How much it holds of files. */
  readonly bytes: number;
};

/** Estimated memory of one result of a transaction, and of the file that a read found, without its value. */
export const resultBytes = 64;
const readFileBytes = 256;

/** Estimates the parts of a response whose size varies, except the values that it read. */
function detailBytesOf(reply: Reply): number {
  if (reply.kind === 'refused') return reply.detail.length;
  if (reply.kind !== 'decided') return 0;
  let bytes = 0;
  for (const result of reply.results) {
    bytes += resultBytes + (result.kind === 'read' && result.file !== null ? readFileBytes : 0);
  }
  return bytes;
}

function detailBytesOfAll(replies: readonly SavedReply[]): number {
  let bytes = 0;
  for (const { reply } of replies) bytes += detailBytesOf(reply);
  return bytes;
}

/** So many that are acknowledged may stay in the array beside as many as are kept. */
const spare = 64;

/**
 * Answers by number, rising. Immutable: taking one in gives another. Those that follow each other share an array, of which
 * each has a part: an answer mostly comes at the end, and a client with many requests under way would else have all its
 * answers copied with each.
 */
export class SavedReplies {
  readonly #shared: SavedReply[];
  readonly #from: number;
  readonly #to: number;
  /** Estimated memory of their results and error messages, for the quota. */
  readonly detailBytes: number;

  private constructor(shared: SavedReply[], from: number, to: number, detailBytes: number) {
    this.detailBytes = detailBytes;
    this.#shared = shared;
    this.#from = from;
    this.#to = to;
  }

  /** `replies` rise by number, and are this one's from now on. */
  static of(replies: SavedReply[] = []): SavedReplies {
    return new SavedReplies(replies, 0, replies.length, detailBytesOfAll(replies));
  }

  get length(): number {
    return this.#to - this.#from;
  }

  *[Symbol.iterator](): Generator<SavedReply, void> {
    for (let i = this.#from; i < this.#to; i++) yield this.#shared[i] as SavedReply;
  }

  find(seq: number): SavedReply | null {
    const at = this.#place(seq);
    const found = at < this.#to ? this.#shared[at] : undefined;
    return found?.seq === seq ? found : null;
  }

  /** Those below `seq`. */
  below(seq: number): readonly SavedReply[] {
    return this.#shared.slice(this.#from, this.#place(seq));
  }

  /** These with `added`, whose number none has, and without those that are `gone`: what `below` gave. */
  with(added: SavedReply, gone: readonly SavedReply[]): SavedReplies {
    const from = this.#from + gone.length;
    const at = this.#place(added.seq);
    const to = this.#to;
    // Who asks one thing at a time.
    if (from === to) return SavedReplies.of([added]);
    const detailBytes = this.detailBytes + detailBytesOf(added.reply) - detailBytesOfAll(gone);
    const isLean = from <= to - from + spare && gone.every(holdsNothing);
    if (isLean && at === to && to === this.#shared.length) {
      this.#shared.push(added);
      return new SavedReplies(this.#shared, from, to + 1, detailBytes);
    }
    const own = this.#shared.slice(from, to);
    own.splice(at - from, 0, added);
    return new SavedReplies(own, 0, own.length, detailBytes);
  }

  /** Where the first stands whose number is `seq` or above. */
  #place(seq: number): number {
    let [low, high] = [this.#from, this.#to];
    // Mostly the next one, or the first that is left.
    if (high > low && (this.#shared[high - 1] as SavedReply).seq < seq) return high;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#shared[middle] as SavedReply).seq < seq) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

const holdsNothing = ({ bytes }: SavedReply): boolean => bytes === 0;
