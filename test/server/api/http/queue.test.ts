// Adds jobs over HTTP, which a worker of the library then runs.
import { execFile, spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { limits } from '../../../../src/base/index.ts';
import { useRealNode } from '../../../cli/real-node.ts';

const { address, client, run } = useRealNode();
const hasPython = spawnSync('python3', ['--version']).status === 0;

async function post(path: string, job) {
  const body = typeof job === 'string' ? job : JSON.stringify(job);
  const response = await fetch(`http://${address()}/v1/queue${path}`, { method: 'POST', body });
  return { ...(await response.json()), status: response.status };
}

async function runOneJob(path: string) {
  const stop = new AbortController();
  let seen = null;
  const task = ({ data, group, jobId }) => {
    seen = { data, group, jobId };
    stop.abort();
  };
  await client().queue(path).work(task, { signal: stop.signal });
  return seen;
}

it.runIf(hasPython)("runs the job of the manual's Python program", async () => {
  const page = readFileSync(new URL('../../../../docs/guides/http.md', import.meta.url), 'utf8');
  const [, program] = /## Adding a job.*?```python\n(.*?)```/s.exec(page);
  const add = () =>
    promisify(execFile)('python3', ['-c', program.replace('127.0.0.1:8046', address())], {
      env: { ...process.env, no_proxy: '*' },
    });
  expect([(await add()).stdout, (await add()).stdout]).toEqual(['True\n', 'False\n']);
  expect(await runOneJob('/queues/hooks')).toEqual({
    data: { url: 'https://example.com/hook' },
    group: 'acme',
    jobId: 'order-17',
  });
});

it('shares groups and ids with the library, and delays a job', async () => {
  const job = { data: null, group: 'Zoë / a+b', jobId: '../~1' };
  expect(await post('/shared', job)).toMatchObject({ status: 201, added: true });
  expect(await client().queue('/shared').add(1, { jobId: job.jobId })).toBe(false);
  await post('/shared', { data: 2, delay: '30d' });
  expect((await client().job('/shared').status()).queue).toMatchObject({ waiting: 1, delayed: 1 });
  expect(await runOneJob('/shared')).toEqual(job);
});

it.each([
  ['{', 400, 'The job is not valid JSON'],
  ['{"data":{"id":1234567890123456789}}', 400, 'is a number that JavaScript cannot hold'],
  ['{"data":1e999}', 400, 'the data is a number'],
  [{ url: 'x' }, 400, 'an object with "data"'],
  [{ data: 1, jobID: 'x' }, 400, 'unknown field "jobID"'],
  [{ data: 1, jobId: '' }, 400, '"jobId" is empty'],
  [{ data: 1, jobId: 17 }, 400, '"jobId" must be a string'],
  [{ data: 1, group: '/'.repeat(100) }, 400, '"group" must be a string'],
  [{ data: 1, delay: 600 }, 400, '"delay" must be a duration'],
  [{ data: 1, delay: '367d' }, 400, '"delay" must be a duration'],
  [{ data: 'x'.repeat(limits.queueJobBytesMax) }, 413, 'store it elsewhere'],
])('refuses bad input, and stores nothing (%#)', async (job, status, detail) => {
  expect(await post('/bad', job)).toMatchObject({
    status,
    detail: expect.stringContaining(detail),
  });
  expect(await client().stat('/bad')).toBeNull();
});

it('refuses a job at a quota, at which a worker still drains the queue', async () => {
  await post('/full', { data: 1 });
  await run('quota /full --files 1');
  expect(await post('/full', { data: 2 })).toMatchObject({ status: 507 });
  expect(await runOneJob('/full')).toMatchObject({ data: 1 });
  expect((await client().job('/full').status()).queue.waiting).toBe(0);
});
