// Follows a file that an undo concerns, from the first write that it undoes to the present.
//
// A later write protects its file until it is undone itself. Each write therefore adds a version on top
// of the one that it replaced, except that of an undo, which returns to an earlier version. The file is
// as the change left it whenever the change's own version is on top.
import {
  type ChangeReference,
  type ChangeTag,
  expiryAuthorName,
  limits,
  type WriteSource,
} from '../../base/index.ts';
import type { Fingerprint } from './fingerprint.ts';
import { isSameTarget, readIntent } from './intent.ts';
import type { WriteRecord } from './record.ts';

/** `null` if there is no file, and `undefined` if the history omits the value. */
type Value = Fingerprint | null | undefined;

/** `below` is `null` for the change's own version. */
type StackedVersion = { readonly value: Value; readonly below: StackedVersion | null };

/** A later write, and the version that it replaced. */
type LaterWrite = {
  readonly tag: ChangeTag | undefined;
  readonly revision: number;
  readonly replaced: StackedVersion;
};

/** A transaction of `doozer txn` can count, like a program. */
function isByHand(source: WriteSource | undefined): boolean {
  const { action, client } = readIntent(source);
  return client !== 'program' && action !== 'txn';
}

export class ChangedFile {
  readonly path: string;
  /** The first write to undo. */
  readonly firstRevision: number;
  /** The revision of the version that it replaced, or 0 if there is none or it is unknown. */
  readonly pastRevision: number;
  /** Set if the change is itself an undo. */
  readonly #ownTarget: ChangeReference | null;
  #latestRevision: number;
  /** Lacks the latest write, whose value only the next write or the present reveals. */
  #top: StackedVersion | null = null;
  #isLatestOwn = true;
  #isLatestLeased: boolean;
  /** Set if the latest write belongs to an undo. */
  #latestTarget: ChangeReference | null = null;
  #laterWrites: LaterWrite[] | null = null;
  #isWrittenByHand: boolean;

  constructor({ isLeased, kind, path, previous, revision, source }: WriteRecord) {
    this.#ownTarget = readIntent(source).target;
    this.#isWrittenByHand = isByHand(source);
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
    return (this.#laterWrites?.length ?? 0) <= limits.undoLaterWritesMax;
  }

  /** Takes a later write, and the value that it replaced. `isUndone` is true for one of the change. */
  follow(record: WriteRecord, isUndone: boolean, replaced: Fingerprint | null): void {
    const { by, kind, previous, source } = record;
    if (this.needsValues) {
      const revision = previous === null ? 0 : previous.revision || this.#latestRevision;
      this.#top = this.#findTop(revision, replaced);
      // The end of a lease or TTL that the change attached is still an effect of that change.
      const isByCluster = by === null || by.name === expiryAuthorName;
      const isExpiry = kind === 'delete' && previous?.isLeased === true && isByCluster;
      // Two printed commands can switch a change off and on repeatedly.
      this.#latestTarget = readIntent(source).target;
      const isRepetition = isSameTarget(this.#ownTarget, this.#latestTarget);
      this.#isLatestOwn = isRepetition || ((isUndone || isExpiry) && this.#top.below === null);
      if (!this.#isLatestOwn) {
        this.#laterWrites ??= [];
        this.#laterWrites.push({
          tag: source?.tag,
          revision: record.revision,
          replaced: this.#top,
        });
      }
    }
    this.skip(record);
  }

  /** Takes a later write whose effect does not matter. */
  skip({ isLeased, kind, previous, revision, source }: WriteRecord): void {
    // A history with gaps omits the writes of a counter.
    const isAdjacent = (previous?.revision ?? 0) === this.#latestRevision;
    this.#isWrittenByHand &&= isAdjacent && isByHand(source);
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

  /** Returns true if only commands and the web view made the writes to undo, given the file's revision now. */
  isWrittenByHand(revision: number): boolean {
    return this.#isWrittenByHand && revision === this.#latestRevision;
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
    if (value === undefined || this.#latestTarget === null) return null;
    let version = this.#findReplacedBy(this.#latestTarget);
    while (version && version.value !== value) version = version.below;
    return version ?? null;
  }

  /** Returns the version from which an undo of `target` searches downwards for its value. */
  #findReplacedBy(target: ChangeReference): StackedVersion | null | undefined {
    // The last write is the undo's own.
    const writes = this.#laterWrites?.slice(0, -1) ?? [];
    switch (target.kind) {
      case 'id':
        return writes.find(({ tag }) => tag === target.id)?.replaced;
      case 'range':
        return writes.findLast(
          ({ revision }) => revision >= target.first && revision <= target.last,
        )?.replaced;
    }
  }
}
