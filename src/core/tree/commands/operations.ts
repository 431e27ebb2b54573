// Applies a single write to a draft, either as a command or within a transaction.
import {
  decodeUtf8,
  isExpiry,
  type LeaseId,
  noBytes,
  noLease,
  type Revision,
  unreachable,
  utf8,
} from '../../../base/index.ts';
import { isInEtcd, isInSlots, type Path, parsePath, sequencePath } from '../../paths/index.ts';
import { checkNotAuthFile } from '../auth/write-guard.ts';
import type { Draft } from '../draft.ts';
import {
  checkEtcdFile,
  checkNotImporting,
  checkNotMirrorFile,
  etcdFileLimits,
} from '../etcd/native-writes.ts';
import { checkNotKeySpace } from '../keys.ts';
import { checkSlot } from '../slots.ts';
import type { TreeState } from '../state.ts';
import { bodyLength } from '../storage/stored.ts';
import {
  type Count,
  type Counted,
  expiringFilesVersion,
  type File,
  type GuardRevision,
  type TreeLimits,
  type Write,
} from '../types.ts';
import { counterBytesMax } from '../values.ts';
import { checkExpiry, measureLeftMs, toNewExpiry } from './expiry.ts';
import { badMutation, checkSizes, checkWrite, type Refusal } from './guards.ts';

export type WriteOutcome = { readonly kind: 'written'; readonly revision: Revision } | Counted;

/**
 * Applies the write, or returns a refusal and leaves the draft unchanged. `state` supplies the
 * limits and membership.
 */
export function applyWrite(draft: Draft, state: TreeState, command: Write): WriteOutcome | Refusal {
  switch (command.kind) {
    case 'set': {
      const { path, body, guard } = command;
      const lease = chooseLease(draft, command);
      if (typeof lease !== 'number') return lease;
      return put(draft, state, path, body, guard, lease) ?? written(draft);
    }
    case 'delete':
      return remove(draft, state, command.path, command.guard) ?? written(draft);
    case 'create':
      return create(draft, state, command);
    case 'count':
      return command.ttlMs === undefined
        ? count(draft, state, command, 'kept')
        : countWithTtl(draft, state, command, command.ttlMs);
    default:
      return unreachable(command);
  }
}

export const isRefusal = (outcome: WriteOutcome | Refusal): outcome is Refusal => 'code' in outcome;

const written = ({ revision }: Draft): WriteOutcome => ({ kind: 'written', revision });

const chooseLease = (
  draft: Draft,
  { lease = noLease, ttlMs }: Extract<Write, { kind: 'set' | 'create' }>,
): LeaseId | Refusal => (ttlMs === undefined ? lease : toNewExpiry(draft, ttlMs));

function put(
  draft: Draft,
  state: TreeState,
  path: Path,
  body: Uint8Array,
  guard: GuardRevision,
  lease: LeaseId | 'kept',
): Refusal | null {
  const old = draft.files.get(path);
  const etcd = state.etcd !== null && isInEtcd(path) ? state.etcd : null;
  const limits = etcd === null ? state.limits : etcdFileLimits(state, path);
  const refusal =
    checkSizes(limits, path, body) ??
    checkWrite(draft, path, old, guard) ??
    checkSlot(draft, state, path, body) ??
    checkNotKeySpace(state, path) ??
    checkNotAuthFile(state, path, 'set') ??
    checkNotMirrorFile(state, path) ??
    (lease === 'kept' ? null : checkLease(draft, state, limits, path, old, lease)) ??
    (etcd === null ? null : checkEtcdFile(state, etcd, path, lease === 'kept' ? noLease : lease));
  if (refusal === null) draft.set(path, body, lease === 'kept' ? old?.lease : lease, old);
  return refusal;
}

function remove(draft: Draft, state: TreeState, path: Path, guard: GuardRevision): Refusal | null {
  const old = draft.files.get(path);
  const refusal =
    checkSizes(state.limits, path, noBytes) ??
    checkWrite(draft, path, old, guard) ??
    checkSlot(draft, state, path, null) ??
    checkNotKeySpace(state, path, old) ??
    checkNotAuthFile(state, path, 'delete') ??
    checkNotMirrorFile(state, path) ??
    (isInEtcd(path) ? checkNotImporting(state) : null);
  if (refusal === null) draft.delete(path);
  return refusal;
}

