// `doozerd restore`: creates a data directory from a backup.

import {
  base32Of,
  ClusterError,
  clusterId,
  isDiskFull,
  limits,
  type NodeId,
  soleMembership,
} from '../../base/index.ts';
import { heldSpaces, type TreeState } from '../../core/tree/index.ts';
import type { TlsFiles } from '../../io/interfaces/index.ts';
import { holdsClaims } from '../../io/object-store/index.ts';
import { openDisk, pinoLogger, systemClock, systemRandom } from '../../io/system/index.ts';
import {
  beginNextEpoch,
  hasMarker,
  initStore,
  logsOf,
  type Restored,
  type StoredCluster,
  type Vault,
} from '../backup/index.ts';
import { nextEpoch, restoreFolder } from '../lifecycle/index.ts';
import { oddName } from './folder.ts';
import { whoAnswers } from './new-epoch.ts';
import { readState, type StateAsked } from './vault.ts';

export type RestoreAsked = StateAsked & {
  /** The address to record for the node. It may still be started at another one. */
  readonly address: string;
  /**
   * True to replace the lost cluster. Otherwise the result is a copy that forms a separate cluster.
   */
  readonly replaces: boolean;
  readonly isForced: boolean;
  /** Used to probe the members' addresses. */
  readonly secret: string;
  /** `null` for plain TCP. */
  readonly tls: TlsFiles | null;
};

/** A summary of the restored data directory. */
export type RestoredFolder = Pick<Restored, 'wallMs' | 'damage' | 'clockWarning'> & {
  readonly clusterName: string;
  readonly clusterId: string;
  readonly epoch: number;
  /**
   * The revision of the restored state. `revisionAfter` is the first revision of the new cluster or
   * epoch.
   */
  readonly revision: number;
  readonly revisionAfter: number;
  readonly files: number;
  /** Key spaces that issue no keys until an operator sets their starting point. */
  readonly heldSpaces: readonly string[];
};

const idBytes = 10;

/**
 * Restores into `directory`, which must be empty, missing, or left by an interrupted restore.
 *
 * @throws ERR_BAD_ARGUMENT, with advice, if the request cannot be carried out; ERR_STORE_REFUSED,
 * ERR_STORE_UNREACHABLE, ERR_BACKUP_CORRUPT, ERR_LOCKED, ERR_DISK_FAILED. No node can then start
 * from the directory.
 */
export async function restoreInto(folder: string, asked: RestoreAsked): Promise<RestoredFolder> {
  const random = systemRandom();
  const make = async (nodeId: NodeId) => {
    const { vault, cluster, restored } = await readState(asked, process.env);
    if (asked.replaces) await mustBeGone(vault, cluster, restored.state, asked);
    const membership = soleMembership(nodeId, asked.address);
    const id = base32Of(random.bytes(idBytes));
    const next = { term: restored.state.appliedTerm, membership };
    if (!asked.replaces) {
      const lineage = { clusterId: clusterId(id), epoch: 1, epochId: '' };
      return { restored, state: nextEpoch(restored.state, { ...next, lineage, keys: null }) };
    }
    // The new epoch's nodes need the marker, which may have expired.
    if (!(await hasMarker(vault))) await initStore(vault, await holdsClaims(vault.store));
    const { address, isForced } = asked;
    const heir = { epochId: id, address, isForced, wallMs: Date.now() };
    const parts = { ...vault, clock: systemClock(), progress: asked.progress };
    const state = await beginNextEpoch(parts, cluster, restored, heir, ({ claim, keys }) =>
      nextEpoch(restored.state, { ...next, lineage: claim.lineage, after: claim, keys }),
    );
    return { restored, state };
  };
  const oddity = oddName(folder);
  if (oddity !== null) {
    const words = `Cannot restore into "${folder}": ${oddity}; correct the name, or create the directory first`;
    throw new ClusterError('ERR_BAD_ARGUMENT', words);
  }
  try {
    const disk = await openDisk(folder);
    const parts = { disk, random, logger: pinoLogger('error', {}) };
    const { restored, state } = await restoreFolder(parts, make);
    return {
      clusterName: state.name,
      clusterId: state.lineage?.clusterId ?? '',
      epoch: state.lineage?.epoch ?? 0,
      revision: restored.state.revision,
      revisionAfter: state.revision,
      files: state.files.size,
      heldSpaces: heldSpaces(state),
      wallMs: restored.wallMs,
      damage: restored.damage,
      clockWarning: restored.clockWarning,
    };
  } catch (error) {
    if (!isDiskFull(error)) throw error;
    const words = `Cannot restore into "${folder}": the disk is full; free up space, or choose a directory on another disk`;
    throw new ClusterError('ERR_DISK_FULL', words, { cause: error });
  }
}

/**
 * Verifies that the cluster is no longer running, so that trying out the documented command cannot
 * stop a production cluster.
 */
async function mustBeGone(
  vault: Vault,
  cluster: StoredCluster,
  { membership }: TreeState,
  asked: RestoreAsked,
): Promise<void> {
  const { clusterName, epochs } = cluster;
  const addresses = [...membership.addresses.values()];
  const answers = await Promise.all(
    addresses.map(async (address) => [address, await whoAnswers(address, clusterName, asked)]),
  );
  const there = answers.flatMap(([address, who]) => (who === null ? [] : [`${address} (${who})`]));
  if (there.length > 0 && !asked.isForced) {
    throw stillThere(clusterName, `members are still responding: ${there.join(', ')}`);
  }
  // Check only increments, which only a running cluster stores. An epoch's first full copy may come
  // from an interrupted restore.
  const logs = await Promise.all(epochs.map(({ claim }) => logsOf(vault.store, claim.lineage)));
  const storedMs = logs.flat().reduce((newest, log) => Math.max(newest, log.storedMs), 0);
  const ageMs = (await vault.store.nowMs()) - storedMs;
  if (ageMs >= limits.backupFreshMs || asked.isForced) return;
  const seconds = Math.max(0, Math.round(ageMs / 1000));
  throw stillThere(clusterName, `it wrote to the backup ${seconds} s ago`);
}

const stillThere = (clusterName: string, why: string): ClusterError =>
  new ClusterError(
    'ERR_BAD_ARGUMENT',
    `Cannot replace cluster "${clusterName}": ${why}; omit -replace to restore a separate copy. If the cluster is permanently lost, stop its remaining nodes and add -force`,
  );
