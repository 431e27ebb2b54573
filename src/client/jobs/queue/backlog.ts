import { limits } from '../../../base/index.ts';
import { parseReadyName, toGroupPrefix, toNameAfter } from '../../../core/jobs/index.ts';
import { listNames, type QueueSite } from './site.ts';

type Group = {
  readonly name: string;
  /** Its next jobs, in order. */
  jobs: string[];
  /** Each unclaimed job up to this name is in `jobs`. `null` if all are. */
  through: string | null;
};

type BacklogDeps = {
  readonly site: QueueSite;
  readonly isClaimed: (name: string) => boolean;
  /** Returns true if a further job of the group may start. */
  readonly mayStart: (group: string) => boolean;
  readonly onDamaged: (name: string) => void;
};

/** The names that are kept of all groups together, and of one. */
const namesMax = 20_000;
const pageNamesMax = 500;
const pageNamesMin = 4;

/**
 * The unclaimed jobs in `ready`. It knows the first few of each group, and lets the groups take turns. A read must
 * not overlap a call of `add`, `remove` or `forget`, and must be at least as recent as those.
 */
export class Backlog {
  readonly #deps: BacklogDeps;
  readonly #groups = new Map<string, Group>();
  /** The groups that may have a job to start, in the order of their turns. */
  readonly #turns = new Set<Group>();
  /** Where the search for groups continues. `null` if all are known. */
  #searchAfter: string | null = '';
  #hasDroppedGroup = false;

  constructor(deps: BacklogDeps) {
    this.#deps = deps;
  }

  /** True if `read` or `take` may find a job. */
  get hasWork(): boolean {
    return this.#turns.size > 0 || this.#maySearch;
  }

  get #maySearch(): boolean {
    return this.#searchAfter !== null && this.#groups.size < limits.queueGroupsMax;
  }

  get #pageNames(): number {
    return Math.max(pageNamesMin, Math.min(pageNamesMax, Math.floor(namesMax / this.#groups.size)));
  }

  add(name: string, groupName: string): void {
    const group = this.#getGroup(groupName, this.#searchAfter === null);
    if (group === null) return;
    const { jobs, through } = group;
    const at = jobs.findLastIndex((other) => other <= name);
    if ((through === null || name <= through) && jobs[at] !== name) {
      jobs.splice(at + 1, 0, name);
      if (jobs.length > this.#pageNames) {
        jobs.pop();
        group.through = jobs.at(-1) ?? null;
      }
    }
    this.#turns.add(group);
  }

  remove(name: string, groupName: string): void {
    const jobs = this.#groups.get(groupName)?.jobs ?? [];
    const at = jobs.indexOf(name);
    if (at !== -1) jobs.splice(at, 1);
  }

  /** Reads the group again, because a job that was claimed may be waiting. */
  forget(groupName: string): void {
    const group = this.#getGroup(groupName, false);
    if (group === null) return;
    group.jobs = [];
    group.through = toGroupPrefix(groupName);
    this.#turns.add(group);
  }

  /** Call when `mayStart` may have become true, for one group or for all. */
  resume(groupName?: string): void {
    const groups = groupName === undefined ? this.#groups.values() : [this.#groups.get(groupName)];
    for (const group of groups) if (group !== undefined) this.#turns.add(group);
  }

  /** Returns `null` if there is no job, or the next one needs a `read`. The caller must claim the job. */
  take(): string | null {
    for (const group of this.#turns) {
      const mayStart = this.#deps.mayStart(group.name);
      if (mayStart && needsRead(group)) return null;
      this.#turns.delete(group);
      const name = mayStart ? group.jobs.shift() : undefined;
      if (group.jobs.length === 0 && group.through === null) this.#groups.delete(group.name);
      else if (mayStart) this.#turns.add(group);
      if (name !== undefined) return name;
    }
    return null;
  }

  /** Prepares `count` turns. */
  async read(count: number, atLeast: number): Promise<void> {
    if (this.#maySearch) await this.#search(atLeast);
    const next = this.#turns.values().take(Math.min(count, pageNamesMax));
    // A claim that ends with a page would stay small, because its places become free together.
    const wanted = Math.min(count / this.#turns.size, this.#pageNames);
    const short = next.filter(
      ({ jobs, name, through }) =>
        through !== null && jobs.length < wanted && this.#deps.mayStart(name),
    );
    await Promise.all(short.map((group) => this.#readGroup(group, atLeast)));
  }

  async #readGroup(group: Group, atLeast: number): Promise<void> {
    const prefix = toGroupPrefix(group.name);
    const limit = this.#pageNames;
    const page = await listNames(this.#deps.site, 'ready', {
      after: group.through ?? prefix,
      limit,
      atLeast,
    });
    const names = page.filter((name) => name.startsWith(prefix));
    group.jobs.push(
      ...names.filter((name) => this.#findGroup(name) !== null && !this.#deps.isClaimed(name)),
    );
    group.through = names[limit - 1] ?? null;
  }

  /** Reads one page, and skips the rest of its last group. */
  async #search(atLeast: number): Promise<void> {
    const bounds = {
      limit: pageNamesMax,
      atLeast,
      ...(this.#searchAfter && { after: this.#searchAfter }),
    };
    const page = await listNames(this.#deps.site, 'ready', bounds);
    for (const name of page) {
      const groupName = this.#findGroup(name);
      if (groupName !== null && !this.#groups.has(groupName)) this.forget(groupName);
      this.#searchAfter = groupName === null ? name : toNameAfter(groupName);
    }
    if (page.length === pageNamesMax) return;
    this.#searchAfter = this.#hasDroppedGroup ? '' : null;
    this.#hasDroppedGroup = false;
  }

  #findGroup(name: string): string | null {
    const group = parseReadyName(name)?.group ?? null;
    if (group === null) this.#deps.onDamaged(name);
    return group;
  }

  /** Returns `null` if there are too many. A later search finds the group. */
  #getGroup(name: string, isEmpty: boolean): Group | null {
    const known = this.#groups.get(name);
    if (known !== undefined) return known;
    if (this.#groups.size >= limits.queueGroupsMax) {
      this.#hasDroppedGroup = true;
      this.#searchAfter ??= '';
      return null;
    }
    const group = { name, jobs: [], through: isEmpty ? null : toGroupPrefix(name) };
    this.#groups.set(name, group);
    return group;
  }
}

const needsRead = ({ jobs, through }: Group): boolean => jobs.length === 0 && through !== null;
