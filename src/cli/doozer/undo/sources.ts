// Finds the old state: in the history of the connected node, in that of another member, or in the backup.
import { ClusterError } from '../../../base/index.ts';
import type { Client } from '../../../client/index.ts';
import { getRevisionBefore, isUndoable } from '../../../core/undo/index.ts';
import { withLongestHistory } from '../../../operations/history/longest-history.ts';
import { readHistory } from '../../../operations/history/retained-history.ts';
import { describeMissingWrite, findMissingWrite } from '../../../operations/undo/busy-files.ts';
import { planFromHistory } from '../../../operations/undo/from-history.ts';
import type { FilePlan } from '../../../operations/undo/plan.ts';
import { formatTimestamp } from '../../../protocol/native/index.ts';
import { CliError } from '../../kit/output/cli-error.ts';
import { withProgress } from '../../kit/output/progress.ts';
import { withUnixTimeHint } from '../../kit/times/restore-point.ts';
import type { CommandContext } from '../subcommand.ts';
import { planChangeFromBackup } from './change-from-backup.ts';
import { findBackup, planFromBackup, readTargetState } from './from-backup.ts';
import type { UndoContext } from './options.ts';
import type { UndoRequest } from './request.ts';

export type PlanOrigin = { readonly source: 'history' | 'backup'; readonly revision: number };

/** Fills `plan`. @throws CliError with the reasons, if no source has the target. */
export const fillPlan = (
  context: UndoContext,
  request: UndoRequest,
  plan: FilePlan,
): Promise<PlanOrigin> =>
  withUnixTimeHint(request.target, fillFromAnySource(context, request, plan));

async function fillFromAnySource(
  context: UndoContext,
  request: UndoRequest,
  plan: FilePlan,
): Promise<PlanOrigin> {
  const { change } = request;
  if (
    change?.kind === 'id' &&
    getRevisionBefore(change) > (await (await context.connect()).revision())
  )
    throw new CliError(
      `Error: change ${change.id} is later than this cluster's revision; check the id, and that --address names the right cluster`,
    );
  // The gaps of a history can hide a file's earlier value, but a change's missing writes are noticed.
  const history = await fillFromHistory(context, request, plan, change !== null);
  if (typeof history === 'number') return { source: 'history', revision: history };
  try {
    return { source: 'backup', revision: await fillFromBackup(context, request, plan) };
  } catch (error) {
    if (!(error instanceof NoBackupError)) throw error;
    const last = change === null ? await fillFromHistory(context, request, plan, true) : history;
    if (typeof last === 'string')
      throw new CliError(
        `Error: neither the history nor the backup provides ${describeTarget(request)}; nothing was changed\n  history: ${last}\n  backup: ${error.message}`,
      );
    context.printNotice(`doozer: no backup provides that state: ${error.message}`);
    return { source: 'history', revision: last };
  }
}

/** Thrown before anything is added to the plan. */
class NoBackupError extends Error {}

function fail(reason: string): never {
  throw new NoBackupError(reason);
}

/** Returns the revision of the target, or else the reason why no member's history has it. */
async function fillFromHistory(
  context: CommandContext,
  request: UndoRequest,
  plan: FilePlan,
  allowsGaps: boolean,
): Promise<number | string> {
  const client = await context.connect();
  const tryHistory = (source: Client): Promise<number | null> =>
    withProgress(context.terminal, (show) =>
      planFromHistory(client, source, request, plan, allowsGaps, show),
    ).catch((error: unknown) => {
      if (error instanceof ClusterError && error.code === 'ERR_COMPACTED') return null;
      throw error;
    });
  return (
    (await tryHistory(client)) ??
    withLongestHistory(
      context,
      request.selection.enclosingGlob,
      async (source, _, start) =>
        (await tryHistory(source)) ??
        (start === null
          ? 'no node responded with a history'
          : describeShortHistory(source, request, start)),
    )
  );
}

async function fillFromBackup(
  context: UndoContext,
  { change, selection, target }: UndoRequest,
  plan: FilePlan,
): Promise<number> {
  const found = await findBackup(context);
  const { lineage, url } = typeof found === 'string' ? fail(found) : found;
  if (change?.kind === 'range')
    fail(
      'it can single out a change only by its id; give that revision to --to, and add --deleted for a deletion',
    );
  context.printNotice(
    `doozer: the history does not reach back that far; reading the backup at ${url}`,
  );
  const explain = (error: unknown): never => {
    if (!(error instanceof ClusterError)) throw error;
    const advice = error.code.startsWith('ERR_STORE_')
      ? ' (--backup and --backup-key tell this command how to read it)'
      : '';
    return fail(
      `${error.message.replace(/--at (?=[0-9]+(?![0-9-]))/g, '--to doozer:').replaceAll('--at ', '--to ')}${advice}`,
    );
  };
  if (change?.kind === 'id') {
    const { id } = change;
    await planChangeFromBackup(context, { url, lineage }, { id, selection }, plan).catch(explain);
    return getRevisionBefore(change);
  }
  const restored = await readTargetState(context, url, lineage, target).catch(explain);
  try {
    await planFromBackup(context, { url, lineage }, restored, selection, plan);
    return restored.state.revision;
  } finally {
    await restored.values.close();
  }
}

/** Undoing only the end of a change must be the user's decision, so this names that part. */
async function describeShortHistory(
  source: Client,
  { change, selection }: UndoRequest,
  start: number,
): Promise<string> {
  let [first, last] = [0, 0];
  if (change?.kind === 'id') {
    const history = await readHistory(source, selection.enclosingGlob, null, false, {
      allowsGaps: true,
    });
    for await (const record of history.changes) {
      if (record.source?.tag !== change.id || !isUndoable(record)) continue;
      if (selection.isListed(record.path))
        [first, last] = [first || record.revision, record.revision];
    }
    const missing = findMissingWrite(history, change.id, selection.matches);
    const advice = first === 0 ? '' : `; to undo the rest, use --change ${first}-${last}`;
    if (missing !== undefined) return describeMissingWrite(missing) + advice;
  }
  return first === 0
    ? `it starts later; its oldest state is --to doozer:${start}`
    : `it may lack the first writes of the change; to undo the rest, use --change ${first}-${last}`;
}

function describeTarget({ change, target }: UndoRequest): string {
  if (change?.kind === 'id') return `all of change ${change.id}`;
  if (target.kind === 'time') return `the state at ${formatTimestamp(target.wallMs)}`;
  return `the state at ${target.kind === 'etcdRevision' ? 'etcd ' : ''}revision ${target.revision}`;
}
