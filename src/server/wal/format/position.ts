// Logs are compared by the term of their last entry, then by its index (Raft 5.4.1).
import type { Position } from '../../../core/raft/index.ts';

/** Returns true if a log that ends at `last` is at least as up to date as `position`. */
export const isAtLeastAsUpToDate = (last: Position, position: Position): boolean =>
  last.term > position.term || (last.term === position.term && last.index >= position.index);

export const findMostUpToDate = (positions: readonly (Position | null)[]): Position | null =>
  positions.reduce(
    (best, candidate) =>
      best === null || (candidate !== null && !isAtLeastAsUpToDate(best, candidate))
        ? candidate
        : best,
    null,
  );
