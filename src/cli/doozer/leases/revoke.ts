// Revokes leases without opening a session, because the cluster may have no room for one.
import { ClusterError, formatBar, formatCount } from '../../../base/index.ts';
import type { Client } from '../../../client/index.ts';
import { findLeases } from '../../../operations/leases.ts';
import type { LeaseEntry } from '../../../protocol/native/index.ts';
import { askYesOrNo } from '../../kit/ask.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import { withProgress } from '../../kit/output/progress.ts';
import type { CommandContext } from '../subcommand.ts';
import { formatFilter, parseFilter } from './filter.ts';
import type { LeaseContext } from './options.ts';

const attemptsMax = 5;
/** Bounds the leases, and roughly their files, that are revoked at once, so that other writes are not delayed. */
const batchItemsMax = 512;

/** Runs `doozer lease revoke ID`. */
export async function revokeOne(context: CommandContext, id: number): Promise<undefined> {
  const missing = await withoutSession(context, (client) => revoke(client, id));
  if (missing !== null) throw new CliError(`Error: ${missing.message}`, status.not);
}

/** Runs `doozer lease revoke` with options that select the leases. */
export async function revokeSelected(context: LeaseContext): Promise<number> {
  const filter = parseFilter(context);
  if (formatFilter(filter).length === 0) {
    throw new CliError(
      'doozer: "lease revoke" needs an id, or --owner, --from, --kind, --length or --empty',
      status.usage,
    );
  }
  const leases = await findLeases(await context.connect(), filter);
  if (leases.length === 0) {
    context.printNotice('doozer: no leases found');
    return status.not;
  }
  if (!context.lifts('revoke-leases')) await confirm(context, leases);
  const revoked = await withoutSession(context, (client) => revokeAll(context, client, leases));
  await context.print(`revoked ${formatCount(revoked, 'lease')}\n`, { revoked });
  return status.done;
}

async function confirm({ terminal }: CommandContext, leases: readonly LeaseEntry[]): Promise<void> {
  const files = leases.reduce((sum, lease) => sum + lease.files, 0);
  const what = `${formatCount(leases.length, 'lease')} with ${formatCount(files, 'file')}`;
  if (terminal.prompt === undefined) {
    throw new CliError(
      `Error: ${what} would be revoked, and there is no terminal to confirm this; add --yes`,
    );
  }
  if (!(await askYesOrNo(terminal.prompt, `Revoke ${what}?`)))
    throw new CliError('doozer: nothing was revoked');
}

/** Returns the number of leases that still existed. */
export function revokeAll(
  { printNotice, terminal }: CommandContext,
  client: Client,
  leases: readonly LeaseEntry[],
): Promise<number> {
  return withProgress(terminal, async (show) => {
    let [done, revoked] = [0, 0];
    for (const batch of splitIntoBatches(leases)) {
      const results = await Promise.allSettled(batch.map((id) => revoke(client, id)));
      revoked += results.filter((one) => one.status === 'fulfilled' && one.value === null).length;
      const failure = results.find((one) => one.status === 'rejected');
      if (failure !== undefined) {
        if (revoked > 0)
          printNotice(`doozer: stopped after revoking ${formatCount(revoked, 'lease')}`);
        throw failure.reason;
      }
      done += batch.length;
      show(() => `revoking ${formatBar(done, leases.length)}`);
    }
    return revoked;
  });
}

function* splitIntoBatches(leases: readonly LeaseEntry[]): Generator<number[]> {
  const batch: number[] = [];
  let items = 0;
  for (const { id, files } of leases) {
    batch.push(id);
    items += 1 + files;
    if (items < batchItemsMax) continue;
    yield batch.splice(0);
    items = 0;
  }
  yield batch;
}

/**
 * Returns `null` once the lease has ended, or the error if it did not exist. An attempt with an unknown outcome is
 * repeated, which is safe because lease ids are never reused.
 */
async function revoke(client: Client, id: number): Promise<ClusterError | null> {
  let unknown: ClusterError | null = null;
  for (let attempt = 1; ; attempt++) {
    try {
      await client.revoke(id);
      return null;
    } catch (error) {
      if (!(error instanceof ClusterError)) throw error;
      if (error.code === 'ERR_NO_LEASE') return unknown === null ? error : null;
      if (error.effect === 'none' || attempt === attemptsMax) throw unknown ?? error;
      unknown = error;
    }
  }
}

export async function withoutSession<T>(
  context: CommandContext,
  work: (client: Client) => Promise<T>,
): Promise<T> {
  // The shared connection reports an unreachable cluster in the same words as every other command.
  await context.connect();
  const { connect } = await import('../../../client/connect/index.ts');
  const signal = context.terminal.interrupted;
  await using client = await connect({
    ...(await context.connectOptions()),
    sessionLengthMs: null,
    signal,
  });
  return await work(client);
}
