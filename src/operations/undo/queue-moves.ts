// Finds the files that a move took from one queue to another. An undo leaves them where they are: workers may
// finish a job at any time, even after the plan is made, and its old version would run again. Only another
// move, which takes each file in one transaction, returns the jobs that are left.
import type { Client } from '../../client/index.ts';
import { joinPath, locateQueueFile, type Path, toQueuePath } from '../../core/paths/index.ts';
import {
  isByMove,
  type PlannedFile,
  type UndoPlan,
  type WriteRecord,
} from '../../core/undo/index.ts';
import { ignoreErrors } from '../errors.ts';

const toFilesDirectory = (queue: string): string => joinPath(queue as Path, '.queue');

export class QueueMoves {
  /** The queues that were moved as a whole to a new path. */
  readonly sourceByTarget = new Map<string, string>();
  readonly #paths = new Set<string>();
  #latest: WriteRecord | null = null;

  /** If a whole queue has moved, this includes the jobs that were added later. */
  has(path: string): boolean {
    if (this.#paths.size === 0) return false;
    const queue = locateQueueFile(path)?.queue;
    return (
      this.#paths.has(path) ||
      (queue !== undefined && this.#paths.has(toQueuePath(queue, 'marker')))
    );
  }

  /** Takes the writes to undo, oldest first. If only one end of a move is selected, the other may be a queue. */
  follow(record: WriteRecord): void {
    if (!isByMove(record.source)) return;
    const write = this.#latest;
    this.#latest = record;
    const source = locateQueueFile(record.path);
    const wasMovedBefore = this.#paths.has(record.path);
    if (source !== null) this.#paths.add(record.path);
    if (
      record.kind !== 'delete' ||
      write?.kind !== 'set' ||
      write.source?.tag !== record.source?.tag
    )
      return;
    const target = locateQueueFile(write.path);
    const isPair = write.revision === record.revision - 1;
    // If the source stays protected, the target may have the only copy.
    if (wasMovedBefore || (source !== null && !isPair)) this.#paths.add(write.path);
    else if (isPair && (source === null || target === null)) {
      this.#paths.delete(record.path);
      this.#paths.delete(write.path);
    }
    if (isPair && source?.part === 'marker' && target !== null && write.previous === null) {
      const origin = this.sourceByTarget.get(source.queue) ?? source.queue;
      this.sourceByTarget.delete(source.queue);
      if (origin !== target.queue) this.sourceByTarget.set(target.queue, origin);
    }
  }

  /** Omits the queues that have left their new path again. */
  async dropOutdated(client: Client): Promise<void> {
    for (const target of this.sourceByTarget.keys()) {
      const entry = await client
        .stat(toFilesDirectory(target))
        .catch(ignoreErrors('ERR_ACCESS_DENIED', 'ERR_NOT_DIRECTORY'));
      if (entry?.kind !== 'directory') this.sourceByTarget.delete(target);
    }
  }
}

/** Returns the remedies for the skipped files of queues, without a capital letter or a full stop. */
export function adviseOnMovedQueues(
  plan: UndoPlan<PlannedFile<unknown>> & { readonly queueMoves: QueueMoves },
  formatCommand: (words: readonly string[]) => string,
): string[] {
  const rule = 'an undo does not move jobs back, because finished ones would run again';
  const remedies = Array.from(plan.queueMoves.sourceByTarget, ([target, source]) => {
    const command = formatCommand(['mv', '-T', toFilesDirectory(target), toFilesDirectory(source)]);
    return `${rule}; to return the queue with its present jobs, stop the workers of ${target}, and run: ${command}`;
  });
  if (remedies.length > 0 || plan.listSkipped('movedQueue').length === 0) return remedies;
  return [`${rule}; if any are still at another path, stop the workers there, and use "doozer mv"`];
}
