/** @import { ListChanges, ClusterFacts, FileCard, Listing, RemainingRows, LiveStatus, ListRow, Sample, TimelineEntry, WebMessage, WelcomeMessage } from '../messages.ts' */
import { baseName, joinPath, parentPath } from './paths.js';

/**
 * A row with its display state.
 * @typedef {{ row: ListRow, litUntilMs: number, goneAtMs: number | null }} Line
 */

/**
 * An open directory or filter.
 * @typedef {{ id: string, pages: number, lines: Map<string, Line>, names: string[] | null, more: RemainingRows, revision: number, loaded: boolean }} OpenList
 */

/**
 * A visible line of the flattened tree.
 * @typedef {{ kind: 'line', path: string, name: string, level: number, line: Line, place: number, of: number }
 *   | { kind: 'more', path: string, level: number, more: RemainingRows, list: string }
 *   | { kind: 'waiting', path: string, level: number }} VisibleLine
 */

/** How long a change is highlighted before it fades, and how long a deleted file stays visible. */
export const highlightMs = 700;
export const deletedVisibleMs = 2600;
/** How long a removed member stays visible. */
const removedMemberVisibleMs = 30_000;
/** How long an error from the node stays visible. */
const errorVisibleMs = 8000;

/** @param {ListRow} row */
export const isDirectory = (row) => 'entries' in row;

/** @param {ListRow} row */
export const getRevision = (row) => ('entries' in row ? row.touched : row.revision);

/** @param {ListRow} a @param {ListRow} b */
const isChanged = (a, b) =>
  isDirectory(a) !== isDirectory(b) ||
  getRevision(b) > getRevision(a) ||
  ('entries' in a && 'entries' in b && a.entries !== b.entries);

/**
 * Compares in tree order, in which a slash sorts before any other character.
 * @param {string} a
 * @param {string} b
 */
export function comparePaths(a, b) {
  const [x, y] = [a.replaceAll('/', '\u0001'), b.replaceAll('/', '\u0001')];
  return x < y ? -1 : x > y ? 1 : 0;
}

/** The state of the page. All changes, from messages or from the user, go through this class. */
export class Model {
  /** @type {Map<string, OpenList>} */
  open = new Map();
  /** @type {WelcomeMessage | null} */
  welcome = null;
  /** @type {LiveStatus | null} */
  now = null;
  nowAtMs = 0;
  /**
   * The offset of the node's clock from `performance.now()`, or `null` if unknown.
   * @type {number | null}
   */
  clockAheadMs = null;
  /** The highest revision shown so far. The page never goes back to an older one. */
  seen = 0;
  /** The revision that a lagging node must reach after a reconnect before it sends data, or 0. */
  wanted = 0;
  selected = '/';
  /** @type {FileCard | null} */
  card = null;
  cardLitUntilMs = 0;
  /** @type {ClusterFacts | null} */
  cluster = null;
  /**
   * Recently removed members.
   * @type {Map<string, { member: ClusterFacts['members'][number], atMs: number }>}
   */
  ghosts = new Map();
  /** @type {readonly TimelineEntry[]} */
  timeline = [];
  timelineAtMs = 0;
  sinceMs = 0;
  /** @type {Sample[]} */
  samples = [];
  /** @type {string | null} */
  refused = null;
  refusedAtMs = 0;
  /** True if a different cluster is now at this address. */
  replaced = false;

