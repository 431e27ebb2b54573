import { errorMessage } from '../../base/index.ts';
import type { FilePreview, SearchPage } from '../../server/api/web/page-types/index.ts';
import { getJson } from '../api.ts';
import type { VisibleLine } from '../model.ts';

/** A search pauses after this many further matches, bytes or requests, until the user continues it. */
const matchesPerRound = 200;
const bytesPerRound = 256 * 1024 * 1024;
const requestsPerRound = 1000;

type ValueQuery = { readonly filter: string; readonly text: string; readonly isMasked: boolean };

/** One search of the values of the files that match a filter. Its results are not updated. */
export class ValueSearch {
  matchByPath = new Map<string, FilePreview>();
  state: 'searching' | 'paused' | 'done' = 'searching';
  searchedCount = 0;
  unreadableCount = 0;
  error = '';
  readonly #query: URLSearchParams;
  readonly #onChanged: () => void;
  #cancellation = new AbortController();

  constructor({ isMasked, ...query }: ValueQuery, onChanged: () => void) {
    this.#query = new URLSearchParams(query);
    if (!isMasked) this.#query.set('reveal', '');
    this.#onChanged = onChanged;
    void this.#runRound();
  }

  cancel(): void {
    this.#cancellation.abort();
  }

  resume(): void {
    if (this.state === 'paused') void this.#runRound();
  }

  toLines(): VisibleLine[] {
    const of = this.matchByPath.size;
    return [...this.matchByPath.values()].map(({ path, revision, bytes }, i) => {
      const line = {
        row: { name: path, revision, bytes, lease: 0 },
        litUntilMs: 0,
        goneAtMs: null,
      };
      return { kind: 'line', path, name: path, level: 1, line, place: i + 1, of };
    });
  }

  async #runRound(): Promise<void> {
    const matchesMax = this.matchByPath.size + matchesPerRound;
    this.state = 'searching';
    this.error = '';
    try {
      for (let bytes = 0, requests = 1; this.state === 'searching'; requests++) {
        const page = await this.#searchNextPage();
        bytes += page.searchedBytes;
        if (page.next === null) this.state = 'done';
        else if (
          this.matchByPath.size >= matchesMax ||
          bytes >= bytesPerRound ||
          requests >= requestsPerRound
        )
          this.state = 'paused';
        this.#onChanged();
      }
    } catch (error) {
      this.state = 'paused';
      this.error = errorMessage(error);
      this.#onChanged();
    }
  }

  async #searchNextPage() {
    const page = await getJson<SearchPage>(`/$search?${this.#query}`, this.#cancellation.signal);
    for (const match of page.matches) this.matchByPath.set(match.path, match);
    this.searchedCount += page.searchedCount;
    this.unreadableCount += page.unreadableCount;
    if (page.next !== null) this.#query.set('after', page.next);
    return page;
  }
}
