// Plans an undo by comparing a state from the backup with the cluster.
import {
  ClusterError,
  isExpiringData,
  type Lineage,
  must,
  sameLineage,
} from '../../../base/index.ts';
import type { WalkedFile } from '../../../client/index.ts';
import { comparePaths, etcdDirectory, type Glob, type Path } from '../../../core/paths/index.ts';
import type { WriteRecord } from '../../../core/undo/index.ts';
import { walkResuming } from '../../../operations/files/listing.ts';
import { FileCollector } from '../../../operations/undo/collector.ts';
import { readPreviousBody } from '../../../operations/undo/from-history.ts';
import { JobRecords } from '../../../operations/undo/job-records.ts';
import { OperatorWrites } from '../../../operations/undo/operator-writes.ts';
import {
  checkFileCount,
  type FilePlan,
  type PlannedChange,
  toPastVersion,
} from '../../../operations/undo/plan.ts';
import { isClaim, type Selection } from '../../../operations/undo/selection.ts';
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
  const operatorWrites = new OperatorWrites(plan);
  const fileByPath = new Map<string, PlannedChange>();
  const { walkRestoredFiles } = await import('../../../server/backup/index.ts');
  const client = await context.connect();
  const pairFiles = (glob: Glob): AsyncGenerator<FilePair> =>
    pairByPath(
      walkRestoredFiles(restored, glob),
      walkResuming((after) => client.walk(glob.text, { after })),
    );
  let count = 0;
  let lacksQueueFiles = false;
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
        if (isClaim(path)) continue;
        // Only the log shows whether the queue or an operator has changed it.
        if (selection.protectsQueueFile(path)) {
          lacksQueueFiles ||= stored !== null && stored.created !== current?.created;
          continue;
        }
        const past = stored && (await plan.storeVersion(toPastVersion(stored), stored.body));
        fileByPath.set(path, { path, past, current: await plan.storeCurrent(current) });
        checkFileCount(fileByPath.size);
      }
    }
    const followers = { jobRecords, operatorWrites, plan };
    const { revision } = restored.state;
    await followLaterWrites(
      context,
      { backup, revision, selection, lacksQueueFiles },
      [...fileByPath.values()],
      followers,
    );
    const followed = [...jobRecords.listFollowedPaths(), ...operatorWrites.listPaths()];
    for (const path of new Set([...fileByPath.keys(), ...followed])) {
      const found = fileByPath.get(path) ?? { path, past: null, current: null };
      const file = await operatorWrites.mark(client, found);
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

type LaterWrites = {
  readonly backup: FoundBackup;
  readonly revision: number;
  readonly selection: Selection;
  /** True if files of a queue that was not named are gone since that state. */
  readonly lacksQueueFiles: boolean;
};

type Followers = {
  readonly jobRecords: JobRecords;
  readonly operatorWrites: OperatorWrites;
  readonly plan: FilePlan;
};

/**
 * Finds what a state does not have: the last values of deleted records, and who has deleted the files that
 * expire and the jobs of queues. `files` are those that differ.
 */
async function followLaterWrites(
  context: UndoContext,
  { backup, lacksQueueFiles, revision, selection }: LaterWrites,
  files: readonly PlannedChange[],
  { jobRecords, operatorWrites, plan }: Followers,
): Promise<void> {
  const deleted = files.filter(({ current }) => current === null);
  const hasExpiring = files.some(
    ({ current, past, path }) =>
      isExpiringData(path, past?.expiry) || isExpiringData(path, current?.expiry),
  );
  // A deletion may also have taken keys that are newer than the state.
  const mayLackKeys = deleted.length > 0 || files.length === 0;
  const isEtcdOnly = selection.enclosingGlob.startsWith(`${etcdDirectory}/`);
  // Nothing else justifies reading the backup a second time.
  if (isEtcdOnly || !(hasExpiring || mayLackKeys || lacksQueueFiles)) return;
  const queueFiles = new FileCollector(plan, selection, null, () => {});
  const follow = async (
    record: WriteRecord,
    readPrevious: () => Promise<Uint8Array>,
  ): Promise<void> => {
    const { path, previous } = record;
    if (selection.protectsQueueFile(path)) return queueFiles.add(record, readPrevious);
    if (!isClaim(path)) plan.queueMoves.follow(record);
    await jobRecords.follow(record, readPrevious);
    await operatorWrites.follow(
      record,
      async () => previous && plan.storeVersion(previous, await readPrevious()),
    );
  };
  try {
    await readWritesSince(context, backup, revision, selection, {
      add: follow,
      addHistory: async ({ changes, passedExpiry }) => {
        plan.passedExpiry = passedExpiry;
        for await (const change of changes)
          if (selection.matches(change.path)) await follow(change, () => readPreviousBody(change));
      },
    });
  } catch (error) {
    if (!(error instanceof ClusterError)) throw error;
    const warn = (effect: string): void =>
      context.printNotice(
        `doozer: warning: ${effect}; the backup lacks the later writes: ${error.message}`,
      );
    if (deleted.some(({ path }) => jobRecords.mayProtect(path)))
      warn(
        'the deleted records of jobs return as they were in that state, so the jobs repeat their later work',
      );
    operatorWrites.abandon();
    if (hasExpiring) warn('files with a TTL stay as they are');
    if (lacksQueueFiles) warn('each queue stays as it is, unless you give its path');
    return;
  }
  await queueFiles.finish(await context.connect(), revision);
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
