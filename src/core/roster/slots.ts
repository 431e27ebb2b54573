import { limits, type NodeId, utf8 } from '../../base/index.ts';
import { slotPath, slotsDirectory } from '../paths/index.ts';
import { listSlots, type TreeState, type Write } from '../tree/index.ts';

export type SlotWrite = Extract<Write, { kind: 'set' | 'delete' }>;

/** Clients can create any number of slots. Too many are neither scanned nor obeyed. */
const hasTooManySlots = ({ directories }: TreeState): boolean =>
  (directories.get(slotsDirectory) ?? 0) > limits.slotsMax;

/** Returns the writes that give a member a slot, or `null` if the cluster cannot have another voter. */
export function assignSlot(state: TreeState, id: NodeId): SlotWrite[] | null {
  if (hasTooManySlots(state)) return null;
  const slots = listSlots(state.files);
  if (slots.some(({ memberId }) => memberId === id)) return [];
  if (slots.filter(({ memberId }) => memberId !== '').length >= limits.votersMax) return null;
  let unused = 0;
  while (state.files.has(slotPath(String(unused)))) unused++;
  const path = slots.find(({ memberId }) => memberId === '')?.path ?? slotPath(String(unused));
  return [{ kind: 'set', path, body: utf8(id), guard: -1 }];
}

/** Returns the writes that delete a member's slot, or `null` unless another voter has one. */
export function deleteSlot(state: TreeState, id: NodeId): SlotWrite[] | null {
  if (hasTooManySlots(state)) return null;
  const slots = listSlots(state.files);
  const voters: readonly string[] = state.membershipInForce.voters;
  if (!slots.some(({ memberId }) => memberId !== id && voters.includes(memberId))) return null;
  return slots
    .filter(({ memberId }) => memberId === id)
    .map(({ path }) => ({ kind: 'delete', path, guard: -1 }));
}
