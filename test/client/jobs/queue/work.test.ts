import { beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { limits } from '../../../../src/base/index.ts';
import { RetryLaterError, UnrecoverableError } from '../../../../src/client/index.ts';
import { pause, waitForAbort } from '../../../../src/io/async/index.ts';
import { outcomeOf } from '../../world.ts';
import { dayMs, hang, Scene } from './scene.ts';

let scene: Scene;
beforeEach(() => {
  scene = new Scene();
});

const range = (count) => Array.from({ length: count }, (_, i) => i);
const sleep = (ms) => pause(scene.world.clock, ms);
const fail = () => Promise.reject(new Error('no'));
const byLetter = (data) => ({ group: data[0] });

describe('delivery', () => {
  it('runs each job once, within the concurrency of each worker', async () => {
    await scene.addAll(range(700));
    const loads = range(3).map(() => ({ now: 0, most: 0 }));
    for (const load of loads)
      scene.work(
        async () => {
          load.most = Math.max(load.most, ++load.now);
          await sleep(100);
          load.now--;
        },
        { concurrency: 70 },
      );
    await scene.advance(1500, 100);
    expect(scene.runs.toSorted((a, b) => a - b)).toEqual(range(700));
    expect([loads.map(({ most }) => most), scene.leftovers, scene.warnings]).toEqual([
      [70, 70, 70],
      [],
      [],
    ]);
  });

  it('keeps its claims full while it drains a backlog', async () => {
    await scene.addAll(Array.from({ length: 1200 }, (_, i) => i));
    scene.work(undefined, { concurrency: 48 });
    await scene.settle();
    const claims = scene.world
      .of('transact')
      .flatMap(({ ifTrue }) => ifTrue)
      .filter(({ prefix }) => prefix?.includes('/claims/'));
    expect([scene.runs.length, claims.length]).toEqual([1200, 1200 / 48]);
  });

  it.each([1, 20])(
    'takes three entries for a job, and none while idle, with %i workers',
    async (count) => {
      for (const _ of range(count)) scene.work();
      await scene.advance(500);
      const before = scene.world.cluster.state.appliedIndex;
      await scene.advance(5000);
      expect(scene.world.cluster.state.appliedIndex).toBe(before);
      await scene.queue.add('opens the session');
      await scene.settle();
      const between = scene.world.cluster.state.appliedIndex;
      await scene.queue.add(1);
      await scene.settle();
      expect([scene.runs.length, scene.world.cluster.state.appliedIndex - between]).toEqual([2, 3]);
    },
  );

  it('lets running jobs finish at a close, and takes no others', async () => {
    await scene.addAll(['a', 'b', 'c']);
    const signals = [];
    const worker = scene.work(({ signal }) => signals.push(signal) && sleep(15_000), {
      concurrency: 2,
    });
    await scene.advance(500);
    const closed = outcomeOf(worker.client.close());
    await scene.advance(14_000);
    expect(closed.of()).toBe('pending');
    await scene.advance(1500);
    expect([closed.of(), worker.result.of(), scene.runs, signals[0].aborted]).toEqual([
      undefined,
      undefined,
      ['a', 'b'],
      false,
    ]);
    expect([scene.leftovers.length, scene.files('workers'), scene.warnings]).toEqual([1, [], []]);
  });

  it('counts no attempt for a job that fails while its worker stops', async () => {
    await scene.queue.add('a');
    const stop = new AbortController();
    scene.work(() => waitForAbort(stop.signal).then(fail), { signal: stop.signal, attempts: 1 });
    await scene.settle();
    const attempts = [];
    scene.work(({ attempt }) => attempts.push(attempt));
    stop.abort();
    await scene.advance(500);
    expect([attempts, scene.failed, scene.leftovers]).toEqual([[1], [], []]);
  });

  it('hands back a job that it was given while it left', async () => {
    scene.work(hang);
    await scene.addAll(['blocker']);
    await scene.settle();
    const leaver = scene.work();
    await scene.settle();

    scene.world.nodes[0].fate = (request) => {
      if (request.ifTrue?.[0].prefix?.includes('/claims/')) void leaver.client.close();
      return 'answer';
    };
    await scene.queue.add('a');
    await scene.advance(500);
    expect([scene.runs, scene.files('claims').length]).toEqual([['blocker'], 1]);
    expect(
      scene
        .files('ready')
        .map(({ name }) => name)
        .join(),
    ).not.toContain('alone');
  });

  it.each(['unknownDone', 'unknownUndone', 'cutAfter'])(
    'stores one retry after the fate %s',
    async (fate) => {
      await scene.queue.add('a');
      scene.work(() => scene.world.fates('transact', fate, fate) ?? fail(), { backoffMs: 60_000 });
      await scene.advance(5000);
      expect([scene.runs, scene.files('delayed').length, scene.leftovers.length]).toEqual([
        ['a'],
        1,
        1,
      ]);
    },
  );

  it('keeps the results of an outage, and blames no job for it', async () => {
    await scene.addAll(['finishes', 'stops']);
    scene.work(
      (job) =>
        job.data === 'finishes' ? sleep(12_000) : scene.runs.length < 3 && waitForAbort(job.signal),
      { concurrency: 2 },
    );
    await scene.settle();
    const [node] = scene.world.nodes;
    node.die();
    await scene.advance(30_000);
    node.mood = 'up';
    await scene.advance(10_000);
    expect([scene.runs, scene.leftovers]).toEqual([['finishes', 'stops', 'stops'], []]);
    expect(scene.world.cluster.events.filter(({ path }) => path.endsWith('alone'))).toEqual([]);
  });

  it('continues after its directory was deleted', async () => {
    await scene.addAll(['a', 'b']);
    scene.work(({ data, signal }) => data === 'a' && waitForAbort(signal));
    await scene.advance(500);
    await scene.client.deleteTree('/q');
    await scene.advance(2000);
    await scene.queue.add('c');
    await scene.advance(2000);
    expect([scene.runs, scene.leftovers]).toEqual([['a', 'c'], []]);
  });
});

describe('failures', () => {
  it('backs off, and then keeps the job with its error and its unchanged data', async () => {
    await scene.queue.add({ n: 1 }, { jobId: 'x' });
    const starts = [];
    scene.work(({ data }) => starts.push(scene.world.clock.now()) && data.n++ && fail(), {
      attempts: 4,
    });
    await scene.advance(10_000, 50);
    expect(starts.slice(1).map((ms, i) => Math.floor(Math.log2((ms - starts[i]) / 1000)))).toEqual([
      0, 1, 2,
    ]);
    expect([scene.failed, scene.leftovers]).toEqual([
      [{ data: { n: 1 }, jobId: 'x', attempts: 4, error: 'no' }],
      [],
    ]);
    expect(scene.warnings).toEqual([
      'The job "/q": Attempt 1 has failed, and will be repeated: no',
    ]);
  });

  it('lets a function fail its job for good, or name the delay', async () => {
    await scene.addAll(['never', 'later']);
    const errors = {
      never: new UnrecoverableError('gone'),
      later: new RetryLaterError('busy', { delay: '7s' }),
    };
    const reported = [];
    scene.work(({ attempt, data }) => attempt === 1 && Promise.reject(errors[data]), {
      onRetry: (error) => reported.push(error),
    });
    await scene.advance(6900);
    expect([scene.runs, reported]).toEqual([['never', 'later'], Object.values(errors)]);
    await scene.advance(400);
    expect([scene.runs.length, scene.failed]).toEqual([
      3,
      [{ data: 'never', attempts: 1, error: 'gone' }],
    ]);
  });

  it('aborts and fences a function after runTimeoutMs', async () => {
    await scene.queue.add('a');
    const jobs = [];
    scene.work((job) => jobs.push(job) && hang(), { runTimeoutMs: 3000 });
    await scene.advance(2500);
    const write = (job) => scene.client.namespace('/x').set('/y', '', { guard: job.guard });
    await write(jobs[0]);
    await scene.advance(2500);
    expect([jobs[0].signal.reason.code, jobs[1].attempt, jobs[1].token > jobs[0].token]).toEqual([
      'ERR_TIMEOUT',
      2,
      true,
    ]);
    await expect(write(jobs[0])).rejects.toMatchObject({ code: 'ERR_LOCK_LOST' });
    await write(jobs[1]);
  });

  it('moves damaged jobs to the failed ones, with their bytes', async () => {
    const { cluster } = scene.world;
    const damage = (suffix) => {
      cluster.set(`/q/.queue/ready/~000000000000000${suffix}`, '{');
      for (const name of ['ready/x', 'ready/~x', 'ready/y/z', 'delayed/x', 'held/x'])
        cluster.set(`/q/.queue/${name}${suffix}`, '{');
    };
    damage(1);
    await scene.queue.add('a');
    scene.work();
    await scene.settle();
    damage(2);
    await scene.queue.add('b');
    await scene.settle();
    expect([scene.runs, scene.leftovers]).toEqual([['a', 'b'], []]);
    expect(scene.files('failed').map(({ text }) => text)).toEqual(Array(12).fill('{'));
  });

  it('omits the error if the quota has no room for it', async () => {
    await scene.queue.add('a');
    scene.world.nodes[0].refuse = ({ ifTrue = [] }) =>
      ifTrue.some(({ body }) => body && new TextDecoder().decode(body).includes('"error"'))
        ? 'ERR_QUOTA_EXCEEDED'
        : null;
    scene.work(fail, { attempts: 2 });
    await scene.advance(2000);
    expect(scene.failed).toEqual([{ data: 'a', attempts: 2 }]);
  });
});

describe('crashes', () => {
  it('fails the job that kills its workers, and none that ran beside it', async () => {
    await scene.addAll(['a', 'poison', 'b']);
    const finished = [];
    const task = async ({ attempt, data }, worker) => {
      await sleep(data === 'poison' ? 100 : 200);
      if (data === 'poison') worker.kill();
      if (worker.machine.isCut) await hang();
      finished.push([data, attempt]);
    };
    for (const _ of range(6)) {
      const worker = scene.work(task, { concurrency: 3 });
      await scene.advance(1000, 100);
      if (!worker.machine.isCut) break;
    }
    expect([finished, scene.leftovers]).toEqual([
      [
        ['a', 1],
        ['b', 1],
      ],
      [],
    ]);
    expect(scene.failed).toEqual([
      { data: 'poison', attempts: 3, crashes: 3, error: expect.stringContaining('ran alone') },
    ]);
  });

  it('keeps other workers busy while suspects run', async () => {
    await scene.addAll(['a', 'b']);
    const first = scene.work(hang, { concurrency: 2 });
    await scene.settle();
    for (const _ of range(2)) scene.work(({ data }) => data === 'a' && hang(), { concurrency: 2 });
    await scene.settle();
    first.kill();
    await scene.advance(500);
    await scene.addAll(['c', 'd', 'e']);
    await scene.settle();
    expect(scene.runs).toEqual(['a', 'b', 'a', 'c', 'd', 'e']);
  });

  it('continues without a dispatcher whose jobs still have their lease', async () => {
    const first = scene.work(hang, { concurrency: 8 });
    await scene.queue.add('a');
    await scene.settle();
    scene.work();
    await scene.settle();
    first.machine.isCut = true;
    scene.world.cluster.delete(scene.files('dispatcher')[0].path);
    await scene.addAll(['b', 'c']);
    await scene.settle();
    expect([scene.runs, scene.files('claims').length]).toEqual([['a', 'b', 'c'], 1]);
  });

  it('runs the suspects of two queues in turn', async () => {
    const { client } = scene.connect();
    for (const path of ['/q', '/r']) {
      scene.world.cluster.set(`${path}/.queue/ready/~0000000000000001,alone`, '{"data":1}');
      void client.queue(path).work(() => scene.runs.push(path) && sleep(1000));
    }
    await scene.advance(500);
    expect(scene.runs).toHaveLength(1);
    await scene.advance(1000);
    expect(scene.runs).toHaveLength(2);
  });

  it('names a blocked event loop, and gives up on the job that blocks it', async () => {
    await scene.queue.add('a');
    scene.work(({ signal }) => scene.world.clock.jump(11_000) ?? signal);
    while (scene.failed.length === 0) await scene.advance(1000);
    expect([scene.runs.length, scene.failed[0].crashes]).toEqual([4, 3]);
    expect(scene.warnings[0]).toMatch(/stalled .* blocking the event loop/);
  });
});

describe('groups', () => {
  it('limits a group across all workers, by the lowest limit', async () => {
    const running = { a: 0, b: 0 };
    const most = { a: 0, b: 0 };
    const task = async ({ group }) => {
      most[group] = Math.max(most[group], ++running[group]);
      await sleep(100);
      running[group]--;
    };
    for (const groupConcurrency of [5, 3, 4])
      scene.work(task, { concurrency: 8, groupConcurrency });
    await scene.settle();
    await scene.addAll([...'ab'.repeat(20)], byLetter);
    await scene.advance(1500, 100);
    expect([most, scene.runs.length]).toEqual([{ a: 3, b: 3 }, 40]);
  });

  it('lets groups take turns, and reads little of a long one', async () => {
    await scene.addAll([...'a'.repeat(3000), 'b', 'b', 'c'], byLetter);
    scene.work(() => (scene.runs.length === 7 ? hang() : null));
    await scene.settle();
    expect(scene.runs.join('')).toMatch(/^a{1,2}bcaba+$/);
    expect(scene.world.of('list').length).toBeLessThan(15);
    expect(scene.world.of('list').filter(({ path }) => path.endsWith('/ids'))).toEqual([]);
  });

  it('serves 10,000 groups @slow', async () => {
    await scene.addAll(range(10_000), (n) => ({ group: String(n) }));
    scene.work(undefined, { concurrency: 500, groupConcurrency: 1 });
    await scene.settle();
    expect([new Set(scene.runs).size, scene.runs.length, scene.leftovers]).toEqual([
      10_000,
      10_000,
      [],
    ]);
  });

  it('serves the groups beyond the limit later', async () => {
    const { queueGroupsMax } = limits;
    onTestFinished(() => void Object.assign(limits, { queueGroupsMax }));
    Object.assign(limits, { queueGroupsMax: 3 });
    await scene.addAll([...'aabbccddee'], byLetter);
    scene.work(() => sleep(100));
    await scene.advance(500, 100);
    await scene.addAll([...'fghij'], byLetter);
    await scene.advance(1500, 100);
    expect([scene.runs.slice(0, 6).join(''), scene.runs.toSorted().join('')]).toEqual([
      expect.not.stringMatching(/[e-j]/),
      'aabbccddeefghij',
    ]);
  });

  it('holds a group in sequence back for a retry, also after a new election', async () => {
    await scene.addAll(['a1', 'a2', 'b1'], byLetter);
    const task = ({ attempt, data }) => data === 'a1' && attempt < 3 && fail();
    const first = scene.work(task, { concurrency: 4, inSequence: true });
    await scene.advance(500);
    void first.client.close();
    scene.work(task, { concurrency: 4, inSequence: true });
    await scene.advance(5000);
    expect([scene.runs, scene.leftovers]).toEqual([['a1', 'b1', 'a1', 'a1', 'a2'], []]);
  });
});

describe('time', () => {
  it('orders a group by due times, also after a time without workers', async () => {
    await scene.queue.add('at 7', { delay: '7s' });
    await scene.queue.add('at 3', { delay: '3s' });
    for (const second of [0, 2, 4, 6, 8, 10]) {
      await scene.queue.add(`at ${second}`);
      await scene.advance(2000);
    }
    scene.work();
    await scene.settle();
    expect(scene.runs).toEqual([0, 2, 3, 4, 6, 7, 8, 10].map((second) => `at ${second}`));
  });

  it.each(
    ['none', 'producer', 'worker', 'node'].flatMap((who) => [
      [who, -20],
      [who, 20],
    ]),
  )(
    'cuts no delay short, and runs the job, if the wrong clock is: %s, by %i days',
    async (who, days) => {
      const aheadOf = (name) => (who === name ? days * dayMs : 0);
      scene.nodeAheadMs = aheadOf('node');
      const worker = scene.work(undefined, { aheadMs: aheadOf('worker') });
      await scene.settle();
      await scene.connect(aheadOf('producer')).client.queue('/q').add('a', { delay: '10s' });
      await scene.advance(9900);
      expect(scene.runs).toEqual([]);
      scene.nodeAheadMs = worker.machine.aheadMs = 0;
      for (let s = 0; s < 80 && scene.runs.length === 0; s++) await scene.advance(1000, 500);
      expect(scene.runs).toEqual(['a']);
    },
  );

  it.each(['is elected later', 'has the same clock'])(
    'corrects the time of a producer that was ahead, if the dispatcher %s',
    async (when) => {
      const worker =
        when === 'has the same clock' ? scene.work(undefined, { aheadMs: 20 * dayMs }) : null;
      await scene.settle();
      await scene
        .connect(20 * dayMs)
        .client.queue('/q')
        .add('a', { delay: '10s' });
      await scene.advance(1000);
      (worker ?? scene.work()).machine.aheadMs = 0;
      await scene.advance(8000);
      expect(scene.runs).toEqual([]);
      await scene.advance(10_000);
      expect(scene.runs).toEqual(['a']);
    },
  );

  it('ignores a jump of the clock that the worker shares with its node', async () => {
    const worker = scene.work();
    await scene.queue.add('a', { delay: '1d' });
    await scene.settle();
    scene.nodeAheadMs = worker.machine.aheadMs = 20 * dayMs;
    await scene.advance(30_000, 500);
    expect(scene.runs).toEqual([]);
  });

  it('leaves the dispatching to another worker if its clock stays wrong', async () => {
    scene.work(undefined, { aheadMs: -20 * dayMs });
    await scene.settle();
    scene.work();
    await scene.queue.add('a', { delay: '1s' });
    await scene.advance(70_000, 500);
    expect([scene.runs, scene.warnings]).toEqual([['a'], [expect.stringContaining('two clocks')]]);
  });
});
