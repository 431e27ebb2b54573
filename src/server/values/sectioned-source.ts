import { concatBytes, findFirst, must } from '../../base/index.ts';
import type { SnapshotSource } from '../../io/interfaces/index.ts';

/** A part of a snapshot that is built as a whole when a reader reaches it. */
export type LazySection = {
  readonly sizeBytes: number;
  readonly build: () => Promise<Uint8Array>;
};

/** Presents consecutive sections as one snapshot, with at most two of them in memory. */
export class SectionedSource implements SnapshotSource {
  readonly meta: SnapshotSource['meta'];
  readonly sizeBytes: number;
  readonly #source: SnapshotSource;
  readonly #sections: readonly LazySection[];
  readonly #starts: number[] = [];
  readonly #releaseValueHold: () => void;
  /** The section that was read last and the one after it, because callers read sequentially. */
  #currentAndNextSections = new Map<number, Promise<Uint8Array>>();

  /** @param source  the stored snapshot, which `close` closes. */
  constructor(source: SnapshotSource, sections: readonly LazySection[], release: () => void) {
    this.meta = source.meta;
    this.sizeBytes = 0;
    for (const { sizeBytes } of sections) {
      this.#starts.push(this.sizeBytes);
      this.sizeBytes += sizeBytes;
    }
    this.#source = source;
    this.#sections = sections;
    this.#releaseValueHold = release;
  }

  readonly read = async (position: number, length: number): Promise<Uint8Array> => {
    const end = Math.min(position + length, this.sizeBytes);
    const parts: Uint8Array[] = [];
    for (let at = position, nth = this.#findSection(at); at < end; nth++) {
      const from = must(this.#starts[nth], 'the sections must cover the snapshot');
      const part = (await this.#getSection(nth)).subarray(at - from, end - from);
      parts.push(part);
      at += part.length;
    }
    return parts.length === 1 ? (parts[0] as Uint8Array) : concatBytes(parts);
  };

  readonly close = async (): Promise<void> => {
    await Promise.allSettled(this.#currentAndNextSections.values());
    this.#releaseValueHold();
    await this.#source.close();
  };

  #findSection(position: number): number {
    return findFirst(1, this.#starts.length, (i) => (this.#starts[i] as number) > position) - 1;
  }

  async #getSection(nth: number): Promise<Uint8Array> {
    if (!this.#currentAndNextSections.has(nth))
      await Promise.allSettled(this.#currentAndNextSections.values());
    const current =
      this.#currentAndNextSections.get(nth) ??
      must(this.#sections[nth], 'the section must exist').build();
    const nextSection = this.#sections[nth + 1];
    let next = this.#currentAndNextSections.get(nth + 1);
    if (next === undefined && nextSection !== undefined) {
      next = current.then(nextSection.build);
      next.catch(() => {});
    }
    this.#currentAndNextSections = new Map([[nth, current]]);
    if (next !== undefined) this.#currentAndNextSections.set(nth + 1, next);
    return current;
  }
}
