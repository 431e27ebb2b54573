import { type DnsAnswer, joinRecords } from './dns-wire/index.ts';

type RingEntry = { readonly position: number; readonly recordIndex: number };

/** The complete answer for a name, from which each response takes its records and their order. */
export class AnswerSet {
  readonly answer: DnsAnswer;
  readonly #recordKeys: readonly string[];
  /** Empty if all weights are equal, which allows a cheaper uniform draw. */
  readonly #weights: readonly number[];
  /** The records, ordered by the hashes of their keys. Computed when a subset is first needed. */
  #hashRing: readonly RingEntry[] | null = null;

  /**
   * @param keys identify the records across changes of the service.
   * @param weights the weight of each record.
   */
  constructor(answer: DnsAnswer, keys: readonly string[] = [], weights: readonly number[] = []) {
    this.answer = answer;
    this.#recordKeys = keys;
    this.#weights = weights.every((weight) => weight === weights[0]) ? [] : weights;
  }

  /** Draws the index of the record to list first, in proportion to the weights. */
  pickFirstRecord(random: () => number): number {
    const count = this.answer.records.endOffsets.length;
    if (count < 2) return 0;
    if (this.#weights.length === 0) return Math.floor(random() * count);
    let left = random() * this.#weights.reduce((sum, weight) => sum + weight, 0);
    for (const [i, weight] of this.#weights.entries()) {
      left -= weight;
      if (left < 0) return i;
    }
    return 0;
  }

  /** Returns an answer with one of the records, drawn in proportion to the weights. */
  drawOne(random: () => number): AnswerSet {
    if (this.answer.records.endOffsets.length < 2) return this;
    const records = joinRecords([this.#recordAt(this.pickFirstRecord(random))]);
    return new AnswerSet({ ...this.answer, records });
  }

  #recordAt(index: number): Uint8Array {
    const { bytes, endOffsets } = this.answer.records;
    return bytes.subarray(index === 0 ? 0 : endOffsets[index - 1], endOffsets[index]);
  }

  /**
   * Returns the records that fit into `capacity` bytes. A subset is chosen by consistent hashing of
   * the client's IP address: a proxy that ignores truncation gets the same servers each time and
   * from every gateway, while different clients spread over all instances.
   */
  subsetThatFits(capacity: number, client: string): AnswerSet {
    const { bytes, endOffsets } = this.answer.records;
    if (bytes.length <= capacity) return this;
    this.#hashRing ??= endOffsets
      .map((_, index) => ({ position: hash(this.#recordKeys[index] ?? ''), recordIndex: index }))
      .sort((a, b) => a.position - b.position);
    const own = hash(client.replace(/^::ffff:/, ''));
    const start = Math.max(
      0,
      this.#hashRing.findIndex(({ position }) => position >= own),
    );
    const records: Uint8Array[] = [];
    const weights: number[] = [];
    for (let i = start, left = capacity; ; i++) {
      const { recordIndex: index } = this.#hashRing[i % endOffsets.length] as RingEntry;
      const record = this.#recordAt(index);
      left -= record.length;
      if (left < 0) break;
      records.push(record);
      weights.push(this.#weights[index] ?? 1);
    }
    const subset = { ...this.answer, records: joinRecords(records), isTruncated: true };
    return new AnswerSet(subset, [], weights);
  }
}

/** FNV-1a, with a final mix because keys and addresses often differ only in their last character. */
function hash(text: string): number {
  let value = 0x811c9dc5;
  for (let i = 0; i < text.length; i++) value = Math.imul(value ^ text.charCodeAt(i), 0x01000193);
  value = Math.imul(value ^ (value >>> 16), 0x85ebca6b);
  value = Math.imul(value ^ (value >>> 13), 0xc2b2ae35);
  return (value ^ (value >>> 16)) >>> 0;
}
