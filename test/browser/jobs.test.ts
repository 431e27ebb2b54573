// @slow
// The Jobs page of the web view, in a real browser.
import { beforeAll, describe, expect, test } from 'vitest';
import { openQueueFiles } from '../client/jobs/queue/queue-files.ts';
import { storeJobStates } from '../support/job-states.ts';
import { Chromium, hasBrowser } from './support/browser.ts';
import { expectAccessible, secrets, TestConsole } from './support/console.ts';
import { expectToFit, row } from './support/reports.ts';

const chromium = new Chromium();
const site = new TestConsole(chromium);
const jobRow = (name: string) => row(`/jobs/${name} schedule`);

describe.runIf(hasBrowser)('in a browser', () => {
  chromium.runForTests();
  site.runForTests();
  let states: Record<string, string>;
  beforeAll(async () => {
    states = await storeJobStates(site.client, '/jobs');
  });

  test('shows each state, with its advice and with times that name their zone', async () => {
    const page = await site.open('/$jobs', secrets.ro);
    for (const [path, state] of Object.entries(states)) {
      const selector = `.rows tr[data-path^="${path} "]`;
      await page.waitForSelector(`${selector} .status:text-is("${state}")`);
      const { advice, needsAttention } = await site.client.job(path).status();
      if (needsAttention) expect(await page.textContent(selector)).toContain(advice);
    }
    const zone = '(UTC|GMT|[A-Z]{2,4}T)';
    expect(await page.textContent(jobRow('running'))).toMatch(
      new RegExp(`Running since .* ${zone}`),
    );
    expect(await page.textContent(jobRow('failing'))).toMatch(
      new RegExp(`<i>no</i> password=\\(hidden\\).*Attempts: 3\\. Next retry: .* ${zone}`),
    );
    expect(await page.locator('.rows button').count()).toBe(0);
    await expectAccessible(page);
    await expectToFit(page);
  });

  test('names the jobs that need attention on the cluster page', async () => {
    const page = await site.open('/$cluster');
    await page.waitForSelector('.job-attention:has-text("6 need attention: /jobs/damaged")');
    expect(await page.textContent('.verdict')).toBe('healthy');
  });

  test('runs a schedule, and removes one that has no process', async () => {
    let count = 0;
    void site.client.schedule('/jobs/mail', '0 3 29 2 *', () => count++);
    const page = await site.open('/$jobs');
    await page.getByRole('button', { name: 'Run /jobs/mail' }).click();
    await page.click('dialog .confirm');
    await page.waitForSelector('.notice:has-text("The run of /jobs/mail has succeeded")');
    expect(count).toBe(1);
    await page.getByRole('button', { name: 'Remove /jobs/no-process' }).click();
    await page.click('dialog .confirm');
    await page.waitForSelector(jobRow('no-process'), { state: 'detached' });
    expect(await site.client.job('/jobs/no-process').status()).toBeNull();
  });

  test("shows a queue's failed jobs, and retries and discards them", async () => {
    const queue = openQueueFiles(site.client, '/hooks');
    for (const group of ['a', 'b', 'c'])
      await queue.add({ data: 1, attempts: 3, error: '<i>no</i>' }, `failed/${group}~`);
    const page = await site.open('/$jobs');
    await page.waitForSelector(`${row('/hooks queue')}:has-text("0 running, 3 failed")`);
    await page.getByRole('link', { name: '/hooks' }).click();
    await page.waitForSelector('.rows td:has-text("<i>no</i>")');
    await page.reload();
    await page.getByRole('button', { name: /^Retry job \d+:b/ }).click();
    await page.click('dialog .confirm');
    await page.waitForSelector('.summary:has-text("1 waiting, 0 delayed, 0 running, 2 failed")');
    await expectAccessible(page);
    await expectToFit(page);
    await page.getByRole('button', { name: 'Discard all failed jobs' }).click();
    await page.click('dialog .confirm');
    await page.waitForSelector('text=This queue has no failed jobs');
    expect(await queue.list('ready')).toEqual([expect.stringContaining('/b~')]);
  });
});
