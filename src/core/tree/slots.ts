import {
  decodeUtf8,
  isMember,
  type Membership,
  type NodeId,
  parseNodeId,
  utf8,
} from '../../base/index.ts';
import { isInSlots, isSlot, type Path, slotName, slotsDirectory } from '../paths/index.ts';
import type { Refusal } from './commands/guards.ts';
import type { Draft } from './draft.ts';
import type { TreeState } from './state.ts';
import type { FileMap } from './storage/file-map.ts';

/**
 * A voter slot, /ctl/cal/NAME. `holder` is the file's body: a member's id, or empty to request
 * another voter.
 */
export type Slot = { readonly path: Path; readonly memberId: string };

/** Returns all slots, in walk order. */
export function listSlots(files: FileMap): Slot[] {
  const slots: Slot[] = [];
  for (const [path, file] of files.entries(slotsDirectory)) {
    if (!isInSlots(path)) break;
    slots.push({ path, memberId: decodeUtf8(file.body) });
  }
  return slots;
}

/**
 * Validates a write that may target a slot. A slot must be empty or contain the id of a member that
 * has no other slot (T7), and at least one voter must keep a slot. The refusal texts are frozen
 * (see `Refusal`).
 *
 * @param body  `null` for a delete.
 */
export function checkSlot(
  { files }: Draft,
  state: TreeState,
  path: Path,
  body: Uint8Array | null,
): Refusal | null {
  return isInSlots(path) ? checkInSlots(files, state, path, body) : null;
}

/** A separate function, because V8 allocates a function's closure context on every call. */
function checkInSlots(
  files: FileMap,
  state: TreeState,
  path: Path,
  body: Uint8Array | null,
): Refusal | null {
  if (body === null || (body.length === 0 && isSlot(path))) {
    return checkVacating(files, state.membershipInForce, path);
  }
  if (!isSlot(path)) return badSlot(path, 'slots are files directly in /ctl/cal');
  const id = body.length === 16 ? parseNodeId(decodeUtf8(body)) : null;
  if (id === null) return badSlot(path, 'a slot is empty or holds the id of a member');
  // Before the first membership entry there are no members to check. Only bootstrap files are
  // written that early.
  if (state.lineage !== null || state.membershipInForce.addresses.size > 0) {
    if (!isMember(state.membership, id) && !isMember(state.membershipInForce, id)) {
      return badSlot(path, `${id} is no member`);
    }
  }
  const other = listSlots(files).find((slot) => slot.memberId === id && slot.path !== path);
  if (other !== undefined) return badSlot(path, `${id} stands in slot ${slotName(other.path)}`);
  return null;
}

/**
 * Emptying or deleting an occupied slot demotes its voter or shrinks the cluster, so another slot
 * must still contain a voter. Outgoing voters do not count, because they are about to lose their
 * slots.
 */
function checkVacating(files: FileMap, membership: Membership, path: Path): Refusal | null {
  const body = files.get(path)?.body;
  if (body === undefined || body.length === 0) return null;
  const voters: readonly string[] = membership.voters;
  const hasOtherVoter = listSlots(files).some(
    (slot) => slot.path !== path && voters.includes(slot.memberId),
  );
  return hasOtherVoter ? null : badSlot(path, 'no voter would be left in any slot');
}

const badSlot = (path: Path, reason: string): Refusal => ({
  code: 'ERR_BAD_SLOT',
  errorFileText: 'bad slot',
  detail: `Cannot change slot "${path}": ${reason}`,
});

/**
 * Updates the slots to match the final membership `after`. A member that was demoted or removed
 * loses its slot, while a learner that an operator assigned keeps it. New voters without a slot
 * first take the vacated slots, then the empty ones, both in walk order. Any remaining voters get
 * no slot.
 */
export function reconcileSlots(draft: Draft, before: Membership, after: Membership): void {
  const slots = listSlots(draft.files);
  const keepsSlot = (holder: string): boolean => {
    const id = parseNodeId(holder);
    if (id === null || !isMember(after, id)) return false;
    return !before.voters.includes(id) || after.voters.includes(id);
  };
  const named = new Set(slots.map((slot) => slot.memberId).filter(keepsSlot));
  const unassigned = after.voters.filter((id) => !before.voters.includes(id) && !named.has(id));
  const holders = new Map<Path, NodeId | ''>();
  for (const { path, memberId } of slots) {
    if (memberId !== '' && !keepsSlot(memberId)) holders.set(path, unassigned.shift() ?? '');
  }
  for (const { path, memberId: holder } of slots) {
    const id = holder === '' ? unassigned.shift() : undefined;
    if (id !== undefined) holders.set(path, id);
  }
  for (const { path } of slots) {
    const holder = holders.get(path);
    if (holder !== undefined) draft.set(path, utf8(holder));
  }
}
