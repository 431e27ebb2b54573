import { formatDuration, isRecord, parseRecord } from '../../base/index.ts';

/** The record of the latest start of a program that has data. The cluster and each machine store it. */
export type LastRun = {
  readonly format: 1;
  /** A random id. The machine writes it beside its data before the cluster learns it. */
  readonly id: string;
  /** Counts the starts, across clusters. */
  readonly number: number;
  /** Counts the updates of this start's record. */
  readonly version: number;
  /** The cluster and epoch in which the machine held the lock, or `deletedLineage`. */
  readonly lineage: string;
  readonly host: string;
  readonly boot: string;
  /** The name of the latest save in each store, by the store's id. Later names sort later. */
  readonly saves: Readonly<Record<string, string>>;
  /** The addresses of the stores on that machine. Release 0.7.0 does not record them. */
  readonly stores?: readonly string[];
  /** The time of the latest save in Unix milliseconds, or `null` if there was none. */
  readonly savedAtMs: number | null;
  /**
   * - `open`: the program may have changed the data since the latest save.
   * - `final`: the stores have all data.
   * - `unsaved`: the machine has changes that only the operator may discard.
   */
  readonly end: 'open' | 'final' | 'unsaved';
  /** True if the machine of this start has itself copied the record to a cluster that had lost it. */
  readonly isSelfReported?: boolean;
};

/** The files of a run in the cluster. */
export type ClusterRecord = {
  readonly lineage: string;
  /** Identifies the revision of `/run/NAME/data`, which every release writes at a start. */
  readonly note: string | null;
  /** `null` if there is none, or if a release up to 0.6.0 has started the program since. */
  readonly last: LastRun | null;
  /** `HOST ID` of the latest start, if that had neither `--keep` nor `--save`. */
  readonly unkept?: string | null;
  /** Set if `last` is `null` although its file exists: the operator has deleted `data`, or it is malformed. */
  readonly damage?: 'discarded' | 'unreadable' | undefined;
};

const isLater = (one: LastRun, other: LastRun): boolean =>
  one.number === other.number ? one.version > other.version : one.number > other.number;

/** Marks a record that its own cluster has lost. It equals no lineage, so the record is restored. */
const deletedLineage = '';

/**
 * What the cluster knows about the last start:
 *
 * - `void`: an earlier release has started the program since, or the record is discarded or malformed.
 * - `missing`: nothing, because the cluster is new or the run's directory was deleted.
 * - `restored`: a record from another lineage, which a backup or a machine has brought.
 * - `own`: a record that was written in this lineage.
 */
type ClusterKnowledge =
  | { readonly kind: 'void' | 'missing' }
  | { readonly kind: 'restored' | 'own'; readonly last: LastRun };

function classifyRecord({ damage, last, lineage, note }: ClusterRecord): ClusterKnowledge {
  if (last !== null) return { kind: last.lineage === lineage ? 'own' : 'restored', last };
  return { kind: note === null && damage === undefined ? 'missing' : 'void' };
}

/**
 * Returns the cluster's record of the latest start, unless the cluster has lost a later one that
 * this machine has `stored`. Returns `null` if no record applies.
 */
export function findLastRun(cluster: ClusterRecord, stored: LastRun | null): LastRun | null {
  const record = classifyRecord(cluster);
  const isFromHere = stored?.lineage === cluster.lineage;
  const lost = isFromHere ? { ...stored, lineage: deletedLineage } : stored;
  switch (record.kind) {
    case 'void':
      return null;
    case 'missing':
      // A deleted record is restored only if it protects data.
      return isFromHere && stored.end === 'final' ? null : lost;
    case 'restored':
      return lost === null ? record.last : chooseLater(lost, record.last);
    case 'own':
      return stored?.id === record.last.id ? chooseLater(stored, record.last) : record.last;
  }
}

/** Returns the later record. It is no longer self-reported if this machine knows its start otherwise. */
function chooseLater(known: LastRun, last: LastRun): LastRun {
  const later = isLater(known, last) ? known : last;
  const isWitnessed = known.id === later.id && known.isSelfReported !== true;
  return isWitnessed && later.isSelfReported === true ? { ...later, isSelfReported: false } : later;
}

/** Returns true if a machine other than that of the start, or a backup, has brought it to the cluster. */
export const isConfirmed = ({ last }: ClusterRecord, run: LastRun): boolean =>
  last?.id === run.id && last.isSelfReported !== true;

/**
 * Returns the record to copy to a cluster that has replaced the one of the last start, or `null` if
 * this machine knows nothing more. `isOwn` is true if it has the data of that start.
 */
export function findRestore(cluster: ClusterRecord, run: LastRun, isOwn: boolean): LastRun | null {
  if (run.lineage === cluster.lineage) return null;
  const isSelfReported = !isConfirmed(cluster, run) && (isOwn || run.isSelfReported === true);
  const isMissing = cluster.last === null || isLater(run, cluster.last);
  const isNews =
    cluster.last?.id === run.id && cluster.last.isSelfReported === true && !isSelfReported;
  return isMissing || isNews ? { ...run, isSelfReported } : null;
}

/** Returns `null` if the text is not a record that this release understands. */
export function parseLastRun(text: string): LastRun | null {
  const run = parseRecord(text);
  if (run?.['format'] !== 1) return null;
  const { boot, end, host, id, lineage, number, savedAtMs, saves, stores = [], version } = run;
  const isValid =
    isRecord(saves) &&
    Array.isArray(stores) &&
    [id, lineage, host, boot, ...Object.values(saves), ...stores].every(
      (one) => typeof one === 'string',
    ) &&
    [number, version, savedAtMs ?? 0].every(Number.isSafeInteger) &&
    (end === 'open' || end === 'final' || end === 'unsaved');
  return isValid ? (run as LastRun) : null;
}

/** Describes the age of a save, as in "40 s old". */
export const describeAge = (savedAtMs: number | null, wallMs: number): string =>
  savedAtMs === null ? 'of unknown age' : `${formatDuration(Math.max(0, wallMs - savedAtMs))} old`;
