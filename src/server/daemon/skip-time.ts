// Moves the time by which a test cluster's files expire. No request leads here, so no client can ask for it.
import { getDeadline } from '../../base/index.ts';
import { type Command, getExpiryTime, isDue } from '../../core/tree/index.ts';
import type { NodeInstance } from '../lifecycle/index.ts';

type Node = NodeInstance['node'];

const filesPerEntry = 128;

/** Implements `Daemon.skipTime`. */
export async function skipTime(node: Node, ms: number, onSkipped: () => number): Promise<boolean> {
  // A leader confirms a read only once it knows the time.
  if (!(node.isLeader() && (await confirmRead(node)) && node.isLeader())) return false;
  await propose(node, { kind: 'advanceTime', timeMs: node.estimateExpiryTime() + ms });
  const wallSeconds = Math.floor(onSkipped() / 1000);
  const state = node.view();
  if (state.expiringFileCount === 0) return true;
  const timeMs = getExpiryTime(state);
  const overdue = Iterator.from(state.files.native.entries())
    .filter(([, file]) => isDue(file, timeMs))
    .toArray()
    .sort(([, a], [, b]) => getDeadline(a.lease) - getDeadline(b.lease))
    .map(([path]) => path);
  for (let at = 0; at < overdue.length; at += filesPerEntry) {
    const paths = overdue.slice(at, at + filesPerEntry);
    await propose(node, { kind: 'expireFiles', wallSeconds, paths });
  }
  return true;
}

const confirmRead = (node: Node): Promise<boolean> =>
  new Promise((resolve) =>
    node.read({ onReady: () => resolve(true), onFailed: () => resolve(false) }),
  );

const propose = (node: Node, command: Command): Promise<void> =>
  new Promise((resolve, reject) =>
    node.propose({ command, waiter: { onApplied: () => resolve(), onFailed: reject } }),
  );
