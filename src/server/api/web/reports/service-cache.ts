import { type InternalErrors, limits } from '../../../../base/index.ts';
import type { Path } from '../../../../core/paths/index.ts';
import { ServiceTable, servicesDirectory, TableReloads } from '../../../../core/services/index.ts';
import type { Event, Scan, View } from '../../../../core/tree/index.ts';
import type { TableReservation } from '../../rpc/index.ts';

/** The cost of parsing one file, in scan steps (one step is about one examined file). */
export const scanStepsPerParse = 8;
const prefix = `${servicesDirectory}/`;

/** The parsed services that a group of pages may read. It exists only while one of them needs it. */
export class ServiceCache {
  readonly #table: ServiceTable;
  readonly #reservation: TableReservation;
  /** The changed files, each with the body that was last written to it, if that is small. */
  #changedBodyByPath = new Map<Path, Uint8Array | null>();
  readonly #reloads = new TableReloads();
  #isLoaded = false;

  constructor(errors: InternalErrors, reservation: TableReservation) {
    this.#table = new ServiceTable(errors);
    this.#reservation = reservation;
  }

  release(): void {
    this.#reservation.release();
  }

  /** Returns false if too many files have changed, in which case the cache must be discarded. */
  tryRecordChange(event: Event): boolean {
    // Other bodies may be on disk.
    if (!event.path.startsWith(prefix)) return true;
    const { kind, path, body } = event;
    const isSmall = kind === 'set' && body.length <= limits.serviceFileBytesMax;
    this.#changedBodyByPath.set(path, isSmall ? body : (this.#changedBodyByPath.get(path) ?? null));
    return this.#changedBodyByPath.size <= limits.webServiceChangesMax;
  }

  /** Brings the table up to date with `view`, which must be the latest when the scan starts. @throws ServicesTooLargeError */
  *update(view: View, nowMs: number): Scan<ServiceTable> {
    const table = this.#table;
    const changed = this.#changedBodyByPath;
    this.#changedBodyByPath = new Map();
    if (!this.#isLoaded) yield* this.#load(view);
    for (const [path, body] of changed) {
      if (!this.#loadFileIntoTable(view, path)) {
        // An instance that reported "draining" just before its deletion is not a fallback.
        if (body !== null) table.set({ path, body, lease: null, atMs: null });
        table.delete(path, nowMs);
      }
      yield scanStepsPerParse;
    }
    if (this.#reloads.takeReload(table, nowMs)) yield* this.#load(view);
    return table;
  }

  *#load(view: View): Scan<void> {
    for (const path of view.files.scan(servicesDirectory, true, prefix)) {
      if (path !== null && !path.startsWith(prefix)) break;
      if (path !== null) this.#loadFileIntoTable(view, path);
      yield scanStepsPerParse;
    }
    this.#isLoaded = true;
  }

  #loadFileIntoTable(view: View, path: Path): boolean {
    const file = view.files.get(path);
    if (file === undefined) return false;
    const { body, by, lease, wallSeconds } = file;
    this.#table.set({ path, body, lease, atMs: by === null ? null : wallSeconds * 1000 });
    this.#reservation.resize(this.#table.bytes);
    return true;
  }
}
