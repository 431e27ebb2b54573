// The warnings that follow from a plan alone.
import { isSupervisorRecord } from './own-records.ts';
import type { PlannedFile, UndoPlan } from './plan.ts';

const shownPathsMax = 5;

export const formatPaths = (paths: readonly string[]): string =>
  paths.slice(0, shownPathsMax).join(', ') +
  (paths.length > shownPathsMax ? ` and ${paths.length - shownPathsMax} more` : '');

export const describeGaps = (endRevision: number): string =>
  `up to revision ${endRevision}, the history omits counters and files with a lease, and the work of queues`;

/** Returns sentences without a capital letter or a full stop. */
export function listPlanWarnings(plan: UndoPlan<PlannedFile<unknown>>): string[] {
  const counters = plan.listLoweredCounters();
  const records = plan.changes.map(({ path }) => path).filter(isSupervisorRecord);
  return [
    counters.length > 0 &&
      `this lowers the number in ${formatPaths(counters)}; a counter would issue the same numbers again`,
    records.length > 0 &&
      `if ${formatPaths(records)} belongs to "doozer run", changing it makes the program load older data at its next start`,
    describeLastCopies(plan),
  ].filter((warning) => typeof warning === 'string');
}

export function describeLastCopies(plan: UndoPlan<PlannedFile<unknown>>): string | null {
  const skipped = new Set(plan.skipped.map(({ file }) => file.path));
  const moves = skipped.size === 0 ? [] : [...plan.findMoves()];
  const paths = moves.filter(([, source]) => skipped.has(source)).map(([{ path }]) => path);
  return paths.length === 0
    ? null
    : `this discards ${formatPaths(paths)}, which may be the last copy of a moved file whose old path is skipped`;
}
