// The plan of one undo, with its bodies and what it shows about the arguments.
import { limits, toExpiryOrZero } from '../../base/index.ts';
import type { FileContent } from '../../client/index.ts';
import {
  type Fingerprint,
  type PastVersion,
  type PlannedFile,
  type PlanOptions,
  type SkipReason,
  UndoPlan,
  type Version,
} from '../../core/undo/index.ts';
import { OperationError } from '../errors.ts';
import type { FileChangeStep } from '../files/change-step.ts';
import { QueueMoves } from './queue-moves.ts';
import type { SelectedArgument, Selection } from './selection.ts';

/** Holds the values of a plan, which may not fit in memory. */
export type PlanBodies = {
  readonly add: (body: Uint8Array) => Promise<StoredBody>;
  readonly read: (body: StoredBody) => Promise<Uint8Array>;
  readonly fingerprint: (body: Uint8Array) => Fingerprint;
  readonly close: () => Promise<void>;
};

export type PastFile = Version<StoredBody>;
export type PlannedChange = PlannedFile<StoredBody>;

/** @throws OperationError if `count` files are too many to hold in memory. */
export function checkFileCount(count: number): void {
  if (count <= limits.undoFilesMax) return;
  throw new OperationError(
    `more than ${limits.undoFilesMax} files have changed; undo the subdirectories one at a time`,
  );
}

export const toPastVersion = ({
  created,
  lease,
}: Readonly<Record<'created' | 'lease', number>>): PastVersion => ({
  created,
  isLeased: lease !== 0,
  expiry: toExpiryOrZero(lease),
});

export class FilePlan extends UndoPlan<PlannedChange> {
  readonly bodies: PlanBodies;
  /** The files that were created after the target, and deleted again. */
  createdAndDeletedCount = 0;
  /** Identifies the changes that an id or a range selects. */
  readonly undoneSenders = new Set<string>();
  /** The revision up to which the plan's history omits counters and files with a lease, or 0. */
  gapsEndRevision = 0;
  /** The arguments that select none of the added files. */
  readonly unchangedArguments: Set<SelectedArgument>;
  /** The prefixes of the etcd twins that differ from the backup. */
  readonly changedEtcdTwins = new Set<string>();
  readonly queueMoves = new QueueMoves();

  constructor(bodies: PlanBodies, selection: Selection, options: Omit<PlanOptions, 'isProtected'>) {
    super({ ...options, isProtected: selection.isProtected });
    this.bodies = bodies;
    this.unchangedArguments = new Set(selection.arguments);
  }

  async storeVersion(
    { created, expiry, isLeased }: PastVersion,
    body: Uint8Array,
  ): Promise<PastFile> {
    return {
      created,
      isLeased,
      expiry,
      fingerprint: this.bodies.fingerprint(body),
      body: await this.bodies.add(body),
    };
  }

  async storeCurrent(file: FileContent | null): Promise<PlannedChange['current']> {
    if (file === null) return null;
    const { body, created, lease, revision } = file;
    return { ...(await this.storeVersion(toPastVersion({ created, lease }), body)), revision };
  }

  override add(file: PlannedChange, isChangedLater: boolean): void {
    this.#recordPath(file.path);
    const isSame = file.past?.fingerprint === file.current?.fingerprint;
    if (!this.queueMoves.has(file.path)) super.add(file, isChangedLater);
    else if (isSame) this.unchangedCount += 1;
    else super.skip(file, 'movedQueue');
  }

  override skip(file: PlannedChange, reason: SkipReason): void {
    this.#recordPath(file.path);
    super.skip(file, reason);
  }

  addCreatedAndDeleted(path: string): void {
    if (this.options.isProtected(path)) return;
    if (this.options.isOnlyDeleted) this.skip({ path, past: null, current: null }, 'createdLater');
    else this.createdAndDeletedCount += 1;
  }

  async *readSteps(steps = this.listSteps()): AsyncGenerator<FileChangeStep> {
    for (const { dependsOn, file } of steps) {
      const { current, past, path } = file;
      const revision = current?.revision ?? 0;
      if (past === null) yield { remove: { path, revision }, dependsOn };
      else {
        const body = await this.bodies.read(past.body);
        const lease = past.expiry ?? 0;
        yield { write: { path, revision, body, lease, mustExist: current !== null }, dependsOn };
      }
    }
  }

  #recordPath(path: string): void {
    checkFileCount(this.changes.length + this.skipped.length);
    for (const argument of this.unchangedArguments) {
      if (argument.selectors.some(({ matches }) => matches(path)))
        this.unchangedArguments.delete(argument);
    }
  }
}

export type StoredBody = { readonly position: number; readonly length: number };
