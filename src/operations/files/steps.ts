// Applies guarded changes to many files, in as few transactions as possible.

import {
  ClusterError,
  type ErrorCode,
  formatBar,
  limits,
  listAttempts,
  type ProgressReporter,
  TransactionSplitter,
} from '../../base/index.ts';
import { type Client, del, put, sendAlone, when } from '../../client/index.ts';
import { OperationError, throwWithUnknownEffect } from '../errors.ts';
import type { FileChangeStep } from './change-step.ts';
import { ExpiringSteps } from './expiring-steps.ts';
import { formatFileCount } from './listing.ts';

export type Steps = AsyncIterable<FileChangeStep> | Iterable<FileChangeStep>;

/** A move also compares its source, so that only one of two concurrent moves succeeds. */
const countOperations = ({ remove, write }: FileChangeStep): number =>
  remove && write ? 3 : 1 + Number(write?.mustExist === true);

const countBytes = ({ remove, write }: FileChangeStep): number =>
  (write ? write.path.length * (write.mustExist ? 2 : 1) + write.body.length : 0) +
  (remove?.path.length ?? 0) * (write ? 2 : 1);

type Batch = { readonly steps: readonly FileChangeStep[]; readonly isLast: boolean };

async function* toBatches(all: Steps): AsyncGenerator<Batch> {
  const splitter = new TransactionSplitter<FileChangeStep>();
  for await (const step of all) {
    const share = { operationCount: countOperations(step), bytes: countBytes(step) };
    const steps = splitter.add(step, share);
    if (steps.length > 0) yield { steps, isLast: false };
  }
  const steps = splitter.takeBatch();
  if (steps.length > 0) yield { steps, isLast: true };
}

/** A body of nearly the maximum size needs a request of its own. */
const isOversized = (step: FileChangeStep): boolean =>
  countBytes(step) > limits.transactionBytesMax;

const isWhole = ({ isLast, steps }: Batch): boolean =>
  isLast && !steps.some((step) => step.remove !== undefined && isOversized(step));

/** Returns true if `applySteps` would apply all the steps at once. */
export async function isAtomic(steps: Steps): Promise<boolean> {
  const first = await toBatches(steps).next();
  return first.done === true || isWhole(first.value);
}

export const notAtomicReason = `exceeds one transaction (${limits.transactionOperationsMax} operations or 1 MiB), so it is not atomic`;

/** `isDependent` is true if only the step's `dependsOn` had a conflict. */
type ConflictListener = (path: string, isDependent: boolean) => Promise<void>;

export type BulkOperation = {
  /** Such as "the import". */
  readonly name: string;
  /** Completes "if it fails, ...". */
  readonly resumeAdvice: string;
  /** The total for the progress line, if it is known. */
  readonly stepCount?: number;
  /** If given, a step that conflicts with another client's write is skipped and reported here. */
  readonly onConflict?: ConflictListener;
  /** Asked before `onConflict`. If another client has made the same change, the steps that depend on it proceed. */
  readonly isDone?: (path: string) => Promise<boolean>;
  /** Receives each file that is not written, because it has expired. */
  readonly onExpired?: (path: string) => Promise<void>;
  /** Files that the caller leaves out. With `onConflict`, a step that depends on one is skipped too. */
  readonly excludedPaths?: Iterable<string>;
  /** Receives the steps of each transaction once they are applied or skipped. */
  readonly onDone?: (steps: readonly FileChangeStep[]) => void;
  readonly notify?: (message: string) => void;
  readonly show?: ProgressReporter;
};

/**
 * Applies the steps in order, and warns first if they need several transactions. The count omits the
 * files that have expired.
 *
 * @throws OperationError if another client has changed one of the files, unless there is an
 * `onConflict`. After a step may have been applied, every error has an unknown effect. Its `cause` then has
 * the effect of the steps that `onDone` has not received.
 */
