// Coverage thresholds. A random generator cannot find bugs in states that it never reaches.
import { etcdCoverageMinimums, memberCoverageMinimums } from './etcd/counts.ts';
import type { PlanFeatures } from './plan.ts';

/**
 * The minimum number of occurrences per thousand random runs. Smaller batches are held to a
 * proportional share, rounded down.
 */
export const coverageMinimums: Readonly<Record<string, number>> = {
  elections: 2000,
  committed: 100_000,
  membershipChanges: 1000,
  promotions: 500,
  demotions: 20,
  removals: 20,
  replacements: 5,
  installs: 50,
  entriesFromDisk: 50,
  truncations: 50,
  suspects: 5,
  operations: 20_000,
  reads: 5000,
  writes: 5000,
  unknown: 100,
  refused: 500,
  watchEvents: 5000,
  streamEvents: 10_000,
  marks: 15,
  compacted: 2,
  nearReads: 500,
  answeredAgain: 200,
  sessionsLost: 30,
  numbersRefused: 100,
  leasesGranted: 1000,
  leasesRenewed: 300,
  leasesRevoked: 200,
  leasesExpired: 500,
  leasesOutlived: 200,
  leasesAsked: 300,
  turns: 800,
  turnsWritten: 1500,
  turnsFenced: 20,
  ages: 80_000,
  sequences: 500,
  counts: 500,
  keySets: 3000,
  ifTrue: 1000,
  ifFalse: 300,
  clientsKilled: 100,
  clientsCutOff: 300,
  clientsStalled: 200,
  clientsClosedUnderLock: 100,
  crashes: 200,
  moves: 100,
  powerCuts: 100,
  blackouts: 50,
  pauses: 100,
  partitions: 100,
  resets: 100,
  throttles: 100,
  quotas: 100,
  quotasSet: 500,
  quotasChanged: 100,
  quotasRemoved: 30,
  quotaRefusals: 500,
  quotaUsages: 20_000,
  quotasLoaded: 30,
  slowLinkChecks: 30,
  attaches: 50,
  diskErrors: 50,
  diskFull: 10,
  rots: 50,
  foldersLost: 5,
  operatorChanges: 100,
  scribbles: 10,
  'frames.lost': 1000,
  'frames.repeated': 1000,
  'frames.reordered': 1000,
  'frames.evicted': 500,
  'frames.blocked': 2000,
  'frames.clogged': 50,
  'disk.sectorsLost': 30,
  'disk.sectorsDropped': 100,
  'disk.namesLost': 5,
  'disk.valuesRead': 5000,
  'disk.valueFilesRemoved': 1000,
  'disk.filesAllocated': 500,
  'disk.valueFilesDamaged': 10,
};

export type CoverageCounts = Readonly<Record<string, number>>;

export const addCounts = (sum: Record<string, number>, counts: CoverageCounts): void => {
  for (const [name, count] of Object.entries(counts)) sum[name] = (sum[name] ?? 0) + count;
};

/**
 * Counters that stay at zero in runs that restore outdated data directories, because those runs
 * inject no other data loss.
 */
const countersUnusedWithOldCopies: readonly string[] = [
  'rots',
  'foldersLost',
  'disk.valueFilesDamaged',
];

/** Runs that end in a total loss have no lasting faults before it, and no final check of a slow link. */
const countersUnusedWithBackup: readonly string[] = [
  'moves',
  'rots',
  'disk.valueFilesDamaged',
  'slowLinkChecks',
];

/** Runs that restore old copies or a backup have neither replicas nor etcd's member calls. */
const countersUnusedWithRestores = [
  'replicaConnections',
  ...Object.keys(memberCoverageMinimums),
].map((name) => `etcd.${name}`);

/** Runs with etcd clients have few native clients, so only the floors of these faults apply. */
const faultsWithEtcd = ['elections', 'installs', 'crashes', 'powerCuts', 'pauses', 'partitions'];

