// Keeps a file that expires during an operation from failing it.
import { ClusterError, isExpiry } from '../../base/index.ts';
import type { Client } from '../../client/index.ts';
import type { FileChangeStep } from './change-step.ts';

/** Returns the expiry that a write was refused for, or 0. The text of a refusal never changes. */
export function readPassedExpiry(error: unknown): number {
  if (!(error instanceof ClusterError) || error.code !== 'ERR_NO_LEASE') return 0;
  return Number(/The expiry (\d+) has passed/.exec(error.message)?.[1] ?? 0);
}

/** Returns what is left of a step without its write: the deletion of its source, or of the version that it reverts. */
function withoutWrite({ remove, write }: FileChangeStep): FileChangeStep[] {
  const file = write?.mustExist ? write : remove;
  return file === undefined ? [] : [{ remove: { path: file.path, revision: file.revision } }];
}

/** Applies the batches of one operation without the writes of files that have expired. */
export class ExpiringSteps {
  readonly #client: Client;
  readonly #applyBatch: (steps: readonly FileChangeStep[]) => Promise<void>;
  /** One refusal shows that all earlier expiries have passed too. */
  #passedExpiry = 0;

  constructor(client: Client, applyBatch: (steps: readonly FileChangeStep[]) => Promise<void>) {
    this.#client = client;
    this.#applyBatch = applyBatch;
  }

  /** Returns the paths that were neither written nor deleted. The rest of the batch stays atomic. */
  async apply(steps: readonly FileChangeStep[]): Promise<string[]> {
    const vanished = new Set<FileChangeStep>();
    const isOver = (step: FileChangeStep): boolean => {
      const lease = step.write?.lease ?? 0;
      return vanished.has(step) || (isExpiry(lease) && lease <= this.#passedExpiry);
    };
    for (;;) {
      const over = new Set(steps.filter(isOver));
      const left = steps.flatMap((step) => (over.has(step) ? withoutWrite(step) : step));
      try {
        if (left.length > 0) await this.#applyBatch(left);
        return [...over].flatMap(({ write }) => (write && !write.mustExist ? write.path : []));
      } catch (error) {
        this.#passedExpiry = Math.max(this.#passedExpiry, readPassedExpiry(error));
        if (error instanceof ClusterError && error.code === 'ERR_REV_MISMATCH')
          for (const step of left) if (await this.#hasLostSource(step)) vanished.add(step);
        if (steps.filter(isOver).length === over.size) throw error;
      }
    }
  }

  async #hasLostSource({ remove, write }: FileChangeStep): Promise<boolean> {
    if (remove === undefined || !isExpiry(write?.lease ?? 0)) return false;
    return (await this.#client.stat(remove.path)) === null;
  }
}
