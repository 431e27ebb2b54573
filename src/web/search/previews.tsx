import type { Excerpt } from '../../core/secrets/index.ts';
import type { FilePreview, PreviewPage } from '../../server/api/web/page-types/index.ts';
import { getJson } from '../api.ts';

/** The pause after the visible rows have loaded, and after a failure. */
const pauseMs = 200;
const retryMs = 3000;
/** Proxies often reject a request line of more than 8 KiB. */
const queryLengthMax = 3000;
const cachedMax = 5000;

/** The starts of values. Only those of rendered rows are requested, because values may be on disk. */
export class Previews {
  #cacheByPath: Map<string, { revision: number; preview: FilePreview | undefined }> = new Map();
  #wantedRevisionByPath = new Map<string, number>();
  #isLoading = false;
  #isMasked = true;
  /** Must render the rows again. */
  readonly #onLoaded: () => void;

  constructor(onLoaded: () => void) {
    this.#onLoaded = onLoaded;
  }

  clear(): void {
    this.#cacheByPath = new Map();
  }

  setMasked(isMasked: boolean): void {
    this.#isMasked = isMasked;
    this.clear();
  }

  /** Returns the latest known preview, and requests another if it is outdated. */
  get(path: string, revision: number) {
    const cached = this.#cacheByPath.get(path);
    if (!this.#isLoading && (cached?.revision ?? -1) < revision) {
      if (this.#wantedRevisionByPath.size === 0) queueMicrotask(() => void this.#loadWanted());
      this.#wantedRevisionByPath.set(path, revision);
    }
    return cached?.preview;
  }

  async #loadWanted(): Promise<void> {
    const wanted = [...this.#wantedRevisionByPath];
    this.#wantedRevisionByPath.clear();
    this.#isLoading = true;
    if (this.#cacheByPath.size > cachedMax) this.clear();
    try {
      while (wanted.length > 0) wanted.splice(0, await this.#loadFirst(wanted));
    } catch {
      // Until a retry succeeds, an old value must not appear next to a new revision.
      for (const [path] of wanted) this.#cacheByPath.delete(path);
    }
    await new Promise((resolve) => setTimeout(resolve, wanted.length > 0 ? retryMs : pauseMs));
    this.#isLoading = false;
    this.#onLoaded();
  }

  /** Returns the number of files that one request has covered. */
  async #loadFirst(wanted: [string, number][]): Promise<number> {
    const cache = this.#cacheByPath;
    let query = this.#isMasked ? '' : '&reveal';
    for (const [path] of wanted)
      if (query.length < queryLengthMax) query += `&path=${path.replaceAll('+', '%2B')}`;
    const { previews, answeredCount } = await getJson<PreviewPage>(`/$previews?${query.slice(1)}`);
    for (const [path, revision] of wanted.slice(0, answeredCount)) {
      const preview = previews.find((each) => each.path === path);
      cache.set(path, { revision: preview?.revision ?? revision, preview });
    }
    this.#onLoaded();
    return answeredCount;
  }
}

export function renderExcerpt(excerpt: Excerpt) {
  if ('description' in excerpt) return <i>{excerpt.description}</i>;
  return 'text' in excerpt ? (
    excerpt.text
  ) : (
    <>
      {excerpt.before}
      <mark>{excerpt.match}</mark>
      {excerpt.after}
    </>
  );
}
