// Tests the operators' view of a queue, and the commands for its failed jobs.
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { limits } from '../../../src/base/index.ts';
import { create, createJobSource } from '../../../src/client/index.ts';
import { readJobs } from '../../../src/core/jobs/index.ts';
import { openQueueFiles } from '../../client/jobs/queue/queue-files.ts';
import { useRealNode } from '../real-node.ts';

const { address, client, run } = useRealNode();

let path: string;
let queue: ReturnType<typeof openQueueFiles>;
let queueCount = 0;
beforeEach(() => {
  path = `/queues/q${++queueCount}`;
  queue = openQueueFiles(client(), path);
});
afterEach(() => client().deleteTree(path));

const minuteMs = 60_000;
const delayed = (part: string, delayMs: number, group = '') =>
  `${part}/${String(Date.now() + delayMs).padStart(14, '0')}~${delayMs}~${group}~`;
const fail = (job, group = '') =>
  queue.add({ attempts: 3, error: 'refused', data: 1, ...job }, `failed/${group}~`);

async function readStateIn(minutes: number, source = createJobSource(client())) {
  const [{ status }] = await readJobs(source, {
    selection: path,
    nowMs: Date.now() + minutes * minuteMs,
  });
  return status.state;
}

it('shows the same numbers in the library, the commands and the metrics', async () => {
  const running = await queue.add({ data: 1 }, 'ready/b~');
  const oldest = await queue.add({ data: 2 }, 'ready/b~');
  await queue.add({ data: 3 }, 'ready/a~');
  for (const part of ['delayed', 'delayed', 'held'])
    await queue.add({ data: 4 }, delayed(part, 60 * minuteMs, 'c'));
  for (let i = 0; i < 4; i++) await fail({});
  await queue.startWorker('web-1', [running]);

  const counts = { waiting: 2, delayed: 3, running: 1, failed: 4 };
  expect(await client().job(path).status()).toMatchObject({
    kind: 'queue',
    state: 'failing',
    processes: ['web-1'],
    queue: { ...counts, oldestDueMs: (await client().stat(oldest)).by.time },
  });
  expect((await run('jobs')).output).toMatch(/q1 +failing +1 +2 +3 +1 +4 +\d+ ?s\n.*jobs failed/s);
  expect(JSON.parse((await run('jobs --json')).output).queue).toMatchObject(counts);
  expect((await run('status')).output.replace(/\s+/g, ' ')).toMatch(
    /q1: 2 waiting \(oldest \d+ ?s\), 3 delayed, 1 running, 4 failed; 1 worker/,
  );
  const metrics = await (await fetch(`http://${address()}/metrics`)).text();
  for (const [state, count] of Object.entries(counts))
    expect(metrics).toContain(`doozer_queue_jobs{path="${path}",state="${state}"} ${count}\n`);
  expect(metrics).toContain(`doozer_queue_workers{path="${path}"} 1\n`);
  expect(metrics).toMatch(/doozer_queue_oldest_job_age_seconds{path="\S+"} (?!0\n)\d/);
  expect((await run(`locks ${path}`)).status).toBe(0);
});

it('needs attention only once a due job has waited, with or without workers', async () => {
  await queue.add({ data: 1 }, delayed('delayed', 60 * minuteMs));
  expect([await readStateIn(64), await readStateIn(66)]).toEqual(['waiting', 'no process']);

  const job = await queue.add({ data: 1 });
  const lease = await queue.startWorker('old', [job]);
  expect(await readStateIn(30)).toBe('running');
  await lease.release();
  expect([await readStateIn(4), await readStateIn(6)]).toEqual(['waiting', 'no process']);
  await queue.startWorker('new');
  expect([await readStateIn(14), await readStateIn(16)]).toEqual(['waiting', 'behind']);
});

it('is not behind because a retry holds back its group', async () => {
  await queue.add({ data: 1 }, delayed('held', 60 * minuteMs, 'a'));
  await queue.add({ data: 2 }, 'ready/a~');
  await queue.startWorker('w');
  expect(await readStateIn(30)).toBe('waiting');
});

it('finds the oldest job behind long groups, and reads few of their names', async () => {
  const oldest = await queue.add({ data: 1 }, 'ready/z~');
  for (const group of 'abcde') {
    const job = create(`${path}/.queue/ready/${group}~`, '{"data":1}');
    for (let i = 0; i < 4; i++) await client().transact({ ifTrue: Array(100).fill(job) });
  }
  const source = createJobSource(client());
  const [list, stat] = [vi.spyOn(source, 'list'), vi.spyOn(source, 'stat')];
  await readStateIn(0, source);
  expect(stat).toHaveBeenLastCalledWith(oldest);
  expect(list.mock.settledResults.flatMap(({ value }) => value).length).toBeLessThan(130);
});

