import { ClusterError, type Lineage } from '../../base/index.ts';
import { describeSuccessor } from '../backup/index.ts';
import type { Node } from '../node/index.ts';
import type { NodeStore } from './node-store.ts';
import type { InstanceDeps } from './types.ts';

/**
 * Checks the backup store at startup for a cluster that replaced this one while the node was down.
 * The members then find out before they elect a leader, and do not accept writes that would be
 * lost. The backup copier repeats the check later.
 */
export async function checkForSuccessor(
  { logger, options, env }: InstanceDeps,
  node: Pick<Node, 'superseded'>,
  lineage: Lineage,
): Promise<void> {
  if (env.backup === undefined) return;
  try {
    const successor = await describeSuccessor(
      { ...(await env.backup.backupStore()), logger },
      options.clusterName,
      lineage,
    );
    if (successor !== null) node.superseded(successor.why);
  } catch (error) {
    if (!(error instanceof ClusterError)) throw error;
    logger.debug({ error: error.message }, 'failed to check the backup store for a successor');
  }
}

/**
 * Objects to a restore in progress before the snapshot is loaded, which can take longer than the
 * restoring node waits. The result is ignored, because the identity file may name an earlier epoch
 * than the snapshot. `checkForSuccessor` runs again once the state is known, and reports any error.
 */
export function objectToRestoreEarly(deps: InstanceDeps, { lineage, recovered }: NodeStore): void {
  if (lineage === null || recovered.snapshot.index === 0) return;
  checkForSuccessor(deps, { superseded: () => {} }, lineage).catch(() => {});
}
