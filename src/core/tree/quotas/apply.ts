// Applies the changes of quota files, and refuses commands that grow a directory beyond its quota.
// The refusal texts are frozen (see `Refusal`).
import { noLease } from '../../../base/index.ts';
import { isBelow, type Path, parsePath } from '../../paths/index.ts';
import { badMutation, type Refusal } from '../commands/guards.ts';
import type { Draft } from '../draft.ts';
import type { TreeState } from '../state.ts';
import type { Steps } from '../steps.ts';
import { bodyLength, StoredEvent } from '../storage/stored.ts';
import { directoryQuotasVersion, type Event, type File, quotaReserveVersion } from '../types.ts';
import {
  type DirectoryQuota,
  type DirectoryQuotas,
  isCountedByQuotas,
  quotaFileUsage,
  quotaRules,
} from './directory-quotas.ts';
import { checkQuotaDirectory, isQuotaFile, parseQuotaLimits, toQuotaDirectory } from './files.ts';
import { findMovedQueue } from './queues.ts';
import { isInReserve, isMove, reserveRules } from './reserve.ts';

/** Updates the quotas whose files the draft has changed. After a refusal, discard the draft. */
export function* applyQuotaFiles(draft: Draft, state: TreeState): Steps<Refusal | null> {
  if (state.behaviourVersion < directoryQuotasVersion) return null;
  for (const event of draft.events) {
    if (!isQuotaFile(event.path)) continue;
    const directory = toQuotaDirectory(event.path);
    if (event.kind === 'delete') {
      draft.quotas = draft.quotas.without(directory);
      continue;
    }
    const problem = yield* setQuota(draft, directory, event);
    if (problem !== null) return badMutation(problem);
  }
  return null;
}

function* setQuota(draft: Draft, path: Path, { body, lease }: Event): Steps<string | null> {
  const problem = checkQuotaDirectory(path);
  if (problem !== null) return problem;
  const limits = parseQuotaLimits(body);
  if (limits === null || lease !== noLease)
    return `The quota of "${path}" must be JSON such as {"files":1000,"bytes":1048576}, without a lease; use "doozer quota"`;
  const old = draft.quotas.get(path);
  if (old === undefined && draft.quotas.size >= quotaRules.quotasMax)
    return `The cluster has reached its limit of ${quotaRules.quotasMax} quotas; remove one, or set one on a directory above several`;
  const { files, bytes } = old ?? (yield* countFiles(draft, path));
  draft.quotas = draft.quotas.with({ path, ...limits, files, bytes });
  return null;
}

/** Counting this many files takes about as long as writing one. */
const filesPerStep = 8;

export function* countFiles(
  tree: Pick<TreeState, 'files'>,
  directory: Path,
): Steps<Pick<DirectoryQuota, 'files' | 'bytes'>> {
  const count = { files: 0, bytes: 0 };
  for (const batch of tree.files.scanEntries(directory, true)) {
    yield;
    for (const [i, path] of batch?.paths.entries() ?? []) {
      if (!isBelow(path, directory)) return count;
      if (i % filesPerStep === filesPerStep - 1) yield;
      const file = batch?.values[i];
      if (file === undefined || !isCountedByQuotas(path)) continue;
      count.files += 1;
      count.bytes += quotaFileUsage(path, bodyLength(file));
    }
  }
  return count;
}

/**
 * Returns the reason to refuse the draft, or `null`. Only the net effect counts, so a command that does
 * not add to a directory always passes, even if the directory is above its quota. So does one that may use
 * the reserve, or that moves the jobs of a queue.
 */
