// Decides from its Lease whether the kube-controller-manager that saw a deletion is still running.
//
// Only the holder of the Lease runs a garbage collector, each process has its own identity, and a
// process exits when it cannot renew the Lease. Identities are compared at revisions of the store,
// so no clocks need to agree.
import { setTimeout as delay } from 'node:timers/promises';
import { ClusterError, limits, must } from '../../../../base/index.ts';
import type { Client } from '../../../../client/index.ts';
import { compileGlob } from '../../../../core/paths/index.ts';
import { withLongestHistory } from '../../../../operations/history/longest-history.ts';
import { readHistory } from '../../../../operations/history/retained-history.ts';
import { CliError } from '../../../kit/output/cli-error.ts';
import type { CommandContext } from '../../subcommand.ts';
import { readTargetState } from '../from-backup.ts';
import type { UndoContext } from '../options.ts';
import { type LeaderLease, parseLease } from './objects.ts';

export type ControllerManagerState =
  | { readonly kind: 'restarted' | 'stopped' }
  | { readonly kind: 'unchanged'; readonly holder: string }
  | { readonly kind: 'unknown'; readonly reason: string };

export type Deletion = {
  /** The directory of the API server's --etcd-prefix. */
  readonly root: string;
  readonly paths: ReadonlySet<string>;
  /** A revision at which the objects still existed. */
  readonly revision: number;
};

type CurrentLease = LeaderLease & { readonly path: string; readonly revision: number };

const pollIntervalMs = 200;

export async function findControllerManagerState(
  context: UndoContext,
  deletion: Deletion,
): Promise<ControllerManagerState> {
  try {
    return await evaluateLease(context, deletion);
  } catch (error) {
    // The undo itself may need neither the permission nor the source that failed here.
    if (!(error instanceof ClusterError || error instanceof CliError)) throw error;
    return { kind: 'unknown', reason: error.message };
  }
}

async function evaluateLease(
  context: UndoContext,
  deletion: Deletion,
): Promise<ControllerManagerState> {
  const path = `${deletion.root}/leases/kube-system/kube-controller-manager=`;
  const file = await (await context.connect()).get(path);
  if (file === null)
    return { kind: 'unknown', reason: 'it has no Lease, as with --leader-elect=false' };
  const parsed = parseLease(file.body);
  if (parsed === null)
    return { kind: 'unknown', reason: 'its Lease is encrypted or in an unknown format' };
  const lease = { ...parsed, path, revision: file.revision };
  if (lease.holder === '') return { kind: 'stopped' };

  const past = await withLongestHistory(context, `${deletion.root}/**`, (source, start) =>
    start === null ? Promise.resolve(null) : findHolderInHistory(source, start, deletion, lease),
  );
  if (past !== null && past.holder !== lease.holder) return { kind: 'restarted' };
  const state = await observeLease(context, lease);
  if (state.kind !== 'unchanged' || past?.isAtDeletion) return state;
  if ((await findHolderInBackup(context, deletion.revision, path)) === lease.holder) return state;
  return {
    kind: 'unknown',
    reason: 'the history does not show whether its last start was before or after the deletion',
  };
}

/**
 * Returns the holder at the last of the deletions, or at the start of the history if that is later.
 * The deletions of dependents count too, because a collector that deletes one records its owner.
 */
async function findHolderInHistory(
  source: Client,
  start: number,
  { paths, revision, root }: Deletion,
  lease: CurrentLease,
): Promise<{ readonly holder: string; readonly isAtDeletion: boolean } | null> {
  const from = start > revision ? null : ({ kind: 'revision', revision } as const);
  const { after, changes } = await readHistory(source, `${root}/**`, from, false);
  let last = after;
  for await (const change of changes)
    if (change.kind === 'delete' && paths.has(change.path)) last = change.revision;
  const isAtDeletion = last > after || after <= revision;
  // A busy node may have dropped the start of its history by now.
  const leaseFrom = isAtDeletion ? ({ kind: 'revision', revision: last } as const) : null;
  const later = await readHistory(source, lease.path, leaseFrom, true);
  for await (const { previous } of later.changes) {
    const holder = previous?.body ? parseLease(previous.body)?.holder : '';
    return holder === undefined ? null : { holder, isAtDeletion };
  }
  return { holder: lease.holder, isAtDeletion };
}

/** Waits until the holder renews the Lease, another process takes it, or it expires. */
async function observeLease(
  { connect, printNotice }: CommandContext,
  { durationMs, holder, path, revision }: CurrentLease,
): Promise<ControllerManagerState> {
  const client = await connect();
  const waitMs = Math.min(durationMs, limits.undoLeaseWaitMsMax);
  printNotice(
    `doozer: waiting up to ${waitMs / 1000} s to see whether kube-controller-manager renews its Lease`,
  );
  const deadlineMs = performance.now() + waitMs;
  for (let isLastRead = false; !isLastRead;) {
    await delay(pollIntervalMs);
    isLastRead = performance.now() >= deadlineMs;
    const file = await client.get(path);
    if (file?.revision === revision) continue;
    const next = file === null ? undefined : parseLease(file.body)?.holder;
    if (next === undefined) return { kind: 'unknown', reason: 'its Lease is no longer readable' };
    if (next === holder) return { kind: 'unchanged', holder };
    return { kind: next === '' ? 'stopped' : 'restarted' };
  }
  if (waitMs === durationMs) return { kind: 'stopped' };
  return { kind: 'unknown', reason: 'its Lease was not renewed, but has not expired either' };
}

async function findHolderInBackup(
  context: UndoContext,
  revision: number,
  path: string,
): Promise<string | null> {
  const { admin } = await context.connect();
  const url = context.options.backup ?? (await admin.health()).backup?.store;
  const { lineage } = await admin.members();
  if (!url || !lineage) return null;
  context.printNotice('doozer: reading the earlier holder of that Lease from the backup');
  const { walkRestoredFiles } = await import('../../../../server/backup/index.ts');
  const restored = await readTargetState(context, url, lineage, { kind: 'revision', revision });
  try {
    const glob = must(compileGlob(path), 'a path must be a valid glob');
    for await (const [file] of walkRestoredFiles(restored, glob))
      if (file !== undefined) return parseLease(file.body)?.holder ?? null;
    return null;
  } finally {
    await restored.values.close();
  }
}
