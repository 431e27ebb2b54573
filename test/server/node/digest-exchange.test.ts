// Tests clusters in which some nodes have a corrupt tree (C1, C2).
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { nextIndex, utf8 } from '../../../src/base/index.ts';
import {
  apply,
  createSnapshotDecoder,
  fileAt,
  formatStateDigest,
  type TreeState,
} from '../../../src/core/tree/index.ts';
import { RevertGuard } from '../../../src/server/node/reverts/revert-guard.ts';
import {
  Cluster,
  type ClusterOptions,
  globOf,
  idOf,
  letterOf,
  pathOf,
} from '../../support/cluster.ts';
import { envelopeOf } from '../../support/envelope.ts';

const noController = { controller: null } as const;
let cluster: Cluster;

const make = async (letters: string, options: ClusterOptions = {}): Promise<void> => {
  cluster = await Cluster.of(letters, { ...noController, ...options });
  await cluster.write('A', '/before', 'x');
  await cluster.converge();
};

afterEach(async () => {
  for (const letter of cluster.running()) await cluster.kill(letter);
});

/** Adds a file to the tree that no command wrote. */
const corruptState =
  (body: string) =>
  (state: TreeState): TreeState => {
    const command = { kind: 'set' as const, path: pathOf('/rot'), body: utf8(body), guard: -1 };
    const change = {
      index: nextIndex(state.appliedIndex),
      term: state.appliedTerm,
      time: state.clusterTime,
      body: { kind: 'command' as const, envelope: envelopeOf(command) },
    };
    const { files, directories, filesDigest } = apply(state, change).state;
    return { ...state, files, directories, filesDigest };
  };

/** Restarts the node with a corrupt state. */
async function corrupt(letter: string, body = 'rot'): Promise<void> {
  await cluster.kill(letter);
  cluster.fail.add(letter);
  cluster.store(letter).rot = corruptState(body);
  cluster.start(letter);
}

const serves = (letter: string): boolean => cluster.node(letter).isServing();
const digestsOf = (letter: string) => cluster.status(letter).digestComparison;
const digest = (letter: string): string => formatStateDigest(cluster.node(letter).view());
const diverged = (letter: string): Promise<void> =>
  cluster.until(() => !serves(letter), `${letter} has diverged`);
const errors = (letter: string): string[] =>
  cluster.life(letter).logged.filter((line) => line.startsWith('error'));

async function leadsA(): Promise<void> {
  const first = await cluster.newLeader();
  if (first === 'A') return;
  await cluster.until(() => cluster.status('A').raft.leader === idOf(first), 'A follows');
  cluster
    .node(first)
    .transferLeadership(idOf('A'))
    .catch(() => {});
  await cluster.until(() => cluster.leader() === 'A', 'A leads');
}

async function recovered(letter: string): Promise<void> {
  await cluster.until(() => serves(letter), `${letter} serves again`);
  const isOutvoted = (by: string) => digestsOf(by).divergedPeers.includes(idOf(letter));
  await cluster.until(
    () => !cluster.running().some(isOutvoted),
    'the other nodes no longer report it',
  );
  cluster.fail.delete(letter);
  await cluster.converge();
  const others = cluster.running().filter((other) => !cluster.fail.has(other));
  expect(new Set(others.map(digest)).size).toBe(1);
  expect(cluster.body(letter, '/rot')).toBeNull();
}

/** Drops all snapshot chunks for this node until the rules are cleared. */
function withholdStates(from: string): void {
  cluster.board.rules.push((_, to, frame) => {
    const hasSnapshotChunk = frame.nodeMessages.some(({ kind }) => kind === 'snapshotPiece');
    return to === idOf(from) && hasSnapshotChunk ? { copies: 0, delayRounds: 0 } : null;
  });
}

/** Runs the cluster and continuously asserts that no other nodes are diverged. */
async function onlyDiverged(letters: string, ms: number): Promise<void> {
  for (let left = ms; left > 0; left -= 50) {
    await cluster.run(50);
    for (const letter of cluster.running()) {
      if (!letters.includes(letter)) expect(digestsOf(letter).ownDivergence).toBeNull();
    }
  }
}

test('a follower with a corrupt tree is detected in an idle cluster and recovers', async () => {
  await make('ABC');
  await corrupt('B');
  await diverged('B');
  const { ownDivergence: divergence } = digestsOf('B');
  expect(divergence).not.toBeNull();
  expect(divergence?.ownDigest).not.toBe(divergence?.majorityDigest);
  const write = cluster.set('B', '/x', 'y');
  const read = cluster.read('B');
  expect(write.error?.code).toBe('ERR_CONDEMNED');
  expect(read.error?.code).toBe('ERR_CONDEMNED');
  expect(write.error?.effect).toBe('none');
  await recovered('B');
  expect(errors('B').join()).toContain('it is condemned');
  await cluster.write('B', '/after', 'z');
  expect(cluster.body('B', '/after')).toBe('z');
  await onlyDiverged('', 5000);
});

