// Random requests over a small set of keys, so that they often conflict.
import type { Prng } from '../../../../../src/base/index.ts';
import type {
  Compare,
  DeleteRangeRequest,
  Init,
  PutRequest,
  RangeRequest,
  RequestOp,
  TxnRequest,
  WatchCreateRequest,
} from '../../../../../src/protocol/etcd/index.ts';
import { bytes } from '../support.ts';

/** These cover every rule of the mapping to paths, and the bytes that sort first and last. */
const keys = [
  ...[
    '/a',
    '/a/',
    '/a/b',
    '/a/b/c',
    '/a//c',
    '/a b',
    '/a=',
    '/a0',
    '/a\0',
    '/b',
    '/b/*',
    '/',
    '//',
  ],
  ...['/~', '/..', 'a', 'a/b', '~a', '\0', '\xff', '\xff\xff', '/\xc3\xa9'],
];
const prefixes = ['/', '/a', '/a/', '/b', 'a'];
const values = ['', 'x', 'xx', 'y', 'z', '\0', 'é'].map(bytes);
export const leaseIds = [1n, 2n, 3n, -5n, 2n ** 53n + 1n, 2n ** 63n - 1n];

type Range = { key: string; rangeEnd: string };

const flatten = ({ success = [], failure = [] }: Init<TxnRequest>): Init<RequestOp>[] =>
  [...success, ...failure].flatMap((it) => (it.requestTxn ? flatten(it.requestTxn) : [it]));

export class Requests {
  /** The store's revisions, which the caller keeps up to date. */
  revision = 1;
  compactRevision = 0;
  readonly #prng: Prng;

  constructor(prng: Prng) {
    this.#prng = prng;
  }

  chance(percent: number): boolean {
    return this.#prng.below(1000) < percent * 10;
  }

  pick<T>(items: readonly T[]): T {
    return items[this.#prng.below(items.length)] as T;
  }

  /** Returns a revision that is usually recent, and sometimes at a boundary or invalid. */
  someRevision(): number {
    const { revision, compactRevision: compacted } = this;
    if (this.chance(70)) return Math.max(1, revision - this.#prng.below(30));
    return this.pick([
      compacted - 1,
      compacted,
      compacted + 1,
      revision,
      revision + 1,
      revision + 5,
      -1,
      -2,
    ]);
  }

  range(): Init<RangeRequest> {
    const filter = () => (this.chance(8) ? this.someRevision() : 0);
    return {
      ...this.#keyRange(70),
      limit: this.chance(40) ? this.pick([1, 1, 2, 3, 5, 100, -1]) : 0,
      revision: this.chance(25) ? this.someRevision() : 0,
      sortOrder: this.pick(['NONE', 'NONE', 'ASCEND', 'DESCEND'] as const),
      sortTarget: this.pick(['KEY', 'KEY', 'KEY', 'VERSION', 'CREATE', 'MOD', 'VALUE'] as const),
      serializable: this.chance(20),
      keysOnly: this.chance(15),
      countOnly: this.chance(10),
      minModRevision: filter(),
      maxModRevision: filter(),
      minCreateRevision: filter(),
      maxCreateRevision: filter(),
    };
  }

  put(): Init<PutRequest> {
    const [ignoreValue, ignoreLease] = [this.chance(6), this.chance(6)];
    return {
      key: this.#key(),
      value: ignoreValue && this.chance(90) ? bytes('') : this.pick(values),
      lease: this.chance(ignoreLease ? 10 : 20) ? this.pick(leaseIds) : 0n,
      prevKv: this.chance(40),
      ignoreValue,
      ignoreLease,
    };
  }

  deleteRange(): Init<DeleteRangeRequest> {
    return { ...this.#keyRange(25), prevKv: this.chance(50) };
  }

  /**
   * Exception: etcd does not notice that a delete up to the last key overlaps a later put, and
   * panics if that put needs the old value or lease. doozer returns `key not found`.
   */
  txn(): Init<TxnRequest> {
    if (this.chance(2)) return this.#longTxn();
    const txn = this.#txn(0);
    const operations = flatten(txn);
    const mayPanic =
      operations.some(({ requestDeleteRange }) => requestDeleteRange?.rangeEnd === '\0') &&
      operations.some(({ requestPut }) => requestPut?.ignoreValue || requestPut?.ignoreLease);
    return mayPanic ? this.txn() : txn;
  }

  #txn(depth: number): Init<TxnRequest> {
    const isReadOnly = this.chance(15);
    const operation = () => (isReadOnly ? { requestRange: this.range() } : this.#operation(depth));
    return {
      compare: this.#list(2, () => this.#compare()),
      success: this.#list(4, operation),
      failure: this.#list(3, operation),
    };
  }

  watch(): Init<WatchCreateRequest> & Range {
    const startRevision = this.chance(50) ? Math.max(0, this.someRevision()) : 0;
    return {
      ...this.#keyRange(70),
      startRevision,
      prevKv: this.chance(50),
      filters: this.pick([[], [], [], ['NOPUT'], ['NODELETE']] as const),
      fragment: this.chance(20),
    };
  }

  #key(): string {
    return this.chance(0.5) ? '' : this.pick(keys);
  }

  #keyRange(rangePercent: number): Range {
    if (!this.chance(rangePercent)) return { key: this.#key(), rangeEnd: '' };
    if (this.chance(50)) return { key: this.#key(), rangeEnd: this.pick(keys) };
    if (this.chance(30)) return { key: this.#key(), rangeEnd: '\0' };
    const key = this.pick(prefixes);
    const last = String.fromCharCode(key.charCodeAt(key.length - 1) + 1);
    return { key, rangeEnd: key.slice(0, -1) + last };
  }

  #list<T>(lengthMax: number, create: () => T): T[] {
    return Array.from({ length: this.#prng.below(lengthMax + 1) }, create);
  }

  #compare(): Init<Compare> {
    const revision = () => (this.chance(30) ? 0 : this.someRevision());
    const operands = {
      VERSION: { version: this.pick([-1, 0, 1, 2, 3]) },
      CREATE: { createRevision: revision() },
      MOD: { modRevision: revision() },
      VALUE: { value: this.pick(values) },
      LEASE: { lease: this.pick([0n, ...leaseIds]) },
    };
    const targets = Object.keys(operands) as (keyof typeof operands)[];
    const target = this.pick(targets);
    return {
      ...this.#keyRange(25),
      target,
      result: this.pick(['EQUAL', 'GREATER', 'LESS', 'NOT_EQUAL'] as const),
      // Sometimes the operand does not belong to the target.
      ...operands[this.chance(5) ? this.pick(targets) : target],
    };
  }

  #operation(depth: number): Init<RequestOp> {
    if (this.chance(0.3)) return {};
    if (depth < 3 && this.chance(15)) return { requestTxn: this.#txn(depth + 1) };
    if (this.chance(45)) return { requestPut: this.put() };
    return this.chance(65)
      ? { requestRange: this.range() }
      : { requestDeleteRange: this.deleteRange() };
  }

  /** Returns a transaction that is close to the limit on operations, on either side. */
  #longTxn(): Init<TxnRequest> {
    const reads = (length: number) =>
      Array.from({ length }, () => ({ requestRange: { key: this.pick(keys), countOnly: true } }));
    const length = 124 + this.#prng.below(6);
    const nested = { requestTxn: { success: reads(this.#prng.below(5)) } };
    if (this.chance(50))
      return { [this.pick(['success', 'failure'])]: [nested, ...reads(length - 1)] };
    return { compare: Array.from({ length }, () => ({ key: this.pick(keys) })), failure: [nested] };
  }
}
