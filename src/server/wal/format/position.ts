// Logs are compared by the term of their last entry, then by its index (Raft 5.4.1).
import type { Position } from '../../../core/raft/index.ts';

/** Returns true if a log that ends at `last` is at least as up to date as `position`. */
export const reaches = (last: Position, position: Position): boolean =>
  last.term > position.term || (last.term === position.term && last.index >= position.index);

export const furthest = (positions: readonly (Position | null)[]): Position | null =>
  positions.reduce(
    (best, candidate) =>
      best === null || (candidate !== null && !reaches(best, candidate)) ? candidate : best,
    null,
  );
