import { limits } from '../base/index.ts';
import type {
  FileCard,
  ListChanges,
  Listing,
  ListRow,
  LiveStatus,
  RemainingRows,
  Sample,
  TimelineEntry,
  WebMessage,
  WelcomeMessage,
} from '../server/api/web/page-types/index.ts';
import type { ClusterFacts } from './client/cluster-facts.ts';
import { directoryList, encodeListId, type ListId } from './list-id.ts';
import { baseName, comparePaths, joinPath, parentPath } from './paths.ts';

/** A row with its display state. */
export type Line = { row: ListRow; litUntilMs: number; goneAtMs: number | null };

/** An open directory or filter. */
export type OpenList = {
  id: ListId;
  pages: number;
  lines: Map<string, Line>;
  names: string[] | null;
  more: RemainingRows;
  revision: number;
  loaded: boolean;
};

/** A visible line of the flattened tree. */
export type VisibleLine =
  | {
      kind: 'line';
      path: string;
      name: string;
      level: number;
      line: Line;
      place: number;
      of: number;
    }
  | { kind: 'more'; path: string; level: number; more: RemainingRows; list: OpenList }
  | { kind: 'waiting'; path: string; level: number };

/** How long a change is highlighted before it fades, and how long a deleted file stays visible. */
export const highlightMs = 700;
export const deletedVisibleMs = 2600;
/** How long a removed member stays visible. */
const removedMemberVisibleMs = 30_000;
/** How long an error from the node stays visible. */
const errorVisibleMs = 8000;

export const isDirectory = (row: ListRow): boolean => 'entries' in row;

export const getRevision = (row: ListRow): number =>
  'entries' in row ? row.touched : row.revision;

const isChanged = (a: ListRow, b: ListRow): boolean =>
  isDirectory(a) !== isDirectory(b) ||
  getRevision(b) > getRevision(a) ||
  ('entries' in a && 'entries' in b && a.entries !== b.entries);

/** The state of the page. All changes, from messages or from the user, go through this class. */
export class Model {
  /** By the list's name in the stream. */
  readonly open = new Map<string, OpenList>();
  welcome: WelcomeMessage | null = null;
  now: LiveStatus | null = null;
  nowAtMs = 0;
  /** The offset of the node's clock from `performance.now()`, or `null` if unknown. */
  clockAheadMs: number | null = null;
  /** The highest revision shown so far. The page never goes back to an older one. */
  latestRevision = 0;
  /** The revision that a lagging node must reach after a reconnect before it sends data, or 0. */
  wanted = 0;
  selected = '/';
  card: FileCard | null = null;
  cardLitUntilMs = 0;
  /** When `card` arrived. */
  cardAtMs = 0;
  cluster: ClusterFacts | null = null;
  /** True while the page has no connection, so that `cluster` describes the past. */
  isDisconnected = false;
  /** Why `cluster` could not be read. */
  statusError: string | null = null;
  /** The alarms of this node alone, which arrive sooner than those in `cluster`. */
  alarmCount = 0;
  /** Recently removed members. */
  ghosts: Map<string, { member: ClusterFacts['members'][number]; atMs: number }> = new Map();
  timeline: readonly TimelineEntry[] = [];
  timelineAtMs = 0;
  sinceMs = 0;
  samples: Sample[] = [];
  refused: string | null = null;
  refusedAtMs = 0;
  /** True if a different cluster is now at this address. */
  replaced = false;

  applyMessage(message: WebMessage, nowMs: number): void {
    switch (message.kind) {
      case 'welcome':
        this.clockAheadMs = message.clockMs === null ? null : message.clockMs - nowMs;
        return this.#onWelcome(message);
      case 'now':
        this.now = message;
        if (message.revision >= this.wanted) this.wanted = 0;
        this.nowAtMs = nowMs;
        return;
      case 'listing':
        return this.#onListing(message, nowMs);
      case 'changes':
        return this.#onChanges(message, nowMs);
      case 'file':
        return this.#onFile(message, nowMs);

      case 'alarms':
        this.alarmCount = message.alarmCount;
        return;
      case 'timeline':
        this.timeline = message.entries;
        this.timelineAtMs = nowMs;
        this.sinceMs = message.sinceMs;
        return;
      case 'samples':
        this.samples = message.all ? [...message.samples] : [...this.samples, ...message.samples];
        this.samples.splice(0, this.samples.length - limits.webSamplesMax);
        return;
      case 'refused':
        this.refused = message.why;
        this.refusedAtMs = nowMs;
        if (message.list !== null) this.open.delete(message.list);
        return;
    }
  }

