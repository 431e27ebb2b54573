// The rules for files that expire. The refusal texts are frozen (see `Refusal`).
import {
  expiryAuthorName,
  getDeadline,
  getLeftMs,
  isExpiry,
  type LeaseId,
  limits,
  toExpiry,
} from '../../../base/index.ts';
import { internAuthor } from '../authors.ts';
import type { Draft } from '../draft.ts';
import type { Authorship, Command, File, Operation } from '../types.ts';
import { badMutation, type Refusal } from './guards.ts';

type ExpireFiles = Extract<Command, { kind: 'expireFiles' }>;

/** Returns true if the command exists only from `expiringFilesVersion` on. */
export function needsExpiringFiles(command: Command | Operation): boolean {
  if (command.kind === 'transaction')
    return command.ifTrue.some(needsExpiringFiles) || command.ifFalse.some(needsExpiringFiles);
  return command.kind === 'expireFiles' || 'ttlMs' in command;
}

/** Returns the expiry of a file that is written now. */
export function toNewExpiry({ clusterTime }: Draft, ttlMs: number): LeaseId | Refusal {
  const { ttlMsMax, ttlMsMin } = limits;
  return ttlMs >= ttlMsMin && ttlMs <= ttlMsMax
    ? toExpiry(clusterTime + ttlMs)
    : badMutation(`A ttl must be from ${ttlMsMin} to ${ttlMsMax} ms, not ${ttlMs}`);
}

/** A write may keep the expiry of its file even after the deadline, but adopt only one that lies ahead. */
export function checkExpiry(draft: Draft, old: File | undefined, expiry: LeaseId): Refusal | null {
  const leftMs = getLeftMs(expiry, draft.clusterTime);
  if (old?.lease === expiry || (leftMs > 0 && leftMs <= limits.ttlMsMax)) return null;
  const detail = `The expiry ${expiry} ${leftMs > 0 ? 'is more than 366 days away' : 'has passed'}`;
  return { code: 'ERR_NO_LEASE', errorFileText: 'no such lease', detail };
}

/** Returns the time until a file with this expiry or lease ends, which for a lease is an upper bound. */
export function measureLeftMs(draft: Draft, id: LeaseId): number {
  if (isExpiry(id)) return getLeftMs(id, draft.clusterTime);
  const { deadline = null, lengthMs = 0 } = draft.lease(id) ?? {};
  return deadline === null
    ? lengthMs
    : Math.min(lengthMs, Math.max(0, deadline - draft.clusterTime));
}

export const toExpiryAuthorship = ({ wallSeconds }: ExpireFiles): Authorship => ({
  by: internAuthor(expiryAuthorName, ''),
  wallSeconds,
});

/** T11: deletes only the files whose deadline has passed, because any may have been written since the proposal. */
export function expireFiles(draft: Draft, { paths }: ExpireFiles): void {
  for (const path of paths) {
    const lease = draft.files.get(path)?.lease ?? 0;
    if (isExpiry(lease) && getDeadline(lease) <= draft.clusterTime) draft.delete(path);
  }
}
