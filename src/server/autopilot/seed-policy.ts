import { limits, type NodeId } from '../../base/index.ts';
import { getTimeoutScale } from '../node/index.ts';
import { change, isCaughtUp } from './policy.ts';
import type { ControllerOptions, MembershipDecision, MembershipView } from './types.ts';

export type AwaitedSeeds = {
  /** The number of voters that the cluster lacks to accept writes. */
  readonly requiredCount: number;
  /** The number of seeds that should be running. */
  readonly expectedCount: number;
};

/**
 * Promotes the seeds of a new or restored cluster in one change. One by one, the cluster would accept
 * writes with two voters, and survive the loss of neither. This function is pure.
 */
export function decideSeedPromotion(
  view: MembershipView,
  options: ControllerOptions,
  { expectedCount, requiredCount }: AwaitedSeeds,
): MembershipDecision | null {
  const { learners, otherMembers, parked, slots, voters } = view;
  const spares = learners.filter(
    (id) => !parked.includes(id) && otherMembers.get(id)?.isResponsive,
  );
  const emptySlots = slots.filter(({ holder }) => holder === null);
  const vacancies = Math.min(emptySlots.length, limits.votersMax - voters.length);
  const ready = spares.filter((id) => isCaughtUp(view, id, options)).slice(0, vacancies);
  const [id, ...along] = ready;
  if (id === undefined || ready.length < requiredCount) return null;
  const wanted = Math.min(vacancies, Math.max(spares.length, expectedCount - voters.length));
  const waitMs = spares.length > ready.length ? limits.seedCatchUpWaitMs : limits.seedAttachWaitMs;
  const hasWaited = (spare: NodeId): boolean =>
    (otherMembers.get(spare)?.caughtUpForMs ?? 0) >= waitMs * getTimeoutScale(options.timing);
  if (ready.length < wanted && !ready.some(hasWaited)) return null;
  return change({ kind: 'promote', id, along }, 'the seeds have joined');
}
