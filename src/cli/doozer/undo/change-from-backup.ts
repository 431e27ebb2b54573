// Plans the undo of one change from the backup's log, and from the history for the writes after its end.
import { ClusterError, getRevisionBeforeChange, type Lineage } from '../../../base/index.ts';
import { ChangeMatcher } from '../../../core/undo/index.ts';
import { withLongestHistory } from '../../../operations/history/longest-history.ts';
import { type RetainedHistory, readHistory } from '../../../operations/history/retained-history.ts';
import { FileCollector } from '../../../operations/undo/collector.ts';
import { collectChanges } from '../../../operations/undo/from-history.ts';
import type { FilePlan } from '../../../operations/undo/plan.ts';
import type { Selection } from '../../../operations/undo/selection.ts';
import { withProgress } from '../../kit/output/progress.ts';
import { throttleProgress } from '../../kit/times/restore-point.ts';
import { openBackupStoreAt } from '../backup/action.ts';
import type { UndoContext } from './options.ts';

export type FoundBackup = { readonly url: string; readonly lineage: Lineage };

/** Takes the writes in the backup's log, and then the history that follows them. */
type WriteReader = {
  readonly add: FileCollector['add'];
  readonly addHistory: (history: RetainedHistory) => Promise<void>;
};

/** @throws ClusterError if the two together do not have all writes since the change began. */
export async function planChangeFromBackup(
  context: UndoContext,
  backup: FoundBackup,
  { id, selection }: { readonly id: string; readonly selection: Selection },
  plan: FilePlan,
): Promise<void> {
  const change = { kind: 'id', id } as const;
  const matcher = new ChangeMatcher(change);
  const revision = getRevisionBeforeChange(id);
  await withProgress(context.terminal, async (show) => {
    const collector = new FileCollector(plan, selection, (record) => matcher.matches(record), show);
    await readWritesSince(context, backup, revision, selection, {
      add: (record, readPrevious) => collector.add(record, readPrevious),
      addHistory: (history) => collectChanges(history, { change, selection }, collector, plan),
    });
    await collector.finish(await context.connect(), revision);
  });
}

/** @throws ClusterError if the backup and the history together do not have all writes after `revision`. */
export async function readWritesSince(
  context: UndoContext,
  { lineage, url }: FoundBackup,
  revision: number,
  { enclosingGlob, matches }: Pick<Selection, 'enclosingGlob' | 'matches'>,
  reader: WriteReader,
): Promise<void> {
  const { replayBackupWrites } = await import('../backup/stored-state.ts');
  const store = await openBackupStoreAt(url, context);
  const end = await replayBackupWrites(
    { ...store, onProgress: throttleProgress(context.printNotice) },
    lineage,
    { revision, matches },
    reader.add,
  );
  await withLongestHistory(context, enclosingGlob, async (source, _, start) => {
    if (start !== null && start > end) {
      throw new ClusterError(
        'ERR_COMPACTED',
        `it ends at revision ${end}, and the history starts after ${start}; retry when the backup has caught up`,
      );
    }
    const rest = { kind: 'revision', revision: end } as const;
    await reader.addHistory(
      await readHistory(source, enclosingGlob, rest, true, { allowsGaps: true }),
    );
  });
}
