import { decodeUtf8, must, noBytes } from '../../../src/base/index.ts';
import {
  ancestorPaths,
  comparePaths,
  compileGlob,
  type Path,
  rootPath,
} from '../../../src/core/paths/index.ts';
import type { Authorship, Event as TreeEvent } from '../../../src/core/tree/index.ts';
import type { WrittenBy } from '../../../src/protocol/native/index.ts';
import type { ClientEvent } from '../../history.ts';

export type Event = Authorship & Pick<TreeEvent, 'kind' | 'path' | 'body' | 'revision'>;

export type NaiveFile = Authorship & {
  readonly body: Uint8Array;
  readonly created: number;
  readonly changed: number;
  readonly lease: number;
};

/** The file at a path from this revision on, or `null` if it was deleted. */
type FileVersion = { readonly revision: number; readonly file: NaiveFile | null };

/**
 * An independent implementation of the tree: a list of all events, and all versions of each path.
 * It can therefore be read at any revision.
 */
export class NaiveTree {
  /** These are those of the current command. */
  clusterTime = 0;
  uncountedMs = 0;
  behaviourVersion = 0;
  readonly #events: Event[] = [];
  /** The range of the expiry time among the states with each revision, from behaviour version 10 on. */
  readonly #timesByRevision = new Map<number, { readonly firstMs: number; lastMs: number }>();
  readonly #versionsByPath = new Map<string, FileVersion[]>();
  /** Maps a directory to all paths below it that ever held a file. */
  readonly #everWrittenPathsByAncestor = new Map<string, Path[]>();
  /** Caches the paths that match each glob. Cleared when a new path is added. */
  readonly #pathsByGlob = new Map<string, readonly Path[]>();
  readonly #clientEventCache: ClientEvent[] = [];
  /** The revision before the last command. */
  #revisionBeforeCommand = 0;
  /** The author and time of the last command. */
  #authorship: Authorship = { by: null, wallSeconds: 0 };

  get revision(): number {
    return this.#events.length;
  }

  get expiryTime(): number {
    return this.clusterTime + this.uncountedMs;
  }

  /** Call after each entry. */
  recordTime(behaviourVersion: number): void {
    const timeMs = behaviourVersion >= 10 ? this.expiryTime : 0;
    this.#timesByRevision.getOrInsert(this.revision, { firstMs: timeMs, lastMs: 0 }).lastMs =
      timeMs;
  }

  getTimesAt(revision: number): readonly number[] {
    const { firstMs = 0, lastMs = 0 } = this.#timesByRevision.get(revision) ?? {};
    return [firstMs, lastMs];
  }

  /** The events of the last command. */
  get lastCommandEvents(): readonly Event[] {
    return this.#events.slice(this.#revisionBeforeCommand);
  }

  /** Starts a command, whose changes can be rolled back. */
  beginCommand({ by, wallSeconds }: Authorship): void {
    this.#authorship = { by, wallSeconds };
    this.#revisionBeforeCommand = this.revision;
  }

