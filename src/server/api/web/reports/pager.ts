import { limits } from '../../../../base/index.ts';
import type { ReportQuery, RowPage } from './types.ts';

/** Returns a sort key that orders whole numbers numerically. */
export const toSortKey = (value: number): string => String(value).padStart(16, '0');

/** Splits a search into lower-case words. */
const toSearchWords = (search: string): string[] => search.toLowerCase().match(/\S+/g) ?? [];

export function containsWords(words: readonly string[], texts: readonly string[]): boolean {
  const text = texts.join(' ').toLowerCase();
  return words.every((word) => text.includes(word));
}

/** Selects one page from items that arrive in any order, without retaining or sorting the rest. */
export class Pager<Item> {
  readonly words: readonly string[];
  readonly #status: string;
  readonly #after: string;
  readonly #first: { readonly key: string; readonly item: Item }[] = [];
  readonly #statuses: Record<string, number> = {};
  #total = 0;
  #offset = 0;

  constructor({ search = '', status = '', after = '' }: Partial<ReportQuery> = {}) {
    this.words = toSearchWords(search);
    this.#status = status;
    this.#after = after;
  }

  /** Returns true if the texts together contain every word of the search. */
  matches(texts: () => readonly string[]): boolean {
    return this.words.length === 0 || containsWords(this.words, texts());
  }

  /** Adds an item that matches the search. Keys must be unique and not empty. */
  add(key: string, item: Item, status = ''): void {
    if (status !== '') this.#statuses[status] = (this.#statuses[status] ?? 0) + 1;
    if (this.#status !== '' && status !== this.#status) return;
    this.#total += 1;
    if (key <= this.#after) this.#offset += 1;
    else this.#insert(key, item);
  }

  toPage<Row>(toRow: (item: Item) => Row): RowPage<Row> {
    const hasMore = this.#offset + this.#first.length < this.#total;
    return {
      rows: this.#first.map(({ item }) => toRow(item)),
      total: this.#total,
      offset: this.#offset,
      next: hasMore ? (this.#first.at(-1)?.key ?? null) : null,
      statuses: this.#statuses,
    };
  }

  #insert(key: string, item: Item): void {
    const last = this.#first[limits.webReportRows - 1];
    if (last !== undefined && last.key < key) return;
    const index = this.#first.findLastIndex((other) => other.key < key) + 1;
    this.#first.splice(index, 0, { key, item });
    if (this.#first.length > limits.webReportRows) this.#first.pop();
  }
}
