// The node options that a plan implies.
import { unlimitedBudget } from '../src/base/index.ts';
import type { InstanceOptions } from '../src/server/lifecycle/index.ts';
import { machinesMax, type Plan } from './plan.ts';

export const machineLetters = 'ABCDEFGHIJ';
export const toAddress = (name: string): string => `${name.toLowerCase()}:1`;
export const firstAddresses = [...machineLetters].slice(0, machinesMax).map(toAddress);

export const smallSegments = {
  segmentBytes: 32 * 1024,
  firstSegmentBytes: 16 * 1024,
  reserveBytes: 16 * 1024,
  readableBytes: 96 * 1024,
};
/** Large enough for big entries to share one sync with the preceding ones. */
const largeSegments = { ...smallSegments, segmentBytes: 2 ** 21, firstSegmentBytes: 2 ** 21 };

/**
 * The server's read limits, one set of which is chosen by seed. Tiny scan slices and pages make
 * reads yield and pin their revisions even on the small trees of a run.
 */
const readLimits = [
  {},
  { scanSliceSteps: 10, pageEntriesMax: 2 },
  { scanSliceSteps: 12, pageEntriesMax: 3, pageMs: 0 },
  {},
];

/** With this budget, even the few clients of a run wait for memory. */
const tightBudget = {
  ...unlimitedBudget,
  clients: { ...unlimitedBudget.clients, requests: 16_384, responses: 2048 },
};

/** How long an automatic restore waits. It covers the restart of a simulated machine. */
export const restoreWaitMs = 8000;

/** Returns the options of an initial member of `doozer-etcd`. */
export function getInitialMemberOptions({ shape }: Plan): Partial<InstanceOptions> {
  const seeds = firstAddresses.slice(0, shape.voters);
  const seedUrls = new Map(seeds.map((seed) => [seed, `http://${seed}`]));
  return { seeds, seedUrls, followsMemberList: true, needsVacantAddress: true };
}

/** Returns the secret that the nodes and the native and legacy clients of a run use, or an empty string. */
export const getSecret = ({ seed }: Plan): string => (seed % 11 >= 8 ? 'simulated' : '');

/**
 * Returns the node options for a plan. With a backup, every node gets the addresses of the first
 * voters as seeds.
 */
export function getNodeOptions(plan: Plan): InstanceOptions {
  const { seed, shape, steps, loss, etcd } = plan;
  const secret = getSecret(plan);
  return {
    clusterName: 'sim',
    attach: [],
    bootUri: null,
    pulseMs: 2000,
    silenceMs: shape.silenceMs,
    historyRevisions: shape.historyRevisions,
    eventSeconds: shape.eventSeconds,
    dataDirectory: 'data',
    minVoters: shape.minVoters,
    // The etcd clients do not log in.
    secrets: { rw: secret, ro: '', ...(etcd && secret !== '' && { isPeerOnly: true }) },
    version: 'sim',
    // A run lasts only seconds, so half of the runs lower the threshold for long leases until it
    // covers every lease.
    timing: seed % 2 === 0 ? shape.timing : { ...shape.timing, longLeaseMsMin: 1000 },
    promoteAfterMs: 200,
    wal: {
      ...(steps.some(({ kind }) => kind === 'overrule') ? largeSegments : smallSegments),
      ...shape.values,
      // The mean size of a run's syncs moves around this.
      ...(seed % 13 >= 7 && { largeSyncBytes: 256 }),
    },
    // A run has too few entries to reach the default.
    packedEntries: 5,
    prefersLogToSnapshot: seed % 5 < 2,
    server: { limits: readLimits[seed % readLimits.length] ?? {} },
    ...(steps.some(({ kind }) => kind === 'finishUpgrade') && {
      firstBehaviourVersion: 8 + (seed % 2),
    }),
    ...(seed % 7 === 3 && { memory: tightBudget }),
    ...(shape.smallLogs && { snapshotEveryBytes: 4000, catchUpLogBytes: 400 }),
    ...(etcd && { etcdAdvertisedUrls: ['http://sim'] }),
    ...(etcd && seed % 3 !== 0 && { applyStepDelayMs: 1 }),
    ...(loss && { seeds: firstAddresses.slice(0, shape.voters), restoreWaitMs }),
  };
}
