// Estimates the memory that a tree occupies, for the quota. The estimate is a function of the state alone, so
// all nodes of one release report the same figure. It is not part of snapshots or digests.
import { fileLeaseWindow, isExpiry, limits, type MemoryBudget, noLease } from '../../base/index.ts';
import {
  accessDirectory,
  controlDirectory,
  isBelow,
  isSlot,
  keySpaceFile,
  type Path,
  parentPath,
  rootPath,
  seenDirectory,
  slotsDirectory,
} from '../paths/index.ts';
import { addsAuthData } from './auth/types.ts';
import type { EtcdState } from './etcd/state.ts';
import type { EtcdAction, EtcdImportedKey, EtcdOperation, EtcdPut } from './etcd/types.ts';
import type { Lease } from './lease.ts';
import { isQuotaFile } from './quotas/files.ts';
import { resultBytes } from './saved-replies.ts';
import type { TreeState } from './state.ts';
import {
  directoryUsage,
  isDeep,
  listNewDirectories,
  shallowDepthMax,
  shallowPathBytesMax,
} from './storage/directories.ts';
import { bodyLength } from './storage/stored.ts';
import {
  type Command,
  compactKeysVersion,
  directoryQuotasVersion,
  diskValuesVersion,
  type File,
  isExpiringCount,
  type Operation,
} from './types.ts';

/** Bytes that each object occupies in addition to its path and value, rounded up from measurements on Node 26. */
export const overheadBytes = {
  file: 400,
  lease: 1600,
  /** A file's entry in its lease. */
  leasedFile: 200,
  /** A response that a session retains until the client acknowledges it. */
  reply: 320,
  /** A live etcd key, instead of `file`. */
  etcdKey: 208,
  /** A lease's entries in the etcd index. */
  etcdLease: 240,
} as const;

export const fileUsage = (path: Path, file: File): number =>
  overheadBytes.file + path.length + bodyLength(file);

export function leaseUsage({ files, session }: Lease): number {
  const bytes = overheadBytes.lease + files.size * overheadBytes.leasedFile;
  if (session === null) return bytes;
  const { replies, replyBytes } = session;
  return bytes + replies.length * overheadBytes.reply + replies.resultAndErrorBytes + replyBytes;
}

/** What an etcd key adds to its file in a release that stores both. */
const separateKeyBytes = 160;
/** A key's path is at least this much longer. */
const pathExtraBytes = '/etcd='.length;

const sumKeyUsage = (version: number, count: number, bytes: number): number =>
  version < compactKeysVersion
    ? count * separateKeyBytes + bytes
    : count * (overheadBytes.etcdKey - overheadBytes.file - pathExtraBytes);

/**
 * Returns the difference between the usage of an etcd key and the `fileUsage` of its file. It is
 * usually negative once no member can run a release that needs more memory.
 */
export const etcdKeyUsage = (behaviourVersion: number, key: string): number =>
  sumKeyUsage(behaviourVersion, 1, key.length);

const etcdIndexUsage = ({ behaviourVersion, etcd }: TreeState): number =>
  etcd === null
    ? 0
    : sumKeyUsage(behaviourVersion, etcd.keys.size, etcd.keyBytes) +
      etcd.leases.size * overheadBytes.etcdLease;

/**
 * Estimated bytes of all files, directories, leases, sessions and etcd keys, which the quota limits.
 * The etcd history has its own limit, so that a delete always frees quota. Takes constant time.
 */
export const treeUsage = (state: TreeState): number =>
  state.fileBytes + state.leaseBytes + state.directories.usageBytes + etcdIndexUsage(state);

/** Like `treeUsage`, but includes the etcd history. */
export const stateUsage = (state: TreeState): number =>
  treeUsage(state) + (state.etcd?.history.bytes ?? 0);

/** The part of `stateUsage` that stays in memory on a node that keeps large values on disk. */
export const residentUsage = (state: TreeState): number =>
  stateUsage(state) - state.largeValueBytes - (state.etcd?.history.largeValueBytes ?? 0);

/** The memory that `state` occupies on a node with this budget. */
export const memoryUsage = (
  state: TreeState,
  { diskQuotaBytes }: Pick<MemoryBudget, 'diskQuotaBytes'>,
): number =>
  diskQuotaBytes !== null && state.behaviourVersion >= diskValuesVersion
    ? residentUsage(state)
    : stateUsage(state);

/** A counter's value, a generated name and a key space's file are all shorter than this. */
const smallValueBytes = 128;

/**
 * Returns an upper bound on the memory usage that `command` adds to `state`, or 0 if it only
 * deletes, shrinks or overwrites files. Deletes are not subtracted, because concurrent commands
 * could all delete the same file. Sessions, slots, accounts, quotas and the members' status files count
 * as 0, because operators need them to recover a cluster that has reached its quota.
 */
export function commandGrowth(state: TreeState, command: Command | Operation): number {
  switch (command.kind) {
    case 'set': {
      if (isSlot(command.path) && slotCount(state) < limits.slotsMax) return 0;
      const { path, body, lease = noLease } = command;
      if (managesAccess(state, path, body)) return 0;
      const old = state.files.get(path);
      if (old === undefined) return newFileBytes(path) + body.length;
      const isTied = lease !== noLease && !isExpiry(lease) && old.lease === noLease;
      return Math.max(0, body.length - bodyLength(old)) + (isTied ? overheadBytes.leasedFile : 0);
    }
    case 'create':
      return newFileBytes(command.prefix) + smallValueBytes + command.body.length;
    case 'enqueue':
      return overheadBytes.lease + commandGrowth(state, { ...command, kind: 'create' });
    case 'count': {
      const grantsLease = isExpiringCount(command) && !state.files.has(command.path);
      return smallFileGrowth(state, command.path) + (grantsLease ? overheadBytes.lease : 0);
    }
    case 'takeKeys':
      return smallFileGrowth(state, keySpaceFile(command.space));
    case 'grant':
      return command.window === 0 || command.window === fileLeaseWindow ? overheadBytes.lease : 0;
    case 'transaction':
      return Math.max(branchGrowth(state, command.ifTrue), branchGrowth(state, command.ifFalse));
    case 'etcd':
      return state.etcd === null ? 0 : etcdGrowth(state.etcd, command.action);
    default:
      return 0;
  }
}

