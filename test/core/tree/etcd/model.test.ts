import { deepStrictEqual } from 'node:assert';
import { expect, it } from 'vitest';
import { checkTree } from '../../../../sim/checkers/tree/invariants.ts';
import { createPrng, decodeUtf8, noLease, term, utf8 } from '../../../../src/base/index.ts';
import { etcdKeyToPath } from '../../../../src/core/paths/index.ts';
import {
  checkEtcdRevision,
  checkEtcdTxn,
  createSnapshotDecoder,
  type EtcdCompare,
  type EtcdOperation,
  type EtcdState,
  type EtcdTxn,
  encodeSnapshot,
  etcdVersion,
  findEtcdLease,
  getEtcdRequestLimits,
  isReadOnlyEtcdTxn,
  scanEtcdDecision,
  scanEtcdRange,
  scanEtcdResults,
  type TreeState,
} from '../../../../src/core/tree/index.ts';
import { etcdChangesAt } from '../../../support/etcd-changes.ts';
import { scale } from '../../../support/scale.ts';
import { finish } from '../../../support/scan.ts';
import { Model } from './model.ts';
import { del, EtcdDriver, plainKv, put, range, txn } from './support.ts';

const firstSeed = Number(process.env['RANDOM_SEED'] ?? 1) * 100;

function plain(result: any): any {
  if (result === null || typeof result === 'string') return result;
  if (result.results) return { ...result, results: result.results.map(plain) };
  if (result.kvs) return { ...result, kvs: result.kvs.map(plainKv) };
  const { previous } = result;
  const old = Array.isArray(previous) ? previous.map(plainKv) : previous && plainKv(previous);
  return { ...result, previous: old };
}

/** A loaded index has other chunks and positions, but must behave like the original. */
function reload(state: TreeState): TreeState {
  const decoder = createSnapshotDecoder();
  for (const chunk of encodeSnapshot(state)) decoder.push(chunk);
  const loaded = decoder.finish();
  expect(loaded.etcd?.history.bytes).toBe(state.etcd?.history.bytes);
  return loaded;
}

/** Applies the same random commands to a tree and to the model. */
class Run {
  readonly model = new Model();
  readonly tree: EtcdDriver;
  readonly below: (below: number) => number;
  readonly #keyLength: number;
  readonly #compactsOneIn: number;

  constructor(seed: number, keyLength: number, historyBytesMax: number, compactsOneIn: number) {
    this.tree = new EtcdDriver({ historyBytesMax, checked: false });
    this.below = createPrng(seed).below;
    this.#keyLength = keyLength;
    this.#compactsOneIn = compactsOneIn;
  }

  pick = <const T>(...items: T[]): T => items[this.below(items.length)]!;
  oneIn = (n: number) => this.below(n) === 0;
  list = <T>(max: number, make: () => T) => Array.from({ length: this.below(max + 1) }, make);
  byte = () => this.pick('/', '/', 'a', '-', '~', '=', '\0', '\xff');
  key = () => this.byte() + this.list(this.#keyLength - 1, this.byte).join('');
  value = () => this.pick('', 'x', 'xy', 'y', 'z');
  lease = () => this.pick(1n, -1n, 2n ** 63n - 1n, -(2n ** 63n));
  rangeEnd = () => this.pick('', '', '\0', this.key(), this.key());
  revision = () => {
    const { revision, compactRevision } = this.model;
    return Math.max(1, revision + 1 - this.below(revision - compactRevision + 3));
  };
  optional = () => (this.oneIn(5) ? this.revision() : 0);

  range = () =>
    range(this.key(), this.rangeEnd(), {
      limit: this.pick(0, 0, -1, 1, 2, 7),
      revision: this.oneIn(2) ? this.revision() : 0,
      sortOrder: this.pick('none', 'ascend', 'descend'),
      sortTarget: this.pick('key', 'key', 'version', 'create', 'mod', 'value'),
      keysOnly: this.oneIn(4),
      countOnly: this.oneIn(8),
      minModRevision: this.optional(),
      maxModRevision: this.optional(),
      minCreateRevision: this.optional(),
      maxCreateRevision: this.optional(),
    });

  compare = (): EtcdCompare => ({
    key: this.key(),
    rangeEnd: this.rangeEnd(),
    relation: this.pick('equal', 'unequal', 'less', 'greater'),
    ...this.pick(
      { kind: 'version', operand: this.below(3) },
      { kind: this.pick('create', 'mod'), operand: this.pick(0, this.revision()) },
      { kind: 'value', operand: utf8(this.value()) },
      { kind: 'lease', operand: this.pick(0n, this.lease()) },
    ),
  });

  operation = (depth: number): EtcdOperation => {
    const choice = this.below(12);
    if (choice === 0 && depth < 3) return this.txn(depth + 1);
    if (choice < 3) return this.range();
    if (choice < 4) return del(this.key(), this.oneIn(8) ? this.rangeEnd() : '', this.oneIn(2));
    const [ignoreValue, ignoreLease] = [this.oneIn(20), this.oneIn(20)];
    const lease = !ignoreLease && this.oneIn(8) ? this.lease() : 0n;
    const flags = { lease, ignoreValue, ignoreLease, prevKv: this.oneIn(2) };
    return put(this.key(), ignoreValue ? '' : this.value(), flags);
  };

  txn = (depth = 0): EtcdTxn => ({
    kind: 'txn',
    compares: this.list(2, this.compare),
    success: this.list(5, () => this.operation(depth)),
    failure: this.list(5, () => this.operation(depth)),
  });

  step(): void {
    const { model, tree } = this;
    const choice = this.below(20);
    if (this.oneIn(this.#compactsOneIn)) {
      const revision = this.revision();
      const expected = model.compact(revision) ?? { kind: 'done' };
      deepStrictEqual(tree.act({ kind: 'compact', revision }), expected);
    } else if (choice === 0) this.#leaseStep();
    else if (choice < 3) this.#nativeStep();
    else this.#txnStep();
    const { revision, compactRevision, history, historyBytesMax } = tree.etcd;
    if (historyBytesMax < 2 ** 30) model.compactRevision = compactRevision;
    deepStrictEqual([revision, compactRevision], [model.revision, model.compactRevision]);
    expect(history.bytes).toBeLessThan(2 * historyBytesMax + 100_000);
    const request = this.range();
    const actual =
      checkEtcdRevision(tree.etcd, request.revision) ?? finish(scanEtcdRange(tree.etcd, request));
    deepStrictEqual(plain(actual), model.range(request));
  }

  #txnStep(): void {
    const { model, tree } = this;
    const request = this.txn();
    if (checkEtcdTxn(request, getEtcdRequestLimits(etcdVersion)) !== null) return;
    const { etcd } = tree;
    const isLocal = isReadOnlyEtcdTxn(request);
    const decision = isLocal ? finish(scanEtcdDecision(etcd, request)) : tree.act(request);
    // The rejecting entry compacts a history that is above its limit.
    if (decision === 'compacted' && etcd.history.bytes > etcd.historyBytesMax) {
      model.compactRevision = tree.etcd.compactRevision;
    }
    const expected = model.txn(request);
    if (typeof decision === 'string') return deepStrictEqual(decision, expected);
    const { revision } = tree.etcd;
    const results = () => plain(finish(scanEtcdResults(tree.etcd, request, decision, revision)));
    deepStrictEqual(results(), expected);
    // A replica computes the results from a later state.
    if (etcd.historyBytesMax < 2 ** 30 || !this.oneIn(5)) return;
    this.#nativeStep();
    deepStrictEqual(results(), expected);
  }

  #leaseStep(): void {
    const { model, tree } = this;
    const id = this.lease();
    if (!model.leases.has(id)) {
      expect(tree.act({ kind: 'revoke', id })).toBe('leaseNotFound');
      expect(tree.act({ kind: 'grant', id, ttlSeconds: 5 })).toMatchObject({ id });
      model.leases.add(id);
      return;
    }
    expect(tree.act({ kind: 'grant', id, ttlSeconds: 5 })).toBe('leaseExists');
    const lease = findEtcdLease(tree.etcd, id)!;
    tree.command(
      this.pick(
        { kind: 'etcd', action: { kind: 'revoke', id } },
        { kind: 'revoke', lease },
        { kind: 'expire', leases: [lease], term: term(1) },
      ),
    );
    model.revoke(id);
  }

