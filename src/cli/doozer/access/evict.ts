// `doozer access evict`: ends the connections, leases and sessions of an account, which need not exist any more.
import { ClusterError, formatCount } from '../../../base/index.ts';
import type { Client } from '../../../client/index.ts';
import { accessDirectory } from '../../../core/paths/index.ts';
import { listNamedClients } from '../../../operations/access.ts';
import {
  findOldestRevision,
  readChangesBefore,
  watchFromOldest,
} from '../../../operations/history/retained-history.ts';
import { findLeases } from '../../../operations/leases.ts';
import type { LeaseEntry } from '../../../protocol/native/index.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import { runOnAllNodes } from '../clients/connections.ts';
import { revokeAll, withoutSession } from '../leases/revoke.ts';
import type { CommandContext } from '../subcommand.ts';
import { parseClientName } from './arguments.ts';
import { closestName } from './clients.ts';

/** A removed account can still get a lease from a request that was in flight. */
const roundsMax = 3;

const findOwnedLeases = (client: Client, owner: string): Promise<LeaseEntry[]> =>
  findLeases(client, { owner, address: null, kind: null, lengthMs: null, files: null });

function countByKind(all: readonly LeaseEntry[]) {
  const sessions = all.filter(({ kind }) => kind === 'session').length;
  return { leases: all.length - sessions, sessions };
}

function formatLeases(all: readonly LeaseEntry[]): string {
  const { leases, sessions } = countByKind(all);
  return `${formatCount(leases, 'lease')} and ${formatCount(sessions, 'session')}`;
}

export async function evictAccount(
  context: CommandContext,
  [text = '']: readonly string[],
): Promise<void> {
  const name = parseClientName(text);
  const names = (await listNamedClients(await context.connect())).map((other) => other.name);
  const exists = names.includes(name);
  const { results: closed, isComplete } = await runOnAllNodes(context, ({ admin }) =>
    admin.disconnectAccount(name),
  );
  const connections = formatCount(closed.length, 'connection');
  const { ended, isKnown } = await withoutSession(context, async (client) => {
    const leases = await endLeases(context, client, name, exists);
    // Evicting after a removal, or twice, is the usual procedure.
    const hasTrace = exists || closed.length + leases.length > 0;
    return { ended: leases, isKnown: hasTrace || (await wasRemoved(client, name)) };
  }).catch((error: unknown) => {
    context.printNotice(`doozer: closed ${connections} of ${name}, but leases may remain`);
    throw error;
  });
  await context.print(`closed ${connections} of ${name}, and ended ${formatLeases(ended)}\n`, {
    name,
    connections: closed.length,
    ...countByKind(ended),
  });
  if (exists) {
    context.printNotice(
      `${name} still has access, so its programs can reconnect; to prevent that, run "doozer access remove ${name}" first`,
    );
  }
  if (!isComplete) {
    throw new CliError(
      `Error: ${name} may still have connections on the nodes that were skipped; repeat the command once they respond and run this release`,
    );
  }
  if (exists || closed.length + ended.length > 0) return;
  const near = closestName(name, names);
  const missing = `there is no client ${name}${near === null ? '' : `; the nearest name is ${near}`}`;
  if (isKnown) context.printNotice(missing);
  else throw new CliError(`Error: ${missing}`, status.not);
}

async function wasRemoved(client: Client, name: string): Promise<boolean> {
  const path = `${accessDirectory}/${name}`;
  const range = { from: await findOldestRevision(client), to: await client.revision() };
  for await (const event of watchFromOldest(client, path, range))
    if (event.kind !== 'nop') return true;
  for await (const _ of readChangesBefore(client, path, range.from)) return true;
  return false;
}

/** Returns the leases that have ended. An account that exists may have taken new ones by then. */
async function endLeases(
  context: CommandContext,
  client: Client,
  name: string,
  exists: boolean,
): Promise<LeaseEntry[]> {
  const attempted = new Map<number, LeaseEntry>();
  let left = await findOwnedLeases(client, name);
  for (let round = 0; left.length > 0; round++) {
    if (round === roundsMax)
      throw new CliError(`Error: ${name} still has ${formatLeases(left)}; repeat the command`);
    for (const lease of left) attempted.set(lease.id, lease);
    await revokeAll(context, client, left);
    left = (await findOwnedLeases(client, name)).filter(({ id }) => !exists || attempted.has(id));
  }
  return [...attempted.values()];
}

/** Reports the leases of an account that was just removed. */
export async function reportRemainingLeases(context: CommandContext, name: string): Promise<void> {
  const advice = `they expire by themselves, or "doozer access evict ${name}" ends them now`;
  try {
    const left = await findOwnedLeases(await context.connect(), name);
    if (left.length > 0) context.printNotice(`${name} still has ${formatLeases(left)}; ${advice}`);
  } catch (error) {
    // The removal itself has succeeded.
    if (!(error instanceof ClusterError)) throw error;
    context.printNotice(`${name} may still have leases; ${advice}`);
  }
}
