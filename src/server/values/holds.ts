import { ShortLivedSet } from '../../base/index.ts';

type HeldFile = { readonly number: number; readonly oldestRevision: number };

type Hold = {
  readonly id: number;
  /** The numbers of the files that the reader needs, or `null` if it does not know them. */
  readonly fileNumbers: ReadonlySet<number> | null;
  /** The reader needs no value that was written after this revision. */
  revision: number;
};

/** The readers for which deleted value files stay open. */
export class ValueHolds {
  readonly #holds = new ShortLivedSet<Hold>();
  lastId = 0;

  /** Holds the given files, or else all values that exist now, until the result is called. */
  add(fileNumbers: ReadonlySet<number> | null = null): () => void {
    const hold = { id: ++this.lastId, fileNumbers, revision: Infinity };
    this.#holds.add(hold);
    return () => void this.#holds.delete(hold);
  }

  /** Records that the current readers started at or before `revision`. */
  limitTo(revision: number): void {
    for (const hold of this.#holds) if (hold.revision === Infinity) hold.revision = revision;
  }

  /** Returns true if a reader names `file`, or has an id up to `lastId` and may need it. */
  includes(file: HeldFile, lastId: number): boolean {
    for (const { id, fileNumbers, revision } of this.#holds) {
      if (fileNumbers?.has(file.number) ?? (id <= lastId && file.oldestRevision <= revision))
        return true;
    }
    return false;
  }
}
