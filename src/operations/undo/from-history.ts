// Plans an undo from a node's history.
import { must, type ProgressReporter } from '../../base/index.ts';
import type { Client } from '../../client/index.ts';
import { ChangeMatcher, type WriteRecord } from '../../core/undo/index.ts';
import type { PastChange } from '../../protocol/native/index.ts';
import {
  type HistoryPoint,
  type RetainedHistory,
  readHistory,
} from '../history/retained-history.ts';
import { checkNoMissingWrite, listAffectedFiles, RangeCoverage } from './busy-files.ts';
import { FileCollector } from './collector.ts';
import type { FilePlan } from './plan.ts';
import type { UndoTarget } from './request.ts';

/**
 * Fills `plan` from the history of `source` and the present state of `client`, and returns the revision of the target.
 *
 * @throws ERR_COMPACTED, in which case `plan` is still empty.
 */
export async function planFromHistory(
  client: Client,
  source: Client,
  request: UndoTarget,
  plan: FilePlan,
  allowsGaps: boolean,
  show: ProgressReporter = () => {},
): Promise<number> {
  const { selection, target } = request;

  const collector = new FileCollector(plan, selection, await createMatcher(source, request), show);
  const history = await readHistory(source, selection.enclosingGlob, target, true, {
    allowsGaps,
  });
  await collectChanges(history, request, collector, plan);
  await collector.finish(client, history.after);
  return history.after;
}

/** The changes must include their bodies. @throws ERR_COMPACTED if writes of a change with an id are missing. */
export async function collectChanges(
  history: RetainedHistory,
  request: Pick<UndoTarget, 'change' | 'selection'>,
  collector: FileCollector,
  plan: FilePlan,
): Promise<void> {
  const { after, changes, getCompleteAfter } = history;
  const range = request.change?.kind === 'range' ? new RangeCoverage(request.change) : null;
  for await (const change of changes) {
    range?.add(change);
    if (request.selection.matches(change.path))
      await collector.add(change, () => readPreviousBody(change));
  }
  checkNoMissingWrite(history, request);
  collector.setBusyGaps(listAffectedFiles(history, request, range));
  plan.passedExpiry = history.passedExpiry;
  plan.gapsEndRevision = getCompleteAfter() > after ? getCompleteAfter() : 0;
}

export const readPreviousBody = async ({ previous }: PastChange): Promise<Uint8Array> =>
  must(previous?.body ?? undefined, 'bodies must have been requested');

async function createMatcher(
  source: Client,
  { change, selection, target }: UndoTarget,
): Promise<((record: WriteRecord) => boolean) | null> {
  if (change === null) return null;
  const preview = async (start: HistoryPoint | null): Promise<ChangeMatcher> => {
    const matcher = new ChangeMatcher(change);
    if (matcher.lastPreviewRevision === 0) return matcher;
    const { changes } = await readHistory(source, selection.enclosingGlob, start, false, {
      allowsGaps: true,
    });
    for await (const record of changes) {
      if (record.revision > matcher.lastPreviewRevision) break;
      matcher.preview(record, selection.isListed(record.path) && !selection.omits(record));
    }
    return matcher;
  };
  const ofRange = await preview(target);
  const matcher = ofRange.needsEarlierRecords ? await preview(null) : ofRange;
  return (record) => matcher.matches(record);
}
