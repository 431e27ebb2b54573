// Keeps a command out of the log until every member can apply it.
import { ClusterError } from '../../../base/index.ts';
import {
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

const isSupported = (node: GatedNode, { command }: Write): boolean =>
  node.view().behaviourVersion >= expiringFilesVersion || !needsExpiringFiles(command);

/**
 * Returns false if the node may propose `write` now. Otherwise it proposes or rejects it after a read
 * barrier, because the node may only lag behind the end of an upgrade.
 */
export function deferUntilSupported(node: GatedNode, write: Write): boolean {
  if (isSupported(node, write)) return false;
  const { waiter } = write;
  node.read({
    onReady: () => {
      if (isSupported(node, write)) return node.propose(write);
      const message =
        'This write with a ttl needs "doozer finish-upgrade"; run that once all nodes are upgraded';
      waiter.onFailed(new ClusterError('ERR_UNKNOWN_VERB', message));
    },
    onFailed: (error) => waiter.onFailed(error),
  });
  return true;
}
