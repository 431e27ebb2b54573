// Searches the backup for copies of the values that a node has lost.
import { hash } from 'node:crypto';
import { ClusterError, type ClusterId, limits } from '../../../base/index.ts';
import { createValueMatcher } from '../../values/index.ts';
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
    const findCandidates = createCandidateFilter(query);
    return visitStoredValues(deps, query.cluster, async (values) => {
      for (const batch of toBatches(findCandidates(values))) {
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

/** Offers each value once, although every full copy repeats those that have not changed. */
function createCandidateFilter({
  checksums,
  lengths,
}: ValueQuery): (values: Iterable<Uint8Array>) => Iterable<ValueCandidate> {
  const match = createValueMatcher(
    Array.from(lengths, (length, i) => ({ length, checksum: checksums[i] ?? 0 })),
  );
  const offeredHashes = new Set<string>();
  return function* (values) {
    for (const body of values) {
      const positions = match(body);
      if (positions.length === 0) continue;
      const digest = hash('sha256', body, 'base64');
      if (offeredHashes.has(digest)) continue;
      offeredHashes.add(digest);
      for (const position of positions) yield { position, body };
    }
  };
}