/** Checks atomically with the write that the lease exists (etcd#11456). */
function checkLease(
  draft: Draft,
  { behaviourVersion }: TreeState,
  { leaseFilesMax }: TreeLimits,
  path: Path,
  old: File | undefined,
  id: LeaseId,
): Refusal | null {
  if (id === noLease) return null;
  if (isInSlots(path)) return { ...badMutation('A slot goes with no lease'), code: 'ERR_BAD_SLOT' };
  if (isExpiry(id) && behaviourVersion >= expiringFilesVersion) return checkExpiry(draft, old, id);
  const lease = draft.usableLease(id);
  if (lease === undefined) return noSuchLease(id);
  if (old?.lease === id || lease.files.size < leaseFilesMax) return null;
  return {
    code: 'ERR_TOO_LARGE',
    errorFileText: 'too large',
    detail: `Lease ${id} has ${lease.files.size} files, the limit is ${leaseFilesMax}`,
  };
}

function create(
  draft: Draft,
  state: TreeState,
  command: Extract<Write, { kind: 'create' }>,
): WriteOutcome | Refusal {
  const { prefix, body } = command;
  const lease = chooseLease(draft, command);
  if (typeof lease !== 'number') return lease;
  const path = parsePath(sequencePath(prefix, draft.revision + 1));
  if (path === null) return badMutation(`"${prefix}" is not the beginning of a path`);
  // Guard 0 requires the file to be absent. It can only exist if a client wrote that exact name.
  return put(draft, state, path, body, 0, lease) ?? written(draft);
}

const integerPattern = /^-?[0-9]{1,16}$/;

function parseCounter(file: File): number {
  const text = bodyLength(file) > counterBytesMax ? '' : decodeUtf8(file.body);
  return integerPattern.test(text) ? Number(text) : Number.NaN;
}

export function count(
  draft: Draft,
  state: TreeState,
  { path, delta, guard }: Count,
  lease: LeaseId | 'kept',
): Counted | Refusal {
  const old = draft.files.get(path);
  const before = old === undefined ? 0 : parseCounter(old);
  // Check the path and guard before the value, because their errors are more useful.
  const pathRefusal = checkWrite(draft, path, old, guard);
  if (pathRefusal !== null) return pathRefusal;
  if (!Number.isSafeInteger(before)) return badMutation(`"${path}" does not hold a whole number`);
  const value = before + delta;
  if (!Number.isSafeInteger(delta) || !Number.isSafeInteger(value)) {
    return badMutation(`"${path}" holds ${before}: with ${delta} more it would be beyond 2^53`);
  }
  // Normalise -0, so that each number has one representation.
  const body = utf8(value === 0 ? '0' : String(value));
  const refusal = put(draft, state, path, body, guard, lease);
  return refusal ?? { kind: 'counted', revision: draft.revision, value: value === 0 ? 0 : value };
}

function countWithTtl(
  draft: Draft,
  state: TreeState,
  command: Count,
  ttlMs: number,
): Counted | Refusal {
  const expiry = toNewExpiry(draft, ttlMs);
  if (typeof expiry !== 'number') return expiry;
  const before = draft.files.get(command.path)?.lease;
  const isKept = before !== undefined && (before !== noLease || command.isWindow !== true);
  const outcome = count(draft, state, command, isKept ? 'kept' : expiry);
  const lease = isKept ? before : expiry;
  if (isRefusal(outcome) || lease === noLease) return outcome;
  const { kind, revision, value } = outcome;
  return { kind, revision, value, leftMs: measureLeftMs(draft, lease) };
}

export const noSuchLease = (id: LeaseId): Refusal => ({
  code: 'ERR_NO_LEASE',
  errorFileText: 'no such lease',
  detail: `Lease ${id} is not there: it ended, or never was`,
});
