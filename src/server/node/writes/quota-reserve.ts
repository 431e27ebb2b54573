import { leaseId, noLease, toExpiry } from '../../../base/index.ts';
import { type Path, sequencePath } from '../../../core/paths/index.ts';
import {
  bodyLength,
  type Command,
  commandGrowth,
  countTowardsLimit,
  type FileChange,
  type FileShape,
  findMovedQueue,
  isInReserve,
  isMove,
  type Operation,
  quotaFileUsage,
  reserveRules,
  type TreeState,
} from '../../../core/tree/index.ts';

/** Stands for the lease that a command grants. */
const newLease = leaseId(1);
const counterBytes = 16;
/** More than all the moves of one job add: its error, its attempts and its id. */
const jobGrowthBytesMax = 4096;

/** Decides which commands may use the reserve beyond the cluster's quota. */
export class QuotaReserve {
  /** The lowest size of the data since the first move at a full quota, or `null` before that. */
  #dataBytesBeforeMoves: number | null = null;
  /** The lowest number of leases without a lock since the first grant at a full quota. */
  #bareLeaseCountBefore = Number.POSITIVE_INFINITY;
  /** The lowest size of all queues since the first move of a job at a full quota, or `null` before that. */
  #queueBytesBeforeMoves: number | null = null;

  /** Call while the quota has room. */
  reset(): void {
    this.#dataBytesBeforeMoves = null;
    this.#queueBytesBeforeMoves = null;
    this.#bareLeaseCountBefore = Number.POSITIVE_INFINITY;
  }

  /** Returns how much of the usage may be in the reserve, and so takes no room from other allowances. */
  getUsedBytesMax(state: TreeState): number {
    const { reserved } = state;
    const movedBytes = this.#dataBytesBeforeMoves === null ? 0 : reserveRules.moveBytesMax;
    return reserved.lockBytes + reserved.jobRecordBytes + movedBytes + this.#getQueueGrowth(state);
  }

  #getQueueGrowth({ queues }: TreeState): number {
    return Math.max(0, queues.all.bytes - (this.#queueBytesBeforeMoves ?? queues.all.bytes));
  }

  /** A queue must always drain, so the limit grows with its jobs, and only stops a client that enlarges them again and again. */
  #admitsJobMoves(state: TreeState): boolean {
    const { bytes, jobCount } = state.queues.all;
    this.#queueBytesBeforeMoves = Math.min(this.#queueBytesBeforeMoves ?? bytes, bytes);
    return this.#getQueueGrowth(state) < reserveRules.moveBytesMax + jobCount * jobGrowthBytesMax;
  }

  /** @param usedBytes  the usage of the quota that is full. */
  admits(state: TreeState, command: Command, usedBytes: number): boolean {
    const { leaseBytes, reserved } = state;
    if (command.kind === 'grant') {
      // The locks of a shared job have one lease between them.
      const count = Math.max(0, countTowardsLimit(state, 'leases') - reserved.lockCount);
      this.#bareLeaseCountBefore = Math.min(this.#bareLeaseCountBefore, count);
      return count - this.#bareLeaseCountBefore < reserveRules.bareLeasesMax;
    }
    if (command.kind !== 'transaction') return !addsData(state, command);
    const branches = [command.ifTrue, command.ifFalse].filter((branch) =>
      branch.some((operation) => addsData(state, operation)),
    );
    if (branches.length === 0) return true;
    if (branches.every((branch) => findMovedQueue(listChanges(state, branch)) !== null))
      return this.#admitsJobMoves(state);
    if (!branches.every((branch) => isMovingBranch(state, branch))) return false;
    // Concurrent commands may all delete the same file, so only the result shows what moves have added.
    const reservedFileBytes =
      reserved.jobRecordBytes +
      reserved.lockBytes -
      reserved.lockCount * reserveRules.lockLeaseBytes;
    const dataBytes = usedBytes - leaseBytes - reservedFileBytes - this.#getQueueGrowth(state);
    this.#dataBytesBeforeMoves = Math.min(this.#dataBytesBeforeMoves ?? dataBytes, dataBytes);
    return dataBytes - this.#dataBytesBeforeMoves < reserveRules.moveBytesMax;
  }
}

/** Returns true if the write grows the tree, other than by a lock or a job's record that has room. */
function addsData(state: TreeState, write: Command | Operation): boolean {
  if (commandGrowth(state, write) === 0) return false;
  const file = describeWritten(write);
  return file === null || !isInReserve(state, file);
}

function describeWritten(write: Command | Operation): FileShape | null {
  if (write.kind === 'count') return { path: write.path, valueBytes: counterBytes, lease: noLease };
  if (write.kind !== 'set' && write.kind !== 'create' && write.kind !== 'enqueue') return null;
  const path = write.kind === 'set' ? write.path : sequencePath(write.prefix, 0);
  const valueBytes = write.body.length;
  if (write.kind === 'enqueue') return { path, valueBytes, lease: newLease };
  return {
    path,
    valueBytes,
    lease: write.ttlMs === undefined ? (write.lease ?? noLease) : toExpiry(0),
  };
}

/** Omits the writes that may use the reserve. */
function listChanges(state: TreeState, operations: readonly Operation[]): FileChange[] {
  const changes: FileChange[] = [];
  const latestByPath = new Map<string, number | null>();
  for (const operation of operations) {
    const file = describeWritten(operation);
    const path = operation.kind === 'delete' ? operation.path : file?.path;
    if (path === undefined || (file !== null && isInReserve(state, file))) continue;
    const stored = state.files.get(path as Path);
    const before = latestByPath.has(path) ? latestByPath.get(path) : stored && bodyLength(stored);
    const after = file?.valueBytes ?? null;
    // Numbered files share a path here.
    if (operation.kind !== 'create') latestByPath.set(path, after);
    changes.push({ path, before: operation.kind === 'create' ? null : (before ?? null), after });
  }
  return changes;
}

function isMovingBranch(state: TreeState, operations: readonly Operation[]): boolean {
  const measure = (path: string): number => {
    const file = state.files.get(path as Path);
    return file === undefined ? 0 : quotaFileUsage(path as Path, bodyLength(file));
  };
  let addedBytes = 0;
  const deletedPaths = new Set<string>();
  for (const operation of operations) {
    if (operation.kind === 'delete') deletedPaths.add(operation.path);
    const file = describeWritten(operation);
    if (file === null) continue;
    deletedPaths.delete(file.path);
    if (addsData(state, operation))
      addedBytes += quotaFileUsage(file.path as Path, file.valueBytes) - measure(file.path);
  }
  return isMove(
    addedBytes,
    deletedPaths.values().reduce((bytes, path) => bytes + measure(path), 0),
  );
}
