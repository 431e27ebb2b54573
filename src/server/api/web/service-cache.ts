import { type InternalErrors, limits } from '../../../base/index.ts';
import type { Path } from '../../../core/paths/index.ts';
import {
  instanceFile,
  type ListedInstance,
  type ListedState,
  listedState,
  parseServicePath,
  ServiceTable,
  servicesDirectory,
  weightFile,
} from '../../../core/services/index.ts';
import type { Scan, View } from '../../../core/tree/index.ts';
import type { ListRow } from './messages.ts';

/** The maximum displayed length of an instance's self-reported text. */
const instanceTextCharactersMax = 200;
/** The cost of parsing one file, in scan steps (one step is about one examined file). */
const fileSteps = 4;

/**
 * The services that a group of pages with the same permissions may read. They are loaded in time
 * slices when a page first opens them, and then kept up to date.
 */
export class ServiceCache {
  readonly #errors: InternalErrors;
  #table: ServiceTable;
  /** Changed files that have not been read yet, each with its latest revision. */
  readonly #changed = new Map<Path, number>();
  /** The position from which loading resumes, or `null` if it has finished. */
  #next: Path | null = servicesDirectory;
  /**
   * Services whose endpoints will change without any file changing, each with the time of the
   * change.
   */
  readonly #due = new Map<string, number>();
  /** The revision of each service's latest change since loading. */
  readonly #touched = new Map<string, number>();
  /** Cached service rows. */
  readonly #rows = new Map<string, ListRow>();
  #nowMs = 0;
  /**
   * Counts changes. `#versions` has the count at each service's last change, and `#loadedVersion`
   * applies to unchanged services.
   */
  #version = 0;
  readonly #versions = new Map<string, number>();
  #loadedVersion = 0;

  constructor(errors: InternalErrors) {
    this.#errors = errors;
    this.#table = new ServiceTable(errors);
  }

  get isLoaded(): boolean {
    return this.#next === null;
  }

  /**
   * Returns a number that changes whenever the service changes, or whenever any service changes if
   * `service` is `null`.
   */
  getVersion(service: string | null): number {
    return service === null ? this.#version : (this.#versions.get(service) ?? this.#loadedVersion);
  }

  recordChange(file: Path, revision: number): void {
    if (parseServicePath(file) === null) return;
    if (this.#changed.size < limits.webChangedMax) this.#changed.set(file, revision);
    else this.invalidate();
  }

  /** Discards all state, so that the services are loaded again. */
  invalidate(): void {
    this.#table = new ServiceTable(this.#errors);
    this.#next = servicesDirectory;
    const all = [this.#changed, this.#due, this.#touched, this.#rows, this.#versions];
    for (const known of all) known.clear();
  }

  /** Continues loading, or applies the recorded changes. */
  *applyChanges(view: View, nowMs: number): Scan<void> {
    this.#nowMs = nowMs;
    const table = this.#table;
    if (this.#next !== null) yield* this.#load(view, this.#next);
    if (this.#next !== null) return;
    // A change that was recorded while this scan was paused is newer than `view`, so it waits for
    // the next scan.
    const files = [...this.#changed].filter(([, revision]) => revision <= view.revision);
    for (const [file] of files) this.#changed.delete(file);
    const changed = new Set<string>();
    for (const [file, revision] of files) {
      yield fileSteps;
      if (table !== this.#table) return;
      const name = this.#refreshFile(view, file);
      if (name === null) continue;
      this.#touched.set(name, revision);
      changed.add(name);
    }
    for (const [name, atMs] of this.#due) if (atMs <= nowMs) changed.add(name);
    for (const name of changed) {
      this.#markChanged(name);
      yield fileSteps;
    }
  }

  /** Returns the first services in name order, and the total count. */
  services(max: number): { readonly rows: readonly ListRow[]; readonly count: number } {
    const names = [...this.#table.names()].sort();
    return { rows: names.slice(0, max).map((name) => this.#serviceRow(name)), count: names.length };
  }

  /** Returns the first instances of a service, and the total count. */
  instances(view: View, service: string, max: number): ReturnType<ServiceCache['services']> {
    const all = this.#table.instances(service);
    const rows = all.slice(0, max).map((each) => this.#instanceRow(view, service, each));
    return { rows, count: all.length };
  }

  *#load(view: View, from: Path): Scan<void> {
    const table = this.#table;
    let left: number = limits.webScanInstances;
    let before: string | null = null;
    for (const file of view.files.scan(from, false, `${servicesDirectory}/`)) {
      yield fileSteps;
      // The cache was invalidated while this scan was paused.
      if (table !== this.#table) return;
      if (file === null || file === servicesDirectory) continue;
      if (!file.startsWith(`${servicesDirectory}/`)) break;
      if (!view.files.has(file)) continue;
      if (left-- === 0) {
        this.#next = file;
        return;
      }
      const name = this.#refreshFile(view, file);
      // The previous service is complete. Build its row now, to spread the work over the scan.
      if (name !== before && before !== null) this.#serviceRow(before);
      before = name;
    }
    this.#next = null;
    this.#loadedVersion = ++this.#version;
  }

  #refreshFile(view: View, at: Path): string | null {
    const file = view.files.get(at);
    if (file === undefined) return this.#table.delete(at, this.#nowMs);
    const { body, by, lease, wallSeconds } = file;
    const atMs = by === null ? null : wallSeconds * 1000;
    return this.#table.set({ path: at, body, lease, atMs });
  }

  #markChanged(name: string): void {
    this.#versions.set(name, ++this.#version);
    this.#rows.delete(name);
    this.#due.delete(name);
    const exists = this.#table.endpoints(name, this.#nowMs) !== null;
    const atMs = this.#table.changesAtMs(name);
    if (atMs < Number.POSITIVE_INFINITY) this.#due.set(name, atMs);
    if (!exists) this.#touched.delete(name);
  }

  #serviceRow(name: string): ListRow {
    const known = this.#rows.get(name);
    if (known !== undefined) return known;
    const instances = this.#table.instances(name);
    const states: Partial<Record<ListedState, number>> = {};
    for (const each of instances) {
      const state = listedState(each);
      states[state] = (states[state] ?? 0) + 1;
    }
    const [first] = this.#table.endpoints(name, this.#nowMs) ?? [];
    const row: ListRow = {
      name,
      entries: instances.length,
      touched: this.#touched.get(name) ?? 0,
      service: { state: first?.state ?? null, states },
    };
    this.#rows.set(name, row);
    return row;
  }

  #instanceRow(view: View, service: string, listed: ListedInstance): ListRow {
    const { id, instance, sinceMs, trouble, weight, weightError = '' } = listed;
    const file = view.files.get(instanceFile(service, id));
    const weightEntry = view.files.get(weightFile(service, id));
    const { address = '', reason = '', tags = [], version = '' } = instance ?? {};
    const about = [address, version, ...tags].filter((word) => word !== '').join(' ');
    return {
      name: id,
      revision: Math.max(file?.changed ?? 0, weightEntry?.changed ?? 0),
      bytes: file?.body.length ?? 0,
      lease: file?.lease ?? 0,
      instance: {
        state: listedState(listed),
        about: about.slice(0, instanceTextCharactersMax),
        why: (trouble ?? (reason || weightError)).slice(0, instanceTextCharactersMax),
        weight,
        sinceMs,
      },
    };
  }
}
