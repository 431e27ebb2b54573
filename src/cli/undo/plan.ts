// What one run of `doozer undo` is going to write, and what it skips.
import { limits } from '../../base/index.ts';
import type { FileContent } from '../../client/index.ts';
import { decideUndo, orderUndo, type PastVersion } from '../../core/undo/index.ts';
import type { FileChangeStep } from '../files/steps.ts';
import { CliError } from '../output/cli-error.ts';
import type { BodyStore, StoredBody } from './body-store.ts';
import { type DeletedFile, findMoves } from './moves.ts';
import type { SelectedArgument, Selection } from './selection.ts';

export type PastFile = PastVersion & { readonly body: StoredBody };

export type SkipReason = 'leased' | 'changedLater' | 'createdLater' | 'supervisor';

/** `past` and `current` are `null` where the file does not exist. */
export type PlannedChange = {
  readonly path: string;
  readonly past: PastFile | null;
  readonly current: {
    readonly created: number;
    readonly revision: number;
    readonly body: StoredBody;
  } | null;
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
  readonly skippedPaths: Readonly<Record<SkipReason, string[]>> = {
    leased: [],
    changedLater: [],
    createdLater: [],
    supervisor: [],
  };
  /** The files that have changed, but are in their earlier state again. */
  unchangedCount = 0;
  /** The permanent files that cannot return, because a file with a lease has their path. */
  blockedByLeaseCount = 0;
  /** The files that were created after the target, and deleted again. */
  createdAndDeletedCount = 0;
  /** The overwritten and new files that --deleted leaves alone. */
  notDeletedCount = 0;
  /** The arguments that select none of the added files. */
  readonly unchangedArguments: Set<SelectedArgument>;
  /** The prefixes of the etcd twins that differ from the backup. */
  readonly changedEtcdTwins = new Set<string>();
  readonly #deletedFiles: DeletedFile[] = [];
  #moves: Promise<ReadonlyMap<PlannedChange, string>> | null = null;
  readonly #selection: Selection;
  readonly #isOnlyDeleted: boolean;

  constructor(bodies: BodyStore, selection: Selection, isOnlyDeleted: boolean) {
    this.bodies = bodies;
    this.unchangedArguments = new Set(selection.arguments);
    this.#selection = selection;
    this.#isOnlyDeleted = isOnlyDeleted;
  }

  get skippedCount(): number {
    return Object.values(this.skippedPaths).reduce((sum, { length }) => sum + length, 0);
  }

  /** Compares the two versions of a file. `isChangedLater` protects the current one. */
  async add(
    path: string,
    past: PastFile | null,
    current: FileContent | null,
    isChangedLater = false,
  ): Promise<void> {
    for (const argument of this.unchangedArguments) {
      if (argument.selectors.some(({ matches }) => matches(path)))
        this.unchangedArguments.delete(argument);
    }
    if (this.#isOnlyDeleted && (past === null || past.created === current?.created)) {
      if (current !== null && !current.lease) this.notDeletedCount += 1;
      return;
    }
    const decision = decideUndo(
      past,
      current && { created: current.created, isLeased: Boolean(current.lease) },
      {
        hasSameBody: await this.#hasSameBody(past, current),
        isChangedLater: isChangedLater || (this.#isOnlyDeleted && current !== null),
      },
    );
    if (decision !== 'same' && past?.isLeased === false && past.created !== current?.created)
      this.#deletedFiles.push({ path, body: past.body });
    if (decision === 'same') this.unchangedCount += 1;
    else if (decision !== 'write') this.skippedPaths[decision].push(path);
    else if (this.#selection.isProtected(path)) this.skippedPaths.supervisor.push(path);
    else {
      const stored = current && {
        created: current.created,
        revision: current.revision,
        body: await this.bodies.add(current.body),
      };
      this.changes.push({ path, past, current: stored });
    }
    if (decision === 'leased' && past?.isLeased === false) this.blockedByLeaseCount += 1;
    checkFileCount(this.changes.length + this.skippedCount);
  }

  addCreatedAndDeleted(path: string): void {
    if (this.#selection.isProtected(path)) return;
    if (this.#isOnlyDeleted) this.skippedPaths.createdLater.push(path);
    else this.createdAndDeletedCount += 1;
  }

  /** Returns the path from which each changed file was probably moved. The plan must be complete. */
  findMoves(): Promise<ReadonlyMap<PlannedChange, string>> {
    this.#moves ??= findMoves(this.bodies, this.#deletedFiles, this.changes);
    return this.#moves;
  }

  async *listSteps(): AsyncGenerator<FileChangeStep> {
    const moves = await this.findMoves();
    // A file that a move overwrote has the only copy of the value until the source has returned.
    const isLate = (change: PlannedChange): number =>
      Number(change.past !== null && moves.has(change));
    for (const change of orderUndo(this.changes).sort((a, b) => isLate(a) - isLate(b))) {
      const { current, past, path } = change;
      const [revision, dependsOn] = [current?.revision ?? 0, moves.get(change)];
      if (past === null) yield { remove: { path, revision }, dependsOn };
      else {
        const body = await this.bodies.read(past.body);
        yield { write: { path, revision, body, mustExist: current !== null }, dependsOn };
      }
    }
  }

  async #hasSameBody(past: PastFile | null, current: FileContent | null): Promise<boolean> {
    if (past === null || past.body.length !== current?.body.length) return false;
    return Buffer.compare(await this.bodies.read(past.body), current.body) === 0;
  }
}