const floorsWithEtcd: CoverageCounts = Object.fromEntries([
  ...faultsWithEtcd.map((name) => [name, coverageMinimums[name]]),
  ...Object.entries(etcdCoverageMinimums).map(([name, floor]) => [`etcd.${name}`, floor]),
]);

const floorsWithShards: CoverageCounts = {
  jobsConverted: 200,
  namedShardRuns: 3000,
  scheduleRuns: 1500,
  scheduleRepeats: 50,
  shardRuns: 5000,
  shardSaves: 20_000,
  shardsTakenOver: 150,
};

/** These runs have small clusters, and no other clients. */
const floorsWithQueues: CoverageCounts = {
  clientsKilled: 200,
  partitions: 200,
  pauses: 200,
  queueDelays: 1000,
  queueRepeats: 200,
  queueRetries: 1000,
  queueRuns: 10_000,
  wrongWallClocks: 100,
};

/** These clients replace the key takers. */
const floorsWithExpiry: CoverageCounts = {
  keySets: 0,
  filesExpired: 3000,
  filesOutlived: 3000,
  upgradesFinished: 300,
  overdueWrites: 100,
  timeAdvances: 1000,
  wrongWallClocks: 500,
  downtimesCounted: 200,
};

const floorsWithRepair: CoverageCounts = {
  startsWithoutCount: 150,
  hiddenFounders: 100,
  severalVotersLost: 300,
  shrinks: 80,
  moves: 80,
  turnovers: 200,
  reportsChecked: 900,
  reportsWithMissingLinks: 600,
};

const floorsWithSupervisor: CoverageCounts = {
  moves: 400,
  plannedMoves: 100,
  losses: 200,
  stopsUnsaved: 10,
  choices: 20,
  refusals: 200,
  optionChanges: 200,
  unchangedStops: 10,
  waitsLimited: 20,
};

const floorsWithImages: CoverageCounts = {
  'images.quietOriginals': 150,
  'images.snapshots': 100,
  'images.survivor': 100,
  'images.moves': 100,
  'images.confirms': 100,
  'images.epochsForced': 100,
  'images.epochsCopied': 50,
  'images.restoresWithheld': 150,
  'images.automaticRestores': 100,
};

/** Lists the thresholds that a batch of runs missed. */
export function findCoverageGaps(
  counts: CoverageCounts,
  runs: number,
  {
    oldCopies,
    backup,
    etcd,
    queues,
    repair,
    shards,
    expiry,
    supervised,
  }: PlanFeatures & { readonly repair?: boolean; readonly supervised?: boolean } = {},
): string[] {
  const missed: string[] = [];
  const imageRuns = counts['images.runs'] ?? 0;
  const usual = queues ? floorsWithQueues : etcd ? floorsWithEtcd : coverageMinimums;
  const floors = supervised ? floorsWithSupervisor : repair ? floorsWithRepair : usual;
  for (const [name, floor] of Object.entries({
    ...floors,
    ...(shards && floorsWithShards),
    ...(expiry && floorsWithExpiry),
    ...(expiry && backup && { wrongWallClocks: 0, downtimesCounted: 0, restoresCounted: 200 }),
    ...(oldCopies && { writesSetAside: 30 }),
    ...floorsWithImages,
  })) {
    if (countersUnusedWithRestores.includes(name) && (oldCopies === true || backup === true))
      continue;
    if (oldCopies === true && countersUnusedWithOldCopies.includes(name)) continue;
    if (backup === true && countersUnusedWithBackup.includes(name)) continue;
    // A small batch may miss rare events by chance, so require only a third of the share.
    const ownRuns = name in floorsWithImages ? imageRuns : runs - imageRuns;
    const required = Math.floor((floor * ownRuns) / 3000);
    const actual = counts[name] ?? 0;
    if (actual < required)
      missed.push(`${name}: ${actual} in ${ownRuns} runs, expected at least ${required}`);
  }
  return missed;
}
