import { limits } from '../../base/index.ts';
import type { ReportQuery, RowPage } from '../reports/types.ts';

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
  readonly searchWords: readonly string[];
  readonly #statusFilter: string;
  readonly #afterKey: string;
  readonly #pageItems: { readonly key: string; readonly item: Item }[] = [];
  readonly #countByStatus: Record<string, number> = {};
  #matchCount = 0;
  #matchCountBeforePage = 0;

  constructor({
    search = '',
    status: statusFilter = '',
    after: afterKey = '',
  }: Partial<ReportQuery> = {}) {
    this.searchWords = toSearchWords(search);
    this.#statusFilter = statusFilter;
    this.#afterKey = afterKey;
  }

  /** Returns true if the texts together contain every word of the search. */
  matchesSearch(texts: () => readonly string[]): boolean {
    return this.searchWords.length === 0 || containsWords(this.searchWords, texts());
  }

  /** Adds an item that matches the search. Keys must be unique and not empty. */
  add(key: string, item: Item, status = ''): void {
    if (status !== '') this.#countByStatus[status] = (this.#countByStatus[status] ?? 0) + 1;
    if (this.#statusFilter !== '' && status !== this.#statusFilter) return;
    this.#matchCount += 1;
    if (key <= this.#afterKey) this.#matchCountBeforePage += 1;
    else this.#insert(key, item);
  }

  toPage<Row>(toRow: (item: Item) => Row): RowPage<Row> {
    const hasMore = this.#matchCountBeforePage + this.#pageItems.length < this.#matchCount;
    return {
      rows: this.#pageItems.map(({ item }) => toRow(item)),
      total: this.#matchCount,
      offset: this.#matchCountBeforePage,
      next: hasMore ? (this.#pageItems.at(-1)?.key ?? null) : null,
      statuses: this.#countByStatus,
    };
  }

  #insert(key: string, item: Item): void {
    const last = this.#pageItems[limits.webReportRows - 1];
    if (last !== undefined && last.key < key) return;
    const index = this.#pageItems.findLastIndex((other) => other.key < key) + 1;
    this.#pageItems.splice(index, 0, { key, item });
    if (this.#pageItems.length > limits.webReportRows) this.#pageItems.pop();
  }
}

/** Shortens text that a client supplied, to bound the size of a row. */
export const truncateText = (text: string): string =>
  text.length > limits.webReportTextMax ? `${text.slice(0, limits.webReportTextMax)}…` : text;
