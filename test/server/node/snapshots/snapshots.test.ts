// A follower that needs compacted entries receives a snapshot. Small logs make that happen quickly.
import { expect, test } from 'vitest';
import { limits, type NodeId, revision } from '../../../../src/base/index.ts';
import { newestVersion } from '../../../../src/core/tree/index.ts';
import { Cluster, globOf, idOf } from '../../../support/cluster.ts';

const smallLogs = {
  controller: null,
  node: { snapshotEveryBytes: 4000, catchUpLogBytes: 500 },
} as const;
const body = 'x'.repeat(200);

async function fill(cluster: Cluster, count: number, prefix = '/k'): Promise<void> {
  for (let i = 0; i < count; i++) {
    cluster.set(cluster.leader() ?? 'A', `${prefix}/${i}`, body);
    if (i % 5 === 4) await cluster.run(10);
  }
  await cluster.converge();
}

const isChunkTo = (to: NodeId) => (_from: NodeId, receiver: NodeId, frame: Frame) =>
  receiver === to && frame.nodeMessages.some(({ kind }) => kind === 'snapshotPiece');
type Frame = { readonly nodeMessages: readonly { readonly kind: string }[] };

test('a leader whose snapshot is missing writes a new one as soon as a follower needs it', async () => {
  const cluster = await Cluster.of('A', smallLogs);
  await fill(cluster, 100);
  cluster.store('A').isSnapshotGone = true;
  cluster.start('C');
  await cluster.change({ kind: 'add', id: idOf('C'), address: 'C:8046' });
  await cluster.converge();
  expect(cluster.body('C', '/k/0')).toBe(body);
});

test('the log is retained for a joining node, so one snapshot is enough', async () => {
  const cluster = await Cluster.of('AB', smallLogs);
  await fill(cluster, 100);
  const leader = await cluster.newLeader();
  const { snapshotsWritten } = cluster.store(leader);
  // Drop all chunks while the leader writes its next snapshot.
  const isHeld = isChunkTo(idOf('C'));
  cluster.board.rules.push((from, to, frame) =>
    isHeld(from, to, frame) ? { copies: 0, delayRounds: 0 } : null,
  );
  cluster.board.recording = true;
  cluster.start('C');
  await cluster.change({ kind: 'add', id: idOf('C'), address: 'C:8046' });
  await cluster.run(200);
  for (let i = 0; i < 100; i++) await cluster.write('A', `/while/${i}`, body);
  expect(cluster.store(leader).snapshotsWritten).toBeGreaterThan(snapshotsWritten);
  cluster.board.rules.length = 0;
  await cluster.converge();
  const fed = cluster.board.sent
    .filter(({ to }) => to === idOf('C'))
    .flatMap(({ frame }) => frame.nodeMessages)
    .flatMap((message) => (message.kind === 'snapshotPiece' ? [message.index] : []));
  expect(fed.length).toBeGreaterThan(1);
  expect(new Set(fed).size).toBe(1);
  expect(cluster.body('C', '/while/24')).toBe(body);
});

/** Delays each snapshot for `letter` by `ms`, like a slow link. */
function delaySnapshots(cluster: Cluster, letter: string, ms: number): void {
  const beganMs = new Map<number, number>();
  const { clock, board } = cluster;
  board.rules.push((_, to, { nodeMessages }) => {
    const chunk = nodeMessages.find(({ kind }) => kind === 'snapshotPiece');
    if (to !== idOf(letter) || chunk?.kind !== 'snapshotPiece') return null;
    const began = beganMs.get(chunk.index) ?? clock.now();
    beganMs.set(chunk.index, began);
    return { copies: clock.now() - began < ms ? 0 : 1, delayRounds: 0 };
  });
}

test('a joining node catches up while more than four snapshot intervals are written @slow', async () => {
  const cluster = await Cluster.of('AB', smallLogs);
  await fill(cluster, 500);
  const leader = await cluster.newLeader();
  delaySnapshots(cluster, 'C', 3000);
  cluster.start('C');
  await cluster.change({ kind: 'add', id: idOf('C'), address: 'C:8046' });
  const hasCaughtUp = () =>
    cluster
      .status(leader)
      .raft.followerProgress.some(({ id, caughtUp }) => id === idOf('C') && caughtUp);
  for (let written = 0; !hasCaughtUp() && written < 2000; written++) {
    cluster.set(leader, `/k/${written % 500}`, body);
    await cluster.run(limits.tickMs);
  }
  expect(hasCaughtUp()).toBe(true);
});

