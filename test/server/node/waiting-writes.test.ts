// @slow
// Tests that a busy node makes writes wait instead of rejecting them.
import { expect, test } from 'vitest';
import { limits, unlimitedBudget } from '../../../src/base/index.ts';
import { Cluster, idOf, pathOf } from '../../support/cluster.ts';
import { pickColumns } from '../../support/scale.ts';

const kib = 1024;
const mib = 1024 * kib;
const withBudget = (more, node = {}) => ({
  controller: null,
  node: { ...node, memory: { ...unlimitedBudget, ...more } },
});
const set = (at, length) => ({
  kind: 'set',
  path: pathOf(at),
  body: new Uint8Array(length),
  guard: -1,
});
const publish = (letter) => ({
  kind: 'publish',
  node: idOf(letter),
  files: [{ name: 'hostname', body: new Uint8Array(1) }],
});
const proposeMany = (cluster, letter, count, length) =>
  Array.from({ length: count }, (_, i) => cluster.propose(letter, set(`/${letter}/${i}`, length)));
const settle = (cluster, outcomes) =>
  cluster.until(() => outcomes.every(({ calls }) => calls > 0), 'all outcomes');
const codes = (outcomes) => [...new Set(outcomes.map(({ error }) => error?.code ?? 'applied'))];

function expectAppliedInOrder(outcomes): void {
  expect(codes(outcomes)).toEqual(['applied']);
  const revisions = outcomes.map(({ value }) => value.revision);
  expect(revisions).toEqual(revisions.toSorted((a, b) => a - b));
}

const budgets = [
  ['the share of the quota that may be in flight', { quotaBytes: 80 * mib }],
  ['the number of pending proposals', { pendingRequestsMax: 7 }],
  ['the bytes of pending proposals', { proposalBytes: mib }],
  ["the leader's uncommitted bytes", { uncommittedBytes: 2 * mib }],
];

test.each(budgets)(
  'concurrent writes that exceed %s are applied in order',
  async (name, budget) => {
    const row = budgets.findIndex(([other]) => other === name);
    const cluster = await Cluster.of('ABC', withBudget(budget));
    for (const letter of pickColumns(['A', 'B'], row)) {
      const outcomes = proposeMany(cluster, letter, 120, 50_000);
      await settle(cluster, outcomes);
      expectAppliedInOrder(outcomes);
    }
  },
);

test('concurrent writes succeed until the quota is reached, and then name the quota', async () => {
  const cluster = await Cluster.of('A', withBudget({ quotaBytes: 4 * mib }));
  const outcomes = proposeMany(cluster, 'A', 100, 100 * kib);
  await settle(cluster, outcomes);
  expectAppliedInOrder(outcomes.slice(0, 40));
  expect(codes(outcomes.slice(42))).toEqual(['ERR_QUOTA_EXCEEDED']);
});

test("the cluster's own commands pass the waiting writes", async () => {
  const cluster = await Cluster.of('ABC', withBudget({ pendingRequestsMax: 2 }));
  const outcomes = proposeMany(cluster, 'B', 50, 10);
  const own = cluster.propose('B', publish('B'));
  await settle(cluster, [...outcomes, own]);
  expect(own.value.revision).toBeLessThan(outcomes[2].value.revision);
});

test('a write that waits too long, or while its node stops, fails without effect', async () => {
  const cluster = await Cluster.of('ABC', withBudget({ pendingRequestsMax: 1 }));
  await cluster.kill('A');
  await cluster.kill('C');
  const timedOut = proposeMany(cluster, 'B', 3, 10).slice(1);
  await settle(cluster, timedOut);
  expect(codes(timedOut)).toEqual(['ERR_NO_LEADER']);
  const stopped = proposeMany(cluster, 'B', 3, 10).slice(1);
  await cluster.node('B').stop();
  expect(codes(stopped)).toEqual(['ERR_STOPPED']);
});

test('a write that times out on a stalled leader does not report a missing leader', async () => {
  const cluster = await Cluster.of('A', withBudget({}));
  const outcomes = proposeMany(cluster, 'A', 3, 10);
  cluster.clock.jump(limits.requestTimeoutMs + 1000);
  cluster.clock.pass(0);
  await settle(cluster, outcomes);
  expect(codes(outcomes)).toEqual(['ERR_OVERLOADED']);
});

test('N3: the number of waiting writes is bounded', async () => {
  const cluster = await Cluster.of('A', withBudget({ pendingRequestsMax: 1 }));
  const outcomes = proposeMany(cluster, 'A', limits.waitingWritesMax + 2, 0);
  expect(outcomes.slice(-2).map(({ error }) => error?.code)).toEqual([undefined, 'ERR_OVERLOADED']);
});

test('a waiting write that cannot be encoded fails alone', async () => {
  const cluster = await Cluster.of('A', withBudget({ pendingRequestsMax: 1 }));
  const commands = [set('/a', 1), { ...set('/b', 1), body: null }, set('/c', 1)];
  const outcomes = commands.map((command) => cluster.propose('A', command));
  await settle(cluster, outcomes);
  expect(outcomes.map(({ error }) => error?.code)).toEqual([undefined, 'ERR_INTERNAL', undefined]);
});