export async function applySteps(
  client: Client,
  steps: Steps,
  {
    name,
    onConflict,
    isDone,
    onExpired,
    resumeAdvice,
    stepCount,
    excludedPaths,
    onDone,
    notify,
    show,
  }: BulkOperation,
): Promise<{ readonly count: number; readonly isAtomic: boolean }> {
  let count = 0;
  let isAtomic = true;
  let expiredCount = 0;
  const skippedPaths = new Set(excludedPaths);
  const expiring = new ExpiringSteps(client, (batch) => applyBatch(client, batch));
  const apply: BatchWriter = async (batch) => {
    for (const path of await expiring.apply(batch)) {
      expiredCount++;
      await onExpired?.(path);
    }
  };
  const reportDone = (done: readonly FileChangeStep[]): void => {
    count += done.length;
    onDone?.(done);
    show?.(
      () => `${stepCount ? `${formatBar(count, stepCount)} ` : ''}${formatFileCount(count)} done`,
    );
  };
  try {
    for await (const batch of toBatches(steps)) {
      if (isAtomic && !isWhole(batch)) {
        isAtomic = false;
        notify?.(`warning: ${name} ${notAtomicReason}; if it fails, ${resumeAdvice}`);
      }
      if (onConflict)
        await applySkippingConflicts(apply, batch.steps, skippedPaths, {
          isDone,
          onConflict,
          onDone: reportDone,
        });
      else {
        await apply(batch.steps);
        reportDone(batch.steps);
      }
    }
  } catch (error) {
    if (count > 0) notify?.(`${name} stopped after ${formatFileCount(count)}`);
    const isUntouched = isAtomic && count === 0;
    const isExpired = error instanceof ClusterError && error.code === 'ERR_NO_LEASE';
    if (!(error instanceof ClusterError) || (error.code !== 'ERR_REV_MISMATCH' && !isExpired)) {
      if (isUntouched) throw error;
      throwWithUnknownEffect(error);
    }
    const outcome = isUntouched ? 'nothing was changed' : `to finish, ${resumeAdvice}`;
    const line = isExpired
      ? `a file expired during ${name}; ${outcome}`
      : `another client changed a file during ${name}; ${outcome} (${error.message})`;
    throw new OperationError(line, 'conflict', isUntouched ? 'none' : 'unknown', { cause: error });
  }
  return { count: count - expiredCount, isAtomic };
}

const conflictCodes: readonly ErrorCode[] = [
  'ERR_REV_MISMATCH',
  'ERR_IS_DIRECTORY',
  'ERR_NOT_DIRECTORY',
];

type BatchWriter = (steps: readonly FileChangeStep[]) => Promise<void>;

type SkipListeners = Required<Pick<BulkOperation, 'onConflict' | 'onDone'>> & {
  readonly isDone: BulkOperation['isDone'];
};

async function applySkippingConflicts(
  apply: BatchWriter,
  steps: readonly FileChangeStep[],
  skippedPaths: Set<string>,
  { isDone, onConflict, onDone }: SkipListeners,
): Promise<void> {
  const isDependent = ({ dependsOn }: FileChangeStep): boolean =>
    dependsOn !== undefined && skippedPaths.has(dependsOn);
  for (const { items, halve } of listAttempts(steps)) {
    const hasDependent = items.some(isDependent);
    if (hasDependent || !(await tryApplyBatch(apply, items))) {
      if (items.length > 1) {
        halve();
        continue;
      }
      const path = (items[0]?.write ?? items[0]?.remove)?.path ?? '';
      if (!(await isDone?.(path))) {
        skippedPaths.add(path);
        await onConflict(path, hasDependent);
      }
    }
    onDone(items);
  }
}

/** Returns false after a conflict. */
async function tryApplyBatch(
  apply: BatchWriter,
  steps: readonly FileChangeStep[],
): Promise<boolean> {
  try {
    await apply(steps);
    return true;
  } catch (error) {
    if (error instanceof ClusterError && conflictCodes.includes(error.code)) return false;
    throw error;
  }
}

async function applyBatch(client: Client, steps: readonly FileChangeStep[]): Promise<void> {
  const terms = ({ lease, revision }: NonNullable<FileChangeStep['write']>) => ({
    unchangedSince: revision,
    ...(lease ? { lease } : {}),
  });
  const [first] = steps;
  if (first?.write !== undefined && isOversized(first)) {
    const { remove, write } = first;
    const { unchangedSince: ifRevision, ...lease } = terms(write);
    if (write.mustExist) await client.set(write.path, write.body, { ...lease, ifRevision });
    else await sendAlone(client, put(write.path, write.body, terms(write)));
    if (remove)
      await client
        .delete(remove.path, { ifRevision: remove.revision })
        .catch(throwWithUnknownEffect);
    return;
  }
  const { succeeded } = await client.transact({
    compares: steps.flatMap(({ remove, write }) => {
      const compared = write?.mustExist ? write : write && remove;
      return compared ? [when.changed(compared.path, '=', compared.revision)] : [];
    }),
    ifTrue: steps.flatMap(({ remove, write }) => [
      ...(write ? [put(write.path, write.body, terms(write))] : []),
      ...(remove ? [del(remove.path, { unchangedSince: remove.revision })] : []),
    ]),
  });
  if (!succeeded) throw new ClusterError('ERR_REV_MISMATCH', 'a source was written or deleted');
}
