import { compareText, isJoint, isMember, type Membership, membersOf } from '../../base/index.ts';
import { isBelow, nodeFolder, type Path } from '../paths/index.ts';
import type { Draft } from './draft.ts';
import { settleSlots } from './slots.ts';
import type { TreeState } from './state.ts';

/**
 * Applies a membership entry. A joint membership changes no files. A final one updates the slots
 * and deletes the status files of removed members, one revision per file. Returns the state with
 * the new memberships; file changes go to the draft.
 */
export function applyMembership(draft: Draft, state: TreeState, membership: Membership): TreeState {
  if (isJoint(membership)) {
    return { ...state, membershipInForce: membership };
  }
  settleSlots(draft, state.membership, membership);
  const before = new Set([...membersOf(state.membership), ...membersOf(state.membershipInForce)]);
  const gone = [...before].filter((id) => !isMember(membership, id)).sort(compareText);
  for (const id of gone) {
    for (const path of pathsBelow(draft, nodeFolder(id))) draft.delete(path);
  }
  return { ...state, membership, membershipInForce: membership };
}

/** Returns every file below `directory`, in walk order. */
function pathsBelow({ files }: Draft, folder: Path): Path[] {
  const paths: Path[] = [];
  for (const [path] of files.entries(folder)) {
    if (path === folder) continue;
    if (!isBelow(path, folder)) break;
    paths.push(path);
  }
  return paths;
}