test('a diverged node whose log is contested stops, and does not replace its state', async () => {
  await make('ABC');
  const isContested = vi.spyOn(RevertGuard.prototype, 'isLogContested', 'get');
  onTestFinished(() => isContested.mockRestore());
  isContested.mockReturnValue(true);
  await corrupt('B');
  await diverged('B');
  await cluster.run(5000);
  const hasStopped = (letter: string): boolean => cluster.status(letter).isDataDirectoryReverted;
  expect([...'ABC'].filter(hasStopped)).toEqual(['B']);
  expect(errors('B').join()).toContain('may lack writes that this node has acknowledged');
  expect(cluster.body('B', '/rot')).toBe('rot');
});

test('the corrupt state is saved unchanged for inspection', async () => {
  await make('ABC');
  await corrupt('B', 'what rotted');
  await recoveredAfterDiverging('B');
  const { evidence } = cluster.store('B');
  expect(evidence).toHaveLength(1);
  const decoder = createSnapshotDecoder();
  for (const part of evidence[0]?.parts ?? []) decoder.push(part);
  const file = fileAt(decoder.finish(), pathOf('/rot'));
  expect(file?.body).toEqual(utf8('what rotted'));
});

async function recoveredAfterDiverging(letter: string): Promise<void> {
  await diverged(letter);
  await recovered(letter);
}

test('a diverged node acknowledges and votes, never campaigns, and does not serve', async () => {
  await make('ABC');
  withholdStates('B');
  await corrupt('B');
  await diverged('B');
  const { term, lastPosition } = cluster.status('B').raft;
  await cluster.kill('A');
  let roles = '';
  await cluster.until(() => {
    roles += ` ${cluster.status('B').raft.role}`;
    return cluster.leader() === 'C';
  }, 'C is elected with the vote of B');
  expect(roles).not.toContain('andidate');
  const write = await cluster.write('C', '/x', 'y');
  expect(write.value?.kind).toBe('applied');
  expect(serves('B')).toBe(false);
  expect(cluster.body('B', '/x')).toBeNull();
  expect(cluster.status('B').raft.term).toBeGreaterThan(term);
  expect(cluster.status('B').raft.lastPosition.index).toBeGreaterThan(lastPosition.index);
  cluster.board.rules.length = 0;
  await recovered('B');
  expect(cluster.body('B', '/x')).toBe('y');
});

test('a leader with a corrupt tree transfers leadership, and no other node is marked as diverged', async () => {
  await make('ABC');
  await corrupt('A');
  await leadsA();
  expect(serves('A')).toBe(true);
  await diverged('A');
  expect(cluster.node('A').isLeader()).toBe(false);
  await cluster.until(
    () => cluster.leader() !== 'A' && cluster.leader() !== null,
    'another node is leader',
  );
  await onlyDiverged('A', 3000);
  await recovered('A');
  const write = await cluster.write('A', '/x', 'y');
  expect(write.value?.kind).toBe('applied');
});

test('a diverged leader that cannot transfer leadership stays leader but does not serve', async () => {
  await make('ABC');
  await corrupt('A');
  await leadsA();
  withholdStates('A');
  cluster.board.rules.push((_, __, frame) =>
    frame.messages.some(({ kind }) => kind === 'timeoutNow') ? { copies: 0, delayRounds: 0 } : null,
  );
  await diverged('A');
  await cluster.run(3000);
  expect(cluster.status('A').raft.role).toBe('leader');
  expect(cluster.node('A').isLeader()).toBe(false);
  expect(cluster.read('A').error?.code).toBe('ERR_CONDEMNED');
  cluster.board.rules.length = 0;
  await cluster.until(() => cluster.leader() !== 'A', 'another node is leader');
  await recovered('A');
});

test('three voters that all differ each log one error and copy no state', async () => {
  await make('ABC');
  await corrupt('B', 'one');
  await corrupt('C', 'two');
  cluster.board.recording = true;
  await onlyDiverged('', 12_000);
  for (const letter of 'ABC') {
    expect(
      [...(digestsOf(letter).dispute?.votersByDigest.values() ?? [])].flat().map(letterOf).sort(),
    ).toEqual(['A', 'B', 'C']);
    expect(errors(letter)).toHaveLength(1);
    expect(errors(letter)[0]).toContain('no majority agrees');
    expect(errors(letter)[0]).toContain(idOf('B'));
    expect(serves(letter)).toBe(true);
  }
  const copied = cluster.board.sent.flatMap(({ frame }) => frame.nodeMessages);
  expect(copied.some(({ kind }) => kind === 'snapshotPiece')).toBe(false);
});

test('no node is marked as diverged while only two of five voters agree and two others are down', async () => {
  await make('ABCDE');
  await cluster.kill('D');
  await cluster.kill('E');
  await cluster.write('A', '/later', 'x');
  await corrupt('C');
  await cluster.newLeader();
  await cluster.write('A', '/later', 'y');
  await onlyDiverged('', 6000);
  expect(digestsOf('A').dispute).not.toBeNull();
  // A third agreeing voter makes a majority.
  cluster.start('D');
  await diverged('C');
  await recovered('C');
  expect(digestsOf('A').dispute).toBeNull();
});

