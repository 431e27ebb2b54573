// Decides whether a state may be served, and whether an earlier one may be raised without an operator.
import { accessDirectory, keysDirectory } from '../paths/index.ts';
import type { TreeState } from './state.ts';
import { authorsVersion, oldestServedVersion } from './types.ts';

/** Returns true if the cluster must raise its behaviour version before it accepts writes. */
export const isBelowServedVersion = ({ behaviourVersion, lineage }: TreeState): boolean =>
  behaviourVersion < oldestServedVersion && lineage !== null;

/** Returns why raising the version would change the meaning of the user's files, or `null`. */
export function findRaiseObstacle({ behaviourVersion, directories }: TreeState): string | null {
  if (behaviourVersion >= authorsVersion) return null;
  const used = [accessDirectory, keysDirectory].filter((path) => directories.has(path));
  return used.length === 0
    ? null
    : `This cluster accepts no writes, because its data from release 0.1.0 has files in ${used.join(' and ')}, which doozer now reserves. Save them elsewhere, give all nodes DOOZERD_SECRET, run "doozer finish-upgrade" with that secret, and then delete them`;
}
