import {
  compareText,
  isJoint,
  isMember,
  listMembers,
  type Membership,
} from '../../../base/index.ts';
import { isBelow, nodeDirectoryPath, type Path } from '../../paths/index.ts';
import type { Draft } from '../draft.ts';
import { reconcileSlots } from '../slots.ts';
import type { TreeState } from '../state.ts';

/**
 * Applies a membership entry. A joint membership changes no files. A final one updates the slots
 * and deletes the status files of removed members, one revision per file. Returns the state with
 * the new memberships; file changes go to the draft.
 */
export function applyMembership(draft: Draft, state: TreeState, membership: Membership): TreeState {
  if (isJoint(membership)) {
    return { ...state, membershipInForce: membership };
  }
  reconcileSlots(draft, state.membership, membership);
  const before = new Set([
    ...listMembers(state.membership),
    ...listMembers(state.membershipInForce),
  ]);
  const removed = [...before].filter((id) => !isMember(membership, id)).sort(compareText);
  for (const id of removed) {
    for (const path of pathsBelow(draft, nodeDirectoryPath(id))) draft.delete(path);
  }
  return { ...state, membership, membershipInForce: membership };
}

/** Returns every file below `directory`, in walk order. */
function pathsBelow({ files }: Draft, directory: Path): Path[] {
  const paths: Path[] = [];
  for (const [path] of files.entries(directory)) {
    if (path === directory) continue;
    if (!isBelow(path, directory)) break;
    paths.push(path);
  }
  return paths;
}
