import type { Changes, Listing, More, Row } from './messages.ts';

/** Rows in their order, at most so many, and what became of them since the last message. */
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

  /** The last name, or `null`. */
  get last(): string | null {
    return this.#names.at(-1) ?? null;
  }

  get all(): readonly Row[] {
    return this.#names.map((name) => this.#rows.get(name)).filter((row) => row !== undefined);
  }

  get(name: string): Row | undefined {
    return this.#rows.get(name);
  }

  /** Whether `name` would stand before the end of these rows. */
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

  /** It was deleted. */
  remove(name: string): void {
    if (!this.#drop(name)) return;
    this.#gone.add(name);
  }

  /** Lets go of what is beyond the most rows there may be. True: there was something. */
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

  /** What changed since the last time, or `null`. @param isNews  there is something to tell even if no row changed. */
  changes(list: string, revision: number, more: More, isNews = false): Changes | null {
    if (!isNews && this.#set.size + this.#gone.size + this.#left.size === 0) return null;
    const [set, gone, left] = [[...this.#set.values()], [...this.#gone], [...this.#left]];
    this.#forget();
    return { kind: 'changes', list, revision, set, gone, left, more };
  }

  /** All of it; whoever asked for changes has them with it. */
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
