// Moves the time by which a test cluster's files expire. It runs in the nodes' thread, so no client can ask for it.
import { setTimeout as sleep } from 'node:timers/promises';
import { ClusterError, getDeadline, limits } from '../../base/index.ts';
import { type Command, getExpiryTime, isDue } from '../../core/tree/index.ts';
import type { Daemon } from '../daemon/index.ts';

type Leader = NonNullable<ReturnType<Daemon['getLeadingNode']>>;

const filesPerEntry = 128;
const leaderPollMs = 10;

/**
 * Resolves once the files that expire within `ms` are deleted.
 *
 * @param onSkipped  moves the nodes' wall clock, and returns its time.
 */
export async function skipTime(
  daemons: readonly Daemon[],
  ms: number,
  onSkipped: () => number,
): Promise<void> {
  const leader = await findLeader(daemons);
  await propose(leader, { kind: 'advanceTime', timeMs: leader.estimateExpiryTime() + ms });
  const wallSeconds = Math.floor(onSkipped() / 1000);
  const state = leader.view();
  if (state.expiringFileCount === 0) return;
  const timeMs = getExpiryTime(state);
  const paths = Iterator.from(state.files.native.entries())
    .filter(([, file]) => isDue(file, timeMs))
    .toArray()
    .sort(([, a], [, b]) => getDeadline(a.lease) - getDeadline(b.lease))
    .map(([path]) => path);
  for (let at = 0; at < paths.length; at += filesPerEntry)
    await propose(leader, {
      kind: 'expireFiles',
      wallSeconds,
      paths: paths.slice(at, at + filesPerEntry),
    });
}

/** Returns a leader that has confirmed a read, and so knows the time. */
async function findLeader(daemons: readonly Daemon[]): Promise<Leader> {
  const endMs = performance.now() + limits.requestTimeoutMs;
  do {
    for (const daemon of daemons) {
      const node = daemon.getLeadingNode();
      if (node !== null && (await confirmRead(node)) && node.isLeader()) return node;
    }
    await sleep(leaderPollMs);
  } while (performance.now() < endMs);
  throw new ClusterError(
    'ERR_NO_LEADER',
    'Cannot advance the time: the cluster has no leader; start a majority of its nodes',
  );
}

const confirmRead = (node: Leader): Promise<boolean> =>
  new Promise((resolve) =>
    node.read({ onReady: () => resolve(true), onFailed: () => resolve(false) }),
  );

const propose = (node: Leader, command: Command): Promise<void> =>
  new Promise((resolve, reject) =>
    node.propose({ command, waiter: { onApplied: () => resolve(), onFailed: reject } }),
  );
