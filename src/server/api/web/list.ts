import type { Changes, Listing, More, Row } from './messages.ts';

/** A sorted, bounded set of rows that tracks its changes since the last message. */
export class Rows {
  readonly #compare: (a: string, b: string) => number;
  readonly #max: number;
  readonly #rows = new Map<string, Row>();
  #names: string[] = [];
  #set = new Map<string, Row>();
  #gone = new Set<string>();
  #left = new Set<string>();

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
  get room(): number {
    return this.#max - this.#names.length;
  }

  get last(): string | null {
    return this.#names.at(-1) ?? null;
  }

  get all(): readonly Row[] {
    return this.#names.map((name) => this.#rows.get(name)).filter((row) => row !== undefined);
  }

  get(name: string): Row | undefined {
    return this.#rows.get(name);
  }

  /** Returns true if `name` sorts at or before the last row. */
  isWithin(name: string): boolean {
    const { last } = this;
    return last !== null && this.#compare(name, last) <= 0;
  }

  put(row: Row): void {
    const { name } = row;
    if (!this.#rows.has(name)) this.#names.splice(this.#placeOf(name), 0, name);
    this.#rows.set(name, row);
    this.#set.set(name, row);
    this.#gone.delete(name);
    this.#left.delete(name);
  }

  /** Removes a row whose entry was deleted. */
  remove(name: string): void {
    if (!this.#drop(name)) return;
    this.#gone.add(name);
  }

  /** Drops the rows above the limit, and returns whether there were any. */
  trim(): boolean {
    let any = false;
    while (this.#names.length > this.#max) {
      const name = this.#names.at(-1) ?? '';
      this.#drop(name);
      this.#left.add(name);
      any = true;
    }
    return any;
  }

  clear(): void {
    this.#rows.clear();
    this.#names = [];
    this.#forget();
  }

  /**
   * Returns and resets the pending changes, or returns `null` if there are none.
   * @param force Return a message even if no row changed.
   */
  changes(list: string, revision: number, more: More, isNews = false): Changes | null {
    if (!isNews && this.#set.size + this.#gone.size + this.#left.size === 0) return null;
    const [set, gone, left] = [[...this.#set.values()], [...this.#gone], [...this.#left]];
    this.#forget();
    return { kind: 'changes', list, revision, set, gone, left, more };
  }

  /** Returns all rows, including the pending changes. */
  listing(list: string, revision: number, more: More): Listing {
    return { kind: 'listing', list, revision, rows: this.all, more };
  }

  #forget(): void {
    this.#set = new Map();
    this.#gone = new Set();
    this.#left = new Set();
  }

  #drop(name: string): boolean {
    if (!this.#rows.delete(name)) return false;
    this.#names.splice(this.#placeOf(name), 1);
    this.#set.delete(name);
    return true;
  }

  #placeOf(name: string): number {
    let [low, high] = [0, this.#names.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#compare(this.#names[middle] ?? '', name) < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
