// Computes the response to a transaction. Only the node that received the request does this.

import { EtcdKeyValue } from './key-value.ts';
import { checkEtcdRevision, positionAfter, scanRangeAt } from './ranges.ts';
import type { EtcdResult, EtcdTxnResult } from './result-types.ts';
import type { EtcdState } from './state.ts';
import type { EtcdDecision, EtcdOperation, EtcdPut, EtcdTxn } from './types.ts';
import type { ValueScan } from './value-scans.ts';

const changesPerStep = 1024;

/**
 * Computes the results of a transaction that left the store at `revision`. `etcd` is the state
 * after it, or a later one. Returns `null` only if a later entry compacted the history it needs.
 */
export function scanEtcdResults(
  etcd: EtcdState,
  txn: EtcdTxn,
  decision: EtcdDecision,
  revision: number,
): ValueScan<EtcdTxnResult | null> {
  return new TxnReplay(etcd, txn, decision, revision).replayTxn(txn);
}

/** Returns true if a selected branch contains a put. Consumes the branches that it visits. */
function hasPut(txn: EtcdTxn, branches: Iterator<boolean>): boolean {
  return (branches.next().value === true ? txn.success : txn.failure).some(
    (it) => it.kind === 'put' || (it.kind === 'txn' && hasPut(it, branches)),
  );
}

/** Steps through the operations that ran, and tracks how many changes preceded each. */
class TxnReplay {
  readonly #etcd: EtcdState;
  readonly #branches: Iterator<boolean>;
  readonly #deletedCounts: Iterator<number>;
  readonly #revisionBefore: number;
  readonly #isHistoryRetained: boolean;
  #replayedChangeCount = 0;

  constructor(etcd: EtcdState, txn: EtcdTxn, decision: EtcdDecision, revision: number) {
    const { branches, deleted } = decision;
    const hasChanges = deleted.some((count) => count > 0) || hasPut(txn, branches.values());
    this.#etcd = etcd;
    this.#branches = branches.values();
    this.#deletedCounts = deleted.values();
    this.#revisionBefore = hasChanges ? revision - 1 : revision;
    // An import drops the changes of the compacted revision too.
    this.#isHistoryRetained =
      checkEtcdRevision(etcd, revision) === null &&
      (!hasChanges ||
        etcd.history.findPosition(revision) < etcd.history.findPosition(revision + 1));
  }

  *replayTxn({ success, failure }: EtcdTxn): ValueScan<EtcdTxnResult | null> {
    const succeeded = this.#branches.next().value === true;
    const results: EtcdResult[] = [];
    for (const operation of succeeded ? success : failure) {
      const result =
        operation.kind === 'put'
          ? this.#replayPut(operation)
          : yield* this.#replayOperation(operation);
      if (result === null) return null;
      results.push(result);
    }
    return { kind: 'txn', succeeded, results };
  }

  get #revision(): number {
    return this.#revisionBefore + (this.#replayedChangeCount > 0 ? 1 : 0);
  }

  get #historyPosition(): number {
    return this.#etcd.history.findPosition(this.#revisionBefore + 1) + this.#replayedChangeCount;
  }

  #replayPut({ prevKv }: EtcdPut): EtcdResult | null {
    let previous: EtcdKeyValue | null = null;
    if (prevKv) {
      if (!this.#isHistoryRetained) return null;
      const at = this.#historyPosition;
      const replaced = this.#etcd.history.slice(at, at + 1)[0]?.previous ?? null;
      if (replaced !== null) previous = new EtcdKeyValue(replaced);
    }
    this.#replayedChangeCount++;
    return { kind: 'put', revision: this.#revision, previous };
  }

  *#replayOperation(it: Exclude<EtcdOperation, EtcdPut>): ValueScan<EtcdResult | null> {
    if (it.kind === 'txn') return yield* this.replayTxn(it);
    if (it.kind === 'range') {
      const position = this.#findPosition(it.revision);
      if (position === null) return null;
      const { kvs, count, more } = yield* scanRangeAt(this.#etcd, position, it);
      if (kvs.length > 1) yield kvs.length >>> 4;
      return { kind: 'range', revision: this.#revision, kvs, count, more };
    }
    const count = Number(this.#deletedCounts.next().value);
    const previous: EtcdKeyValue[] = [];
    if (it.prevKv && count > 0) {
      if (!this.#isHistoryRetained) return null;
      const from = this.#historyPosition;
      for (let at = from; at < from + count; at += changesPerStep) {
        if (at > from) yield changesPerStep >>> 4;
        const to = Math.min(from + count, at + changesPerStep);
        for (const change of this.#etcd.history.slice(at, to)) {
          if (change.previous !== null) previous.push(new EtcdKeyValue(change.previous));
        }
      }
    }
    this.#replayedChangeCount += count;
    return { kind: 'deleteRange', revision: this.#revision, deletedCount: count, previous };
  }

  #findPosition(revision: number): number | null {
    if (revision <= 0) return this.#isHistoryRetained ? this.#historyPosition : null;
    const etcd = this.#etcd;
    return checkEtcdRevision(etcd, revision) === null ? positionAfter(etcd, revision) : null;
  }
}
