// Finds the old state: in the history of the connected node, in that of another member, or in the backup.
import { ClusterError, must } from '../../base/index.ts';
import type { Client } from '../../client/index.ts';
import { formatTimestamp } from '../../protocol/native/index.ts';
import { lastGiven } from '../arguments/flags.ts';
import type { PastPoint } from '../backup/restore-point.ts';
import { CliError } from '../output/cli-error.ts';
import { readHistory } from '../retained-history.ts';
import type { CommandContext } from '../subcommand.ts';
import { planFromBackup, readTargetState } from './from-backup.ts';
import { planFromHistory } from './from-history.ts';
import type { UndoPlan } from './plan.ts';
import type { UndoRequest } from './request.ts';

export type PlanOrigin = { readonly source: 'history' | 'backup'; readonly revision: number };

/** How long another member has to respond. */
const memberTimeoutMs = 3000;

/** Fills `plan`. @throws CliError with the reasons, if no source has the target. */
export async function fillPlan(
  context: CommandContext,
  request: UndoRequest,
  plan: UndoPlan,
): Promise<PlanOrigin> {
  const { changeEnd, selection, target } = request;
  const client = await context.connect();
  const tryHistory = (source: Client): Promise<number | null> =>
    planFromHistory(context, source, request, plan).catch((error: unknown) => {
      const code = error instanceof ClusterError ? error.code : null;
      if (code === 'ERR_COMPACTED' || code === 'ERR_UNKNOWN_VERB') return null;
      throw error;
    });
  let historyReason =
    'no node responded with a history; those before release 0.4.0 offer only "doozer history --at"';
  const revision =
    (await tryHistory(client)) ??
    (await withLongestHistory(context, selection.enclosingGlob, (source, start) => {
      if (start !== null)
        historyReason = `it starts later; its oldest state is --to doozer:${start}`;
      return tryHistory(source);
    }));
  if (revision !== null) return { source: 'history', revision };

  const fail = (backupReason: string): never => {
    throw new CliError(
      `Error: neither the history nor the backup provides the state at ${describeTarget(target)}; nothing was changed\n  history: ${historyReason}\n  backup: ${backupReason}`,
    );
  };
  const url =
    lastGiven(context.flags, 'backup') ??
    (await client.admin.health()).backup?.store ??
    fail('the node runs without one; if there is one, name it with --backup');
  if (changeEnd !== null)
    fail(
      'it cannot single out one change; give that revision to --to, and add --deleted for a deletion',
    );
  const lineage = must(
    (await client.admin.members()).lineage,
    'a serving node must know its cluster',
  );
  context.printNotice(
    `doozer: the history does not reach back that far; reading the backup at ${url}`,
  );
  const restored = await readTargetState(context, url, lineage, target).catch((error: unknown) => {
    if (!(error instanceof ClusterError)) throw error;
    const advice = error.code.startsWith('ERR_STORE_')
      ? ' (--backup and --backup-key tell this command how to read it)'
      : '';
    return fail(
      `${error.message.replace(/--at (?=[0-9]+(?![0-9-]))/g, '--to doozer:').replaceAll('--at ', '--to ')}${advice}`,
    );
  });
  try {
    await planFromBackup(context, restored, selection, plan);
    return { source: 'backup', revision: restored.state.revision };
  } finally {
    await restored.values.close();
  }
}

/**
 * Calls `use` with the node whose history of `glob` starts first, and with the revision of that start.
 * A node that joined or fell behind recently has less history than the others.
 */
export async function withLongestHistory<T>(
  context: CommandContext,
  glob: string,
  use: (source: Client, start: number | null) => Promise<T>,
): Promise<T> {
  const client = await context.connect();
  const { membership } = await client.admin.members();
  const others = await keepFulfilled(
    [...membership.addresses.values()].map((address) =>
      context.connectTo(address, memberTimeoutMs),
    ),
  );
  try {
    const [longest] = (
      await keepFulfilled(
        [client, ...others].map(async (source) => ({
          source,
          start: (await readHistory(source, glob, null, false)).after,
        })),
      )
    ).sort((a, b) => a.start - b.start);
    return await use(longest?.source ?? client, longest?.start ?? null);
  } finally {
    await Promise.all(others.map((other) => other.close()));
  }
}

const keepFulfilled = async <T>(promises: readonly Promise<T>[]): Promise<T[]> =>
  (await Promise.allSettled(promises)).flatMap((result) =>
    result.status === 'fulfilled' ? [result.value] : [],
  );

function describeTarget(target: PastPoint): string {
  if (target.kind === 'time') return formatTimestamp(target.wallMs);
  return `${target.kind === 'etcdRevision' ? 'etcd ' : ''}revision ${target.revision}`;
}
