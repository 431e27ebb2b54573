// Keeps a command out of the log until every member can apply it.
import { ClusterError } from '../../../base/index.ts';
import {
  awaitsSoleWriteVersion,
  expiringFilesVersion,
  needsExpiringFiles,
  type TreeState,
} from '../../../core/tree/index.ts';
import type { ViewWaiter, Write } from '../types.ts';

type GatedNode = {
  readonly view: () => TreeState;
  readonly read: (waiter: ViewWaiter) => void;
  readonly propose: (write: Write) => void;
};

const advice = 'needs "doozer finish-upgrade"; run that once all nodes are upgraded';

function findRefusal(state: TreeState, { command }: Write): ClusterError | null {
  if (state.behaviourVersion < expiringFilesVersion && needsExpiringFiles(command))
    return new ClusterError('ERR_UNKNOWN_VERB', `This write with a ttl ${advice}`);
  return awaitsSoleWriteVersion(state, command)
    ? new ClusterError('ERR_TOO_LARGE', `A conditional write of such a large value ${advice}`)
    : null;
}

/**
 * Returns false if the node may propose `write` now. Otherwise it proposes or rejects it after a read
 * barrier, because the node may only lag behind the end of an upgrade.
 */
export function deferUntilSupported(node: GatedNode, write: Write): boolean {
  if (findRefusal(node.view(), write) === null) return false;
  const { waiter } = write;
  node.read({
    onReady: () => {
      const refusal = findRefusal(node.view(), write);
      if (refusal === null) node.propose(write);
      else waiter.onFailed(refusal);
    },
    onFailed: (error) => waiter.onFailed(error),
  });
  return true;
}
