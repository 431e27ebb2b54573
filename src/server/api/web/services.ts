import { type InternalErrors, limits } from '../../../base/index.ts';
import type { Path } from '../../../core/paths/index.ts';
import {
  instanceFile,
  type ListedInstance,
  type ListedState,
  listedState,
  placeOf,
  ServiceTable,
  servicesFolder,
  weightFile,
} from '../../../core/services/index.ts';
import type { Scan, View } from '../../../core/tree/index.ts';
import type { Row } from './messages.ts';

/** What an instance says of itself is shown in its row up to here. */
const wordCharactersMax = 200;
/** The cost of parsing one file, in steps of a scan. */
const fileSteps = 4;

/** The services, as those may see them who look: read in slices when the first one does, then kept up to date. */
export class Services {
  readonly #errors: InternalErrors;
  #table: ServiceTable;
  /** Files that changed and were not looked up yet, and when last. */
  readonly #changed = new Map<Path, number>();
  /** Where the reading goes on; `null`: everything was read. */
  #next: Path | null = servicesFolder;
  /** Services that will answer otherwise although no file changes, and when. */
  readonly #due = new Map<string, number>();
  /** The newest change of each service since somebody looks. */
  readonly #touched = new Map<string, number>();
  /** Rows of services, until they change. */
  readonly #rows = new Map<string, Row>();
  #nowMs = 0;
  /** Counts the changes; which was the last of each service, and of the others. */
  #version = 0;
  readonly #versions = new Map<string, number>();
  #readAt = 0;

  constructor(errors: InternalErrors) {
    this.#errors = errors;
    this.#table = new ServiceTable(errors);
  }

  get isRead(): boolean {
    return this.#next === null;
  }

  /** Another one: the service is not as it was. `null`: one of them. */
  versionOf(service: string | null): number {
    return service === null ? this.#version : (this.#versions.get(service) ?? this.#readAt);
  }

  note(file: Path, revision: number): void {
    if (placeOf(file) === null) return;
    if (this.#changed.size < limits.webChangedMax) this.#changed.set(file, revision);
    else this.forget();
  }

  /** What was known is not to be relied on. */
  forget(): void {
    this.#table = new ServiceTable(this.#errors);
    this.#next = servicesFolder;
    const all = [this.#changed, this.#due, this.#touched, this.#rows, this.#versions];
    for (const known of all) known.clear();
  }

  /** Reads on, or looks up what changed. */
  *settle(view: View, nowMs: number): Scan<void> {
    this.#nowMs = nowMs;
    const table = this.#table;
    if (this.#next !== null) yield* this.#read(view, this.#next);
    if (this.#next !== null) return;
    // A change that was noted while this scan paused is newer than `view`, and waits for the next one.
    const files = [...this.#changed].filter(([, revision]) => revision <= view.revision);
    for (const [file] of files) this.#changed.delete(file);
    const changed = new Set<string>();
    for (const [file, revision] of files) {
      yield fileSteps;
      if (table !== this.#table) return;
      const name = this.#take(view, file);
      if (name === null) continue;
      this.#touched.set(name, revision);
      changed.add(name);
    }
    for (const [name, atMs] of this.#due) if (atMs <= nowMs) changed.add(name);
    for (const name of changed) {
      this.#hasChanged(name);
      yield fileSteps;
    }
  }

  /** The first services by name, and how many there are. */
  services(max: number): { readonly rows: readonly Row[]; readonly count: number } {
    const names = [...this.#table.names()].sort();
    return { rows: names.slice(0, max).map((name) => this.#serviceRow(name)), count: names.length };
  }

  /** The first instances of one, as `services`. */
  instances(view: View, service: string, max: number): ReturnType<Services['services']> {
    const all = this.#table.instances(service);
    const rows = all.slice(0, max).map((each) => this.#instanceRow(view, service, each));
    return { rows, count: all.length };
  }

  *#read(view: View, from: Path): Scan<void> {
    const table = this.#table;
    let left: number = limits.webScanInstances;
    let before: string | null = null;
    for (const file of view.files.scan(from, false, `${servicesFolder}/`)) {
      yield fileSteps;
      // `forget` was called meanwhile.
      if (table !== this.#table) return;
      if (file === null || file === servicesFolder) continue;
      if (!file.startsWith(`${servicesFolder}/`)) break;
      if (!view.files.has(file)) continue;
      if (left-- === 0) {
        this.#next = file;
        return;
      }
      const name = this.#take(view, file);
      // Its instances are read: its row is made now, not with all others at once.
      if (name !== before && before !== null) this.#serviceRow(before);
      before = name;
    }
    this.#next = null;
    this.#readAt = ++this.#version;
  }

  #take(view: View, at: Path): string | null {
    const file = view.files.get(at);
    if (file === undefined) return this.#table.delete(at, this.#nowMs);
    const { body, by, lease, wallSeconds } = file;
    const atMs = by === null ? null : wallSeconds * 1000;
    return this.#table.set({ path: at, body, lease, atMs });
  }

  #hasChanged(name: string): void {
    this.#versions.set(name, ++this.#version);
    this.#rows.delete(name);
    this.#due.delete(name);
    const isThere = this.#table.endpoints(name, this.#nowMs) !== null;
    const atMs = this.#table.changesAtMs(name);
    if (atMs < Number.POSITIVE_INFINITY) this.#due.set(name, atMs);
    if (!isThere) this.#touched.delete(name);
  }

  #serviceRow(name: string): Row {
    const known = this.#rows.get(name);
    if (known !== undefined) return known;
    const instances = this.#table.instances(name);
    const states: Partial<Record<ListedState, number>> = {};
    for (const each of instances) {
      const state = listedState(each);
      states[state] = (states[state] ?? 0) + 1;
    }
    const [first] = this.#table.endpoints(name, this.#nowMs) ?? [];
    const row: Row = {
      name,
      entries: instances.length,
      touched: this.#touched.get(name) ?? 0,
      service: { state: first?.state ?? null, states },
    };
    this.#rows.set(name, row);
    return row;
  }

  #instanceRow(view: View, service: string, listed: ListedInstance): Row {
    const { id, instance, sinceMs, trouble, weight, weightTrouble = '' } = listed;
    const file = view.files.get(instanceFile(service, id));
    const decided = view.files.get(weightFile(service, id));
    const { address = '', reason = '', tags = [], version = '' } = instance ?? {};
    const about = [address, version, ...tags].filter((word) => word !== '').join(' ');
    return {
      name: id,
      revision: Math.max(file?.changed ?? 0, decided?.changed ?? 0),
      bytes: file?.body.length ?? 0,
      lease: file?.lease ?? 0,
      instance: {
        state: listedState(listed),
        about: about.slice(0, wordCharactersMax),
        why: (trouble ?? (reason || weightTrouble)).slice(0, wordCharactersMax),
        weight,
        sinceMs,
      },
    };
  }
}
