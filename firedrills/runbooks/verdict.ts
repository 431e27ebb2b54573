export const stages = ['after the steps', 'after a further loss', 'after a full restart'] as const;

export type Defect = {
  readonly stage: (typeof stages)[number];
  readonly kind:
    | 'split'
    | 'lost'
    | 'not rolled back'
    | 'wrong probe'
    | 'wiped voter'
    | 'outage'
    | 'not serving'
    | 'not voting'
    | 'dead voter';
  /** A member or a key, or empty for the whole cluster. */
  readonly subject: string;
};

export const verdicts = [
  'equal',
  'equally degraded',
  'better',
  'broken on both',
  'etcd serves unsafely',
  'worse',
] as const;
export type Verdict = (typeof verdicts)[number];

export const harmsData = ({ kind }: Defect): boolean =>
  kind === 'split' || kind === 'lost' || kind === 'not rolled back';

const isUnavailability = ({ kind }: Defect): boolean =>
  ['outage', 'not serving', 'not voting', 'dead voter'].includes(kind);

/** A cluster that only fails to survive a further loss is degraded, not broken. */
const breaksCluster = (defect: Defect): boolean =>
  harmsData(defect) || (defect.kind === 'outage' && defect.stage !== 'after a further loss');

/** Returns the defects of one server for which the other has nothing as bad. */
function findUnmatched(defects: readonly Defect[], others: readonly Defect[]): Defect[] {
  // Refusing to serve is no worse than serving the wrong data.
  const isSafer = others.some(harmsData) && !defects.some(harmsData);
  return defects
    .filter((defect) => !(isSafer && isUnavailability(defect)))
    .filter((defect) => !others.some((other) => isAsBad(other, defect)));
}

function isAsBad(other: Defect, defect: Defect): boolean {
  const isSame = other.kind === defect.kind && other.subject === defect.subject;
  // Each side of a split lacks the other's writes.
  if (harmsData(defect)) return isSame || (other.kind === 'split' && defect.kind === 'lost');
  if (!isUnavailability(defect)) return isSame;
  if (other.stage !== defect.stage) return false;
  const isAbsent = other.kind === 'not serving' && other.subject === defect.subject;
  return isSame || other.kind === 'outage' || (defect.kind === 'not voting' && isAbsent);
}

export function compare(etcd: readonly Defect[], doozer: readonly Defect[]): Verdict {
  const unmatched = findUnmatched(doozer, etcd);
  const isSafeRefusal = (defect: Defect): boolean =>
    isUnavailability(defect) &&
    etcd.some(({ kind, stage }) => kind === 'wiped voter' && stage === defect.stage);
  if (!unmatched.every(isSafeRefusal)) return 'worse';
  if (unmatched.length > 0) return 'etcd serves unsafely';
  if (doozer.some(breaksCluster)) return 'broken on both';
  if (findUnmatched(etcd, doozer).length > 0) return 'better';
  return doozer.length === 0 ? 'equal' : 'equally degraded';
}

/** Returns true if doozer is worse in a way that a slow machine cannot explain. */
export const harmsMoreData = (etcd: readonly Defect[], doozer: readonly Defect[]): boolean =>
  findUnmatched(doozer, etcd).some(harmsData);

/** Killing a member that serves in only one of the clusters would be a further loss only for that one. */
export const chooseCommonVictim = (etcd: readonly string[], doozer: readonly string[]): string =>
  ['b', ...etcd].find((name) => etcd.includes(name) && doozer.includes(name)) ?? 'b';
