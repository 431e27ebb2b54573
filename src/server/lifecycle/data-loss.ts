// Recovery from a data directory that lost acknowledged or stored data: the node rejoins under a
// new id.
import {
  ClusterError,
  errorMessage,
  formatEpoch,
  type Lineage,
  lineForShell,
} from '../../base/index.ts';
import type { RejoinNote, Wal } from '../wal/index.ts';
import { queryCluster } from './query.ts';
import { createRejoinNote } from './removal.ts';
import { configuredAddresses, type InstanceDeps, type InstanceOptions } from './types.ts';

const queryDeadlineMs = 10_000;
const attemptTimeoutMs = 3000;
const retryDelayMs = 500;

/**
 * Creates the note that tells this node where to rejoin, but only after a majority without this
 * node has responded and identified its cluster. Until then the data directory may be the only
 * remaining copy and is left untouched.
 * @throws `cause`, extended with the command to run, if no member is known or none responded.
 */
export async function prepareRejoinAfterLoss(
  deps: InstanceDeps,
  wal: Wal,
  cause: ClusterError,
): Promise<RejoinNote> {
  const { identity } = wal;
  if (identity === null) throw cause;
  const { env, options, logger } = deps;
  const { clock } = env;
  const { nodeId: was } = identity;
  const addresses = [
    ...new Set([...configuredAddresses(options), ...(await wal.knownAddresses())]),
  ];
  if (addresses.length === 0) throw cannotRejoinError(options, cause, 'no other member is known');
  const endMs = clock.now() + queryDeadlineMs;
  const target = { addresses, openTimeoutMs: attemptTimeoutMs };
  for (;;) {
    try {
      const { lineage, membership } = await queryCluster(deps, was, target, async (client) => {
        // A linearizable read proves that a majority is working without this node.
        await client.rev();
        return client.members();
      });
      if (lineage === null || !isSameOrLaterEpoch(lineage, identity.lineage)) {
        const found =
          lineage === null ? 'unknown' : `${lineage.clusterId}, epoch ${formatEpoch(lineage)}`;
        throw cannotRejoinError(
          options,
          cause,
          `${addresses.join(', ')} belongs to another cluster, ${found}`,
        );
      }
      const others = [...membership.addresses].flatMap(([id, at]) => (id === was ? [] : at));
      const note = createRejoinNote(deps, lineage, others);
      logger.error(
        { error: cause.message, was, becomes: note.nodeId, kept: 'aside' },
        'this node lost acknowledged or stored data; rejoining under a new id',
      );
      return note;
    } catch (error) {
      if (error instanceof ClusterError && error.code === 'ERR_DISK_CORRUPT') throw error;
      const lastError = errorMessage(error);
      if (clock.now() + retryDelayMs >= endMs) {
        const reason = `no majority responded at ${addresses.join(', ')}: ${lastError}`;
        throw cannotRejoinError(options, cause, reason);
      }
    }
    await new Promise<void>((resolve) => clock.after(retryDelayMs, resolve));
  }
}

/**
 * Accepts the same or a later epoch of this cluster. Nodes of a superseded epoch may still be
 * running, but lack all later writes.
 */
const isSameOrLaterEpoch = (found: Lineage, own: Lineage | null): boolean =>
  own === null || (found.clusterId === own.clusterId && found.epoch >= own.epoch);

const cannotRejoinError = (
  options: InstanceOptions,
  cause: ClusterError,
  reason: string,
): ClusterError =>
  new ClusterError(
    'ERR_DISK_CORRUPT',
    `${cause.message}. The node rejoins automatically once it is given the address of the cluster (${reason}): ${lineForShell(['doozerd', '--cluster', options.clusterName, '--data-dir', `${options.dataDirectory}`, '--join', 'HOST:PORT'])}`,
    { cause },
  );