/** Blocks the node's snapshots until the returned function is called. */
function holdSnapshots(cluster, letter) {
  const { snapshots: snapshotStore } = cluster.store(letter);
  const begin = snapshotStore.begin.bind(snapshotStore);
  let release;
  const released = new Promise((resolve) => {
    release = resolve;
  });
  snapshotStore.begin = (meta) => released.then(() => begin(meta));
  return release;
}

const smallLog = (budget = {}) =>
  withBudget({ logGrowthBytesMax: 300 * kib, ...budget }, { snapshotEveryBytes: 100 * kib });

test.each(['A', 'B'])(
  "large writes through %s wait while the leader's log is full, and its own commands do not",
  async (letter) => {
    const cluster = await Cluster.of('ABC', smallLog());
    const release = holdSnapshots(cluster, 'A');
    while (!cluster.status('A').isLogFull) await cluster.write('A', '/f', 'x'.repeat(100 * kib));
    expect((await cluster.write(letter, '/small', 'x')).error).toBeNull();
    const late = await cluster.write(letter, '/late', 'x'.repeat(100 * kib));
    expect(late.error).toMatchObject({ code: 'ERR_OVERLOADED', effect: 'none' });
    const outcomes = proposeMany(cluster, letter, 20, 100 * kib);
    const own = cluster.propose(letter, publish(letter));
    await cluster.run(500);
    expect([own.value?.kind, outcomes.filter(({ calls }) => calls > 0)]).toEqual(['applied', []]);
    release();
    await settle(cluster, outcomes);
    expectAppliedInOrder(outcomes);
  },
);

test.each([
  ['A', {}],
  ['B', {}],
  ['A', { proposalBytes: 500 * kib }],
  ['B', { quotaBytes: 16 * mib }],
])(
  "small writes through %s overtake only other connections' delayed writes, with %o",
  async (letter, budget) => {
    const cluster = await Cluster.of('ABC', smallLog(budget));
    const release = holdSnapshots(cluster, 'A');
    while (!cluster.status('A').isLogFull) await cluster.write('A', '/f', 'x'.repeat(100 * kib));
    const [flood, bystander] = [0, 1].map(() => ({ name: '', address: '127.0.0.1' }));
    const finished = [];
    const propose = (author, path, length) => {
      const waiter = {
        onApplied: () => finished.push(path),
        onFailed: (error) => finished.push(error),
      };
      cluster.node(letter).propose({ command: set(path, length), waiter, author });
      return path;
    };
    const delayed = Array.from({ length: 30 }, (_, i) => propose(flood, `/${i}`, 100 * kib));
    delayed.push(propose(flood, '/small', 1));
    const overtaking = ['/first', '/second'].map((path) => propose(bystander, path, 1));
    await cluster.run(500);
    expect(finished.splice(0)).toEqual(overtaking);
    release();
    await cluster.until(() => finished.length === delayed.length, 'all outcomes');
    expect(finished).toEqual(delayed);
  },
);

test('a stream of small writes does not starve a write that needs the whole quota margin', async () => {
  const cluster = await Cluster.of('A', withBudget({ quotaBytes: 16 * mib }));
  const author = { name: '', address: '127.0.0.1' };
  let smallCount = 0;
  const proposeSmall = () => {
    if (++smallCount > 100) return;
    const waiter = { onApplied: proposeSmall, onFailed: () => {} };
    cluster.node('A').propose({ command: set(`/small/${smallCount}`, 1), waiter, author });
  };
  const before = cluster.node('A').view().revision;
  proposeSmall();
  const ifTrue = ['/a', '/b', '/c'].map((path) => ({ ...set(path, 800 * kib), lease: 0 }));
  const large = cluster.propose('A', { kind: 'transaction', compares: [], ifTrue, ifFalse: [] });
  await settle(cluster, [large]);
  expect(large.error).toBeNull();
  expect(large.value.revision - before).toBeLessThan(10);
});

test('a follower whose log grows too large during a snapshot falls behind, and catches up afterwards', async () => {
  const cluster = await Cluster.of('ABC', smallLog());
  const release = holdSnapshots(cluster, 'C');
  for (let i = 0; i < 10; i++) {
    expect((await cluster.write('A', '/f', 'x'.repeat(100 * kib))).error).toBeNull();
    await cluster.run(200);
  }
  expect(cluster.node('C').counts().logTailBytes).toBeLessThan(500 * kib);
  release();
  await cluster.converge();
  expect(cluster.leader()).toBe('A');
});

test("many subtree deletions do not all enter the log before another client's write", async () => {
  const cluster = await Cluster.of('A', withBudget({}));
  const applied = [];
  const propose = (command) => {
    const waiter = { onApplied: () => applied.push(command.kind), onFailed: () => {} };
    cluster.node('A').propose({ command, waiter, author: { name: '', address: '127.0.0.1' } });
  };
  const step = { kind: 'deleteTree', path: '/d', from: null, upTo: null, limit: 1, isCheck: true };
  for (let i = 0; i < 200; i++) propose(step);
  propose(set('/small', 1));
  await cluster.until(() => applied.length === 201, 'all writes');
  expect(applied.indexOf('set')).toBeLessThanOrEqual(limits.slowWritesMax);
});
