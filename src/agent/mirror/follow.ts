// `doozer etcd import --follow`.
import { setTimeout as delay } from 'node:timers/promises';
import { limits } from '../../base/index.ts';
import { etcdDirectory, etcdMirrorFile } from '../../core/paths/index.ts';
import { checkNotExposed } from './access.ts';
import { attendFencedEtcd } from './after-cut-over.ts';
import { checkOrigin } from './continuity.ts';
import { ClaimLost, isTransient, MirrorError } from './errors.ts';
import { Fence } from './fence.ts';
import { Follower } from './follower.ts';
import { checkEmpty } from './load.ts';
import type { Sides } from './sides.ts';
import { orStopped } from './signals.ts';
import { isAuthEnabled, isGrpcProxy, readAuthVersion } from './source.ts';
import type { TargetState } from './target.ts';

const pollMs = 250;
const retryMs = 2000;
const loadingSilenceMs = 10 * 60_000;

/** Follows until `signal` is aborted or the work is done. Returns false if a guarded fence has failed. */
export async function follow(
  sides: Sides,
  { guards, reloads }: Record<'guards' | 'reloads', boolean>,
  signal: AbortSignal,
): Promise<boolean> {
  const { target } = sides;
  const clusterId = await orStopped(signal, sides.identifyEtcd());
  const state = await target.readState();
  const isCutOver = state.kind === 'open' && (await new Fence(sides).list()).own.length > 0;
  if (state.kind === 'open' && !isCutOver) {
    if (guards && (await target.client.stat(etcdDirectory)) !== null)
      throw new MirrorError(
        'the cluster already has etcd keys, and etcd has no fence; if the cluster has replaced etcd, both accept writes, so stop etcd now; otherwise use an empty cluster',
      );
    await checkEmpty(target);
    // Otherwise etcd's users will protect the keys.
    if (!isAuthEnabled(await readAuthVersion(sides.etcd))) await checkNotExposed(sides);
  }
  if (state.kind === 'mirror' && !reloads) checkOrigin(state.record, clusterId, target.epoch);
  if (await isGrpcProxy(sides.etcd))
    sides.notify(
      `warning: ${sides.endpoints} is a gRPC proxy, which hides a restore of etcd and cannot be cut over; give the client URLs of etcd's members`,
    );
  if (!isCutOver) await followUntilOpen(sides, state, reloads, signal);
  if (signal.aborted) return true;
  sides.notify('the cluster has replaced etcd and accepts writes; there is nothing left to follow');
  return await attendFencedEtcd(sides, guards, signal);
}

async function followUntilOpen(
  sides: Sides,
  first: TargetState,
  reloads: boolean,
  stopped: AbortSignal,
): Promise<void> {
  const ended = new AbortController();
  const signal = AbortSignal.any([stopped, ended.signal]);
  // An idle follower would notice the cut-over only after its shortest leases have ended.
  void waitUntilOpened(sides, first.kind !== 'open', signal).then(() => ended.abort());
  try {
    let state = first;
    let mustWait =
      state.kind === 'mirror' ? state.record.command === 'cut-over' : state.kind === 'loading';
    for (let isFirst = true; !signal.aborted; [isFirst, mustWait] = [false, true]) {
      if (mustWait) state = await waitForTurn(sides, signal);
      if (signal.aborted || (mustWait && state.kind === 'open')) return;
      const turn = { isFirst, isMirror: state.kind === 'mirror', reloads: reloads && isFirst };
      await takeTurn(sides, signal, turn);
    }
  } finally {
    ended.abort();
  }
}

async function waitUntilOpened(
  { target }: Sides,
  wasClosed: boolean,
  signal: AbortSignal,
): Promise<void> {
  for (let hasBeenClosed = wasClosed; !signal.aborted; await delay(pollMs)) {
    try {
      const isOpen =
        (await target.client.stat(etcdMirrorFile)) === null &&
        (await target.readState()).kind === 'open';
      if (isOpen && hasBeenClosed) return;
      hasBeenClosed ||= !isOpen;
    } catch {
      // The follower reports the outage.
    }
  }
}

/** Follows until another command takes the mirror, or `signal` is aborted. */
async function takeTurn(
  sides: Sides,
  signal: AbortSignal,
  { isFirst, isMirror, reloads }: Record<'isFirst' | 'isMirror' | 'reloads', boolean>,
): Promise<void> {
  const follower = new Follower(sides, 'follow');
  const run = async (): Promise<void> => {
    if (isMirror) await follower.claim();
    await (isMirror && !reloads ? follower.resume() : follower.load('discard'));
    // A restart needs this connection, and its failure must not come as a surprise then.
    await sides.connectToMirror();
    sides.notify(`following ${sides.endpoints} from revision ${follower.revision}`);
    await follower.follow(signal);
  };
  let cause: unknown = null;
  try {
    await orStopped(signal, run());
  } catch (error) {
    if (signal.aborted) {
      if (follower.isIncomplete)
        sides.notify(
          'warning: stopped during a load; the mirror is unusable until you repeat the command',
        );
      return;
    }
    cause = error;
    if (!(error instanceof ClaimLost) && (isFirst || !isTransient(error))) throw error;
    sides.notify(error.message);
    const waitMs = Math.max(retryMs, sides.snapshots.delayMs);
    if (isTransient(error)) await delay(waitMs, null, { signal }).catch(() => {});
  } finally {
    await follower.release(cause);
  }
}

/** Waits until the command that holds the mirror has ended or is silent, or the cluster is open. */
async function waitForTurn(sides: Sides, signal: AbortSignal): Promise<TargetState> {
  sides.notify('waiting until no other command follows etcd');
  let [lastReport, sinceMs] = [0, performance.now()];
  while (!signal.aborted) {
    const state = await sides.target.readState().catch((error: unknown) => {
      if (!isTransient(error)) throw error;
      return null;
    });
    if (state?.kind === 'open' || (state?.kind === 'mirror' && state.record.command === 'none'))
      return state;
    const report = await readProgress(sides, state);
    if (report !== lastReport || state === null)
      [lastReport, sinceMs] = [report, performance.now()];
    else if (performance.now() - sinceMs > getSilenceMsMax(state)) return state;
    await delay(pollMs);
  }
  return { kind: 'loading' };
}

const getSilenceMsMax = (state: TargetState): number =>
  state.kind === 'mirror' && state.record.isLoading ? loadingSilenceMs : limits.etcdMirrorSilenceMs;

/** Returns a number that changes while another command works. One that is loading writes no reports. */
async function readProgress({ target }: Sides, state: TargetState | null): Promise<number> {
  if (state?.kind !== 'loading') return state?.kind === 'mirror' ? state.recordRevision : 0;
  const health = await target.client.admin.health().catch(() => null);
  return (health?.disk ?? health?.memory)?.usedBytes ?? 0;
}
