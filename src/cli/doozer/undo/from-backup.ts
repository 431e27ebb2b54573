// Plans an undo by comparing a state from the backup with the cluster.
import { ClusterError, type Lineage, must, sameLineage } from '../../../base/index.ts';
import type { WalkedFile } from '../../../client/index.ts';
import { comparePaths, type Glob, type Path } from '../../../core/paths/index.ts';
import { walkResuming } from '../../../operations/files/listing.ts';
import { readPreviousBody } from '../../../operations/undo/from-history.ts';
import { JobRecords } from '../../../operations/undo/job-records.ts';
import type { FilePlan, PlannedChange } from '../../../operations/undo/plan.ts';
import type { Selection } from '../../../operations/undo/selection.ts';
import type { RestoredState, StoredFile } from '../../../server/backup/index.ts';
import { withProgress } from '../../kit/output/progress.ts';
import type { PastPoint } from '../../kit/times/restore-point.ts';
import { readBackup } from '../backup/action.ts';
import type { CommandContext } from '../subcommand.ts';
import { type FoundBackup, readWritesSince } from './change-from-backup.ts';
import type { UndoContext } from './options.ts';

export type BackupContext = CommandContext<{
  readonly backup?: string;
  readonly backupKey?: string;
}>;

/** Returns the backup to read for this cluster, or the reason why there is none. */
export async function findBackup(context: BackupContext): Promise<FoundBackup | string> {
  const { admin } = await context.connect();
  const { alarms, backup } = await admin.health();
  if (alarms.some(({ name }) => name === 'backup-conflict'))
    return "it may have another cluster's history; follow the advice of `doozer status` first";
  const url = context.options.backup ?? backup?.store;
  if (url === undefined) return 'the node runs without one; if there is one, name it with --backup';
  return {
    url,
    lineage: must((await admin.members()).lineage, 'a serving node must know its cluster'),
  };
}

/** Returns the state of the cluster `lineage` at `target`. The caller must close its values. */
export async function readTargetState(
  context: BackupContext,
  url: string,
  lineage: Lineage,
  target: PastPoint,
): Promise<RestoredState> {
  const restored = await readBackup(context, url, lineage.clusterId, target);
  const { isEndOfEpoch, state, values, wallMs } = restored;
  if (target.kind !== 'time' || !isEndOfEpoch || !sameLineage(state.lineage ?? lineage, lineage))
    return restored;
  // The backup may have stopped, and an undo to its end would also discard the writes before the target.
  await values.close();
  throw new ClusterError(
    'ERR_COMPACTED',
    `it ends before that time, at ${new Date(wallMs).toISOString()}; to use that state, give --to doozer:${state.revision}`,
  );
}

export async function planFromBackup(
  context: UndoContext,
  backup: FoundBackup,
  restored: RestoredState,
  selection: Selection,
  plan: FilePlan,
): Promise<void> {
  const { selectors } = selection;
  const jobRecords = new JobRecords(plan, selection);
  const recordByPath = new Map<string, PlannedChange>();
  const { walkRestoredFiles } = await import('../../../server/backup/index.ts');
  const client = await context.connect();
  const pairFiles = (glob: Glob): AsyncGenerator<FilePair> =>
    pairByPath(
      walkRestoredFiles(restored, glob),
      walkResuming((after) => client.walk(glob.text, { after })),
    );
  let count = 0;
  await withProgress(context.terminal, async (show) => {
    for (const selector of selectors) {
      for await (const { current, path, stored } of pairFiles(selector.glob)) {
        count++;
        jobRecords.notePath(path);
        show(() => `${count} files compared`);
        if (
          stored?.revision === current?.revision ||
          selectors.find(({ matches }) => matches(path)) !== selector
        )
          continue;
        const past =
          stored &&
          (await plan.storeVersion(
            { created: stored.created, isLeased: stored.lease !== 0 },
            stored.body,
          ));
        const file = { path, past, current: await plan.storeCurrent(current) };
        if (jobRecords.mayProtect(path)) recordByPath.set(path, file);
        else plan.add(file, false);
      }
    }
    // Only a deleted record justifies reading the backup a second time.
    if (recordByPath.values().some(({ current }) => current === null))
      await followJobRecords(context, backup, restored.state.revision, selection, jobRecords);
    for (const path of new Set([...recordByPath.keys(), ...jobRecords.listFollowedPaths()])) {
      const file = recordByPath.get(path) ?? { path, past: null, current: null };
      plan.add((await jobRecords.protect(client, file)) ?? file, false);
    }
    for (const { etcdTwins } of plan.unchangedArguments) {
      for (const { glob, matches, prefix } of etcdTwins) {
        for await (const { current, path, stored } of pairFiles(glob)) {
          const isPermanent = !stored?.lease && !current?.lease;
          if (stored?.revision === current?.revision || !isPermanent || !matches(path)) continue;
          plan.changedEtcdTwins.add(prefix);
          break;
        }
      }
    }
  });
}

/** Finds the last values of the deleted records, which a state does not have. */
async function followJobRecords(
  context: UndoContext,
  backup: FoundBackup,
  revision: number,
  selection: Selection,
  jobRecords: JobRecords,
): Promise<void> {
  const matches = (path: string): boolean => selection.matches(path) && jobRecords.mayProtect(path);
  try {
    await readWritesSince(
      context,
      backup,
      revision,
      { ...selection, matches },
      {
        add: (record, readPrevious) => jobRecords.follow(record, readPrevious),
        addHistory: async ({ changes }) => {
          for await (const change of changes)
            if (matches(change.path))
              await jobRecords.follow(change, () => readPreviousBody(change));
        },
      },
    );
  } catch (error) {
    if (!(error instanceof ClusterError)) throw error;
    context.printNotice(
      `doozer: warning: the deleted records of jobs return as they were in that state, so the jobs repeat their later work; the backup lacks the later writes: ${error.message}`,
    );
  }
}

type FilePair = {
  readonly path: string;
  readonly stored: StoredFile | null;
  readonly current: WalkedFile | null;
};

/** Merges two listings that are in walk order. */
async function* pairByPath(
  storedBatches: AsyncIterable<readonly StoredFile[]>,
  currentFiles: AsyncIterator<WalkedFile>,
): AsyncGenerator<FilePair> {
  const readNext = async (): Promise<WalkedFile | null> =>
    (await currentFiles.next()).value ?? null;
  let current = await readNext();
  for await (const batch of storedBatches) {
    for (const stored of batch) {
      const { path } = stored;
      for (
        ;
        current !== null && comparePaths(current.path as Path, path) < 0;
        current = await readNext()
      )
        yield { path: current.path, stored: null, current };
      const exists = current?.path === path;
      yield { path, stored, current: exists ? current : null };
      if (exists) current = await readNext();
    }
  }
  for (; current !== null; current = await readNext())
    yield { path: current.path, stored: null, current };
}
