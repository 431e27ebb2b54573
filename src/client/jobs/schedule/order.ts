// Decides when each process of a schedule looks at a due time. One looks at once, and the others later, so that they
// usually find the time taken and write nothing. The lock keeps any order safe.
import { createPrng, type Prng } from '../../../base/index.ts';

/** The last process looks this long after a due time, and the second after half of it. */
const standByMsMax = 6000;
/** All processes look within this part of the interval, before a later time replaces the due one. */
const intervalPart = 0.75;
/** Random slots keep two processes from going through a backlog in one order. With few, their reads share messages. */
const slotsMin = 4;

/** The index of a process among those that have the same times, which are `count` in all. */
export type Position = { readonly index: number; readonly count: number };

/** FNV-1a. */
export function hashText(text: string): number {
  let hash = 0x811c9dc5;
  for (let i = 0; i < text.length; i++) hash = Math.imul(hash ^ text.charCodeAt(i), 0x01000193);
  return hash >>> 0;
}

/** Returns 0 for the first process. That differs by job and time, which spreads the runs over the processes. */
export function toStandByMs(
  { count, index }: Position,
  { dueMs, nextMs, path }: { path: string; dueMs: number; nextMs: number | null },
  prng: Prng,
): number {
  const rank = (index + createPrng(hashText(`${path} ${dueMs}`)).below(count)) % count;
  if (rank === 0) return 0;
  const intervalMs = (nextMs ?? Number.POSITIVE_INFINITY) - dueMs;
  const slotCount = Math.ceil(slotsMin / (count - 1));
  const part = (rank - 1 + prng.below(slotCount) / slotCount) / (count - 1);
  return (Math.min(standByMsMax, intervalPart * intervalMs) * (1 + part)) / 2;
}
