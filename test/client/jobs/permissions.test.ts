// @slow
import { afterEach, expect, test } from 'vitest';
import { doozer } from '../../../src/cli/doozer/main.ts';
import { FakeTerminal } from '../../cli/fake-terminal.ts';
import { TestNodes } from '../../server/daemon/support/test-nodes.ts';

const nodes = new TestNodes();
afterEach(() => nodes.end());

test('seeing a job needs read permission, and running or removing it write permission', async () => {
  const secrets = { rw: 'operator-secret', ro: '' };
  const { address } = await nodes.start('node', { secrets, dataDirectory: null });
  const addAccount = async (line) => {
    const terminal = new FakeTerminal('', { DOOZER_URI: `doozer:?ca=${address}&sk=${secrets.rw}` });
    await doozer(`access add ${line} --json`.split(' '), terminal);
    const { secret } = JSON.parse(terminal.output);
    const headers = { authorization: `Bearer ${secret}` };
    const scrape = async () => (await fetch(`http://${address}/metrics`, { headers })).text();
    const client = await nodes.clientWith({ addresses: [address], secret });
    return { client, job: client.job('/jobs/mail'), scrape };
  };
  const owner = await addAccount('owner --write /jobs/mail/**');
  const reader = await addAccount('reader --read /jobs/**');
  const stranger = await addAccount('stranger --write /blog/**');
  const stop = new AbortController();
  const running = owner.client.schedule('/jobs/mail', '0 3 29 2 *', () => {}, {
    signal: stop.signal,
  });
  const countProcesses = async () => (await reader.job.status())?.processes.length;
  await expect.poll(countProcesses).toBe(1);

  const denied = { code: 'ERR_ACCESS_DENIED' };
  await expect(stranger.job.status()).rejects.toMatchObject(denied);
  expect(await stranger.client.walk('/**.schedule').toArray()).toEqual([]);
  expect(await stranger.scrape()).toContain('doozer_jobs{kind="schedule",state="waiting"} 1');
  expect(await stranger.scrape()).not.toContain('/jobs/mail');
  expect(await reader.scrape()).toContain('doozer_job_state{path="/jobs/mail"');
  await expect(reader.job.trigger()).rejects.toMatchObject(denied);
  // A process cannot use the lease of another account.
  const operator = await nodes.clientWith({ addresses: [address], secret: secrets.rw });
  for (const job of [owner.job, operator.job('/jobs/mail')])
    expect(await job.trigger()).toMatchObject({ error: null });
  stop.abort();
  await running;
  await expect.poll(countProcesses).toBe(0);
  await expect(reader.job.remove()).rejects.toMatchObject(denied);
  expect(await owner.job.remove()).toBe(true);
});