  /** A native transaction, which may write a key twice, or fail after some writes. */
  #nativeStep(): void {
    const { model, tree } = this;
    const operations = this.list(3, () => {
      const lease = this.pick(0n, ...model.leases);
      return this.oneIn(3) ? del(this.key()) : put(this.key(), this.value(), { lease });
    });
    const ifTrue = operations.map((it: any) => {
      const path = etcdKeyToPath(it.key);
      if (it.kind !== 'put') return { kind: 'delete', path, guard: -1 } as const;
      const lease = findEtcdLease(tree.etcd, it.lease) ?? noLease;
      return { kind: 'set', path, body: it.value, guard: -1, lease } as const;
    });
    if (this.oneIn(4)) ifTrue.push({ kind: 'delete', path: etcdKeyToPath('/'), guard: -2 });
    else model.txn(txn(...operations));
    tree.command({ kind: 'transaction', compares: [], ifTrue, ifFalse: [] });
  }

  /** Compares everything that `etcd` retains with the model. */
  verify(etcd: EtcdState): void {
    const { model } = this;
    const all = (revision: number) => finish(scanEtcdRange(etcd, range('\0', '\0', { revision })));
    for (let at = Math.max(1, etcd.compactRevision); at <= etcd.revision; at++) {
      const changes = etcdChangesAt(etcd, at).map(({ kv, previous }) => ({
        kv: plainKv(kv),
        previous: previous && plainKv(previous),
      }));
      deepStrictEqual(changes, model.changes.get(at) ?? []);
      if (at !== etcd.revision && at !== etcd.compactRevision && !this.oneIn(100)) continue;
      deepStrictEqual(new Map(all(at).kvs.map((kv) => [kv.key, plainKv(kv)])), model.keysAt(at));
    }
  }
}

it.each([
  ['few keys and frequent compactions', 2, 2 ** 30, 20, scale(1200, 800)],
  ['many keys and a long history', 4, 2 ** 30, 1000, scale(2500, 800)],
  ['automatic compaction', 3, 30_000, 200, scale(1200, 800)],
])('matches the reference model with %s', (_, keyLength, historyBytes, compactsOneIn, steps) => {
  const run = new Run(firstSeed + keyLength, keyLength, historyBytes, compactsOneIn);
  const held: EtcdState[] = [];
  for (let step = 1; step <= steps; step++) {
    run.step();
    if (step % 400 > 0) continue;
    held.push(run.tree.etcd);
    checkTree(run.tree.state);
    if (step % 800 === 0) run.tree.state = reload(run.tree.state);
  }
  for (const etcd of held) run.verify(etcd);
  const files = [...run.tree.state.files.entries()].filter(([path]) => path.startsWith('/etcd/'));
  expect(new Map(files.map(([path, { body }]) => [path, decodeUtf8(body)]))).toEqual(
    new Map([...run.model.keysAt()].map(([key, { value }]) => [etcdKeyToPath(key), value])),
  );
  expect(run.model.revision).toBeGreaterThan(steps / 3);
});
