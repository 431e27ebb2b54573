// Searches the backup for copies of the values that a node has lost.
import { hash } from 'node:crypto';
import { ClusterError, type ClusterId, limits } from '../../../base/index.ts';
import { computeChecksum } from '../../values/index.ts';
import { type SearchDeps, visitStoredValues } from './stored-values.ts';

/** The lengths and checksums of the wanted values, in a form that is cheap to send to a process. */
export type ValueQuery = {
  readonly cluster: ClusterId;
  readonly lengths: Int32Array;
  readonly checksums: Int32Array;
};

/** A value with the length and checksum at `position` in the query. The node must verify it. */
export type ValueCandidate = { readonly position: number; readonly body: Uint8Array };

/** Resolves when the whole backup has been searched, and rejects if it could not be. */
export type ValueSearch = (
  query: ValueQuery,
  onBatch: (candidates: readonly ValueCandidate[]) => Promise<void>,
  signal: AbortSignal,
) => Promise<void>;

export const searchCancelledError = (): ClusterError =>
  new ClusterError('ERR_CANCELLED', 'Cannot search the backup: cancelled');

/** The search continues after a match, because different values can have the same checksum. */
export const createValueSearch =
  (deps: SearchDeps): ValueSearch =>
  (query, onBatch, signal) => {
    const matcher = new ValueMatcher(query);
    return visitStoredValues(deps, query.cluster, async (values) => {
      for (const batch of toBatches(matcher.match(values))) {
        if (signal.aborted) break;
        await onBatch(batch);
      }
      if (signal.aborted) throw searchCancelledError();
    });
  };

function* toBatches(candidates: Iterable<ValueCandidate>): Generator<ValueCandidate[]> {
  const batch: ValueCandidate[] = [];
  let bytes = 0;
  for (const candidate of candidates) {
    batch.push(candidate);
    bytes += candidate.body.length;
    if (bytes < limits.backupSearchBatchBytes) continue;
    yield batch.splice(0);
    bytes = 0;
  }
  if (batch.length > 0) yield batch;
}

class ValueMatcher {
  readonly #lengths: Int32Array;
  readonly #distinctLengths: ReadonlySet<number>;
  readonly #positionsByChecksum = new Map<number, number[]>();
  /** Every full copy repeats the values that have not changed. */
  readonly #offeredHashes = new Set<string>();

  constructor({ checksums, lengths }: ValueQuery) {
    this.#lengths = lengths;
    this.#distinctLengths = new Set(lengths);
    for (const [position, checksum] of checksums.entries()) {
      const positions = this.#positionsByChecksum.get(checksum);
      if (positions === undefined) this.#positionsByChecksum.set(checksum, [position]);
      else positions.push(position);
    }
  }

  *match(values: Iterable<Uint8Array>): Generator<ValueCandidate> {
    for (const body of values) {
      if (!this.#distinctLengths.has(body.length)) continue;
      const positions = this.#positionsByChecksum.get(computeChecksum(body));
      if (positions === undefined) continue;
      const digest = hash('sha256', body, 'base64');
      if (this.#offeredHashes.has(digest)) continue;
      this.#offeredHashes.add(digest);
      for (const position of positions)
        if (this.#lengths[position] === body.length) yield { position, body };
    }
  }
}
