// The only difference between `config` and `configs` while they follow the cluster: what to read, and how to parse it.
import { sameBytes } from '../../base/index.ts';
import type { FollowedFiles } from '../data/index.ts';
import type { ConfigFile } from './snapshot.ts';
import type { NextTurn } from './turns.ts';

/** The files from which one value is parsed: a document, or all those of a directory. */
export type Entry = {
  readonly name: string;
  readonly path: string;
  readonly files: readonly ConfigFile[];
  /** The revision of the newest file. */
  readonly revision: number;
  /** The revision that created the entry, if it is known. A value does not outlive the deletion of its entry. */
  readonly created?: number | undefined;
};

/** By name; `null` for a deletion. */
export type EntryChanges = Map<string, Entry | null>;

/** @throws why the entry is invalid. */
export type ParseEntry<Value> = (entry: Entry, nextTurn: NextTurn) => Promise<Value>;

export type Subject<Value> = {
  /** Matches every file of the subject, and perhaps others, for which `isOwn` returns false. */
  readonly glob: string;
  readonly isOwn: (file: { readonly path: string }) => boolean;
  /** The entry without which the program cannot start, if there is one. */
  readonly requiredName: string | null;
  /** The least time between two writes of the cache. With 0, an update is confirmed only once it is in the cache. */
  readonly cacheIntervalMs: number;
  readonly group: (files: readonly ConfigFile[]) => Entry[];
  readonly listChanges: (followed: FollowedFiles) => EntryChanges;
  readonly parse: ParseEntry<Value>;
};

export function isSameEntry(a: Entry | undefined, b: Entry): boolean {
  if (a?.revision !== b.revision || a.files.length !== b.files.length) return false;
  const byPath = new Map(a.files.map((file) => [file.path, file]));
  return b.files.every(({ body, path, revision }) => {
    const other = byPath.get(path);
    return other?.revision === revision && sameBytes(other.body, body);
  });
}

/** Returns true if the entry was deleted between its versions `old` and `entry`. Only a listing shows that. */
export const isRecreated = (old: Entry | undefined, entry: Entry | null): boolean =>
  old !== undefined && (entry?.created ?? 0) > old.revision;