  rollBack(): void {
    while (this.revision > this.#revisionBeforeCommand) {
      const { path } = must(this.#events.pop(), 'every revision must have an event');
      const versions = this.#versionsByPath.get(path) ?? [];
      if ((versions.at(-1)?.revision ?? 0) > this.revision) versions.pop();
    }
  }

  set(path: Path, body: Uint8Array, lease: number): void {
    const created = this.fileAt(path)?.created ?? this.revision + 1;
    const changed = this.#appendEvent('set', path, body);
    if (!this.#versionsByPath.has(path)) this.#registerPath(path);
    const file = { body, created, changed, lease, ...this.#authorship };
    this.#versionsByPath.get(path)?.push({ revision: changed, file });
  }

  delete(path: Path): void {
    const revision = this.#appendEvent('delete', path, noBytes);
    this.#versionsByPath.get(path)?.push({ revision, file: null });
  }

  expire(path: Path, wallSeconds: number): void {
    const own = this.#authorship;
    this.#authorship = { by: { name: '(expired)', address: '' }, wallSeconds };
    this.delete(path);
    this.#authorship = own;
  }

  nop(): void {
    this.#appendEvent('nop', rootPath, noBytes);
  }

  /** Applies an event without checking it. */
  applyEvent({ kind, path, body }: Pick<Event, 'kind' | 'path' | 'body'>): void {
    if (kind === 'set') this.set(path, body, 0);
    else if (kind === 'delete') this.delete(path);
    else this.nop();
  }

  fileAt(path: string, revision = this.revision): NaiveFile | null {
    const versions = this.#versionsByPath.get(path) ?? [];
    return versions[countThrough(versions, revision) - 1]?.file ?? null;
  }

  isDirectory(path: string, revision = this.revision): boolean {
    const holds = (below: Path): boolean => this.fileAt(below, revision) !== null;
    return path === rootPath || (this.#everWrittenPathsByAncestor.get(path)?.some(holds) ?? false);
  }

  isBelowFile(path: Path, revision = this.revision): boolean {
    return ancestorPaths(path).some((above) => this.fileAt(above, revision) !== null);
  }

  /** The names in a directory. */
  namesAt(directory: string, revision: number): string[] {
    const start = directory === rootPath ? 1 : directory.length + 1;
    const names = new Set<string>();
    for (const path of this.#everWrittenPathsByAncestor.get(directory) ?? []) {
      if (this.fileAt(path, revision) !== null) names.add(path.slice(start).split('/', 1)[0] ?? '');
    }
    return [...names].sort((a, b) => (a < b ? -1 : 1));
  }

  /** All files that match, in walk order. */
  walk(glob: string, revision = this.revision): (readonly [Path, NaiveFile])[] {
    let paths = this.#pathsByGlob.get(glob);
    if (paths === undefined) {
      const pattern = must(compileGlob(glob), 'a glob that the server accepted must compile');
      const all = [...this.#versionsByPath.keys()] as Path[];
      paths = all.filter((path) => pattern.matches(path)).sort(comparePaths);
      this.#pathsByGlob.set(glob, paths);
    }
    return this.#listFiles(paths, revision);
  }

  /** The files at any depth below a directory, in no particular order. */
  filesBelow(directory: string, revision: number): (readonly [Path, NaiveFile])[] {
    return this.#listFiles(this.#everWrittenPathsByAncestor.get(directory) ?? [], revision);
  }

  #listFiles(paths: readonly Path[], revision: number): (readonly [Path, NaiveFile])[] {
    return paths.flatMap((path) => {
      const file = this.fileAt(path, revision);
      return file === null ? [] : [[path, file] as const];
    });
  }

  /** Returns the paths attached to a lease, in walk order. */
  getLeasePaths(lease: number): Path[] {
    const paths = [...this.#versionsByPath.keys()] as Path[];
    return paths.filter((path) => this.fileAt(path)?.lease === lease).sort(comparePaths);
  }

  /** Returns true if the last command removed the last file of this lease. */
  hasLostLastFile(lease: number): boolean {
    const isOwnedByLease = (path: Path, revision: number) =>
      this.fileAt(path, revision)?.lease === lease;
    const had = this.lastCommandEvents.some(({ path, revision }) =>
      isOwnedByLease(path, revision - 1),
    );
    return had && this.getLeasePaths(lease).length === 0;
  }

  /**
   * Returns an event as clients see it. The result is cached, so the event must not be rolled back
   * afterwards.
   */
  getClientEvent(revision: number): ClientEvent | undefined {
    const event = this.#events[revision - 1];
    if (event !== undefined && this.#clientEventCache[revision] === undefined) {
      const { kind, path, body } = event;
      const before = this.fileAt(path, revision - 1);
      const previous = before && decodeUtf8(before.body);
      const by = event.by?.name === '(expired)' ? null : toWrittenBy(event);
      this.#clientEventCache[revision] = {
        kind,
        path,
        body: decodeUtf8(body),
        revision,
        previous,
        by,
      };
    }
    return this.#clientEventCache[revision];
  }

  /** Yields the events that a watch receives between two revisions, inclusive. */
  *matchingEvents(glob: string, from: number, to = this.revision): Generator<ClientEvent> {
    const pattern = must(compileGlob(glob), 'a glob that the server accepted must compile');
    for (let revision = Math.max(1, from); revision <= to; revision++) {
      const event = this.#events[revision - 1];
      // A nop has the path `/` and matches like any other event.
      if (event !== undefined && pattern.matches(event.path))
        yield this.getClientEvent(revision) as ClientEvent;
    }
  }

  #appendEvent(kind: Event['kind'], path: Path, body: Uint8Array): number {
    const revision = (this.revision + 1) as Event['revision'];
    this.#events.push({ kind, path, body, revision, ...this.#authorship });
    return revision;
  }

  #registerPath(path: Path): void {
    this.#versionsByPath.set(path, []);
    this.#pathsByGlob.clear();
    for (const above of ancestorPaths(path)) {
      const below = this.#everWrittenPathsByAncestor.get(above);
      if (below === undefined) this.#everWrittenPathsByAncestor.set(above, [path]);
      else below.push(path);
    }
  }
}

/** Converts authorship to the form that the client library reports. */
export const toWrittenBy = ({ by, wallSeconds }: Authorship): WrittenBy | null =>
  by && { name: by.name, address: by.address, time: wallSeconds * 1000 };

/** Counts the items at or before `revision` in a list sorted by revision. */
export function countThrough(
  list: readonly { readonly revision: number }[],
  revision: number,
): number {
  let low = 0;
  let high = list.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((list[middle]?.revision ?? 0) <= revision) low = middle + 1;
    else high = middle;
  }
  return low;
}
