import { ClusterError, sameBytes, truncateForMessage } from '../../base/index.ts';
import type { EventOptions, ReadOptions } from '../common/index.ts';
import type { Event, WalkedFile } from './bodies.ts';
import { type BeforeRetry, type ChangesClient, streamChanges } from './changes.ts';
import type { FileStat } from './types.ts';

/** A file in the map that `Namespace.follow` yields. */
export type FollowedFile = Pick<
  WalkedFile | Event,
  'path' | 'body' | 'revision' | 'by' | 'text' | 'json' | 'buffer'
>;

/** A difference between two results of `Namespace.follow`. */
export type FileChange = {
  readonly path: string;
  /** `null` if the file was deleted. */
  readonly file: FollowedFile | null;
  /** `null` if the file is new. */
  readonly previous: FollowedFile | null;
};

/** The files that `Namespace.follow` yields, by path. */
export type FollowedFiles = ReadonlyMap<string, FollowedFile> & {
  /** The differences from the previous result. In the first result, every file is new. */
  readonly changes: readonly FileChange[];
};

type FollowClient = ChangesClient & {
  stat(path: string, options: ReadOptions): Promise<FileStat | null>;
};

const revisionByResult = new WeakMap<FollowedFiles, number>();

/** Returns the revision up to which a result of `follow` includes every change. */
export const getFollowedRevision = (files: FollowedFiles): number =>
  revisionByResult.get(files) ?? 0;

/** Implements `Namespace.follow`. */
export async function* followFiles(
  client: FollowClient,
  glob: string,
  options: EventOptions,
  beforeRetry: BeforeRetry,
): AsyncGenerator<FollowedFiles, undefined> {
  const files = new Map<string, FollowedFile>();
  let latest: readonly FileChange[] = [];
  const result = Object.defineProperty(files, 'changes', { get: () => latest }) as typeof files &
    FollowedFiles;
  try {
    for await (const changes of streamChanges(client, glob, options, beforeRetry)) {
      const [first] = changes;
      if (first?.kind === 'all') {
        latest = replaceAll(files, first.files);
        if (files.size === 0) await rejectDirectory(client, glob, options);
      } else {
        const differences = applyEvents(files, changes as readonly Event[]);
        if (differences.length === 0) continue;
        latest = differences;
      }
      revisionByResult.set(result, changes.at(-1)?.revision ?? 0);
      yield result;
    }
  } catch (error) {
    if (error instanceof ClusterError && error.code === 'ERR_BAD_GLOB' && glob.endsWith('/'))
      error.message += `; did you mean "${truncateForMessage(glob)}**"?`;
    // End quietly when the client is closed. Such loops run in the background, where nothing would
    // handle the error.
    if (!(error instanceof ClusterError) || error.code !== 'ERR_STOPPED') throw error;
  }
}

async function rejectDirectory(
  client: FollowClient,
  glob: string,
  options: EventOptions,
): Promise<void> {
  if (/[*?]/.test(glob)) return;
  // The watch that follows reports an outage.
  const found = await client.stat(glob, { ...options, local: true }).catch(() => null);
  if (found?.kind !== 'directory') return;
  const shown = truncateForMessage(glob);
  throw new ClusterError(
    'ERR_IS_DIRECTORY',
    `Cannot follow "${shown}": it is a directory; did you mean "${shown.replace(/\/$/, '')}/**"?`,
  );
}

/** Applies the events of one transaction, and returns one difference for each file that it changed. */
function applyEvents(files: Map<string, FollowedFile>, events: readonly Event[]): FileChange[] {
  const previousByPath = new Map<string, FollowedFile | null>();
  for (const event of events) {
    const { path } = event;
    if (!previousByPath.has(path)) previousByPath.set(path, files.get(path) ?? null);
    if (event.kind === 'set') files.set(path, event);
    else files.delete(path);
  }
  return [...previousByPath]
    .map(([path, previous]) => ({ path, file: files.get(path) ?? null, previous }))
    .filter(({ file, previous }) => file !== previous);
}

/** Replaces the content of `files`, and returns the differences. */
function replaceAll(files: Map<string, FollowedFile>, all: readonly FollowedFile[]): FileChange[] {
  const old = new Map(files);
  const differences: FileChange[] = [];
  files.clear();
  for (const file of all) {
    const { path } = file;
    const previous = old.get(path) ?? null;
    old.delete(path);
    files.set(path, file);
    // A cluster that was reverted reuses revisions.
    if (previous?.revision !== file.revision || !sameBytes(previous.body, file.body))
      differences.push({ path, file, previous });
  }
  for (const [path, previous] of old) differences.push({ path, file: null, previous });
  return differences;
}
