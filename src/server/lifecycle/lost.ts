// Recovery from a data directory that lost acknowledged or stored data: the node rejoins under a
// new id.
import {
  ClusterError,
  epochText,
  errorMessage,
  type Lineage,
  lineForShell,
} from '../../base/index.ts';
import type { RejoinNote, Wal } from '../wal/index.ts';
import { ask } from './ask.ts';
import { rejoinNote } from './removal.ts';
import { hintsOf, type LifeOptions, type LifeParts } from './types.ts';

const askWithinMs = 10_000;
const attemptMs = 3000;
const betweenMs = 500;

/**
 * Creates the rejoin note, but only after a majority without this node has responded and identified
 * its cluster. Until then the data directory may be the only remaining copy and is left untouched.
 *
 * @throws `cause`, extended with the command to run, if no member is known or none responded.
 */
export async function noteAfterLoss(
  life: LifeParts,
  wal: Wal,
  cause: ClusterError,
): Promise<RejoinNote> {
  const { identity } = wal;
  if (identity === null) throw cause;
  const { world, options, logger } = life;
  const { clock } = world;
  const { nodeId: was } = identity;
  const addresses = [...new Set([...hintsOf(options), ...(await wal.knownAddresses())])];
  if (addresses.length === 0) throw unattended(options, cause, 'no other member is known');
  const endMs = clock.now() + askWithinMs;
  const wanted = { addresses, openTimeoutMs: attemptMs };
  for (;;) {
    try {
      const { lineage, membership } = await ask(life, was, wanted, async (client) => {
        // A linearizable read proves that a majority is working without this node.
        await client.rev();
        return client.members();
      });
      if (lineage === null || !maySucceed(lineage, identity.lineage)) {
        const found =
          lineage === null ? 'unknown' : `${lineage.clusterId}, epoch ${epochText(lineage)}`;
        throw unattended(
          options,
          cause,
          `${addresses.join(', ')} belongs to another cluster, ${found}`,
        );
      }
      const others = [...membership.addresses].flatMap(([id, at]) => (id === was ? [] : at));
      const note = rejoinNote(life, lineage, others);
      logger.error(
        { error: cause.message, was, becomes: note.nodeId, kept: 'aside' },
        'this node lost acknowledged or stored data; rejoining under a new id',
      );
      return note;
    } catch (error) {
      if (error instanceof ClusterError && error.code === 'ERR_DISK_CORRUPT') throw error;
      const last = errorMessage(error);
      if (clock.now() + betweenMs >= endMs) {
        const why = `no majority responded at ${addresses.join(', ')}: ${last}`;
        throw unattended(options, cause, why);
      }
    }
    await new Promise<void>((resolve) => clock.after(betweenMs, resolve));
  }
}

/**
 * Accepts the same or a later epoch of this cluster. Nodes of a superseded epoch may still be
 * running, but lack all later writes.
 */
const maySucceed = (found: Lineage, own: Lineage | null): boolean =>
  own === null || (found.clusterId === own.clusterId && found.epoch >= own.epoch);

const unattended = (options: LifeOptions, cause: ClusterError, why: string): ClusterError =>
  new ClusterError(
    'ERR_DISK_CORRUPT',
    `${cause.message}. The node rejoins automatically once it is given the address of the cluster (${why}): ${lineForShell(['doozerd', '-c', options.clusterName, '-data', `${options.dataFolder}`, '-a', 'HOST:PORT'])}`,
    { cause },
  );
