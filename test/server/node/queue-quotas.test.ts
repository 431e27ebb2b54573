// The backlog of the queues takes only a share of the cluster's quota, and drains at any quota.
import { describe, expect, test } from 'vitest';
import { ClusterError, noSession, unlimitedBudget } from '../../../src/base/index.ts';
import {
  createSnapshotDecoder,
  defaultTreeLimits,
  encodeSnapshot,
} from '../../../src/core/tree/index.ts';
import { Quota } from '../../../src/server/node/writes/quota.ts';
import { Driver } from '../../core/tree/driver.ts';
import { idOf } from '../../support/cluster.ts';

const root = '/app/hooks/.queue';
const set = (path, bytes = 0) => ({ kind: 'set', path, body: new Uint8Array(bytes), guard: -1 });
const create = (prefix, bytes) => ({ kind: 'create', prefix, body: new Uint8Array(bytes) });
const remove = (path) => ({ kind: 'delete', path, guard: -1 });
const transaction = (...ifTrue) => ({ kind: 'transaction', compares: [], ifTrue, ifFalse: [] });
const add = (queue = root, bytes = 1000) =>
  transaction(create(`${queue}/ready/~`, bytes), set(`${queue}/marker`));

function createTree(budget = {}) {
  const driver = new Driver(undefined, false);
  driver.found({}, defaultTreeLimits);
  const quota = new Quota({
    id: idOf('A'),
    memory: { ...unlimitedBudget, ...budget },
    applier: driver,
  });
  const run = (command): string => {
    const admission = quota.admit(command, { session: noSession, seq: 0, ackedBelow: 0 }, 0);
    if (admission instanceof ClusterError) return admission.message;
    return driver.command(command).reply.detail ?? 'ok';
  };
  const fill = (command): number => {
    let count = 0;
    while (count < 5000 && run(command) === 'ok') count++;
    return count;
  };
  const list = (part) =>
    [...driver.state.files.entries()].flatMap(([path]) =>
      path.startsWith(`${root}/${part}/`) ? path : [],
    );
  return { driver, fill, list, run };
}

describe('the share of the queues', () => {
  test('stops adds at half of the quota, and nothing else', () => {
    const { driver, fill, list, run } = createTree({ quotaBytes: 200_000 });
    fill(add());
    expect(Math.round(driver.state.queues.all.bytes / 10_000)).toBe(10);
    const refusal = /^queue quota exceeded: .*50% .*"doozer quota \/app\/hooks --bytes SIZE"$/;
    expect(run(create(`${root}/delayed/0~5~~`, 1))).toMatch(refusal);
    expect(run({ ...transaction(set('/seen')), ifFalse: add().ifTrue })).toMatch(refusal);

    const [first, second] = list('ready');
    expect(run(transaction(remove(first), create(`${root}/failed/~`, 2000)))).toBe('ok');
    expect(run(transaction(remove(first), create(`${root}/ready/~`, 1)))).toMatch(refusal);
    expect([run(set('/app/other', 1000)), fill(add('/app/mail/.queue'))]).toEqual(['ok', 2]);
    // An undo restores a job under its name.
    expect([run(remove(second)), run(set(second, 1000))]).toEqual(['ok', 'ok']);
  });

  test('gives way to a quota of bytes on the queue itself, and then omits that queue', () => {
    const { driver, fill, run } = createTree({ quotaBytes: 200_000 });
    fill(add());
    driver.set('/ctl/quota/app/.quota', '{"bytes":1000000}');
    driver.set('/ctl/quota/app/hooks/.quota', '{"files":1000}');
    expect(run(add())).toMatch(/^queue quota/);
    driver.set('/ctl/quota/app/hooks/.quota', '{"bytes":140000}');
    expect(fill(add())).toBeGreaterThan(20);
    expect(run(add())).toMatch(/^directory quota/);
    expect(fill(add('/app/mail/.queue'))).toBeGreaterThan(20);
  });

  test('counts large values only towards the disk quota', () => {
    const { fill, run } = createTree({ quotaBytes: 100_000, diskQuotaBytes: 1_000_000 });
    expect(fill(add(root, 50_000))).toBe(10);
    expect(run(add())).toContain("cluster's disk quota");
  });

  test('is the same after loading a snapshot', () => {
    const { driver, fill } = createTree({ quotaBytes: 20_000 });
    fill(add());
    const decoder = createSnapshotDecoder();
    for (const chunk of encodeSnapshot(driver.state)) decoder.push(chunk);
    expect(decoder.finish().queues.get('/app/hooks')).toEqual(driver.state.queues.all);
  });
});

