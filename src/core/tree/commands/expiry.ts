// The rules for files that expire. The refusal texts are frozen (see `Refusal`).
import {
  expiryAuthorName,
  getLeftMs,
  isExpiry,
  type LeaseId,
  limits,
  toExpiry,
} from '../../../base/index.ts';
import { isBelow, type Path, parsePath, sequencePath } from '../../paths/index.ts';
import { internAuthor } from '../authors.ts';
import type { Draft } from '../draft.ts';
import { getExpiryTime, isDue } from '../overdue.ts';
import { findAncestorFile } from '../storage/namespace.ts';
import type { Authorship, Command, File, Operation } from '../types.ts';
import { badMutation, type Refusal } from './guards.ts';

type OfKind<Kind extends Command['kind']> = Extract<Command, { kind: Kind }>;

/** About 3,000 years, which keeps every expiry a safe integer. */
const expiryTimeMsMax = 1e14;
/** A write replaces a directory of up to this many overdue files. A larger one waits for `expireFiles`. */
const replacedFilesMax = 128;

/** Returns true if the command exists only from `expiringFilesVersion` on. */
export function needsExpiringFiles(command: Command | Operation): boolean {
  if (command.kind === 'transaction')
    return command.ifTrue.some(needsExpiringFiles) || command.ifFalse.some(needsExpiringFiles);
  return command.kind === 'expireFiles' || 'ttlMs' in command;
}

/** Returns the expiry of a file that is written now. */
export function toNewExpiry(draft: Draft, ttlMs: number): LeaseId | Refusal {
  const { ttlMsMax, ttlMsMin } = limits;
  return ttlMs >= ttlMsMin && ttlMs <= ttlMsMax
    ? toExpiry(getExpiryTime(draft) + ttlMs)
    : badMutation(`A ttl must be from ${ttlMsMin} to ${ttlMsMax} ms, not ${ttlMs}`);
}

/** A write may keep the expiry of its file, but adopt only one that lies ahead. */
export function checkExpiry(draft: Draft, old: File | undefined, expiry: LeaseId): Refusal | null {
  const leftMs = getLeftMs(expiry, getExpiryTime(draft));
  if (old?.lease === expiry || (leftMs > 0 && leftMs <= limits.ttlMsMax)) return null;
  const detail = `The expiry ${expiry} ${leftMs > 0 ? 'is more than 366 days away' : 'has passed'}`;
  return { code: 'ERR_NO_LEASE', errorFileText: 'no such lease', detail };
}

/** Returns the time until a file with this expiry or lease ends, which for a lease is an upper bound. */
export function measureLeftMs(draft: Draft, id: LeaseId): number {
  if (isExpiry(id)) return getLeftMs(id, getExpiryTime(draft));
  const { deadline = null, lengthMs = 0 } = draft.lease(id) ?? {};
  return deadline === null
    ? lengthMs
    : Math.min(lengthMs, Math.max(0, deadline - draft.clusterTime));
}

export function advanceTime(draft: Draft, { timeMs }: OfKind<'advanceTime'>): Refusal | null {
  if (timeMs > expiryTimeMsMax) return badMutation(`The time ${timeMs} is too late`);
  draft.uncountedMs = Math.max(draft.uncountedMs, timeMs - draft.clusterTime);
  return null;
}

type WallTime = Pick<Authorship, 'wallSeconds'>;

/** T11: deletes the file only if its deadline has passed. */
function expireIfDue(draft: Draft, path: Path, { wallSeconds }: WallTime): void {
  if (isDue(draft.files.get(path), getExpiryTime(draft)))
    draft.deleteAs({ by: internAuthor(expiryAuthorName, ''), wallSeconds }, path);
}

/** Any of the files may have been written since the proposal. */
export function expireFiles(draft: Draft, command: OfKind<'expireFiles'>): void {
  for (const path of command.paths) expireIfDue(draft, path, command);
}

/** T12: deletes the overdue files that the command would see, before it runs. */
export function expireTouchedFiles(draft: Draft, command: Command | Operation, at: WallTime): void {
  switch (command.kind) {
    case 'get':
      return expireIfDue(draft, command.path, at);
    case 'set':
    case 'delete':
    case 'count':
      return clearPath(draft, command.path, at);
    case 'create':
    case 'enqueue': {
      const path = parsePath(sequencePath(command.prefix, draft.revision + 1));
      if (path !== null) clearPath(draft, path, at);
      return;
    }
    case 'transaction':
      for (const { path } of command.compares) expireIfDue(draft, path, at);
      for (const operation of command.ifTrue) expireTouchedFiles(draft, operation, at);
      for (const operation of command.ifFalse) expireTouchedFiles(draft, operation, at);
      return;
    default:
      return;
  }
}

/** Deletes what is overdue at `path`, or would prevent a file there. */
function clearPath(draft: Draft, path: Path, at: WallTime): void {
  if (draft.files.has(path)) return expireIfDue(draft, path, at);
  if (draft.directories.has(path)) return clearDirectory(draft, path, at);
  const ancestor = findAncestorFile(draft, path);
  if (ancestor !== null) expireIfDue(draft, ancestor, at);
}

function clearDirectory(draft: Draft, directory: Path, at: WallTime): void {
  const paths: Path[] = [];
  for (const [path, file] of draft.files.entries(directory)) {
    if (!isBelow(path, directory)) break;
    if (!isDue(file, getExpiryTime(draft)) || paths.push(path) > replacedFilesMax) return;
  }
  for (const path of paths) expireIfDue(draft, path, at);
}
