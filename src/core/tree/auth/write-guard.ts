// Keeps native writes away from the files that hold users and roles.
import { etcdAuthDirectory, isBelow, type Path } from '../../paths/index.ts';
import { badMutation, type Refusal } from '../commands/guards.ts';
import type { TreeState } from '../state.ts';
import { etcdUsersVersion } from '../types.ts';
import { emptyEtcdAuth } from './types.ts';

/** Until the first user or role exists, files that earlier releases allowed there can be deleted. */
export function checkNotAuthFile(
  state: TreeState,
  path: Path,
  write: 'set' | 'delete',
): Refusal | null {
  if (path !== etcdAuthDirectory && !isBelow(path, etcdAuthDirectory)) return null;
  if (state.behaviourVersion < etcdUsersVersion) return null;
  if (write === 'delete' && (state.etcd?.auth ?? emptyEtcdAuth) === emptyEtcdAuth) return null;
  return badMutation(`"${path}" is managed by the cluster; use "etcdctl user", "role" or "auth"`);
}
