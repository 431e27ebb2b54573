// Keeps an undo from rewinding a job that it was not given, since the job would repeat its work.
import type { Client } from '../../client/index.ts';
import {
  type JobRecordPlacement,
  layoutFileName,
  locateEntry,
  locateJobRecord,
} from '../../core/locks/index.ts';
import { isUndoable, readIntent, type WriteRecord } from '../../core/undo/index.ts';
import { ignoreErrors } from '../errors.ts';
import type { FilePlan, PastFile, PlannedChange } from './plan.ts';
import type { Selection } from './selection.ts';

/** What the writes to one record have shown so far. */
type Trail = {
  /** 0 after a deletion. */
  readonly revision: number;
  readonly isLatestByJob: boolean;
  readonly isLatestByUndo: boolean;
  /** The job's last version, if another client has replaced or deleted it. */
  readonly replaced: PastFile | null | undefined;
};

/**
 * A write does not say that a job made it, so that of any program counts. The only records that a job
 * deletes are its failures.
 */
const isByJob = ({ kind, source }: WriteRecord, placement: JobRecordPlacement): boolean =>
  readIntent(source).client === 'program' && (kind === 'set' || placement.kind === 'failures');

export class JobRecords {
  readonly #plan: FilePlan;
  readonly #selection: Selection;
  readonly #trailByPath = new Map<string, Trail>();
  readonly #hasLayoutByPath = new Map<string, boolean>();

  constructor(plan: FilePlan, selection: Selection) {
    this.#plan = plan;
    this.#selection = selection;
  }

  /** Returns true if `path` may be a record of a job, and no argument at or below that job selects it. */
  mayProtect(path: string): boolean {
    return locateProtected(this.#selection, path) !== null;
  }

  listFollowedPaths(): string[] {
    return [...this.#trailByPath.keys()];
  }

  /** Takes a path that exists or has existed, because a deleted layout also identifies checkpoints. */
  notePath(path: string): void {
    if (path.endsWith(`/${layoutFileName}`)) this.#hasLayoutByPath.set(path, true);
  }

  /** Takes the writes to a selected file, from the first that is to be undone. */
  async follow(record: WriteRecord, readPrevious: () => Promise<Uint8Array>): Promise<void> {
    const { kind, path, previous, revision } = record;
    const placement = locateProtected(this.#selection, path);
    // A released lock of the job is not a deleted record.
    if (placement === null || !isUndoable(record)) return;
    this.notePath(path);
    const trail = this.#trailByPath.get(path);
    const isLatestByJob = isByJob(record, placement);
    // The history drops versions of a checkpoint that is saved often.
    const hasDroppedWrite = trail !== undefined && (previous?.revision ?? 0) > trail.revision;
    let replaced = trail?.replaced;
    if (!isLatestByJob && (trail?.isLatestByJob || hasDroppedWrite))
      replaced = previous && (await this.#plan.storeVersion(previous, await readPrevious()));
    this.#trailByPath.set(path, {
      revision: kind === 'delete' ? 0 : revision,
      isLatestByJob,
      isLatestByUndo: readIntent(record.source).target !== null,
      replaced,
    });
  }

  /**
   * Returns the file marked with its job, or `null` if the undo discards no write of a job.
   *
   * @param isPastLate  true if `file.past` is later than the target, because versions were dropped.
   */
  async protect(
    client: Client,
    file: PlannedChange,
    isPastLate = false,
  ): Promise<PlannedChange | null> {
    const { current, path } = file;
    const placement = locateProtected(this.#selection, path);
    if (placement === null) return null;
    if (!(await isRecord(client, placement, this.#hasLayoutByPath))) return null;
    const jobPath = placement.jobPrefix.slice(0, -1) || '/';
    const trail = this.#trailByPath.get(path);
    const isLatestKnown = trail?.revision === (current?.revision ?? 0);
    if (isLatestKnown ? trail.isLatestByJob : current !== null)
      return { ...file, job: { path: jobPath, isLatestWriter: true } };
    // An earlier undo has rewound the job on purpose.
    if (trail?.isLatestByUndo && file.past?.fingerprint === current?.fingerprint) return null;
    const job = { path: jobPath, isLatestWriter: false };
    if (trail?.replaced !== undefined) return { ...file, past: trail.replaced, job };
    return isPastLate && file.past !== null ? { ...file, job } : null;
  }
}

/** Returns `null` also if an argument at or below the job selects `path`. */
function locateProtected({ selectors }: Selection, path: string): JobRecordPlacement | null {
  const placement = locateJobRecord(path);
  if (placement === null) return null;
  const isGiven = selectors.some(
    ({ glob, matches }) => glob.literalPrefix.startsWith(placement.jobPrefix) && matches(path),
  );
  return isGiven ? null : placement;
}

/** Returns false for a file that only has the path of a checkpoint. Caches its reads in `hasLayoutByPath`. */
async function isRecord(
  client: Client,
  { jobPrefix, kind }: JobRecordPlacement,
  hasLayoutByPath: Map<string, boolean>,
): Promise<boolean> {
  if (kind !== 'checkpoint') return true;
  const path = jobPrefix + layoutFileName;
  let hasLayout = hasLayoutByPath.get(path);
  if (hasLayout === undefined) {
    const ignore = ignoreErrors('ERR_ACCESS_DENIED', 'ERR_IS_DIRECTORY', 'ERR_NOT_DIRECTORY');
    hasLayout = Boolean(await client.get(path).catch(ignore));
    hasLayoutByPath.set(path, hasLayout);
  }
  return hasLayout;
}

/** Returns a test for the writes of jobs that an undo of `selection` does not rewind. */
export function createJobWriteTest(
  client: Client,
  selection: Selection,
): (record: WriteRecord) => Promise<boolean> {
  const hasLayoutByPath = new Map<string, boolean>();
  return async (record) => {
    if (selection.omits(record)) return true;
    const placement = locateProtected(selection, record.path);
    if (placement === null || !isByJob(record, placement)) return false;
    return isRecord(client, placement, hasLayoutByPath);
  };
}

/** Returns true if a file that is skipped for its lease belongs to a lock, such as that of a running job. */
export function isLockFile({ past, path }: PlannedChange): boolean {
  if (past?.isLeased === false) return false;
  const file = { path, created: 0, changed: 0, isLeased: true, etcdLeaseId: undefined };
  return locateEntry(file) !== null || locateJobRecord(path)?.kind === 'other';
}