test('a lagging learner is not marked as diverged, but a corrupt one is @slow', async () => {
  await make('ABC');
  await cluster.attach('D');
  cluster.isolate('D');
  for (let i = 0; i < 150; i++) cluster.set('A', `/lag/${i}`, 'x');
  await onlyDiverged('', 4000);
  cluster.board.heal();
  await onlyDiverged('', 4000);
  await cluster.converge();
  await corrupt('D');
  await recoveredAfterDiverging('D');
  expect(cluster.learners()).toBe('D');
});

test('divergence is detected under load, and the node misses no concurrent writes @slow', async () => {
  await make('ABC', { node: { snapshotEveryBytes: 6000, catchUpLogBytes: 500 } });
  await corrupt('B');
  for (let round = 0; round < 60; round++) {
    for (let i = 0; i < 10; i++) cluster.set('C', `/load/${(round * 7 + i) % 90}`, `${round}`);
    await cluster.run(100);
  }
  expect(errors('B').join()).toContain('it is condemned');
  await recovered('B');
});

test('a diverged node neither writes nor sends snapshots, and stays correct after a restart', async () => {
  await make('ABC', { node: { snapshotEveryBytes: 3000, catchUpLogBytes: 500 } });
  withholdStates('B');
  await corrupt('B');
  await diverged('B');
  const before = cluster.store('B').snapshotsWritten;
  for (let i = 0; i < 100; i++) cluster.set('A', `/load/${i}`, 'x');
  await cluster.run(2000);
  expect(cluster.store('B').snapshotsWritten).toBe(before);
  expect(cluster.store('C').snapshotsWritten).toBeGreaterThan(0);
  cluster.board.rules.length = 0;
  await recovered('B');
  await cluster.kill('B');
  cluster.start('B');
  await cluster.converge();
  expect(cluster.body('B', '/rot')).toBeNull();
  await onlyDiverged('', 3000);
});

test('a replacement state that is ahead of the log waits for the log to catch up', async () => {
  await make('ABC');
  let asks = false;
  cluster.board.rules.push((_, __, frame) => {
    const requestsSnapshot = frame.nodeMessages.some(({ kind }) => kind === 'snapshotWanted');
    return requestsSnapshot && !asks ? { copies: 0, delayRounds: 0 } : null;
  });
  await corrupt('B');
  await diverged('B');
  cluster.board.rules.push((_, to, frame) => {
    const appends = frame.messages.some(({ kind }) => kind === 'appendRequest');
    return to === idOf('B') && appends ? { copies: 0, delayRounds: 0 } : null;
  });
  const leader = cluster.leader() ?? '';
  await cluster.write(leader, '/ahead', 'x');
  // The first snapshot that is recent enough is written now, and is ahead of the log of B.
  asks = true;
  await onlyDiverged('B', 5000);
  expect(serves('B')).toBe(false);
  cluster.board.rules.length = 0;
  await recovered('B');
  expect(cluster.body('B', '/ahead')).toBe('x');
});

test('a diverged node that is the only electable one is eventually elected and transfers leadership', async () => {
  await make('ABC');
  withholdStates('B');
  await corrupt('B');
  await diverged('B');
  // The leader's entry reaches only B before the leader dies, so B will not vote for the other
  // node.
  const leader = cluster.leader() ?? '';
  const other = leader === 'A' ? 'C' : 'A';
  cluster.board.cut(idOf(leader), idOf(other));
  const { index } = cluster.status('B').raft.lastPosition;
  const write = cluster.set(leader, '/only/here', 'x');
  await cluster.until(() => cluster.status('B').raft.lastPosition.index > index, 'B has the entry');
  await cluster.kill(leader);
  await cluster.until(() => cluster.leader() === other, 'the other node is leader', 60_000);
  expect(write.calls).toBe(1);
  expect(serves('B')).toBe(false);
  cluster.board.rules.length = 0;
  await recovered('B');
});

test('divergence fails pending waits, and no watch receives events from the corrupt tree', async () => {
  await make('ABC');
  await corrupt('B');
  await cluster.until(() => cluster.status('B').phase === 'ready', 'B is ready');
  let errorCode = '';
  let eventCount = 0;
  const far = cluster.node('B').view().revision + 1000;
  cluster.node('B').waitForRevision(far as never, {
    onReady: () => {},
    onFailed: ({ code }) => {
      errorCode = code;
    },
  });
  let listened = 0;
  const cancel = cluster.node('B').onDiverged(() => {
    listened++;
    cancelWatch();
  });
  const cancelWatch = cluster.node('B').watch(globOf('/**'), far as never, {
    onEvent: () => {
      eventCount++;
    },
    onCompacted: () => {},
  });
  await diverged('B');
  expect(errorCode).toBe('ERR_CONDEMNED');
  expect(listened).toBe(1);
  cancel();
  await recovered('B');
  expect(eventCount).toBe(0);
});
