/** @import { FilePreview, SearchPage } from '../../route-types.ts' */
/** @import { VisibleLine } from '../model.js' */
import { getJson } from '../api.js';

/** A search pauses after this many further matches, bytes or requests, until the user continues it. */
const matchesPerRound = 200;
const bytesPerRound = 256 * 1024 * 1024;
const requestsPerRound = 1000;

/** One search of the values of the files that match a filter. Its results are not updated. */
export class ValueSearch {
  /** @type {Map<string, FilePreview>} */
  matchByPath = new Map();
  /** @type {'searching' | 'paused' | 'done'} */
  state = 'searching';
  searchedCount = 0;
  unreadableCount = 0;
  error = '';
  #query;
  #onChanged;
  #cancellation = new AbortController();

  /** @param {{ filter: string, text: string }} query @param {() => void} onChanged */
  constructor(query, onChanged) {
    this.#query = new URLSearchParams(query);
    this.#onChanged = onChanged;
    void this.#runRound();
  }

  cancel() {
    this.#cancellation.abort();
  }

  resume() {
    if (this.state === 'paused') void this.#runRound();
  }

  /** @returns {VisibleLine[]} */
  toLines() {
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

  async #runRound() {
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
      this.error = /** @type {Error} */ (error).message;
      this.#onChanged();
    }
  }

  async #searchNextPage() {
    /** @type {SearchPage} */
    const page = await getJson(`/$search?${this.#query}`, this.#cancellation.signal);
    for (const match of page.matches) this.matchByPath.set(match.path, match);
    this.searchedCount += page.searchedCount;
    this.unreadableCount += page.unreadableCount;
    if (page.next !== null) this.#query.set('after', page.next);
    return page;
  }
}
