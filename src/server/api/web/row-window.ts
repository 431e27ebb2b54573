import type { ListChanges, Listing, ListRow, RemainingRows } from './messages.ts';

/** A sorted, bounded set of rows that tracks its changes since the last message. */
export class RowWindow {
  readonly #compare: (a: string, b: string) => number;
  readonly #max: number;
  readonly #rows = new Map<string, ListRow>();
  #names: string[] = [];
  #updated = new Map<string, ListRow>();
  #deleted = new Set<string>();
  #trimmed = new Set<string>();

  constructor(max: number, compare: (a: string, b: string) => number) {
    this.#max = max;
    this.#compare = compare;
  }

  get size(): number {
    return this.#names.length;
  }

  get full(): boolean {
    return this.#names.length >= this.#max;
  }

  /** How many more rows fit. */
  get freeCapacity(): number {
    return this.#max - this.#names.length;
  }

  get last(): string | null {
    return this.#names.at(-1) ?? null;
  }

  get all(): readonly ListRow[] {
    return this.#names.map((name) => this.#rows.get(name)).filter((row) => row !== undefined);
  }

  get(name: string): ListRow | undefined {
    return this.#rows.get(name);
  }

  /** Returns true if `name` sorts at or before the last row. */
  isWithin(name: string): boolean {
    const { last } = this;
    return last !== null && this.#compare(name, last) <= 0;
  }

  put(row: ListRow): void {
    const { name } = row;
    if (!this.#rows.has(name)) this.#names.splice(this.#findIndex(name), 0, name);
    this.#rows.set(name, row);
    this.#updated.set(name, row);
    this.#deleted.delete(name);
    this.#trimmed.delete(name);
  }

  /** Removes a row whose entry was deleted. */
  remove(name: string): void {
    if (!this.#drop(name)) return;
    this.#deleted.add(name);
  }

  /** Drops the rows above the limit, and returns whether there were any. */
  trim(): boolean {
    let trimmedAny = false;
    while (this.#names.length > this.#max) {
      const name = this.#names.at(-1) ?? '';
      this.#drop(name);
      this.#trimmed.add(name);
      trimmedAny = true;
    }
    return trimmedAny;
  }

  clear(): void {
    this.#rows.clear();
    this.#names = [];
    this.#resetChanges();
  }

  /**
   * Returns and resets the pending changes, or returns `null` if there are none.
   * @param force Return a message even if no row changed.
   */
  changes(list: string, revision: number, more: RemainingRows, force = false): ListChanges | null {
    if (!force && this.#updated.size + this.#deleted.size + this.#trimmed.size === 0) return null;
    const [set, gone, left] = [[...this.#updated.values()], [...this.#deleted], [...this.#trimmed]];
    this.#resetChanges();
    return { kind: 'changes', list, revision, set, gone, left, more };
  }

  /** Returns all rows, including the pending changes. */
  listing(list: string, revision: number, more: RemainingRows): Listing {
    return { kind: 'listing', list, revision, rows: this.all, more };
  }

  #resetChanges(): void {
    this.#updated = new Map();
    this.#deleted = new Set();
    this.#trimmed = new Set();
  }

  #drop(name: string): boolean {
    if (!this.#rows.delete(name)) return false;
    this.#names.splice(this.#findIndex(name), 1);
    this.#updated.delete(name);
    return true;
  }

  #findIndex(name: string): number {
    let [low, high] = [0, this.#names.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#compare(this.#names[middle] ?? '', name) < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