it('finds the oldest job among short groups in a few listings', async () => {
  const oldest = await queue.add({ data: 1 }, 'ready/g77~');
  const jobs = Array.from({ length: 100 }, (_, i) =>
    create(`${path}/.queue/ready/g${i}~`, '{"data":1}'),
  );
  for (let i = 0; i < 10; i++) await client().transact({ ifTrue: jobs });
  const source = createJobSource(client());
  const [list, stat] = [vi.spyOn(source, 'list'), vi.spyOn(source, 'stat')];
  await readStateIn(0, source);
  expect(stat).toHaveBeenLastCalledWith(oldest);
  expect(list.mock.calls.length).toBeLessThan(10);
});

it('lists failed jobs, and retries or discards those that are named', async () => {
  await fail({ jobId: 'a=20b', data: { n: 1 }, error: 'no\u001b[2J password=abc' }, 'x=2Fy');
  await fail({ data: 2 });
  await queue.add('{', 'failed/~');
  const [first, second, damaged] = await Array.fromAsync(client().job(path).listFailed());
  expect([first, damaged]).toMatchObject([
    { jobId: 'a b', group: 'x/y', data: { n: 1 }, attempts: 3, isDamaged: false },
    { data: '{', isDamaged: true },
  ]);
  expect((await run(`jobs failed ${path}`)).output).toMatch(
    /3 +x\/y +no.{0,6}\[2J password=\(hidden\)/,
  );

  expect(await run(`jobs retry ${path} ${first.id} ${damaged.id} 7 ../marker`)).toMatchObject({
    status: 1,
    output: 'retried 1 job\n',
    errors: expect.stringMatching(/is damaged.*job 7 is not among/s),
  });
  const [ready] = await queue.list('ready');
  expect([ready, (await client().get(ready)).json(), await queue.list('ids')]).toEqual([
    expect.stringContaining('/x=2Fy~'),
    { jobId: 'a=20b', data: { n: 1 } },
    [`${path}/.queue/ids/a=20b`],
  ]);

  const { errors } = await run(`jobs discard ${path} ${second.id} ${damaged.id}`);
  expect(await queue.list('failed')).toEqual([]);
  await run(`${/run: doozer (.*)/.exec(errors)[1]} --yes`);
  expect((await queue.list('failed')).length).toBe(2);
});

it('retries all of many jobs, and only one with each jobId', async () => {
  for (let i = 0; i < 60; i++) await fail({ jobId: `id${Math.floor(i / 2)}` });
  for (let i = 0; i < 3; i++) await fail({ data: 'x'.repeat(limits.transactionBytesMax / 2) });
  const { count, skipped } = await client().job(path).retryFailed('all');
  expect([count, skipped.map(({ reason }) => reason)]).toEqual([33, Array(30).fill('duplicate')]);
  expect((await run(`jobs discard ${path} --all`)).output).toBe('discarded 30 jobs\n');
  expect((await client().job(path).status()).queue).toMatchObject({ waiting: 33, failed: 0 });
});

it.each([
  ['retryFailed', 150],
  ['removeFailed', 0],
])('%s takes more jobs than one transaction holds', async (method, waiting) => {
  await Promise.all(Array.from({ length: 150 }, () => fail({})));
  const job = client().job(path);
  expect(await job[method]('all')).toEqual({ count: 150, skipped: [] });
  expect((await job.status()).queue).toMatchObject({ waiting, failed: 0 });
});

it('refuses a missing selection, a missing queue, and the removal of a queue in use', async () => {
  const job = await fail({});
  for (const line of [`discard ${path}`, `retry ${path} 1 --all`, 'failed /none', `remove ${path}`])
    expect([line, (await run(`jobs ${line}`)).status]).toEqual([line, 2]);
  for (const line of ['failed /none', 'retry /none --all', 'run /none'])
    expect((await run(`jobs ${line}`)).errors).toContain('there is no such');
  await expect(client().job(path).removeFailed(undefined)).rejects.toThrow(TypeError);
  await expect(client().job(path).remove()).rejects.toThrow('the queue has 1 job');

  await queue.finish(job);
  await client().set(`${path}/.queue/ids/left`, '');
  const lease = await queue.startWorker('w');
  await expect(client().job(path).remove()).rejects.toThrow('take the queue out');
  await lease.release();
  expect([await client().job(path).remove(), await client().stat(path)]).toEqual([true, null]);
});
