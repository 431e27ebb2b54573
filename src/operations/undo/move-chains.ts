// Finds the files that a change moved, and that a later move took further. Their old paths must not return, or each
// would exist twice.
import { isByMove, type WriteRecord } from '../../core/undo/index.ts';

export class MoveChains {
  readonly #targetBySource = new Map<string, string>();
  readonly #movedAgain = new Set<string>();
  #latest: WriteRecord | null = null;

  /** Takes the first write of the change to each file, and all later writes to those files, oldest first. */
  follow(record: WriteRecord, isFirst: boolean): void {
    const write = this.#latest;
    this.#latest = record;
    if (record.kind !== 'delete' || !isByMove(record.source)) return;
    if (!isFirst) this.#movedAgain.add(record.path);
    else if (write?.kind === 'set' && write.revision === record.revision - 1)
      this.#targetBySource.set(record.path, write.path);
  }

  /** Call for a file whose later writes have all been undone. A target precedes its source in the change. */
  forget(target: string): void {
    this.#movedAgain.delete(target);
  }

  hasMovedAgain(source: string): boolean {
    return this.#movedAgain.has(this.#targetBySource.get(source) ?? '');
  }
}
