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
type OtherNode = { readonly address: string; readonly client: Client; readonly epoch: number };

/** The initial members of the cluster of the node at `address`, and those that have never joined. */
interface SeedRecord {
  readonly address: string;
  readonly seeds: readonly string[];
  readonly absent: readonly string[];
}

const queryTimeoutMs = 2000;

/**
 * Queries the initial members that have never joined, until none is left or `signal` is aborted.
 *
 * @throws ERR_WRONG_CLUSTER if one of them serves an earlier cluster that started with this member.
 */
export async function checkAbsentSeeds(
  deps: InstanceDeps,
  node: Pick<Node, 'id' | 'status' | 'view'>,
  signal: AbortSignal,
): Promise<void> {
  if (!deps.options.followsMemberList) return;
  const options = { timeoutMs: scaleTimeout(deps, queryTimeoutMs), signal };
  const checkSeed = async (seed: string, clusterId: string): Promise<void> => {
    const theirs = await queryNode(
      deps,
      node.id,
      seed,
      options.timeoutMs,
      signal,
      async (client) => {
        const { lineage } = await client.admin.members(options);
        if (lineage === null || lineage.clusterId === clusterId) return null;
        // These reads fail unless the other cluster has a quorum.
        return querySeedRecord({ address: seed, client, epoch: lineage.epoch }, options);
      },
    ).catch((error: unknown): null => {
      if (error instanceof ClusterError) return null;
      throw error;
    });
    // A node that is catching up may not have applied the removal of the seed yet.
    const { appliedIndex, highestKnownCommit } = node.status();
    if (theirs === null || signal.aborted || appliedIndex < highestKnownCommit) return;
    if (mustGiveWay(readSeedRecord(deps.address, node.view()), theirs))
      throw splitError(deps, seed);
  };
  while (!signal.aborted) {
    const { lineage } = node.view();
    if (lineage !== null) {
      const { absent } = readSeedRecord(deps.address, node.view());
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
  other: OtherNode,
  options: QueryOptions,
): Promise<boolean> {
  if (!deps.options.followsMemberList) return false;
  try {
    const theirs = await querySeedRecord(other, { ...options, local: true });
    return mustGiveWay(theirs, readSeedRecord(deps.address, node.view()));
  } catch (error) {
    if (error instanceof ClusterError && error.code === 'ERR_ACCESS_DENIED') return false;
    throw error;
  }
}

/**
 * If the other cluster started with this address and no longer awaits it, it was there first, or an
 * operator has chosen it. If each cluster still awaits the other's member, either may have the data,
 * so neither member stops.
 */
const mustGiveWay = (own: SeedRecord, other: SeedRecord): boolean =>
  own.absent.includes(other.address) &&
  other.seeds.includes(own.address) &&
  !other.absent.includes(own.address);

/** A restore shows that the operator wants to replace the cluster of the absent seeds. */
function listAbsentSeeds({ entries }: RosterContents, isRestored: boolean): string[] {
  if (isRestored) return [];
  return entries.flatMap(({ nodeId, addressWhenListed }) =>
    nodeId === null && addressWhenListed !== '' ? addressWhenListed : [],
  );
}

const parseSeeds = (body: Uint8Array | undefined): string[] =>
  (body && decodeText(body)?.split('\n')) ?? [];

const readSeedRecord = (address: string, state: TreeState): SeedRecord => ({
  address,
  seeds: parseSeeds(state.files.get(etcdSeedsFile)?.body),
  absent: listAbsentSeeds(readRoster(state), state.files.get(etcdSourceFile) !== undefined),
});

async function querySeedRecord(
  { address, client, epoch }: OtherNode,
  options: QueryOptions & { readonly local?: boolean },
): Promise<SeedRecord> {
  const [seeds, file, source] = await Promise.all(
    [etcdSeedsFile, rosterFile, etcdSourceFile].map((path) => client.get(path, options)),
  );
  const roster = parseRoster(file?.body);
  const absent = roster.epoch === epoch ? listAbsentSeeds(roster, source !== null) : [];
  return { address, seeds: parseSeeds(seeds?.body), absent };
}

const splitError = ({ address }: InstanceDeps, seed: string): ClusterError =>
  new ClusterError(
    'ERR_WRONG_CLUSTER',
    `Cannot run at ${address}: this member's cluster started while the initial member at ${seed} was down, and that member serves another cluster, which also started with a member at ${address}. To join that cluster, move this data directory away, run "etcdctl member add NAME --peer-urls URL" against it, and start with the printed variables. To keep this cluster instead, stop that member, start this cluster's members, and remove the unstarted one with "etcdctl member remove ID"`,
  );
