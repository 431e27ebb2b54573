// A majority of the initial members of `doozer-etcd` bootstrap a cluster on the assumption that the
// silent ones are empty too. If one of those returns with an earlier cluster of the same members, the
// new cluster gives way.
import { ClusterError, decodeText, limits } from '../../../base/index.ts';
import type { Client } from '../../../client/index.ts';
import { etcdSeedsFile, etcdSourceFile, rosterFile } from '../../../core/paths/index.ts';
import { parseRoster, type RosterContents, readRoster } from '../../../core/roster/index.ts';
import type { TreeState } from '../../../core/tree/index.ts';
import { pause } from '../../../io/async/index.ts';
import type { Node } from '../../node/index.ts';
import { queryNode, scaleTimeout } from '../query.ts';
import type { InstanceDeps } from '../types.ts';

type QueryOptions = { readonly timeoutMs: number; readonly signal: AbortSignal };

const queryTimeoutMs = 2000;

/**
 * Queries the initial members that have never joined, until none is left or `signal` is aborted.
 *
 * @throws ERR_WRONG_CLUSTER if one of them serves another cluster that started with this member.
 */
export async function checkAbsentSeeds(
  deps: InstanceDeps,
  node: Pick<Node, 'id' | 'status' | 'view'>,
  signal: AbortSignal,
): Promise<void> {
  if (!deps.options.followsMemberList) return;
  const timeoutMs = scaleTimeout(deps, queryTimeoutMs);
  const checkSeed = async (seed: string, clusterId: string): Promise<void> => {
    const theirSeeds = await queryNode(deps, node.id, seed, timeoutMs, signal, (client) =>
      querySeedsOfOtherCluster(client, clusterId, { timeoutMs, signal }),
    ).catch((error: unknown): string[] => {
      if (error instanceof ClusterError) return [];
      throw error;
    });
    // A node that is catching up may not have applied the removal of the seed yet.
    const { appliedIndex, highestKnownCommit } = node.status();
    if (signal.aborted || appliedIndex < highestKnownCommit) return;
    if (theirSeeds.includes(deps.address) && readAbsentSeeds(node.view()).includes(seed))
      throw splitError(deps, seed);
  };
  while (!signal.aborted) {
    const { lineage } = node.view();
    if (lineage !== null) {
      const absent = readAbsentSeeds(node.view());
      if (absent.length === 0) return;
      await Promise.all(absent.map((seed) => checkSeed(seed, lineage.clusterId)));
    }
    await pause(deps.env.clock, limits.absentSeedPollMs, signal);
  }
}

/** Returns true if the node at `other.address`, which is in another cluster, should give way to this one. */
export async function shouldGiveWay(
  deps: InstanceDeps,
  node: Pick<Node, 'view'>,
  other: { readonly address: string; readonly client: Client; readonly epoch: number },
  options: QueryOptions,
): Promise<boolean> {
  if (!deps.options.followsMemberList) return false;
  if (!parseSeeds(node.view().files.get(etcdSeedsFile)?.body).includes(other.address)) return false;
  try {
    const read = (path: string) => other.client.get(path, { ...options, local: true });
    const [file, source] = await Promise.all([read(rosterFile), read(etcdSourceFile)]);
    const roster = parseRoster(file?.body);
    const absent = roster.epoch === other.epoch ? listAbsentSeeds(roster, source !== null) : [];
    return absent.includes(deps.address);
  } catch (error) {
    if (error instanceof ClusterError && error.code === 'ERR_ACCESS_DENIED') return false;
    throw error;
  }
}

/** A restore shows that the operator wants to replace the cluster of the absent seeds. */
function listAbsentSeeds({ entries }: RosterContents, isRestored: boolean): string[] {
  if (isRestored) return [];
  return entries.flatMap(({ nodeId, addressWhenListed }) =>
    nodeId === null && addressWhenListed !== '' ? addressWhenListed : [],
  );
}

const readAbsentSeeds = (state: TreeState): string[] =>
  listAbsentSeeds(readRoster(state), state.files.get(etcdSourceFile) !== undefined);

const parseSeeds = (body: Uint8Array | undefined): string[] =>
  (body && decodeText(body)?.split('\n')) ?? [];

/** Returns none if the node is in the cluster `ownId`, or in none. Fails unless it has a quorum. */
async function querySeedsOfOtherCluster(
  client: Client,
  ownId: string,
  options: QueryOptions,
): Promise<string[]> {
  const { lineage } = await client.members(options);
  if (lineage === null || lineage.clusterId === ownId) return [];
  return parseSeeds((await client.get(etcdSeedsFile, options))?.body);
}

const splitError = ({ address }: InstanceDeps, seed: string): ClusterError =>
  new ClusterError(
    'ERR_WRONG_CLUSTER',
    `Cannot run at ${address}: this member's cluster started while the initial member at ${seed} was down, and that member serves another cluster with the same initial members. To join that cluster, move this data directory away, run "etcdctl member add NAME --peer-urls URL" against it, and start with the printed variables. To keep this cluster instead, stop that member, start this cluster's members, and remove the unstarted one with "etcdctl member remove ID"`,
  );
