// The rules by which every command and alarm judges a member. Only the leader hears from all members,
// so only its report is evidence that one is lost.
import { limits } from '../../base/index.ts';

/** `silentMs` is the time since the last contact, and `behindMs` how long committed entries have been missing. */
type Contact = { readonly silentMs: number | null; readonly behindMs: number | null };

/** The factor by which a long election timeout stretches the reporting node's other timeouts. */
export type Pace = { readonly timeoutScale?: number | null };

export const scale = (ms: number, { timeoutScale }: Pace): number => ms * (timeoutScale ?? 1);

/** A member that has only just fallen silent is neither responsive nor unresponsive. */
export const isUnresponsive = ({ silentMs }: Contact, pace: Pace): boolean =>
  (silentMs ?? 0) >= scale(limits.memberUnresponsiveMs, pace);

export const isResponsive = ({ silentMs }: Contact, pace: Pace): boolean =>
  silentMs !== null && silentMs < scale(limits.memberAvailableMs, pace);

export const isBehind = ({ behindMs }: Contact, pace: Pace): boolean =>
  (behindMs ?? 0) >= scale(limits.memberUnresponsiveMs, pace);

export const isCaughtUp = (member: Contact, pace: Pace): boolean =>
  isResponsive(member, pace) && (member.behindMs ?? 0) < scale(limits.memberAvailableMs, pace);

/** Returns the spares that would take an empty slot at once. */
export const listReadySpares = <
  T extends Contact & { readonly part: string; readonly slot?: string | null },
>(
  view: Pace & { readonly members: readonly T[] },
): T[] => view.members.filter((it) => it.part === 'spare' && !it.slot && isCaughtUp(it, view));
