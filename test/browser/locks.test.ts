// @slow
// The Locks, Leases and Cluster pages of the web view, in a real browser.
import { once } from 'node:events';
import type { Page } from 'playwright-core';
import { beforeAll, describe, expect, test } from 'vitest';
import { accessFile } from '../server/api/rpc/support/accounts.ts';
import { eventually } from '../support/until.ts';
import { Chromium, hasBrowser } from './support/browser.ts';
import { expectAccessible, secrets, TestConsole } from './support/console.ts';
import { expectToFit, row, waitForRows } from './support/reports.ts';

const chromium = new Chromium();
const site = new TestConsole(chromium);
const lengthMs = 600_000;

const click = (page: Page, name: string | RegExp) =>
  page.getByRole('button', { name, exact: true }).click();

describe.runIf(hasBrowser)('in a browser', () => {
  chromium.runForTests();
  site.runForTests();
  beforeAll(async () => {
    await site.client.lock('/run/cron/lock', { body: 'host-a 41', lengthMs });
    await site.client.lock('/private/lock', { lengthMs });
  });

  test('names and finds the process that holds a lock of the library', async () => {
    const page = await site.open(`/$locks?search=private pid ${process.pid}`);
    await page.waitForSelector(`[data-label=holder]:has-text(", pid ${process.pid}")`);
    await page.click('.rows th a');
    await page.waitForSelector(`[data-label="requested by"]:has-text(", pid ${process.pid}")`);
  });

  test('shows a shared job as one entry', async () => {
    const stop = new AbortController();
    const task = ({ signal }) => once(signal, 'abort');
    const options = { name: '<b>w1</b>', lengthMs, signal: stop.signal };
    const sharing = site.client.share('/jobs/billing', 4, task, options);
    const page = await site.open('/$locks?search=billing');
    await page.waitForSelector('[data-label=holder]:has-text("Workers: 1")');
    await page.click('.rows th a');
    await page.waitForSelector('[data-label=shards]:text-is("0-3")');
    expect(await page.textContent('.rows bdi')).toBe('<b>w1</b>');
    await expectAccessible(page);
    stop.abort();
    await sharing;
    await page.waitForSelector('text=This job has no workers');
  });

  test('shows a failing shard and a schedule as text', async () => {
    const stop = new AbortController();
    const options = { lengthMs, onRetry: () => {}, signal: stop.signal };
    const fail = () => Promise.reject(new Error('<i>no</i> postgres://app:hunter2@db'));
    const running = [
      site.client.share('/jobs/failing', 1, fail, options),
      site.client.schedule('/jobs/often', '* * * * * *', fail, options),
    ];
    await eventually(async () =>
      expect((await site.client.get('/jobs/often/.schedule'))?.text()).toContain('(hidden)'),
    );
    const page = await site.open('/$jobs');
    const error = 'bdi:text-is("<i>no</i> postgres://app:(hidden)@db")';
    await page.waitForSelector(`[data-label="last failure"] ${error}`);
    await expectToFit(page);
    await expectAccessible(page);
    await page.click('.rows th a:text-is("/jobs/failing")');
    await page.waitForSelector(`tr.bad [data-label="last error"] ${error}`);
    stop.abort();
    await Promise.all(running);
  });

  test('releases the confirmed holder of a lock, and never its successor', async () => {
    const lock = (body: string) => site.client.lock('/lock/deploy', { body, lengthMs });
    const first = await lock('<b>first</b>');
    const waiting = lock('second');
    waiting.catch(() => {});
    const page = await site.open('/$locks?search=deploy');
    await page.waitForSelector(`${row('/lock/deploy')} [data-label=waiting]:text-is("1")`);
    await page.waitForSelector('.time-left:text-matches("m[0-9]+s")');
    expect(await page.textContent('[data-label=token]')).toBe(String(first.token));
    await expectAccessible(page);
    await click(page, /^Release \/lock\/deploy/);
    await page.waitForSelector('dialog:has-text("<b>first</b>")');
    await expectAccessible(page);
    await first.release();
    const second = await waiting;
    await page.waitForSelector('[data-label=holder]:has-text("second")');
    await click(page, 'Release');
    await page.waitForSelector('dialog [role=alert]:has-text("has left /lock/deploy")');
    expect(await site.client.get(second.path)).not.toBe(null);
    await page.keyboard.press('Escape');

    const third = lock('third').catch(({ code }) => code);
    await page.click('.rows th a');
    await click(page, /^Remove \/lock\/deploy/);
    await click(page, 'Remove');
    expect(await third).toBe('ERR_LOCK_LOST');
    await waitForRows(page, [second.path]);
    await expectToFit(page);
    await expectAccessible(page);
    await click(page, /^Release \/lock\/deploy/);
    await click(page, 'Release');
    await page.waitForSelector('text=This lock is free');
    await eventually(() => expect(second.isLost).toBe(true));
  });

  test('finds a lease by its file and revokes it, and reports a lost response as unknown', async () => {
    const lease = await site.client.grant(lengthMs);
    await site.client.set('/jobs/worker-7', '', { lease });
    const page = await site.open('/$leases');
    await page.locator('#search').pressSequentially('worker-7');
    await waitForRows(page, [String(lease.id)]);
    await expectAccessible(page);
    await page.click('.rows th a');
    await waitForRows(page, ['/jobs/worker-7']);
    await expectToFit(page);
    await expectAccessible(page);
    await click(page, `Revoke lease ${lease.id}`);
    await page.route('**/v1/leases/*', (route) => route.abort(), { times: 1 });
    await click(page, 'Revoke');
    await page.waitForSelector('dialog [role=alert]:has-text("The outcome is unknown")');
    await expectAccessible(page);
    await click(page, 'Revoke');
    await page.waitForSelector('text=This lease has ended');
    expect(await site.client.get('/jobs/worker-7')).toBe(null);
  });

  test('shows programs, clients and the missing backup', async () => {
    const page = await site.open('/$cluster');
    await page.waitForSelector('.backup:has-text("No backup configured")');
    await page.waitForSelector('.memory:has-text("of the memory quota")');
    await page.waitForSelector(
      '.programs tr:has-text("host-a, process 41"):has-text("not reported")',
    );
    await page.waitForSelector('.clients tr:has-text("operator"):has-text("native")');
    await expectToFit(page);
    await expectAccessible(page);
  });

  test('a limited secret sees neither clients nor the locks that it may not read', async () => {
    await site.client.set('/ctl/access/app', accessFile({ read: ['/run/**'] }, 'app.one'));
    const limited = await site.open('/$cluster', 'app.one');
    await limited.waitForSelector('.clients:has-text("Only the read-write secret")');
    await limited.click('nav >> text=Locks');
    await waitForRows(limited, ['/run/cron/lock']);
    await limited.click('.lists >> text=Leases');
    await limited.waitForSelector('text=no leases that you may see');
  });

  test('a read-only secret has no controls', async () => {
    const reader = await site.open('/$locks', secrets.ro);
    await reader.waitForSelector(row('/private/lock'));
    expect(await reader.locator('.rows button').count()).toBe(0);
    await reader.click('.lists >> text=Leases');
    await reader.waitForSelector('[aria-label=Leases] tbody tr');
    expect(await reader.locator('.rows button').count()).toBe(0);
  });
});
