// Finds what operators have done to files that expire. An undo takes back only that, because a program
// must keep the keys that it has written, and a session that it has deleted must not return.
import { expiryAuthorName, isExpiringData, toExpiry } from '../../base/index.ts';
import type { Client } from '../../client/index.ts';
import { locateEntry } from '../../core/locks/index.ts';
import { isInEtcd } from '../../core/paths/index.ts';
import { isOperatorWrite, type PastVersion, type WriteRecord } from '../../core/undo/index.ts';
import type { FilePlan, PastFile, PlannedChange } from './plan.ts';

/** The writes of operators to one file, since the last write of a program. */
type Series = {
  readonly path: string;
  readonly firstRevision: number;
  /** The version that the first write replaced. */
  readonly replaced: PastFile | null;
  /** If the first write moved the file away, the series at its new path. */
  readonly target: Series | undefined;
  /** The file's revision after the last write, or 0 after a deletion. */
  revision: number;
  isReported: boolean;
};

type LeaseFacts = Pick<PastVersion, 'isLeased' | 'expiry'>;

/** Returns true if a node of 0.11.0 has sent a version that may be data with an expiry. */
function isUnreported(path: string, version: LeaseFacts | null): boolean {
  if (!version?.isLeased || version.expiry !== undefined || isInEtcd(path)) return false;
  const file = { path, created: 0, changed: 0, isLeased: true, etcdLeaseId: undefined };
  return locateEntry(file) === null && isExpiringData(path, toExpiry(0));
}

export class OperatorWrites {
  readonly #plan: FilePlan;
  readonly #seriesByPath = new Map<string, Series>();
  #latest: WriteRecord | null = null;
  #isAbandoned = false;

  constructor(plan: FilePlan) {
    this.#plan = plan;
  }

  listPaths(): string[] {
    return [...this.#seriesByPath.keys()];
  }

  /** Call this if some writes could not be read, since a program may have made any of them. */
  abandon(): void {
    this.#seriesByPath.clear();
    this.#isAbandoned = true;
  }

  /** Takes the writes to a selected file, from the first that is to be undone. */
  async follow(record: WriteRecord, storePrevious: () => Promise<PastFile | null>): Promise<void> {
    const { by, kind, path, previous, revision } = record;
    const target = this.#findMoveTarget(record);
    this.#latest = record;
    let series = this.#seriesByPath.get(path);
    const isOperators = isOperatorWrite(record);
    // A history with gaps omits the writes of programs.
    const isAdjacent = series?.revision === (previous?.revision ?? 0);
    if (!isAdjacent || !(isOperators || by?.name === expiryAuthorName)) {
      this.#seriesByPath.delete(path);
      series = undefined;
    }
    const isReported = !isUnreported(path, record) && !isUnreported(path, previous);
    if (series === undefined) {
      const expires = isExpiringData(path, record.expiry) || isExpiringData(path, previous?.expiry);
      if (!isOperators || (isReported && !expires)) return;
      const replaced = await storePrevious();
      series = { path, firstRevision: revision, replaced, target, revision, isReported };
      this.#seriesByPath.set(path, series);
    }
    series.revision = kind === 'delete' ? 0 : revision;
    series.isReported &&= isReported;
  }

  /**
   * Marks the file if operators wrote it last. An undo to a state then restores the version that they replaced,
   * even if a program wrote that after the state.
   *
   * @param firstRevision  the first write to undo, if one change is undone.
   */
  async mark(client: Client, file: PlannedChange, firstRevision?: number): Promise<PlannedChange> {
    const { current, past, path } = file;
    if (this.#isAbandoned) return { ...file, operatorWrites: 'unknown' };
    const series = this.#seriesByPath.get(path);
    if (series?.revision !== (current?.revision ?? 0)) return file;
    // The writes before the series are undone too, unless they concern a version that expires.
    const isFromSeries = (past ?? series.replaced)?.isLeased === true;
    const isLate = firstRevision !== undefined && firstRevision !== series.firstRevision;
    if (isFromSeries && isLate) return file;
    if (series.target !== undefined && !(await this.#isIntact(client, series.target))) return file;
    return {
      ...file,
      past: isFromSeries ? series.replaced : past,
      operatorWrites: series.isReported ? 'known' : 'unreported',
    };
  }

  /** A move writes its target and then deletes its source. */
  #findMoveTarget({ kind, previous, revision, source }: WriteRecord): Series | undefined {
    const latest = this.#latest;
    if (kind !== 'delete' || !previous?.expiry || latest?.revision !== revision - 1)
      return undefined;
    const isMove = latest.expiry === previous.expiry && latest.source?.tag === source?.tag;
    return isMove ? this.#seriesByPath.get(latest.path) : undefined;
  }

  /** Returns false if a program has written or deleted the file since. */
  async #isIntact(client: Client, series: Series): Promise<boolean> {
    if (this.#seriesByPath.get(series.path) !== series) return false;
    if (this.#plan.gapsEndRevision < series.firstRevision) return true;
    const file = await client.stat(series.path);
    return (file?.kind === 'file' ? file.revision : 0) === series.revision;
  }
}
