// Plans the undo of one change from the backup's log, and from the history for the writes after its end.
import { ClusterError, getRevisionBeforeChange, type Lineage } from '../../../base/index.ts';
import { ChangeMatcher } from '../../../core/undo/index.ts';
import { withLongestHistory } from '../../../operations/history/longest-history.ts';
import { readHistory } from '../../../operations/history/retained-history.ts';
import { FileCollector } from '../../../operations/undo/collector.ts';
import { collectChanges } from '../../../operations/undo/from-history.ts';
import type { FilePlan } from '../../../operations/undo/plan.ts';
import type { Selection } from '../../../operations/undo/selection.ts';
import { withProgress } from '../../kit/output/progress.ts';
import { throttleProgress } from '../../kit/times/restore-point.ts';
import { openBackupStoreAt } from '../backup/action.ts';
import type { UndoContext } from './options.ts';

/** @throws ClusterError if the two together do not have all writes since the change began. */
export async function planChangeFromBackup(
  context: UndoContext,
  { lineage, url }: { readonly url: string; readonly lineage: Lineage },
  { id, selection }: { readonly id: string; readonly selection: Selection },
  plan: FilePlan,
): Promise<void> {
  const { replayBackupWrites } = await import('../backup/stored-state.ts');
  const store = await openBackupStoreAt(url, context);
  const matcher = new ChangeMatcher({ kind: 'id', id });
  const query = { revision: getRevisionBeforeChange(id), matches: selection.matches };
  await withProgress(context.terminal, async (show) => {
    const collector = new FileCollector(plan, (record) => matcher.matches(record), show);
    const end = await replayBackupWrites(
      { ...store, onProgress: throttleProgress(context.printNotice) },
      lineage,
      query,
      (record, readPrevious) => collector.add(record, readPrevious),
    );
    const { enclosingGlob } = selection;
    await withLongestHistory(context, enclosingGlob, async (source, _, start) => {
      if (start !== null && start > end) {
        throw new ClusterError(
          'ERR_COMPACTED',
          `it ends at revision ${end}, and the history starts after ${start}; retry when the backup has caught up`,
        );
      }
      const rest = { kind: 'revision', revision: end } as const;
      const history = await readHistory(source, enclosingGlob, rest, true, { allowsGaps: true });
      await collectChanges(history, { change: { kind: 'id', id }, selection }, collector, plan);
    });
    await collector.finish(await context.connect(), selection, query.revision);
  });
}
