// The recipes share one outage, because it must outlast their leases of ten seconds.

import { afterAll, expect, test } from 'vitest';
import { TestNodes } from '../server/daemon/support/test-nodes.ts';
import { until } from '../support/until.ts';
import { addJobs, startRecipe } from './run.ts';

const testNodes = new TestNodes();
afterAll(() => testNodes.end());

test('every recipe keeps working after an outage in which its lease expires', {
  timeout: 120_000,
}, async () => {
  const node = await testNodes.start('0');
  const client = await testNodes.client(node);
  const run = (name: string, ...args: string[]) => startRecipe(node.address, name, ...args);
  const queued = (path: string, count: number) =>
    until(async () => {
      return (await client.walk(`${path}/*`).toArray()).length === count;
    }, `${count} entries in ${path}`);

  const lock = await client.lock('/locks/clean-up', { lengthMs: 3_600_000 });
  const [config, flags, cron, one] = [
    run('config'),
    run('flags'),
    run('cron'),
    run('leader', 'one'),
  ];
  await Promise.all([config.prints('USD'), flags.prints('off'), one.prints('one leads')]);
  const two = run('leader', 'two');
  const jobs = await addJobs(client, 40);
  const worker = run('queue', 'work');
  await worker.prints('does job');
  worker.kill('SIGSTOP');
  await Promise.all([queued('/leader/report', 2), queued('/locks/clean-up', 2)]);

  const probe = await client.grant(10_500);
  await node.stop();
  worker.kill('SIGCONT');
  const [lateCron, limit, add] = [run('cron'), run('limit'), run('queue', 'add', 'lost')];
  expect(await limit.ended).toMatch(/^denied: .*\n1$/);
  expect(await add.ended).toMatch(/ERR_UNREACHABLE.*\n1$/s);
  await one.prints('one no longer leads');
  // The waiters print nothing until their cleanup times out, so a probe lease shows when their
  // leases have expired.
  await until(async () => probe.isLost, 'the leases have ended');

  await testNodes.start('0', { listen: node.address });
  const revision = await client.nop();
  await Promise.all([
    client.set('/config/shop/currency', '"EUR"'),
    client.set('/flags/new-cart', '100'),
  ]);
  await lock.release();
  await Promise.all([config.prints('EUR'), flags.prints(': on')]);
  await Promise.all([two.prints('two retries'), cron.prints('retrying')]);

  const crons = await Promise.all([cron.ended, lateCron.ended]);
  expect(crons.map((output) => /(done(?: already)?), .*\n0$/.exec(output)?.[1]).sort()).toEqual([
    'done',
    'done already',
  ]);

  await until(
    async () => ((await client.get('/report'))?.revision ?? 0) > revision,
    'a leader writes',
  );
  await until(async () => {
    const entries = await client.walk('/leader/report/*').toArray();
    return (
      entries
        .map((entry) => entry.text())
        .sort()
        .join() === 'one,two'
    );
  }, 'both copies campaign');

  jobs.push('after the outage');
  await client.createNumbered('/jobs/todo/', 'after the outage');
  await until(async () => (await client.stat('/jobs')) === null, 'no job is left');
  await worker.prints(`does ${jobs.at(-1)}`);
  const done = worker.lines().filter((line) => line.startsWith('does '));
  expect(done.sort()).toEqual(jobs.map((job) => `does ${job}`).sort());
  expect(await run('limit').ended).toBe('allowed\n0');
});
