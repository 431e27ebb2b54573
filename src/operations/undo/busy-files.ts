// Decides what the dropped versions of busy files mean for an undo.
import { ClusterError } from '../../base/index.ts';
import { isDirectoryGap, mayMatchDirectoryGap } from '../../core/paths/index.ts';
import { formatPaths, type WriteRecord } from '../../core/undo/index.ts';
import type { BusyGap, MissingWrite, RetainedHistory } from '../history/retained-history.ts';
import type { UndoTarget } from './request.ts';
import type { Selection } from './selection.ts';

type Request = Pick<UndoTarget, 'change' | 'selection'>;

/** Counts the records in a range of revisions, to find out whether a gap can hide one of its writes. */
export class RangeCoverage {
  readonly #first: number;
  readonly #last: number;
  #count = 0;

  constructor({ first, last }: { readonly first: number; readonly last: number }) {
    this.#first = first;
    this.#last = last;
  }

  add({ revision }: WriteRecord): void {
    if (revision <= this.#last) this.#count++;
  }

  mayLack({ first, last }: BusyGap): boolean {
    return this.#count <= this.#last - this.#first && first <= this.#last && last >= this.#first;
  }
}

export const selectsGap = ({ matches, selectors }: Selection, { path }: BusyGap): boolean =>
  matches(path) || selectors.some(({ glob }) => mayMatchDirectoryGap(glob, path));

/** Returns the gaps that may hide a write to undo. For an id, `checkNoMissingWrite` rules that out. */
export function listAffectedFiles(
  { busyGaps }: RetainedHistory,
  { change, selection }: Request,
  range: RangeCoverage | null,
): BusyGap[] {
  if (change?.kind === 'id') return [];
  return [...busyGaps.values()].filter(
    (gap) => selectsGap(selection, gap) && range?.mayLack(gap) !== false,
  );
}

export const findMissingWrite = (
  { missingWrites }: RetainedHistory,
  id: string,
  matches: (path: string) => boolean,
): MissingWrite | undefined =>
  missingWrites.find(({ changeId, path }) => changeId === id && matches(path));

/** @throws ERR_COMPACTED if the history has dropped a selected write of the change with an id. */
export function checkNoMissingWrite(
  history: RetainedHistory,
  { change, selection }: Request,
): void {
  const missing = change?.kind === 'id' && findMissingWrite(history, change.id, selection.matches);
  if (missing) throw new ClusterError('ERR_COMPACTED', describeMissingWrite(missing));
}

export const describeMissingWrite = ({ path, revision }: MissingWrite): string =>
  `the write to ${path} at revision ${revision} was dropped, because that file was rewritten so often`;

export function describeBusyGaps(gaps: readonly BusyGap[]): string {
  const end = gaps.reduce((max, { last }) => Math.max(max, last), 0);
  const paths = gaps.map(({ path }) => path);
  const note = paths.some(isDirectoryGap) ? ' ("..." stands for files that came and went)' : '';
  return `up to revision ${end}, the history omits versions of these busy files: ${formatPaths(paths)}${note}`;
}
