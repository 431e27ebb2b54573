// Decides what an undo does with each file, and in which order.
import { limits } from '../../base/index.ts';
import type { FileContent } from '../../client/index.ts';
import { findObstacles } from '../files/listing.ts';
import type { FileChangeStep } from '../files/steps.ts';
import { CliError } from '../output/cli-error.ts';
import type { BodyStore, StoredBody } from './body-store.ts';

export type PastFile = {
  readonly created: number;
  readonly isLeased: boolean;
  readonly body: StoredBody;
};

/** `past` and `current` are `null` where the file does not exist. */
export type PlannedChange = {
  readonly path: string;
  readonly past: PastFile | null;
  readonly current: { readonly revision: number; readonly body: StoredBody } | null;
};

export const describeAction = ({
  current,
  past,
}: PlannedChange): 'restore' | 'revert' | 'delete' =>
  past === null ? 'delete' : current === null ? 'restore' : 'revert';

/** @throws CliError if `count` files are too many to hold in memory. */
export function checkFileCount(count: number): void {
  if (count <= limits.undoFilesMax) return;
  throw new CliError(
    `Error: more than ${limits.undoFilesMax} files have changed; undo the subdirectories one at a time`,
  );
}

export class UndoPlan {
  readonly bodies: BodyStore;
  readonly changes: PlannedChange[] = [];
  readonly skippedPaths = { leased: [] as string[], changedLater: [] as string[] };
  readonly #isOnlyDeleted: boolean;

  constructor(bodies: BodyStore, isOnlyDeleted: boolean) {
    this.bodies = bodies;
    this.#isOnlyDeleted = isOnlyDeleted;
  }

  /** Compares the two versions of a file. `isChangedLater` protects the current one. */
  async add(
    path: string,
    past: PastFile | null,
    current: FileContent | null,
    isChangedLater = false,
  ): Promise<void> {
    if (this.#isOnlyDeleted && (past === null || past.created === current?.created)) return;
    if (await this.#isSame(past, current)) return;
    const { changedLater, leased } = this.skippedPaths;
    // Any file with a lease may be a lock, and a released lock's lease may still be alive.
    if (past?.isLeased || current?.lease) leased.push(path);
    else if (isChangedLater || (this.#isOnlyDeleted && current !== null)) changedLater.push(path);
    else {
      const stored = current && {
        revision: current.revision,
        body: await this.bodies.add(current.body),
      };
      this.changes.push({ path, past, current: stored });
    }
    checkFileCount(this.changes.length + leased.length + changedLater.length);
  }

  /**
   * Files return in the order of their creation, so that a watcher never sees one before an older one
   * that it refers to. Deletions come last, unless they make room for a write.
   */
  async *listSteps(): AsyncGenerator<FileChangeStep> {
    const writes = this.changes.filter(({ past }) => past !== null);
    writes.sort((a, b) => (a.past?.created ?? 0) - (b.past?.created ?? 0));
    const deletions = this.changes.filter(({ past }) => past === null);
    const toPaths = (changes: readonly PlannedChange[]) => new Set(changes.map(({ path }) => path));
    const obstacles =
      deletions.length === 0 ? new Set() : findObstacles(toPaths(deletions), toPaths(writes));
    const selectDeletions = (isObstacle: boolean) =>
      deletions.filter(({ path }) => obstacles.has(path) === isObstacle);
    for (const { current, past, path } of [
      ...selectDeletions(true),
      ...writes,
      ...selectDeletions(false),
    ]) {
      const revision = current?.revision ?? 0;
      if (past === null) yield { remove: { path, revision } };
      else
        yield {
          write: {
            path,
            revision,
            body: await this.bodies.read(past.body),
            mustExist: current !== null,
          },
        };
    }
  }

  async #isSame(past: PastFile | null, current: FileContent | null): Promise<boolean> {
    if (past === null || current === null) return past === current;
    if (past.body.length !== current.body.length || past.isLeased !== Boolean(current.lease))
      return false;
    return Buffer.compare(await this.bodies.read(past.body), current.body) === 0;
  }
}
