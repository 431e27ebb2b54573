import type { PastVersion, WriteRecord } from './record.ts';

export type ChangedFile = {
  readonly path: string;
  /** The first write to undo. It replaced `past`. */
  readonly firstRevision: number;
  readonly past: PastVersion | null;
  /** The file's revision after the last record, or 0 if it was deleted. */
  latestRevision: number;
  /** True if a write that is not undone follows one that is. */
  isChangedLater: boolean;
};

/** Follows the files that an undo concerns, from the first write that it undoes to the present. */
export class ChangedFiles {
  readonly byPath = new Map<string, ChangedFile>();

  /** Takes the selected records, oldest first. Returns the file if `record` is its first to undo. */
  add(record: WriteRecord, isUndone: boolean): ChangedFile | null {
    const { kind, path, previous, revision } = record;
    const latestRevision = kind === 'delete' ? 0 : revision;
    const known = this.byPath.get(path);
    if (known !== undefined) {
      // The end of a lease that the change attached is still an effect of that change.
      const isExpiry = kind === 'delete' && previous?.isLeased === true && record.by === null;
      known.latestRevision = latestRevision;
      known.isChangedLater ||= !isUndone && !isExpiry;
      return null;
    }
    if (!isUndone) return null;
    const past = previous && { created: previous.created, isLeased: previous.isLeased };
    const file = { path, firstRevision: revision, past, latestRevision, isChangedLater: false };
    this.byPath.set(path, file);
    return file;
  }
}