describe.each(['cluster', 'bytes', 'files'])('far beyond a quota (%s), a queue', (kind) => {
  function createFullTree(jobCount, bytes) {
    const tree = createTree(kind === 'cluster' ? { quotaBytes: 1000 } : {});
    const jobs = Array(10).fill(create(`${root}/ready/~`, bytes));
    for (let i = 0; i < jobCount; i += 10) tree.driver.command(transaction(...jobs));
    if (kind !== 'cluster') tree.driver.set('/ctl/quota/app/.quota', `{"${kind}":1}`);
    return tree;
  }

  test('starts a worker, and claims, retries, fails and finishes its jobs', () => {
    const { list, run } = createFullTree(100, 100_000);
    const claim = `${root}/claims/w~1`;
    const move = (from, to, bytes, ...more) =>
      run(transaction(remove(list(from)[0]), create(`${root}/${to}`, bytes), ...more));
    const worker = { ...create(`${root}/workers/w/`, 50), kind: 'enqueue', lengthMs: 5000 };
    expect([
      run(worker),
      run(set(`${root}/marker`)),
      run(set(claim, 2000)),
      move('ready', 'delayed/01800000000000~1000~~', 100_150, set(claim, 1900)),
      move('delayed', 'ready/a~', 100_150),
      move('ready', 'failed/~', 100_200, remove(claim)),
      move('failed', 'ready/~', 100_000, set(`${root}/ids/a`)),
      run(transaction(remove(list('ready')[0]), remove(`${root}/ids/a`))),
    ]).toEqual(Array(8).fill('ok'));
  });

  test('accepts no more jobs, files or ids under the name of a move', () => {
    const { list, run } = createFullTree(10, 10);
    const move = (...more) =>
      run(transaction(remove(list('ready')[0]), create(`${root}/ready/~`, 10), ...more));
    for (const more of [add().ifTrue, [set('/app/other', 100)], [set(`${root}/ids/a`, 100)]])
      expect(move(...more)).toContain('quota exceeded');
    if (kind === 'cluster') return;
    const results = Array.from({ length: 11 }, (_, i) => move(set(`${root}/ids/${i}`)));
    expect(results.lastIndexOf('ok')).toBe(9);
  });
});

test("at the cluster's quota, the errors of a backlog may outgrow the room for other moves, and leave it free", () => {
  const { driver, list, run } = createTree({ quotaBytes: 1000 });
  const jobs = (part, bytes) => Array(50).fill(create(`${root}/${part}`, bytes));
  driver.command(transaction(...jobs('ready/~', 0)));
  driver.command(set('/todo', 10));
  const moveOther = (from, to) => run(transaction(remove(from), set(to, 20)));
  expect(moveOther('/todo', '/doing')).toBe('ok');
  let [bytes, result] = [0, 'ok'];
  while (result === 'ok' && bytes < 1_000_000) {
    bytes += 250;
    const removals = list('ready').map(remove);
    for (let at = 0; at < 50 && result === 'ok'; at += 5)
      result = run(transaction(...removals.slice(at, at + 5), ...jobs('ready/~', bytes).slice(45)));
  }
  expect([result, Math.round((50 * bytes) / 2 ** 20)]).toEqual([
    expect.stringContaining('quota exceeded'),
    8,
  ]);
  expect(moveOther('/doing', '/done')).toBe('ok');
});
