import { setTimeout as pause } from 'node:timers/promises';
import { ClusterError } from '../../../base/index.ts';
import type { Client } from '../../../client/index.ts';
import type { ClientConnection } from '../../../operations/clients.ts';
import type { ConnectionReport } from '../../../protocol/native/index.ts';
import { surveyMembers, withNodeClient } from '../status/survey.ts';
import type { CommandContext } from '../subcommand.ts';

/** The period over which requests are counted. */
const sampleMs = 1000;

/** Runs `work` on every member and replica, and reports the nodes on which it failed. */
export async function runOnAllNodes<T>(
  context: CommandContext,
  work: (client: Client, address: string) => Promise<readonly T[]>,
): Promise<{ readonly results: readonly T[]; readonly isComplete: boolean }> {
  const { responsesByAddress } = await surveyMembers(context);
  // Close our own connection, which would otherwise appear in the list.
  await (await context.connect()).close();
  const queried = new Set<string>();
  let isComplete = true;
  const skip = (address: string, reason: string): readonly T[] => {
    isComplete = false;
    context.printNotice(`doozer: skipping ${address}: ${reason}`);
    return [];
  };
  const all = [...responsesByAddress].map(async ([address, answer]) => {
    if (answer.kind === 'none') return skip(address, answer.reason);
    // One node may be known by two addresses.
    if (queried.has(answer.health.nodeId)) return [];
    queried.add(answer.health.nodeId);
    try {
      return await withNodeClient(context, address, (client) => work(client, address));
    } catch (error) {
      if (!(error instanceof ClusterError) || error.code === 'ERR_ACCESS_DENIED') throw error;
      return skip(address, error.message);
    }
  });
  return { results: (await Promise.all(all)).flat(), isComplete };
}

/** Lists a node's connections, sampling twice to measure their request rates. */
export async function sampleConnections(
  { admin }: Client,
  node: string,
): Promise<ClientConnection[]> {
  const before = new Map(
    (await admin.connections()).map((connection) => [connectionKey(connection), connection]),
  );
  await pause(sampleMs);
  return (await admin.connections()).map((connection) => {
    const earlier = before.get(connectionKey(connection));
    return { ...connection, node, requestsPerSecond: requestRate(connection, earlier ?? null) };
  });
}

const connectionKey = ({ address, port }: ConnectionReport): string => `${address} ${port}`;

function requestRate(now: ConnectionReport, earlier: ConnectionReport | null): number {
  // If the earlier sample shows a longer open time, the port has been reused by a new connection.
  const since = earlier !== null && earlier.openMs <= now.openMs ? earlier : null;
  const ms = Math.max(sampleMs, now.openMs - (since?.openMs ?? 0));
  return ((now.requests - (since?.requests ?? 0)) * 1000) / ms;
}