/** Returns at least what `commandGrowth` does, by counting every key as new instead of searching it. */
export const etcdGrowthBound = (action: EtcdAction): number => etcdGrowth(null, action);

function etcdGrowth(etcd: EtcdState | null, action: EtcdAction | EtcdOperation): number {
  switch (action.kind) {
    case 'put':
      return keyGrowth(etcd, action);
    case 'txn':
      return Math.max(
        etcdBranchGrowth(etcd, action.success),
        etcdBranchGrowth(etcd, action.failure),
      );
    case 'auth':
      return addsAuthData(action.change) && !hasFewUsers(etcd)
        ? overheadBytes.file + 2 * smallValueBytes
        : 0;
    case 'importKeys':
    case 'mirrorChanges':
      return action.keys.reduce((bytes, key) => bytes + keyGrowth(etcd, key), 0);
    case 'mirrorLease':
      return action.ttlSeconds === 0 ? 0 : overheadBytes.lease + overheadBytes.etcdLease;
    case 'grant':
    case 'importLease':
      return overheadBytes.lease + overheadBytes.etcdLease;
    default:
      return 0;
  }
}

function etcdBranchGrowth(etcd: EtcdState | null, operations: readonly EtcdOperation[]): number {
  let bytes = 0;
  for (const operation of operations) bytes += etcdGrowth(etcd, operation);
  return bytes;
}

function keyGrowth(
  etcd: EtcdState | null,
  { key, value, lease }: EtcdImportedKey | EtcdPut,
): number {
  const old = etcd?.keys.get(key);
  if (old === undefined) return newKeyBytes(key) + value.length;
  const isTied = lease !== 0n && old.etcdLease === 0n;
  return Math.max(0, value.length - old.length) + (isTied ? overheadBytes.leasedFile : 0);
}

/**
 * A response with up to this many results does not count as growth, so that a cluster at its quota
 * still accepts small transactions.
 */
const smallResults = 4;

/** Estimates the values and results that the response to `command` retains if it is sent in a session. */
export function replyGrowth({ files }: TreeState, command: Command): number {
  if (command.kind !== 'transaction') return 0;
  const results = Math.max(command.ifTrue.length, command.ifFalse.length);
  let bytes = Math.max(0, results - smallResults) * resultBytes;
  for (const operation of [...command.ifTrue, ...command.ifFalse]) {
    if (operation.kind === 'get') bytes += bodyLength(files.get(operation.path));
  }
  return bytes;
}

/** The exempt files are few and small, because in a cluster without a secret every client can write them. */
function managesAccess(state: TreeState, path: Path, body: Uint8Array): boolean {
  if (!isBelow(path, controlDirectory)) return false;
  // From this version on, the tree limits their number and size.
  if (isQuotaFile(path)) return state.behaviourVersion >= directoryQuotasVersion;
  const directory = parentPath(path);
  if (directory !== accessDirectory && directory !== seenDirectory) return false;
  const count = state.files.has(path) ? 0 : (state.directories.get(directory) ?? 0);
  return count < limits.quotaExemptAccountsMax && body.length <= limits.quotaExemptAccountBytesMax;
}

const hasFewUsers = (etcd: EtcdState | null): boolean =>
  etcd !== null && etcd.auth.users.size + etcd.auth.roles.size < limits.quotaExemptAccountsMax;

const slotCount = (state: TreeState): number => state.directories.get(slotsDirectory) ?? 0;

const smallFileGrowth = (state: TreeState, path: Path): number =>
  state.files.has(path) ? 0 : newFileBytes(path) + smallValueBytes;

function branchGrowth(state: TreeState, operations: readonly Operation[]): number {
  let bytes = 0;
  for (const operation of operations) bytes += commandGrowth(state, operation);
  return bytes;
}

/**
 * Estimates a new file's memory, assuming that it has a lease and that all its directories are new.
 * A deeply nested file may also add an entry for the directory where its path diverges from
 * existing paths.
 */
function newFileBytes(path: string): number {
  let bytes = overheadBytes.file + overheadBytes.leasedFile + path.length;
  for (const directory of listNewDirectories(rootPath, path as Path))
    bytes += directoryUsage(directory.length);
  return isDeep(path as Path) ? bytes + directoryUsage(path.lastIndexOf('/')) : bytes;
}

/** Like `newFileBytes`, without building the path. That has at most three characters for each byte. */
function newKeyBytes(key: string): number {
  let entries = 1;
  for (let at = key.indexOf('/'); at >= 0 && entries < shallowDepthMax + 2; entries++)
    at = key.indexOf('/', at + 1);
  const parentBytes = 3 * (key.lastIndexOf('/') + 1) + 2 * pathExtraBytes;
  // At most two of the entries are deep, and may be as long as the parent.
  const directoryBytes =
    entries * directoryUsage(Math.min(parentBytes, shallowPathBytesMax)) + 2 * parentBytes;
  const { file, leasedFile } = overheadBytes;
  return (
    file + leasedFile + separateKeyBytes + 4 * key.length + 2 * pathExtraBytes + directoryBytes
  );
}
