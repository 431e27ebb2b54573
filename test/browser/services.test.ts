// @slow
// The Services and Routes pages of the web view, in a real browser.
import type { Page } from 'playwright-core';
import { beforeAll, describe, expect, test } from 'vitest';
import { Chromium, hasBrowser } from './support/browser.ts';
import { expectAccessible, secrets, TestConsole } from './support/console.ts';
import { expectToFit, row, waitForRows } from './support/reports.ts';

const chromium = new Chromium();
const site = new TestConsole(chromium);
const evil = '<img src=x onerror="globalThis.hit=1">';

const register = (name: string, n: number, more: object = {}) => {
  const body = JSON.stringify({ address: `10.0.0.${n}:80`, static: true, ...more });
  return site.client.set(`/service/${name}`, body);
};
const readWeight = async () => (await site.client.get('/service/api/a.weight'))?.text() ?? null;
const click = (page: Page, name: string) => page.getByRole('button', { name, exact: true }).click();

describe.runIf(hasBrowser)('in a browser', () => {
  chromium.runForTests();
  site.runForTests();
  beforeAll(async () => {
    await register('api/a', 5);
    await register('db/one', 9, { state: 'failing', reason: 'connection refused' });
    await register('web/a', 1, { version: '1.2', tags: ['blue'] });
    await register('web/b', 2, { state: 'failing', reason: evil, tags: [evil] });
    await site.client.set('/route/shop.example', '{"/":"api","/old":"legacy"}');
  });

  test('does not give the age of its last state to an instance that has gone', async () => {
    const lease = await site.client.grant(600_000);
    await site.client.set('/service/brief/a', '{"address":"10.0.0.7:80","lengthMs":600000}', {
      lease,
    });
    await register('brief/b', 8);
    const page = await site.open('/$services/brief');
    await page.waitForSelector(`${row('/service/brief/a')} [data-label=for]:has-text("s")`);
    await site.client.revoke(lease);
    await page.waitForSelector(`${row('/service/brief/a')} .status:text-is("gone")`);
    expect(await page.textContent(`${row('/service/brief/a')} [data-label=for]`)).not.toMatch(/\d/);
    await site.client.deleteTree('/service/brief');
  });

  test('a read-only user searches services and routes by keyboard, and sees no controls', async () => {
    const page = await site.open('/$services/', secrets.ro);
    await waitForRows(page, ['/service/api', '/service/db', '/service/web']);
    const statuses = await page.locator('.rows .status').allTextContents();
    expect(statuses).toEqual(['healthy', 'failing', 'degraded']);
    await expectAccessible(page);
    await click(page, 'failing 1');
    await waitForRows(page, ['/service/db']);
    await click(page, 'all 3');
    await page.keyboard.press('/');
    await page.keyboard.type('BLUE', { delay: 30 });
    await waitForRows(page, ['/service/web']);
    expect(page.url()).toBe(`${site.at}/$services/?search=BLUE`);
    await page.keyboard.press('ArrowDown');
    await page.keyboard.press('Enter');
    await waitForRows(page, ['/service/web/a']);
    await page.keyboard.press('/');
    await page.keyboard.press('Escape');
    await page.waitForSelector(row('/service/web/b'));
    expect(await page.textContent('.reason')).toBe(evil);
    expect(await page.locator('img, .rows button').count()).toBe(0);
    await page.goBack();
    await page.click('.lists >> text=Routes');
    await page.waitForSelector(`${row('/route/shop.example/old')}.bad:has-text("missing")`);
    await page.waitForSelector(`${row('/route/shop.example/')}:has-text("healthy")`);
    await expectToFit(page);
    await expectAccessible(page);
  });

  test('an operator drains an instance, resumes it and sets its weight', async () => {
    const page = await site.open('/$services/api/a/');
    await click(page, 'Drain a');
    await page.waitForSelector('dialog:has-text("the last instance in rotation")');
    await expectAccessible(page);
    await click(page, 'Drain');
    await page.waitForSelector('.title:has-text("unavailable")');
    expect(await readWeight()).toBe('0');
    await click(page, 'Resume a');
    await click(page, 'Resume');
    await page.waitForSelector('.title:has-text("healthy")');
    expect(await readWeight()).toBe(null);
    await expectToFit(page);
    await expectAccessible(page);

    await click(page, 'Weight of a');
    await page.waitForSelector('#weight:focus');
    await page.keyboard.type('1001\n');
    await page.waitForSelector('dialog [role=alert]:has-text("from 0 to 1000")');
    await expectAccessible(page);
    await page.keyboard.press('Backspace');
    await page.keyboard.press('Backspace');
    await page.keyboard.press('Enter');
    await page.waitForSelector('[data-label=weight]:text-is("10")');
    expect(await readWeight()).toBe('10');

    // Another operator changes the weight while the dialog is open.
    await click(page, 'Drain a');
    await site.client.set('/service/api/a.weight', '7');
    await click(page, 'Drain');
    await page.waitForSelector('dialog [role=alert]:has-text("Nothing was changed")');
    expect(await readWeight()).toBe('7');
  });
});
