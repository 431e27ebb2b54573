import { findFirst } from '../../../base/index.ts';
import type { ListChanges, Listing, ListRow, RemainingRows } from './messages.ts';

/** A sorted, bounded set of rows that tracks its changes since the last message. */
export class RowWindow {
  readonly #compare: (a: string, b: string) => number;
  readonly #rowsMax: number;
  readonly #rowByName = new Map<string, ListRow>();
  #sortedNames: string[] = [];
  #updatedRows = new Map<string, ListRow>();
  #deletedNames = new Set<string>();
  #trimmedNames = new Set<string>();

  constructor(rowsMax: number, compare: (a: string, b: string) => number) {
    this.#rowsMax = rowsMax;
    this.#compare = compare;
  }

  get size(): number {
    return this.#sortedNames.length;
  }

  get isFull(): boolean {
    return this.#sortedNames.length >= this.#rowsMax;
  }

  /** How many more rows fit. */
  get freeCapacity(): number {
    return this.#rowsMax - this.#sortedNames.length;
  }

  get lastName(): string | null {
    return this.#sortedNames.at(-1) ?? null;
  }

  get all(): readonly ListRow[] {
    return this.#sortedNames
      .map((name) => this.#rowByName.get(name))
      .filter((row) => row !== undefined);
  }

  get(name: string): ListRow | undefined {
    return this.#rowByName.get(name);
  }

  /** Returns true if `name` sorts at or before the last row. */
  isAtOrBeforeLastRow(name: string): boolean {
    const { lastName } = this;
    return lastName !== null && this.#compare(name, lastName) <= 0;
  }

  put(row: ListRow): void {
    const { name } = row;
    if (!this.#rowByName.has(name)) this.#sortedNames.splice(this.#findIndex(name), 0, name);
    this.#rowByName.set(name, row);
    this.#updatedRows.set(name, row);
    this.#deletedNames.delete(name);
    this.#trimmedNames.delete(name);
  }

  /** Removes a row whose entry was deleted. */
  remove(name: string): void {
    if (!this.#drop(name)) return;
    this.#deletedNames.add(name);
  }

  /** Drops the rows above the limit, and returns whether there were any. */
  trim(): boolean {
    let trimmedAny = false;
    while (this.#sortedNames.length > this.#rowsMax) {
      const name = this.#sortedNames.at(-1) ?? '';
      this.#drop(name);
      this.#trimmedNames.add(name);
      trimmedAny = true;
    }
    return trimmedAny;
  }

  clear(): void {
    this.#rowByName.clear();
    this.#sortedNames = [];
    this.#resetChanges();
  }

  /**
   * Returns and resets the pending changes, or returns `null` if there are none.
   * @param force Return a message even if no row changed.
   */
  takeChanges(
    list: string,
    revision: number,
    more: RemainingRows,
    force = false,
  ): ListChanges | null {
    if (!force && this.#updatedRows.size + this.#deletedNames.size + this.#trimmedNames.size === 0)
      return null;
    const [set, gone, left] = [
      [...this.#updatedRows.values()],
      [...this.#deletedNames],
      [...this.#trimmedNames],
    ];
    this.#resetChanges();
    return { kind: 'changes', list, revision, set, gone, left, more };
  }

  /** Returns all rows, including the pending changes. */
  toListing(list: string, revision: number, more: RemainingRows): Listing {
    return { kind: 'listing', list, revision, rows: this.all, more };
  }

  #resetChanges(): void {
    this.#updatedRows = new Map();
    this.#deletedNames = new Set();
    this.#trimmedNames = new Set();
  }

  #drop(name: string): boolean {
    if (!this.#rowByName.delete(name)) return false;
    this.#sortedNames.splice(this.#findIndex(name), 1);
    this.#updatedRows.delete(name);
    return true;
  }

  #findIndex(name: string): number {
    const names = this.#sortedNames;
    return findFirst(0, names.length, (i) => this.#compare(names[i] ?? '', name) >= 0);
  }
}
