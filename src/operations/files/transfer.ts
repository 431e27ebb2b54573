// Plans the copy or the move of a file or a directory.
import { isExpiry, limits, type ProgressReporter, toExpiryOrZero } from '../../base/index.ts';
import type { Client, FileContent } from '../../client/index.ts';
import { findBlockingFiles } from '../../core/paths/index.ts';
import { OperationError } from '../errors.ts';
import type { FileChangeStep } from './change-step.ts';
import {
  directoryPrefix,
  listFiles,
  obstacleError,
  rejectClusterPath,
  walkPrefix,
  walkPrefixResuming,
} from './listing.ts';
import { isPresenceFile } from './presence.ts';

export type TransferRequest = {
  readonly source: string;
  readonly target: string;
  readonly isDirectory: boolean;
  readonly isMove: boolean;
  /** Refuses to replace a file. */
  readonly ifAbsent: boolean;
};

export type TransferPlan = {
  readonly sourcePaths: readonly string[];
  readonly targetPaths: readonly string[];
  /** The files that are at the target now. */
  readonly existingRevisionByPath: ReadonlyMap<string, number>;
  /** Those of `sourcePaths` that have a lease. */
  readonly leasedPaths: readonly string[];
  /** The files with a lease or a TTL that a copy would replace with a permanent one. */
  readonly leasedTargetPaths: readonly string[];
  /** Those of `leasedPaths` whose lease a program holds, and that do not merely have a TTL. */
  readonly ownedPaths: readonly string[];
  /** What the programs are offered. `origin` is the file that has the value, or `null` for a deletion. */
  readonly offered: readonly { readonly path: string; readonly origin: string | null }[];
  readonly readOffered: (file: { readonly origin: string | null }) => Promise<Uint8Array | null>;
  /** Reads the source again, and counts in `counts` the files that a copy omits, or that lose their lease. */
  readonly readSteps: () => AsyncGenerator<FileChangeStep>;
  readonly counts: { omitted: number; leased: number };
};

/** @throws OperationError for whatever would make the transfer fail halfway. */
export async function planTransfer(
  client: Client,
  request: TransferRequest,
  show?: ProgressReporter,
): Promise<TransferPlan> {
  const { ifAbsent, isDirectory, isMove, source, target } = request;
  const omitsPresenceFiles = isDirectory && !isMove;
  const toTargetPath = (path: string): string =>
    isDirectory
      ? `${directoryPrefix(target)}${path.slice(directoryPrefix(source).length)}`
      : target;
  if (directoryPrefix(target).startsWith(directoryPrefix(source))) {
    throw new OperationError(
      `the target ${target} is ${target === source ? 'the same as' : 'inside'} the source ${source}`,
    );
  }

  const sourceFiles = (await listFiles(client, source, show)).filter(
    (file) => !(omitsPresenceFiles && isPresenceFile(file)),
  );
  const sourcePaths = sourceFiles.map(({ path }) => path);
  const wanted = new Set(sourcePaths.map(toTargetPath));
  const existing = await listFiles(client, target, show);
  const existingRevisionByPath = new Map(existing.map(({ path, revision }) => [path, revision]));
  for (const path of wanted) {
    rejectClusterPath(path);
    if (path.length > limits.pathBytesMax) {
      throw new OperationError(
        `a path below ${target} would have more than ${limits.pathBytesMax} bytes`,
      );
    }
    if (directoryPrefix(path).startsWith(directoryPrefix(source))) {
      throw new OperationError(`the target ${path} would be inside the source ${source}`);
    }
    if (existingRevisionByPath.has(path) && ifAbsent) {
      throw new OperationError(`${path} already exists; nothing was changed`, 'conflict');
    }
  }
  const [obstacle] = findBlockingFiles(new Set(existingRevisionByPath.keys()), wanted);
  if (obstacle !== undefined) throw obstacleError(obstacle, 'delete it or choose another target');
  const leasedPaths = sourceFiles.filter(({ lease }) => lease).map(({ path }) => path);
  const expiring = new Set(
    sourceFiles.filter(({ lease = 0 }) => isExpiry(lease)).map(({ path }) => toTargetPath(path)),
  );
  const counts = { omitted: 0, leased: 0 };
  async function* readSteps(): AsyncGenerator<FileChangeStep> {
    for await (const [path, { body, lease, revision }] of readSource(client, source, request)) {
      if (omitsPresenceFiles && isPresenceFile({ path, lease })) {
        counts.omitted++;
        continue;
      }
      if (lease !== 0 && !isExpiry(lease) && !isMove) counts.leased++;
      const write = {
        path: toTargetPath(path),
        body,
        revision: existingRevisionByPath.get(toTargetPath(path)) ?? 0,
      };
      rejectClusterPath(write.path);
      yield isMove
        ? { write: { ...write, lease }, remove: { path, revision } }
        : { write: { ...write, lease: toExpiryOrZero(lease) } };
    }
  }

  return {
    sourcePaths,
    targetPaths: [...wanted],
    existingRevisionByPath,
    leasedPaths,
    ownedPaths: sourceFiles
      .filter(({ lease = 0 }) => lease !== 0 && !isExpiry(lease))
      .map(({ path }) => path),
    leasedTargetPaths: existing
      .filter(({ lease, path }) => lease && wanted.has(path) && !expiring.has(path))
      .map(({ path }) => path),
    offered: [
      ...sourcePaths.map((path) => ({ path: toTargetPath(path), origin: path })),
      ...(isMove ? sourcePaths.map((path) => ({ path, origin: null })) : []),
    ],
    readOffered: async ({ origin }) =>
      origin === null ? null : ((await client.get(origin))?.body ?? null),
    readSteps,
    counts,
  };
}

async function* readSource(
  client: Client,
  source: string,
  { isDirectory, isMove }: { readonly isDirectory: boolean; readonly isMove: boolean },
): AsyncGenerator<readonly [string, FileContent]> {
  if (!isDirectory) {
    const file = await client.get(source);
    if (file !== null) yield [source, file];
    return;
  }
  // A node stops retaining the listed revision once a large move has deleted too much of it.
  const walk = isMove ? walkPrefixResuming : walkPrefix;
  for await (const file of walk(client, directoryPrefix(source))) yield [file.path, file];
}