  getList(id: ListId): OpenList | undefined {
    return this.open.get(encodeListId(id));
  }

  getDirectory(path: string): OpenList | undefined {
    return this.getList(directoryList(path));
  }

  openList(id: ListId, pages = 1): void {
    const known = this.getList(id);
    if (known !== undefined) known.pages = pages;
    else
      this.open.set(encodeListId(id), {
        id,
        pages,
        lines: new Map(),
        names: [],
        more: 0,
        revision: 0,
        loaded: false,
      });
  }

  closeList(id: ListId): void {
    this.open.delete(encodeListId(id));
  }

  listOpenDirectories(): string[] {
    return [...this.open.values()].flatMap(({ id }) => (id.kind === 'directory' ? [id.path] : []));
  }

  select(path: string): void {
    if (path === this.selected) return;
    this.selected = path;
    this.card = null;
  }

  /** Selects an invalid path, which is shown as a missing file. */
  selectNothing(path: string): void {
    this.select(path);
    this.card = { kind: 'file', path, revision: 0, file: null };
  }

  /** Returns the line for a path, if it is shown. */
  lineAt(path: string): Line | undefined {
    const parent = parentPath(path);
    return parent === null ? undefined : this.getDirectory(parent)?.lines.get(baseName(path));
  }

  /** Returns the visible lines of the tree, in order. */
  shownTree(): VisibleLine[] {
    const shown: VisibleLine[] = [];
    this.#append(shown, '/', 1);
    return shown;
  }

  /** Returns the lines that match a filter. */
  shownMatches(id: ListId): VisibleLine[] {
    const list = this.getList(id);
    if (list === undefined) return [];
    const shown: VisibleLine[] = [];
    const names = sortedNames(list, comparePaths);
    names.forEach((name, place) => {
      const line = list.lines.get(name);
      if (line === undefined) return;
      shown.push({
        kind: 'line',
        path: name,
        name,
        level: 1,
        line,
        place: place + 1,
        of: names.length,
      });
    });
    if (!list.loaded) shown.push({ kind: 'waiting', path: '/', level: 1 });
    else if (list.more !== 0)
      shown.push({ kind: 'more', path: '/', level: 1, more: list.more, list });
    return shown;
  }

  /**
   * Removes expired errors, deleted lines and removed members. Returns true while anything is still
   * fading.
   */
  sweep(nowMs: number): boolean {
    let busy = nowMs < this.cardLitUntilMs;
    if (nowMs - this.refusedAtMs > errorVisibleMs) this.refused = null;
    for (const list of this.open.values()) {
      for (const [name, line] of list.lines) {
        if (line.goneAtMs !== null && nowMs - line.goneAtMs >= deletedVisibleMs) {
          list.lines.delete(name);
          list.names = null;
        } else if (line.goneAtMs !== null || line.litUntilMs > nowMs) busy = true;
      }
    }
    for (const [id, { atMs }] of this.ghosts)
      if (nowMs - atMs > removedMemberVisibleMs) this.ghosts.delete(id);
    return busy || this.ghosts.size > 0;
  }

