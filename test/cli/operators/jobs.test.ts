import { beforeAll, expect, it } from 'vitest';
import { storeJobStates } from '../../support/job-states.ts';
import { useRealNode } from '../real-node.ts';

const { address, client, run } = useRealNode();
let states: Record<string, string>;
beforeAll(async () => {
  states = await storeJobStates(client(), '/jobs');
});

it('lists each state, and exits with 1 only if a job needs attention', async () => {
  const { output, status } = await run('jobs /jobs --json');
  const jobs = output.trim().split('\n').map(JSON.parse);
  expect([status, Object.fromEntries(jobs.map((job) => [job.path, job.state]))]).toEqual([
    1,
    states,
  ]);
  expect((await run('jobs /jobs/failing')).output).toMatch(
    /runs again by itself\.\n +attempts +3\n +next retry +\S+Z\n +processes +web-1\n +last failure .*password=\(hidden\)\n$/,
  );
  expect(await run('jobs /jobs/running/')).toMatchObject({
    status: 0,
    output: expect.stringMatching(/since \S+Z in web-1/),
  });
  expect(await run('jobs /jobs/done')).toMatchObject({
    status: 0,
    output: expect.stringMatching(/once +done/),
  });
  expect([(await run('jobs /none')).status, (await run('jobs none')).status]).toEqual([1, 2]);
});

it('names them in the status, whose verdict does not change', async () => {
  const { output, status } = await run('status');
  expect(output.replace(/\s+/g, ' ')).toMatch(
    /is healthy.* jobs 6 need attention: \/jobs\/damaged \(damaged\), .* and 1 more/,
  );
  expect(status).toBe(0);
});

it('exports their totals and their states as metrics', async () => {
  const text = await (await fetch(`http://${address()}/metrics`)).text();
  expect(text).toContain('\ndoozer_jobs{kind="schedule",state="stuck"} 1\n');
  expect(text).toContain(
    '\ndoozer_job_state{path="/jobs/overdue",kind="schedule",state="overdue"} 1\n',
  );
  expect(text).toMatch(/\ndoozer_job_last_success_timestamp_seconds{path="\/jobs\/waiting"} \d+/);
});

it('does not claim that a manual run which was given up had no effect', async () => {
  const [stop, release] = [new AbortController(), Promise.withResolvers()];
  const running = client().schedule('/slow', '0 3 29 2 *', () => release.promise, {
    signal: stop.signal,
  });
  await expect.poll(async () => (await client().job('/slow').status())?.processes.length).toBe(1);
  const cancel = new AbortController();
  const outcome = client()
    .job('/slow')
    .trigger({ signal: cancel.signal })
    .catch((error) => error);
  await expect.poll(async () => (await client().job('/slow').status()).state).toBe('running');
  cancel.abort();
  expect(await outcome).toMatchObject({ code: 'ERR_CANCELLED', effect: 'unknown' });
  release.resolve(null);
  stop.abort();
  await running;
});

it('runs a schedule by hand, and removes it once it has stopped', async () => {
  const stop = new AbortController();
  let count = 0;
  const task = () => (++count === 1 ? null : Promise.reject(new Error('no\u001b[2J')));
  const options = { signal: stop.signal, onRetry: () => {} };
  const running = client().schedule('/mail', '0 3 29 2 *', task, options);
  const countProcesses = async () => (await client().job('/mail').status())?.processes.length;
  await expect.poll(countProcesses).toBe(1);
  expect(await run('jobs run /mail')).toMatchObject({
    status: 0,
    output: expect.stringContaining('succeeded'),
  });
  expect(await run('jobs run /mail')).toMatchObject({
    status: 1,
    output: expect.stringMatching(/failed at .*: no \[2J\n/),
  });
  expect(await run('jobs remove /mail')).toMatchObject({
    status: 2,
    errors: expect.stringContaining('runs it'),
  });
  stop.abort();
  await running;
  await expect.poll(countProcesses).toBe(0);
  expect(await run('jobs remove /mail')).toMatchObject({ status: 0, output: 'removed /mail\n' });
});