test('a snapshot that skips entries notifies the watches and requests that waited for them', async () => {
  const longWaits = { ...smallLogs, node: { ...smallLogs.node, requestTimeoutMs: 60_000 } };
  const cluster = await Cluster.of('ABC', longWaits);
  const leader = await cluster.newLeader();
  const [away] = ['A', 'B', 'C'].filter((letter) => letter !== leader);
  if (away === undefined) throw new Error('no follower among three nodes');
  const node = cluster.node(away);
  const at = cluster.status(away).revision;
  const outcomes: string[] = [];
  const watcher = (name: string) => ({
    onEvent: () => outcomes.push(`${name} event`),
    onCompacted: () => outcomes.push(`${name} compacted`),
  });
  node.watch(globOf('/k/1'), revision(at + 1), watcher('one path'));
  node.watch(globOf('/**'), revision(at + 1), watcher('watch'));
  const cancel = node.watch(globOf('/**'), revision(at + 1), watcher('cancelled'));
  cancel();
  node.watch(globOf('/later'), revision(at + 1000), watcher('future'));
  node.waitForRevision(revision(at + 5), {
    onReady: () => outcomes.push('revision ready'),
    onFailed: ({ code }) => outcomes.push(`revision ${code}`),
  });
  // The write is forwarded, and its outcome never arrives.
  cluster.isolate(away);
  const forwarded = cluster.set(away, '/mine', '1');
  await cluster.run(100);
  for (let i = 0; i < 100; i++) {
    cluster.set(leader, `/k/${i}`, body);
    await cluster.run(10);
  }
  expect(outcomes).toEqual([]);
  cluster.board.heal();
  await cluster.converge();
  expect(cluster.body(away, '/k/99')).toBe(body);
  expect(forwarded).toMatchObject({ calls: 1, error: { code: 'ERR_OUTCOME_UNKNOWN' } });
  expect(outcomes.sort()).toEqual([
    'one path compacted',
    'revision ERR_COMPACTED',
    'watch compacted',
  ]);
  expect(cluster.node(away).oldestRevision()).toBeGreaterThan(at + 50);
});

test('nodes beyond the limit on concurrent streams still receive their snapshots', async () => {
  const cluster = await Cluster.of('AB', smallLogs);
  await fill(cluster, 100);
  const letters = 'CDEFGH'.split('');
  expect(letters.length).toBeGreaterThan(limits.snapshotStreamsMax);
  for (const letter of letters) {
    cluster.start(letter);
    await cluster.change({ kind: 'add', id: idOf(letter), address: `${letter}:8046` });
  }
  await cluster.converge();
  for (const letter of letters) expect(cluster.body(letter, '/k/99')).toBe(body);
});

test('a failed snapshot write is fatal, and the node acknowledges nothing afterwards', async () => {
  const cluster = await Cluster.of('ABC', smallLogs);
  const leader = await cluster.newLeader();
  const victim = leader === 'C' ? 'B' : 'C';
  cluster.store(victim).failSnapshots = true;
  for (let i = 0; i < 60; i++) cluster.set(leader, `/k/${i}`, body);
  await cluster.clock.advance(100);
  expect(cluster.fatals).toEqual([`${victim}: the disk refused`]);
  const { saves } = cluster.store(victim);
  cluster.board.recording = true;
  for (let i = 0; i < 60; i++) cluster.set(leader, `/more/${i}`, body);
  await cluster.clock.advance(1000);
  expect(cluster.store(victim).saves).toBe(saves);
  expect(cluster.board.sent.filter(({ from }) => from === idOf(victim))).toEqual([]);
});

test('a new member receives a fresh snapshot instead of a long log', async () => {
  const node = { snapshotEveryBytes: 100_000, catchUpLogBytes: 500 };
  const cluster = await Cluster.of('A', { controller: null, node });
  await fill(cluster, 100);
  expect(cluster.store('A').snapshotsWritten).toBe(0);
  cluster.board.recording = true;
  cluster.start('C');
  await cluster.change({ kind: 'add', id: idOf('C'), address: 'C:8046' });
  await cluster.converge();
  const entries = cluster.board.sent
    .flatMap(({ frame }) => frame.messages)
    .flatMap((message) => (message.kind === 'appendRequest' ? message.entries : []));
  expect(entries.length).toBeLessThan(10);
  expect(cluster.body('C', '/k/0')).toBe(body);
});

test('a new member is refused if the upgrade is finished while it waits for the snapshot', async () => {
  const node = { snapshotEveryBytes: 100_000, catchUpLogBytes: 500 };
  const cluster = await Cluster.of('A', { controller: null, node });
  await fill(cluster, 100);
  const view = cluster.node('A').view.bind(cluster.node('A'));
  const outcome = cluster
    .node('A')
    .changeMembership({ kind: 'add', id: idOf('C'), address: 'C:8046' }, null)
    .catch((error: unknown) => error);
  cluster.fail.add('A');
  cluster.node('A').view = () => ({ ...view(), behaviourVersion: newestVersion + 1 });
  await cluster.run(3000);
  expect(await outcome).toMatchObject({
    code: 'ERR_MEMBERSHIP_REFUSED',
    message: expect.stringContaining('behaviour version'),
  });
});