  #onWelcome(welcome: WelcomeMessage): void {
    const before = this.welcome;
    this.welcome = welcome;
    this.alarmCount = 0;
    this.refused = null;
    this.replaced = before !== null && before.cluster !== '' && before.cluster !== welcome.cluster;
    this.wanted =
      !this.replaced && welcome.revision < this.latestRevision ? this.latestRevision : 0;
    if (!this.replaced) return;
    this.latestRevision = 0;
    for (const list of this.open.values())
      Object.assign(list, { lines: new Map(), names: [], loaded: false });
    this.card = null;
    this.cluster = null;
    this.ghosts.clear();
  }

  #onListing({ list: id, revision, rows, more }: Listing, nowMs: number): void {
    this.latestRevision = Math.max(this.latestRevision, revision);
    const list = this.open.get(id);
    if (list === undefined) return;
    const wasLoaded = list.loaded;
    const unseen = new Set(list.lines.keys());
    for (const row of rows) {
      unseen.delete(row.name);
      this.#put(list, row, wasLoaded ? nowMs : null);
    }
    const last = rows.at(-1)?.name;
    for (const name of unseen) {
      const isFurther = more !== 0 && last !== undefined && comparePaths(name, last) > 0;
      if (isFurther) list.lines.delete(name);
      else this.#markDeleted(list, name, nowMs);
    }
    list.names = null;
    list.more = more;
    list.revision = revision;
    list.loaded = true;
  }

  #onChanges({ list: id, revision, set, gone, left, more }: ListChanges, nowMs: number): void {
    this.latestRevision = Math.max(this.latestRevision, revision);
    const list = this.open.get(id);
    if (list === undefined) return;
    for (const row of set) this.#put(list, row, nowMs);
    for (const name of gone) this.#markDeleted(list, name, nowMs);
    for (const name of left) list.lines.delete(name);
    if (left.length > 0) list.names = null;
    list.more = more;
    list.revision = revision;
  }

  /** @param nowMs When the highlight starts, or `null` for no highlight. */
  #put(list: OpenList, row: ListRow, nowMs: number | null): void {
    const before = list.lines.get(row.name);
    // A row that only moved into range, or was found by a scan, has not changed.
    const isNew = before === undefined && getRevision(row) > list.revision;
    const isNews = isNew || (before !== undefined && isChanged(before.row, row));
    const litUntilMs = isNews && nowMs !== null ? nowMs + highlightMs : (before?.litUntilMs ?? 0);
    list.lines.set(row.name, { row, litUntilMs, goneAtMs: null });
    if (before === undefined) list.names = null;
  }

  #markDeleted(list: OpenList, name: string, nowMs: number): void {
    const line = list.lines.get(name);
    if (line !== undefined && line.goneAtMs === null)
      list.lines.set(name, { ...line, goneAtMs: nowMs });
  }

  #onFile(card: FileCard, nowMs: number): void {
    this.latestRevision = Math.max(this.latestRevision, card.revision);
    if (card.path !== this.selected) return;
    const before = this.card;
    this.card = card;
    this.cardAtMs = nowMs;
    if (before === null || before.path !== card.path) return;
    if (before.file?.changed === card.file?.changed) return;
    this.cardLitUntilMs = nowMs + highlightMs;
  }

  applyStatus(facts: ClusterFacts, nowMs: number): void {
    const here = new Set(facts.members.map(({ id }) => id));
    for (const member of this.cluster?.members ?? []) {
      if (!here.has(member.id)) this.ghosts.set(member.id, { member, atMs: nowMs });
    }
    for (const id of here) this.ghosts.delete(id);
    this.cluster = facts;
    this.statusError = null;
  }

  failStatus(reason: string): void {
    this.cluster = null;
    this.statusError = reason;
  }

  #append(shown: VisibleLine[], directory: string, level: number): void {
    const list = this.getDirectory(directory);
    if (list === undefined) return;
    const names = sortedNames(list);
    names.forEach((name, place) => {
      const line = list.lines.get(name);
      if (line === undefined) return;
      const path = joinPath(directory, name);
      shown.push({ kind: 'line', path, name, level, line, place: place + 1, of: names.length });
      if (isDirectory(line.row) && line.goneAtMs === null) this.#append(shown, path, level + 1);
    });
    if (!list.loaded) shown.push({ kind: 'waiting', path: directory, level });
    else if (list.more !== 0)
      shown.push({ kind: 'more', path: directory, level, more: list.more, list });
  }
}

/** Returns the sorted names of a list. */
function sortedNames(list: OpenList, compare?: (a: string, b: string) => number): string[] {
  list.names ??= [...list.lines.keys()].sort(compare);
  return list.names;
}
