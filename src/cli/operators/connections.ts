import { setTimeout as pause } from 'node:timers/promises';
import { ClusterError } from '../../base/index.ts';
import type { Client } from '../../client/index.ts';
import type { ConnectionReport } from '../../protocol/native/index.ts';
import type { VerbContext } from '../verb.ts';
import { atNode, survey } from './survey.ts';

/** A client connection, with its request rate and the address of the node that serves it. */
export type Connected = ConnectionReport & {
  readonly node: string;
  readonly requestsPerSecond: number;
};

/** Connections of one program from one address, to all nodes. */
export type ClientGroup = Pick<Connected, 'address' | 'protocol' | 'program' | 'name'> & {
  readonly connections: number;
  readonly requestsPerSecond: number;
  readonly waits: number;
  readonly unsentBytes: number;
  /** The age of the oldest connection. */
  readonly openMs: number;
  readonly nodes: readonly string[];
};

/** The period over which requests are counted. */
const lookMs = 1000;

/** Runs `work` on every member and replica, and reports the nodes on which it failed. */
export async function atAll<T>(
  context: VerbContext,
  work: (client: Client, address: string) => Promise<readonly T[]>,
): Promise<{ readonly found: readonly T[]; readonly isWhole: boolean }> {
  const { answers } = await survey(context);
  // Close our own connection, which would otherwise appear in the list.
  await (await context.connect()).close();
  const asked = new Set<string>();
  let isWhole = true;
  const miss = (address: string, reason: string): readonly T[] => {
    isWhole = false;
    context.note(`doozer: skipping ${address}: ${reason}`);
    return [];
  };
  const all = [...answers].map(async ([address, answer]) => {
    if (answer.kind === 'none') return miss(address, answer.reason);
    // One node may be known by two addresses.
    if (asked.has(answer.health.nodeId)) return [];
    asked.add(answer.health.nodeId);
    try {
      return await atNode(context, address, (client) => work(client, address));
    } catch (error) {
      if (!(error instanceof ClusterError) || error.code === 'ERR_ACCESS_DENIED') throw error;
      if (error.code === 'ERR_UNKNOWN_VERB')
        return miss(address, 'its release is too old for this command');
      return miss(address, error.message);
    }
  });
  return { found: (await Promise.all(all)).flat(), isWhole };
}

/** Lists a node's connections, sampling twice to measure their request rates. */
export async function connectionsOf({ admin }: Client, node: string): Promise<Connected[]> {
  const before = new Map((await admin.connections()).map((it) => [placeOf(it), it]));
  await pause(lookMs);
  return (await admin.connections()).map((it) => {
    const earlier = before.get(placeOf(it));
    return { ...it, node, requestsPerSecond: rateOf(it, earlier ?? null) };
  });
}

const placeOf = ({ address, port }: ConnectionReport): string => `${address} ${port}`;

function rateOf(now: ConnectionReport, earlier: ConnectionReport | null): number {
  // A younger connection on the same port is a different one.
  const since = earlier !== null && earlier.openMs <= now.openMs ? earlier : null;
  const ms = Math.max(lookMs, now.openMs - (since?.openMs ?? 0));
  return ((now.requests - (since?.requests ?? 0)) * 1000) / ms;
}

/**
 * Groups connections by address and program. Sorts by the address's connection count, then by the
 * group's, descending.
 */
export function groupsOf(all: readonly Connected[]): ClientGroup[] {
  const groups = new Map<string, Connected[]>();
  const ofAddress = new Map<string, number>();
  for (const it of all) {
    const key = JSON.stringify([it.address, it.protocol, it.program, it.name]);
    const group = groups.get(key) ?? [];
    groups.set(key, group);
    group.push(it);
    ofAddress.set(it.address, (ofAddress.get(it.address) ?? 0) + 1);
  }
  const total = ({ address }: ClientGroup): number => ofAddress.get(address) ?? 0;
  return [...groups.values()]
    .map(groupOf)
    .sort(
      (a, b) =>
        total(b) - total(a) ||
        (a.address < b.address ? -1 : Number(a.address > b.address)) ||
        b.connections - a.connections,
    );
}

function groupOf(all: readonly Connected[]): ClientGroup {
  const [first] = all as [Connected, ...Connected[]];
  const { address, name, program, protocol } = first;
  const sum = (of: (it: Connected) => number): number => all.reduce((n, it) => n + of(it), 0);
  return {
    address,
    protocol,
    program,
    name,
    connections: all.length,
    requestsPerSecond: sum((it) => it.requestsPerSecond),
    waits: sum((it) => it.waits),
    unsentBytes: sum((it) => it.unsentBytes),
    openMs: all.reduce((most, it) => Math.max(most, it.openMs), 0),
    nodes: [...new Set(all.map(({ node }) => node))].sort(),
  };
}
