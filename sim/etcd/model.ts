// A reference model of etcd's requests. It predicts the response to a request at a given moment.
import { compareText } from '../../src/base/index.ts';
import { etcdKeyToPath } from '../../src/core/paths/index.ts';
import { etcdErrors } from '../../src/protocol/etcd/index.ts';
import { type FileSize, isGrowthRefused, measureQuota } from '../checkers/naive/quotas.ts';
import {
  formatDelete,
  formatDone,
  formatKey,
  formatPut,
  formatRange,
  formatTxn,
  type ModelKey,
} from './format.ts';
import {
  type Comparison,
  type EtcdRequest,
  isInRange,
  type KeyRange,
  type KvRequest,
  quotaRejection,
  type Txn,
} from './records.ts';
import { type EtcdStoreState, type EtcdTimeline, type ModelChange, writeKey } from './timeline.ts';

export type Prediction = {
  readonly expectedResponse: string;
  /** Recognises the next moment as the request's effect. `null` if the request changes nothing. */
  readonly matchesNextState: ((next: EtcdStoreState) => boolean) | null;
};

const rejected = ({ message }: { message: string }): Prediction => ({
  expectedResponse: message,
  matchesNextState: null,
});

const sortedKeys = (keys: EtcdStoreState['keys']): ModelKey[] =>
  [...keys.values()].sort((a, b) => compareText(a.key, b.key));

const select = (keys: EtcdStoreState['keys'], range: KeyRange): ModelKey[] =>
  sortedKeys(keys).filter(({ key }) => isInRange(key, range));

const toFileSizes = (keys: EtcdStoreState['keys']): FileSize[] =>
  [...keys.values()].map(({ key, value }) => [etcdKeyToPath(key), value.length]);

const formatChanges = (changes: readonly ModelChange[]): string =>
  changes.map(({ kv }) => formatKey(kv)).join();

export function predict(
  timeline: EtcdTimeline,
  moment: EtcdStoreState,
  request: EtcdRequest,
): Prediction {
  const { compactRevision, leases, revision } = moment;
  const done = formatDone(revision);
  switch (request.kind) {
    case 'compact':
      if (request.revision <= compactRevision) return rejected(etcdErrors.compacted);
      if (request.revision > revision) return rejected(etcdErrors.futureRevision);
      return {
        expectedResponse: done,
        matchesNextState: (next) =>
          next.revision === revision && next.compactRevision >= request.revision,
      };
    case 'leaseGrant':
      return {
        expectedResponse: done,
        matchesNextState: (next) => !leases.has(request.id) && next.leases.has(request.id),
      };
    case 'leaseRevoke': {
      if (!leases.has(request.id)) return rejected(etcdErrors.leaseNotFound);
      const hasKeys = sortedKeys(moment.keys).some(({ lease }) => lease === request.id);
      const expectedResponse = formatDone(revision + (hasKeys ? 1 : 0));
      return { expectedResponse, matchesNextState: (next) => !next.leases.has(request.id) };
    }
    default:
      return new KvExecution(timeline, moment).run(request);
  }
}

/** Runs one KV request on a copy of the keys. */
class KvExecution {
  readonly #timeline: EtcdTimeline;
  readonly #stateBefore: EtcdStoreState;
  readonly #keys: Map<string, ModelKey>;
  readonly #changes: ModelChange[] = [];

  constructor(timeline: EtcdTimeline, stateBefore: EtcdStoreState) {
    this.#timeline = timeline;
    this.#stateBefore = stateBefore;
    this.#keys = new Map(stateBefore.keys);
  }

  run(request: KvRequest): Prediction {
    const { compactRevision, leases, revision } = this.#stateBefore;
    const selected = this.#listSelectedOperations(request);
    if (selected.some((it) => it.kind === 'put' && it.lease !== 0n && !leases.has(it.lease))) {
      return rejected(etcdErrors.leaseNotFound);
    }
    for (const it of selected) {
      if (it.kind !== 'range' || it.revision === 0) continue;
      if (it.revision > revision) return rejected(etcdErrors.futureRevision);
      if (it.revision < compactRevision) return rejected(etcdErrors.compacted);
    }
    const expectedResponse = this.#execute(request, false);
    if (this.#exceedsQuota()) return rejected({ message: quotaRejection });
    const changes = formatChanges(this.#changes);
    const isEffect = (next: EtcdStoreState): boolean =>
      next.leases.size === leases.size && formatChanges(next.changes) === changes;
    return { expectedResponse, matchesNextState: changes === '' ? null : isEffect };
  }

  #exceedsQuota(): boolean {
    const { keys, quotas } = this.#stateBefore;
    return quotas.some((quota) =>
      isGrowthRefused(
        measureQuota(quota, toFileSizes(keys)),
        measureQuota(quota, toFileSizes(this.#keys)),
      ),
    );
  }

  get #revision(): number {
    return this.#stateBefore.revision + (this.#changes.length > 0 ? 1 : 0);
  }

  #listSelectedOperations(request: KvRequest): KvRequest[] {
    if (request.kind !== 'txn') return [request];
    const branch = this.#doComparisonsHold(request) ? request.success : request.failure;
    return branch.flatMap((it) => this.#listSelectedOperations(it));
  }

  /** Nested comparisons also see the state before the transaction. */
  #doComparisonsHold({ compares }: Txn): boolean {
    return compares.every(({ key, target, result, operand }: Comparison) => {
      const actual = this.#stateBefore.keys.get(key)?.[target] ?? 0;
      return result === 'EQUAL' ? actual === operand : actual > operand;
    });
  }

  #execute(request: KvRequest, isNested: boolean): string {
    switch (request.kind) {
      case 'range': {
        const { limit, revision } = request;
        const all = select(revision === 0 ? this.#keys : this.#timeline.keysAt(revision), request);
        const kvs = limit === 0 ? all : all.slice(0, limit);
        return formatRange(this.#revision, kvs, all.length, kvs.length < all.length);
      }
      case 'put': {
        const previous = this.#write(request);
        return formatPut(this.#revision, request.prevKv ? previous : null);
      }
      case 'deleteRange': {
        const deleted = select(this.#keys, request);
        for (const { key } of deleted) this.#write({ key, value: null, lease: 0n });
        return formatDelete(this.#revision, deleted.length, request.prevKv ? deleted : []);
      }
      case 'txn': {
        const succeeded = this.#doComparisonsHold(request);
        const branch = succeeded ? request.success : request.failure;
        const parts = branch.map((it) => this.#execute(it, true));
        return formatTxn(isNested ? 0 : this.#revision, succeeded, parts);
      }
    }
  }

  #write(write: Parameters<typeof writeKey>[1]): ModelKey | null {
    const change = writeKey(this.#keys, write, this.#stateBefore.revision + 1);
    if (change !== null) this.#changes.push(change);
    return change?.previous ?? null;
  }
}