export function checkQuotas(draft: Draft, state: TreeState): string | null {
  if (draft.quotas === state.quotas) return null;
  const excess = findExcess(state, draft.quotas, draft.events, () => false);
  if (excess === null || state.behaviourVersion < quotaReserveVersion) return excess;
  let { quotas } = draft;
  const others: Event[] = [];
  for (const event of draft.events) {
    const { path, lease } = event;
    const [file, previous] = getFiles(event);
    if (file !== null && isInReserve(draft, { path, valueBytes: bodyLength(file), lease })) {
      quotas = quotas.withFile(path, bodyLength(file), -1);
      if (previous !== null) quotas = quotas.withFile(path, bodyLength(previous), 1);
    } else others.push(event);
  }
  if (movesJobs(draft, others)) return null;
  return findExcess(state, quotas, others, (after, addedBytes) => {
    const deletedBytes = sumDeletedBytes(others, after.path);
    const hasRoom = after.bytes <= (after.bytesMax ?? 0) + reserveRules.moveBytesMax;
    return hasRoom && isMove(addedBytes + deletedBytes, deletedBytes);
  });
}

function movesJobs({ queues }: Draft, events: readonly Event[]): boolean {
  const queue = findMovedQueue(
    events.map((event) => {
      const [file, previous] = getFiles(event);
      return {
        path: event.path,
        before: previous && bodyLength(previous),
        after: file && bodyLength(file),
      };
    }),
  );
  // Otherwise each move of one job could add another id.
  return queue !== null && queues.get(queue).idCount <= queues.get(queue).jobCount;
}

const getFiles = (event: Event): [file: File | null, previous: File | null] =>
  event instanceof StoredEvent ? [event.file, event.previousFile] : [null, null];

function sumDeletedBytes(events: readonly Event[], directory: Path): number {
  let bytes = 0;
  for (const event of events) {
    const [file, previous] = getFiles(event);
    if (
      file === null &&
      previous !== null &&
      isBelow(event.path, directory) &&
      isCountedByQuotas(event.path)
    )
      bytes += quotaFileUsage(event.path, bodyLength(previous));
  }
  return bytes;
}

function findExcess(
  state: TreeState,
  quotas: DirectoryQuotas,
  events: readonly Event[],
  mayGrow: (after: DirectoryQuota, addedBytes: number) => boolean,
): string | null {
  for (const event of events) {
    if (event.kind !== 'set') continue;
    for (const after of quotas.listAbove(event.path)) {
      const { path, files, filesMax, bytes, bytesMax } = after;
      const before = state.quotas.get(path) ?? after;
      if (filesMax !== null && files > filesMax && files > before.files)
        return describeExcess(path, files, filesMax, 'files');
      const exceedsBytes = bytesMax !== null && bytes > bytesMax && bytes > before.bytes;
      if (exceedsBytes && !updatesInstance(state, event) && !mayGrow(after, bytes - before.bytes))
        return describeExcess(path, bytes, bytesMax, 'bytes');
    }
  }
  return null;
}

/** Reporting `failing` or `draining` enlarges the file. If that failed, gateways would keep using the instance. */
const updatesInstance = ({ files }: TreeState, event: Event): boolean =>
  event.path.startsWith('/service/') &&
  event.body.length <= quotaRules.instanceBytesMax &&
  files.has(event.path);

const refusalPrefix = 'directory quota exceeded: ';

const describeExcess = (path: Path, used: number, max: number, unit: string): string =>
  `${refusalPrefix}"${path}" would hold ${used} ${unit}, and its quota is ${max}; delete files there, or raise it with "doozer quota"`;

/** Distinguishes the refusals of `checkQuotas` from those of the cluster's own quotas, which have the same code. */
export const isDirectoryQuotaRefusal = (message: string): boolean =>
  message.startsWith(refusalPrefix);

/** Returns the directory whose quota a refusal of `checkQuotas` names, or `null` for another text. */
export const findExceededDirectory = (message: string): Path | null =>
  isDirectoryQuotaRefusal(message) ? parsePath(message.split('"')[1] ?? '') : null;

/** Replaces the refusal for a client that may not know the directory's usage. */
export const hiddenQuotaRefusal = `${refusalPrefix}a directory above this path is full; delete files there, or ask an operator to raise it with "doozer quota"`;
