// Applies a single write to a draft, either as a command or within a transaction.
import {
  decodeUtf8,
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
import type { Count, File, GuardRevision, TreeLimits, Write } from '../types.ts';
import { counterBytesMax } from '../values.ts';
import { badMutation, checkSizes, checkWrite, type Refusal } from './guards.ts';

/** `value` is the new value of a counter, and `null` for other writes. */
export type WriteOutcome = { readonly revision: Revision; readonly counterValue: number | null };

/**
 * Applies the write, or returns a refusal and leaves the draft unchanged. `state` supplies the
 * limits and membership.
 */
export function applyWrite(draft: Draft, state: TreeState, command: Write): WriteOutcome | Refusal {
  switch (command.kind) {
    case 'set': {
      const { path, body, guard, lease = noLease } = command;
      return put(draft, state, path, body, guard, lease) ?? written(draft);
    }
    case 'delete':
      return remove(draft, state, command.path, command.guard) ?? written(draft);
    case 'create':
      return create(draft, state, command);
    case 'count':
      return count(draft, state, command, 'kept');
    default:
      return unreachable(command);
  }
}

export const isRefusal = (outcome: WriteOutcome | Refusal): outcome is Refusal => 'code' in outcome;

const written = ({ revision }: Draft): WriteOutcome => ({ revision, counterValue: null });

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
    (lease === 'kept' ? null : checkLease(draft, limits, path, old, lease)) ??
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
  { leaseFilesMax }: TreeLimits,
  path: Path,
  old: File | undefined,
  id: LeaseId,
): Refusal | null {
  if (id === noLease) return null;
  if (isInSlots(path)) return { ...badMutation('A slot goes with no lease'), code: 'ERR_BAD_SLOT' };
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
  { prefix, body, lease = noLease }: Extract<Write, { kind: 'create' }>,
): WriteOutcome | Refusal {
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
): (WriteOutcome & { readonly counterValue: number }) | Refusal {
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
  return refusal ?? { revision: draft.revision, counterValue: value === 0 ? 0 : value };
}

export const noSuchLease = (id: LeaseId): Refusal => ({
  code: 'ERR_NO_LEASE',
  errorFileText: 'no such lease',
  detail: `Lease ${id} is not there: it ended, or never was`,
});