  /** @param {WebMessage} message @param {number} nowMs */
  take(message, nowMs) {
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
      case 'cluster':
        return this.#onCluster(message, nowMs);
      case 'timeline':
        this.timeline = message.entries;
        this.timelineAtMs = nowMs;
        this.sinceMs = message.sinceMs;
        return;
      case 'samples':
        this.samples = message.all ? [...message.samples] : [...this.samples, ...message.samples];
        this.samples.splice(0, this.samples.length - 120);
        return;
      case 'refused':
        this.refused = message.why;
        this.refusedAtMs = nowMs;
        if (message.list !== null) this.open.delete(message.list);
    }
  }

  /** @param {string} list @param {number} [pages] */
  openList(list, pages = 1) {
    const known = this.open.get(list);
    if (known !== undefined) known.pages = pages;
    else
      this.open.set(list, {
        id: list,
        pages,
        lines: new Map(),
        names: [],
        more: 0,
        revision: 0,
        loaded: false,
      });
  }

  /** @param {string} list */
  closeList(list) {
    this.open.delete(list);
  }

  /**
   * Closes a directory's list and all open lists under it.
   * @param {string} list
   * @returns {string[]} The ids of the closed lists.
   */
  closeBelow(list) {
    const closed = [...this.open.keys()].filter(
      (id) => id === list || id.startsWith(`${list.replace(/\/$/, '')}/`),
    );
    for (const id of closed) this.open.delete(id);
    return closed;
  }

  /** @param {string} path */
  select(path) {
    if (path === this.selected) return;
    this.selected = path;
    this.card = null;
  }

  /**
   * Selects an invalid path, which is shown as a missing file.
   * @param {string} path
   */
  selectNothing(path) {
    this.select(path);
    this.card = { kind: 'file', path, revision: 0, file: null };
  }

  /**
   * Returns the line for a path, if it is shown.
   * @param {string} path
   * @returns {Line | undefined}
   */
  lineAt(path) {
    const parent = parentPath(path);
    return parent === null ? undefined : this.open.get(`d${parent}`)?.lines.get(baseName(path));
  }

  /**
   * Returns the visible lines of the tree, in order.
   * @returns {VisibleLine[]}
   */
  shownTree() {
    /** @type {VisibleLine[]} */
    const shown = [];
    this.#append(shown, '/', 1);
    return shown;
  }

  /**
   * Returns the lines that match a filter.
   * @param {string} id
   * @returns {VisibleLine[]}
   */
  shownMatches(id) {
    const list = this.open.get(id);
    if (list === undefined) return [];
    /** @type {VisibleLine[]} */
    const shown = [];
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
    if (!list.loaded) shown.push({ kind: 'waiting', path: id, level: 1 });
    else if (list.more !== 0)
      shown.push({ kind: 'more', path: id, level: 1, more: list.more, list: list.id });
    return shown;
  }

  /**
   * Removes expired errors, deleted lines and removed members. Returns true while anything is still
   * fading.
   * @param {number} nowMs
   */
  sweep(nowMs) {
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

  /** @param {WelcomeMessage} welcome */
  #onWelcome(welcome) {
    const before = this.welcome;
    this.welcome = welcome;
    this.refused = null;
    this.replaced = before !== null && before.cluster !== '' && before.cluster !== welcome.cluster;
    this.wanted = !this.replaced && welcome.revision < this.seen ? this.seen : 0;
    if (!this.replaced) return;
    this.seen = 0;
    for (const list of this.open.values())
      Object.assign(list, { lines: new Map(), names: [], loaded: false });
    this.card = null;
    this.cluster = null;
    this.ghosts.clear();
  }

  /** @param {Listing} message @param {number} nowMs */
  #onListing({ list: id, revision, rows, more }, nowMs) {
    this.seen = Math.max(this.seen, revision);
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

  /** @param {ListChanges} message @param {number} nowMs */
  #onChanges({ list: id, revision, set, gone, left, more }, nowMs) {
    this.seen = Math.max(this.seen, revision);
    const list = this.open.get(id);
    if (list === undefined) return;
    for (const row of set) this.#put(list, row, nowMs);
    for (const name of gone) this.#markDeleted(list, name, nowMs);
    for (const name of left) list.lines.delete(name);
    if (left.length > 0) list.names = null;
    list.more = more;
    list.revision = revision;
  }

  /**
   * @param {OpenList} list
   * @param {ListRow} row
   * @param {number | null} nowMs When the highlight starts, or `null` for no highlight.
   */
  #put(list, row, nowMs) {
    const before = list.lines.get(row.name);
    // A row that only moved into range, or was found by a scan, has not changed.
    const isNew = before === undefined && getRevision(row) > list.revision;
    const isNews = isNew || (before !== undefined && isChanged(before.row, row));
    const litUntilMs = isNews && nowMs !== null ? nowMs + highlightMs : (before?.litUntilMs ?? 0);
    list.lines.set(row.name, { row, litUntilMs, goneAtMs: null });
    if (before === undefined) list.names = null;
  }

  /** @param {OpenList} list @param {string} name @param {number} nowMs */
  #markDeleted(list, name, nowMs) {
    const line = list.lines.get(name);
    if (line !== undefined && line.goneAtMs === null)
      list.lines.set(name, { ...line, goneAtMs: nowMs });
  }

  /** @param {FileCard} card @param {number} nowMs */
  #onFile(card, nowMs) {
    this.seen = Math.max(this.seen, card.revision);
    if (card.path !== this.selected) return;
    const before = this.card;
    this.card = card;
    if (before === null || before.path !== card.path) return;
    if (before.file?.changed === card.file?.changed) return;
    this.cardLitUntilMs = nowMs + highlightMs;
  }

  /** @param {ClusterFacts} facts @param {number} nowMs */
  #onCluster(facts, nowMs) {
    const here = new Set(facts.members.map(({ id }) => id));
    for (const member of this.cluster?.members ?? []) {
      if (!here.has(member.id)) this.ghosts.set(member.id, { member, atMs: nowMs });
    }
    for (const id of here) this.ghosts.delete(id);
    this.cluster = facts;
  }

  /** @param {VisibleLine[]} shown @param {string} directory @param {number} level */
  #append(shown, directory, level) {
    const list = this.open.get(`d${directory}`);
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
      shown.push({ kind: 'more', path: directory, level, more: list.more, list: list.id });
  }
}

/**
 * Returns the sorted names of a list.
 * @param {OpenList} list
 * @param {(a: string, b: string) => number} [compare]
 */
function sortedNames(list, compare) {
  list.names ??= [...list.lines.keys()].sort(compare);
  return list.names;
}
