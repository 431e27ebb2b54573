// The plan of one run of `doozer undo`, with its bodies and what it shows about the arguments.
import { hash } from 'node:crypto';
import { limits } from '../../../base/index.ts';
import type { FileContent } from '../../../client/index.ts';
import {
  type Fingerprint,
  type PastVersion,
  type PlannedFile,
  type PlanOptions,
  type SkipReason,
  toFingerprint,
  UndoPlan,
  type Version,
} from '../../../core/undo/index.ts';
import { CliError } from '../../kit/output/cli-error.ts';
import type { FileChangeStep } from '../files/steps.ts';
import type { BodyStore, StoredBody } from './body-store.ts';
import type { SelectedArgument, Selection } from './selection.ts';

export type PastFile = Version<StoredBody>;
export type PlannedChange = PlannedFile<StoredBody>;

/** @throws CliError if `count` files are too many to hold in memory. */
export function checkFileCount(count: number): void {
  if (count <= limits.undoFilesMax) return;
  throw new CliError(
    `Error: more than ${limits.undoFilesMax} files have changed; undo the subdirectories one at a time`,
  );
}

export const fingerprintBody = (body: Uint8Array): Fingerprint =>
  toFingerprint(body, (long) => hash('sha256', long, 'binary'));

export class CommandPlan extends UndoPlan<PlannedChange> {
  readonly bodies: BodyStore;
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

  constructor(bodies: BodyStore, selection: Selection, options: Omit<PlanOptions, 'isProtected'>) {
    super({ ...options, isProtected: selection.isProtected });
    this.bodies = bodies;
    this.unchangedArguments = new Set(selection.arguments);
  }

  async storeVersion({ created, isLeased }: PastVersion, body: Uint8Array): Promise<PastFile> {
    return {
      created,
      isLeased,
      fingerprint: fingerprintBody(body),
      body: await this.bodies.add(body),
    };
  }

  async storeCurrent(file: FileContent | null): Promise<PlannedChange['current']> {
    if (file === null) return null;
    const { body, created, lease, revision } = file;
    return { ...(await this.storeVersion({ created, isLeased: Boolean(lease) }, body)), revision };
  }

  override add(file: PlannedChange, isChangedLater: boolean): void {
    this.#recordPath(file.path);
    super.add(file, isChangedLater);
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
        yield { write: { path, revision, body, mustExist: current !== null }, dependsOn };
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
