// Checks that files expire on time, once the faults have ended.
import { getLeftMs, listVoters, must, noBytes } from '../src/base/index.ts';
import { type Path, path } from '../src/core/paths/index.ts';
import {
  findLiveFile,
  getExpiryTime,
  realTtlVersion,
  type TreeState,
  type View,
} from '../src/core/tree/index.ts';
import type { SimCluster } from './cluster.ts';
import { endedWithinMs, getLatestState, slowestRate } from './lease-expiry.ts';
import type { Machine } from './machine.ts';
import { sleep, until } from './until.ts';
import { Violation } from './witness.ts';

const fastestRate = 1.2;
/** How late the expiry time may be after a downtime. */
const lateMsMax = 2000;
const [shortPath, longPath] = [path('/token/short'), path('/token/long')];
const [shortMs, longMs] = [8000, 3_600_000];
/** Long enough for every voter to receive the time and save it. */
const savedWithinMs = 3000;
const downtimeMs = 15_000;
const answeredWithinMs = 30_000;

/** No workload asks for a longer time to live. */
const ttlMsMax = 2500;

/** Checks that every file with a time to live is deleted. Each new leader may need all of that time again. */
export async function checkFilesExpire(
  { checkers: { counts }, world }: SimCluster,
  core: readonly Machine[],
): Promise<void> {
  const [{ elections }, { nowMs }] = [counts, world];
  while ((getLatestState(core)?.expiringFileCount ?? 0) > 0) {
    const withinMs =
      (ttlMsMax / slowestRate + 2 * endedWithinMs) * (1 + counts.elections - elections);
    if (world.nowMs > nowMs + withinMs)
      throw new Violation('expiry', `files with a time to live remain after ${withinMs} ms`);
    await new Promise<void>((resolve) => world.after(25, resolve));
  }
}

/**
 * Cuts the power of all machines for longer than one file's time to live. Checks that no node then serves
 * it, and that another file has the rest of its time. Where two others can outvote it, one wall clock is wrong.
 */
export async function checkDowntimeCounts(
  cluster: SimCluster,
  core: readonly Machine[],
): Promise<void> {
  const { world, wrongClock } = cluster;
  const state = must(getLatestState(core), 'the core must be running');
  const isCore = (id: string): boolean => core.some(({ nodeId }) => nodeId === id);
  if (state.behaviourVersion < realTtlVersion || !listVoters(state.membership).every(isCore))
    return;
  wrongClock.correct();
  const sentAtMs = world.nowMs;
  await writeToken(cluster, longPath, longMs);
  await writeToken(cluster, shortPath, shortMs);
  const writtenAtMs = world.nowMs;
  await sleep(world, savedWithinMs);
  const voters = listVoters(must(getLatestState(core), 'the core must be running').membership);
  for (const machine of core) cluster.crashAndRestart(machine, 'cutPower', downtimeMs);
  const victim = core[cluster.plan.seed % core.length];
  if (voters.length >= 3 && victim !== undefined)
    wrongClock.setWallClock(victim, cluster.plan.seed, 2 * downtimeMs);
  await sleep(world, downtimeMs);
  for (const view of await readOnVoters(
    cluster,
    core.filter((machine) => voters.some((id) => id === machine.dataDirectoryOwner)),
  )) {
    const lease = findLiveFile(view, longPath, null)?.lease ?? 0;
    const passedMs = longMs - getLeftMs(lease, (view.clusterTime ?? 0) + (view.uncountedMs ?? 0));
    const isEarly = passedMs > fastestRate * (world.nowMs - sentAtMs) + endedWithinMs;
    if (!isEarly && findLiveFile(view, shortPath, null) === null) continue;
    throw new Violation(
      'expiry',
      `a node counts ${passedMs} ms since a write that was made ${(world.nowMs - writtenAtMs).toFixed(0)} ms ago, before a downtime`,
    );
  }
  cluster.coverageCounts.downtimesCounted++;
}

/** Checks that a restored cluster has counted the time since `lostAtMs`, and no more than the whole run. */
export function checkRestoreCounts(
  cluster: SimCluster,
  restored: TreeState,
  lostAtMs: number,
): void {
  const { replacementMachines, world } = cluster;
  const leader = replacementMachines.find(({ node }) => node?.isLeader())?.node;
  if (!leader || restored.behaviourVersion < realTtlVersion) return;
  const timeMs = leader.estimateExpiryTime();
  const countedMs = timeMs - getExpiryTime(restored);
  const isLate = countedMs < slowestRate * (world.nowMs - lostAtMs) - lateMsMax;
  cluster.coverageCounts.restoresCounted++;
  if (!isLate && timeMs <= fastestRate * world.nowMs + cluster.wrongClock.getExpiryErrorMs())
    return;
  throw new Violation(
    'expiry',
    `a restored cluster counts ${countedMs} ms since its backup, which ended at ${lostAtMs.toFixed(0)} at the latest`,
  );
}

async function writeToken(cluster: SimCluster, at: Path, ttlMs: number): Promise<void> {
  const command = { kind: 'set', path: at, body: noBytes, guard: -1, ttlMs } as const;
  let state: 'idle' | 'sent' | 'written' = 'idle';
  const send = (): boolean => {
    const leader = cluster.findLeader();
    if (state === 'idle' && leader?.isUp) {
      state = 'sent';
      const onApplied = (): void => {
        state = 'written';
      };
      const onFailed = (): void => {
        state = 'idle';
      };
      leader.callNode((node) => node.propose({ command, waiter: { onApplied, onFailed } }));
    }
    return state === 'written';
  };
  await until(cluster.world, send, `${at} is written`, answeredWithinMs);
}

/** Returns the first state that each machine serves after a read barrier. */
async function readOnVoters(
  { world }: SimCluster,
  machines: readonly Machine[],
): Promise<Iterable<View>> {
  const views = new Map<Machine, View>();
  const read = (): boolean => {
    for (const machine of machines.filter((each) => !views.has(each)))
      machine.callNode((node) =>
        node.read({ onReady: (view) => void views.getOrInsert(machine, view), onFailed: () => {} }),
      );
    return views.size === machines.length;
  };
  await until(world, read, 'every voter serves a read after the downtime', answeredWithinMs);
  return views.values();
}
