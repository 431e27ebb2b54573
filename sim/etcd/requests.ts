// Draws the requests of the etcd clients. Few keys are used, so that the clients conflict.
import { limits, type Prng } from '../../src/base/index.ts';
import { drawWeighted } from '../weights.ts';
import type { Comparison, EtcdRequest, KeyRange, KvRequest, Put, Range, Txn } from './records.ts';

/** Their byte order differs from the order of their paths. */
const keys = ['/a', '/a-b', '/a/b', '/b c', '/c//', 'd'];
const ranges: readonly KeyRange[] = [
  { key: '/a', rangeEnd: '/b' },
  { key: '/a/', rangeEnd: '/d' },
  { key: '\0', rangeEnd: '\0' },
];

const weights = { put: 30, range: 25, txn: 25, deleteRange: 8, compact: 5 };

export class RequestSource {
  readonly #prng: Prng;
  readonly #client: { readonly name: string; readonly highestSeenRevision: number };
  readonly #getLeases: () => readonly { readonly id: bigint }[];
  #uniqueValueCounter = 0;

  /**
   * @param getLeases  returns the latest responses about leases, whichever client received them.
   */
  constructor(
    client: { readonly name: string; readonly highestSeenRevision: number; readonly prng: Prng },
    getLeases: () => readonly { readonly id: bigint }[],
  ) {
    this.#prng = client.prng;
    this.#client = client;
    this.#getLeases = getLeases;
  }

  next(): EtcdRequest {
    const kind = drawWeighted([weights], this.#prng);
    switch (kind) {
      case 'put':
        return this.drawPut();
      case 'range':
        return { ...this.#drawRange(), serializable: this.#oneIn(5) };
      case 'txn':
        return this.#drawTxn([...keys], 0);
      case 'deleteRange':
        return { kind, ...this.drawKeyRange(), prevKv: this.#oneIn(2) };
      case 'compact':
        return { kind, revision: this.drawRecentRevision() };
    }
  }

  drawPut(key = this.#pick(keys)): Put {
    const lease = this.#oneIn(4) ? (this.#getLeases().at(-1 - this.#prng.below(3))?.id ?? 0n) : 0n;
    const name = `${this.#client.name}.${++this.#uniqueValueCounter}`;
    // Only a long value of an etcd key moves to the disk.
    const value = name.padEnd(this.#uniqueValueCounter % 3 === 0 ? 0 : limits.diskValueBytesMin);
    return { kind: 'put', key, value, lease, prevKv: this.#oneIn(2) };
  }

  drawKeyRange(): KeyRange {
    return this.#oneIn(2) ? this.#pick(ranges) : { key: this.#pick(keys), rangeEnd: '' };
  }

  /** Returns a recent revision, or sometimes one that does not exist yet. */
  drawRecentRevision(): number {
    return Math.max(1, this.#client.highestSeenRevision + 2 - this.#prng.below(14));
  }

  #drawRange(): Range {
    const revision = this.#oneIn(3) ? this.drawRecentRevision() : 0;
    const limit = this.#prng.below(4);
    return { kind: 'range', ...this.drawKeyRange(), revision, limit, serializable: false };
  }

  /** @param unused  the keys that it may write. It removes those that it takes. */
  #drawTxn(unused: string[], depth: number): Txn {
    const list = <T>(max: number, create: () => T): T[] =>
      Array.from({ length: this.#prng.below(max + 1) }, create);
    const operation = (): KvRequest => {
      const choice = this.#prng.below(8);
      if (choice === 0 && depth === 0) return this.#drawTxn(unused, 1);
      const [key] = choice < 3 ? [] : unused.splice(this.#prng.below(unused.length || 1), 1);
      if (key === undefined) return this.#drawRange();
      return choice < 7
        ? this.drawPut(key)
        : { kind: 'deleteRange', key, rangeEnd: '', prevKv: true };
    };
    const compares = list(2, () => this.#drawComparison());
    return { kind: 'txn', compares, success: list(4, operation), failure: list(2, operation) };
  }

  #drawComparison(): Comparison {
    const target = this.#pick(['modRevision', 'createRevision', 'version'] as const);
    const operand = target === 'version' ? this.#prng.below(3) : this.drawRecentRevision();
    const result = this.#oneIn(4) ? 'EQUAL' : 'GREATER';
    return { key: this.#pick(keys), target, result, operand };
  }

  #oneIn(n: number): boolean {
    return this.#prng.below(n) === 0;
  }

  #pick<T>(items: readonly T[]): T {
    return items[this.#prng.below(items.length)] as T;
  }
}
