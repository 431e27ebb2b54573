// Follows a file that an undo concerns, from the first write that it undoes to the present.
//
// A later write protects its file until it is undone itself. Each write therefore adds a version on top
// of the one that it replaced, except that of an undo, which returns to an earlier version. The file is
// as the change left it whenever the change's own version is on top.
import { type ChangeTag, getUndoneHash, hashChangeTag, isUndo, limits } from '../../base/index.ts';
import type { Fingerprint } from './fingerprint.ts';
import type { WriteRecord } from './record.ts';

/** `null` if there is no file, and `undefined` if the history omits the value. */
type Value = Fingerprint | null | undefined;

/** `below` is `null` for the change's own version. */
type StackedVersion = { readonly value: Value; readonly below: StackedVersion | null };

export class ChangedFile {
  readonly path: string;
  /** The first write to undo. */
  readonly firstRevision: number;
  /** The revision of the version that it replaced, or 0 if there is none or it is unknown. */
  readonly pastRevision: number;
  /** Set if the change is itself an undo. */
  readonly #undoneHash: string | null;
  #latestRevision: number;
  /** Lacks the latest write, whose value only the next write or the present reveals. */
  #top: StackedVersion | null = null;
  #isLatestOwn = true;
  #isLatestLeased: boolean;
  #latestTag: ChangeTag | undefined;
  #laterCount = 0;
  /** The version that each later change replaced, by `hashChangeTag`. */
  #replacedByChange: Map<string, StackedVersion> | null = null;

  constructor({ isLeased, kind, path, previous, revision, source }: WriteRecord) {
    this.#undoneHash = getUndoneHash(source?.tag);
    this.#isLatestLeased = isLeased;
    this.path = path;
    this.firstRevision = revision;
    this.pastRevision = previous?.revision ?? 0;
    this.#latestRevision = kind === 'delete' ? 0 : revision;
  }

  /** The file's revision after the last record, or 0 if it was deleted. */
  get latestRevision(): number {
    return this.#latestRevision;
  }

  /** False once the file counts as changed again, whatever follows. */
  get needsValues(): boolean {
    return this.#laterCount <= limits.undoLaterWritesMax;
  }

  /** Takes a later write, and the value that it replaced. `isUndone` is true for one of the change. */
  follow(record: WriteRecord, isUndone: boolean, replaced: Fingerprint | null): void {
    const { by, kind, previous, source } = record;
    if (this.needsValues) {
      const revision = previous === null ? 0 : previous.revision || this.#latestRevision;
      this.#top = this.#findTop(revision, replaced);
      // The end of a lease that the change attached is still an effect of that change.
      const isExpiry = kind === 'delete' && previous?.isLeased === true && by === null;
      // Two printed commands can switch a change off and on repeatedly.
      const isRepetition =
        this.#undoneHash !== null && this.#undoneHash === getUndoneHash(source?.tag);
      this.#isLatestOwn = isRepetition || ((isUndone || isExpiry) && this.#top.below === null);
      this.#latestTag = source?.tag;
      if (!this.#isLatestOwn) this.#recordLaterWrite(this.#top);
    }
    this.skip(record);
  }

  /** Takes a later write whose effect does not matter. */
  skip({ isLeased, kind, revision }: WriteRecord): void {
    this.#isLatestLeased = isLeased;
    this.#latestRevision = kind === 'delete' ? 0 : revision;
  }

  /** Returns true if a later write is in force, given the file as it is now. */
  isChangedLater(
    current: { readonly revision: number; readonly fingerprint: Fingerprint } | null,
  ): boolean {
    if (!this.needsValues) return true;
    return this.#findTop(current?.revision ?? 0, current?.fingerprint ?? null).below !== null;
  }

  #recordLaterWrite(replaced: StackedVersion): void {
    const tag = this.#latestTag;
    this.#laterCount += 1;
    if (tag === undefined) return;
    this.#replacedByChange ??= new Map();
    // A connection's number stands for a series of guesses, of which the latest is undone first.
    if (typeof tag === 'number' || !this.#replacedByChange.has(hashChangeTag(tag)))
      this.#replacedByChange.set(hashChangeTag(tag), replaced);
  }

  /** Returns the version in force, given that the file had `value` at `revision`. */
  #findTop(revision: number, value: Value): StackedVersion {
    // A history with gaps omits the end of a lease.
    const isExpired = this.#isLatestOwn && this.#isLatestLeased && revision === 0;
    if (revision !== this.#latestRevision && !isExpired)
      return { value, below: this.#findTop(this.#latestRevision, undefined) };
    if (this.#isLatestOwn) return { value, below: null };
    return this.#findRestored(value) ?? { value, below: this.#top };
  }

  /** Returns the version that the latest write brought back, if it belongs to an undo. */
  #findRestored(value: Value): StackedVersion | null {
    if (value === undefined || !isUndo(this.#latestTag)) return null;
    const target = getUndoneHash(this.#latestTag);
    // An undo with --to names no change, so it returns to the nearest version with that value.
    let version = target === null ? this.#top?.below : this.#replacedByChange?.get(target);
    while (version && version.value !== value) version = version.below;
    return version ?? null;
  }
}
