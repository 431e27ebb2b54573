// Decides which writes belong to the change that a user has named.
import { type ChangeReference, getRevisionBeforeChange } from '../../base/index.ts';
import { type Change, ChangeGrouper, isInChange, type Span, toAuthorKey } from './grouper.ts';
import type { WriteRecord } from './record.ts';

/** Returns a revision that precedes all writes of the change. */
export const getRevisionBefore = (reference: ChangeReference): number =>
  reference.kind === 'id' ? getRevisionBeforeChange(reference.id) : reference.first - 1;

/**
 * A range that is exactly one change of the list selects that change, and one that is exactly its
 * deletions selects those. Any other range selects the writes in it that have the author and the kind
 * of the first.
 */
export class ChangeMatcher {
  readonly #reference: ChangeReference;
  readonly #changes: Change[] = [];
  readonly #grouper = new ChangeGrouper((change) => this.#changes.push(change));
  #first: WriteRecord | null = null;
  #matches: ((record: WriteRecord) => boolean) | null = null;

  constructor(reference: ChangeReference) {
    this.#reference = reference;
  }

  /** `preview` needs the records up to this revision. For an id, it needs none. */
  get lastPreviewRevision(): number {
    return this.#reference.kind === 'range' ? this.#reference.last : 0;
  }

  /** True if only a preview of earlier records can show that the range starts within a change. */
  get needsEarlierRecords(): boolean {
    return this.#first?.kind === 'delete' && (this.#findChange()?.writtenCount ?? 0) > 0;
  }

  /** Takes the records up to the end of a range, oldest first, before any call of `matches`. */
  preview(record: WriteRecord, isSelected: boolean): void {
    if (record.revision === getRevisionBefore(this.#reference) + 1) this.#first = record;
    if (isSelected && record.revision <= this.lastPreviewRevision) this.#grouper.add(record);
  }

  matches(record: WriteRecord): boolean {
    const reference = this.#reference;
    if (reference.kind === 'id') return record.source?.tag === reference.id;
    this.#matches ??= this.#createRangeTest();
    return record.revision <= reference.last && this.#matches(record);
  }

  #createRangeTest(): (record: WriteRecord) => boolean {
    const [change, first] = [this.#findChange(), this.#first];
    if (first === null) return () => false;
    if (change === undefined) return (record) => toAuthorKey(record) === toAuthorKey(first);
    return (record) =>
      isInChange(change, record) && (change.first === first || record.kind === 'delete');
  }

  /** Returns the change whose writes or deletions have exactly this range. */
  #findChange(): Change | undefined {
    this.#grouper.finish();
    const isRange = (span: Span | null): boolean =>
      span?.first === this.#first && span.last.revision === this.lastPreviewRevision;
    return this.#changes.find((change) => isRange(change) || isRange(change.deletions));
  }
}
