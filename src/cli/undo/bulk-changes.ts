// The history does not record which writes belong to one command, so this infers it.
import { commonPrefixLength } from '../../core/paths/index.ts';
import type { PastChange } from '../../protocol/native/index.ts';

/** A run of writes, or of deletions, by one client. */
export type BulkChange = {
  readonly first: PastChange;
  last: PastChange;
  fileCount: number;
  /** The text with which all of its paths start. */
  pathPrefix: string;
};

/** A longer pause ends a run. */
const pauseMsMax = 2000;

export const toBulkChangeKey = ({ by, kind }: PastChange): string =>
  `${kind} ${by?.address} ${by?.name}`;

/** Groups the changes that `matches` selects, oldest first. A second change to a file starts a new run. */
export async function groupBulkChanges(
  changes: AsyncIterable<PastChange>,
  matches: (path: string) => boolean,
): Promise<BulkChange[]> {
  const all: BulkChange[] = [];
  const openRuns = new Map<string, { readonly bulk: BulkChange; readonly paths: Set<string> }>();
  for await (const change of changes) {
    const { by, isLeased, path, previous } = change;
    if (isLeased || previous?.isLeased || !matches(path)) continue;
    const key = toBulkChangeKey(change);
    let run = openRuns.get(key);
    if (
      run === undefined ||
      run.paths.has(path) ||
      (by?.time ?? 0) - (run.bulk.last.by?.time ?? 0) > pauseMsMax
    ) {
      run = {
        bulk: { first: change, last: change, fileCount: 0, pathPrefix: path },
        paths: new Set(),
      };
      openRuns.set(key, run);
      all.push(run.bulk);
    }
    const { bulk, paths } = run;
    bulk.last = change;
    bulk.fileCount = paths.add(path).size;
    bulk.pathPrefix = bulk.pathPrefix.slice(0, commonPrefixLength(bulk.pathPrefix, path));
  }
  return all;
}
