// @slow
// Masks, limits, the focus and the narrow layout of the web view.
import type { Page } from 'playwright-core';
import { describe, expect, test } from 'vitest';
import { limits } from '../../src/base/index.ts';
import { Chromium, hasBrowser } from './support/browser.ts';
import { navigate, TestConsole } from './support/console.ts';

const chromium = new Chromium();
const site = new TestConsole(chromium);

const press = (page: Page, label: string) => page.click(`#app button:text-is("${label}")`);
const waitForFocus = (page: Page) => page.waitForSelector('#selected:focus-within');

describe.runIf(hasBrowser)('the console', () => {
  chromium.runForTests();
  site.runForTests();

  test('marks both lines of a rotated key, and offers to hide what was revealed', async () => {
    await site.client.set('/env', 'API_KEY=B\nAPI_KEY_OLD=A\n');
    await site.client.set('/env', 'API_KEY=C\nAPI_KEY_OLD=B\n');
    const page = await site.openShared('/env/');
    await page.click('.history summary');
    await page.waitForSelector('.diff');
    expect(await page.locator('.diff .added .text').allTextContents()).toEqual([
      'API_KEY=(hidden, changed)',
      'API_KEY_OLD=(hidden, changed)',
    ]);
    await page.click('#selected > .secret button');
    await page.waitForSelector('.body:has-text("API_KEY=C")');
    await press(page, 'Hide secrets');
    await page.waitForSelector('.body:has-text("API_KEY=(hidden)")');
  });

  test('does not quote a match in a secret far into a file', async () => {
    await site.client.set('/far', `${'filler\n'.repeat(2000)}password=hunter2`);
    const page = await site.openShared('/?value=hunter');
    const excerpt = await page.textContent('.results [data-path="/far"] .excerpt');
    expect(excerpt).toBe('the match is too far in to check for secrets');
  });

  test('uploads a file of the maximum size, unless the file has changed or gone', async () => {
    const buffer = Buffer.alloc(limits.valueBytesMax, 0xff);
    const lease = await site.client.grant(600_000);
    for (const other of ['set', 'delete', null]) {
      await site.client.set('/large', 'small', { lease });
      const page = await site.openShared('/large/');
      const [chooser] = await Promise.all([
        page.waitForEvent('filechooser'),
        press(page, 'Upload'),
      ]);
      await chooser.setFiles({ name: 'a', mimeType: 'application/octet-stream', buffer });
      await page.waitForSelector('dialog');
      if (other === 'set') await site.client.set('/large', 'theirs');
      if (other === 'delete') await site.client.delete('/large');
      await page.click('dialog .confirm');
      await page.waitForSelector(
        other ? 'dialog :text("was changed in the meantime")' : '.notice:has-text("Saved /large")',
      );
      if (other === null) await waitForFocus(page);
    }
    expect(buffer.equals((await site.client.get('/large')).body)).toBe(true);
    expect((await site.client.lease(lease)).paths).toEqual(['/large']);
  });

  test('reverts and restores the largest file, and saves over no late deletion', async () => {
    const [first, second] = ['a', 'b'].map((byte) => Buffer.alloc(limits.valueBytesMax, byte));
    const read = async () => (await site.client.get('/largest'))?.body ?? null;
    for (const body of [first, second]) await site.client.set('/largest', body);
    const page = await site.openShared('/largest/');
    await page.click('.history li:first-child > button');
    await page.waitForSelector('.notice:has-text("Reverted /largest")');
    expect(first.equals(await read())).toBe(true);

    const deleteFirst = async (route) => {
      await site.client.delete('/largest');
      await route.continue();
    };
    await page.route(/\$api\/v1\/transaction/, deleteFirst, { times: 1 });
    const [chooser] = await Promise.all([page.waitForEvent('filechooser'), press(page, 'Upload')]);
    await chooser.setFiles({ name: 'a', mimeType: 'text/plain', buffer: second });
    await page.click('dialog .confirm');
    await page.waitForSelector('dialog :text("was changed in the meantime")');
    expect(await read()).toBe(null);
    await page.keyboard.press('Escape');
    await page.mouse.move(0, 0);
    await press(page, 'Restore');
    await page.waitForSelector('.notice:has-text("Restored /largest")');
    expect(first.equals(await read())).toBe(true);
  });

  test('opens a linked directory although the most directories are open', async () => {
    const paths = Array.from({ length: limits.webListsMax }, (_, i) => `/open/${i}`);
    await Promise.all([...paths, '/late/inner'].map((path) => site.client.set(`${path}/a`, '')));
    const page = await site.openShared('/');
    await page.waitForSelector('[data-path="/open"]');
    for (const path of [...paths, '/late/inner']) await navigate(page, `${path}/`);
    await page.waitForSelector(
      '#selected:has(h2:has-text("inner")) :text("A directory with 1 name")',
    );
  });

  test('repeats a drain after a lost response', async () => {
    await site.client.setJson('/service/api/a', { address: '10.0.0.1:80', static: true });
    const page = await site.openShared('/$services/api/');
    const lose = async (route) => {
      await route.fetch();
      await route.abort('connectionreset');
    };
    await page.route(/\$api/, lose, { times: 1 });
    await page.click('[aria-label="Drain a"]');
    await page.click('dialog .confirm');
    await page.waitForSelector('dialog :text("The outcome is unknown")');
    await page.click('dialog .confirm');
    await page.waitForSelector('.notice:has-text("api/a is out of rotation")');
  });

  test('keeps the focus after signing in, a rename, an undo and the removal of a row', async () => {
    for (const name of ['a', 'b']) await site.client.set(`/focus/${name}`, '');
    const page = await site.open('/focus/');
    await waitForFocus(page);
    await press(page, 'Rename');
    await page.fill('dialog [name=path]', '/focused');
    await page.keyboard.press('Enter');
    await page.waitForSelector('#selected:has(h2 a[href="/focused/"]):focus-within');
    await press(page, 'Undo change');
    await page.click('dialog .confirm');
    await page.waitForSelector('.notice:has-text("Undid")');
    await waitForFocus(page);

    await Promise.all(
      Array.from({ length: limits.webPastEvents + 1 }, (_, i) => site.client.set('/rows', `${i}`)),
    );
    await navigate(page, '/rows/');
    await press(page, 'Show older changes');
    await page.waitForSelector('.history:focus .end');
    await page.mouse.move(0, 0);
    await page.focus('.history li:last-child summary');
    const writes = Array.from({ length: limits.webHistoryRowsMax }, () =>
      site.client.set('/rows', ''),
    );
    await Promise.all(writes);
    await page.waitForSelector('.history:focus');
  });

  test('rejects a new path below a file, or without a URL', async () => {
    await site.client.set('/new/file', '');
    const page = await site.openShared('/new/');
    await press(page, 'New file');
    for (const [path, reason] of [
      ['/new/file/a/b', '/new/file is a file'],
      ['/new/../a', 'A name cannot be . or ..'],
    ]) {
      await page.fill('dialog [name=path]', path);
      await page.keyboard.press('Enter');
      await page.waitForSelector(`dialog [role=alert]:has-text("${reason}")`);
    }
  });

  test('shows where the long paths of search results differ, on a phone', async () => {
    const end = '/configuration/database/connection-settings.json';
    for (const name of ['eu', 'us']) await site.client.set(`/production/regions/${name}${end}`, '');
    const page = await site.open('/?filter=connection-settings');
    await page.setViewportSize({ width: 390, height: 700 });
    await page.waitForSelector('#filter-note:text-is("2 found")');
    expect(await page.locator('.results .name').allInnerTexts()).toEqual([
      '/production/regions/eu',
      '/production/regions/us',
    ]);
  });

  test('replaces selected text within the content security policy', async () => {
    await site.client.set('/policy.json', '{\n  "name": "value",\n  "n": 1\n}');
    const page = await site.open('/policy.json/');
    const violations: string[] = [];
    page.on('console', (message) => {
      if (message.text().includes('Content Security Policy')) violations.push(message.text());
    });
    await press(page, 'Edit');
    await page.waitForSelector('#editor:focus .cm-line span');
    for (const key of ['ArrowDown', 'ArrowRight', 'ArrowRight', 'ArrowRight', 'Shift+End'])
      await page.keyboard.press(key);
    await page.keyboard.type('x');
    await page.keyboard.press('Control+a');
    await page.keyboard.type('new');
    await page.waitForSelector('#editor:has-text("new")');
    expect(await page.locator('.cm-line').allTextContents()).toEqual(['new']);
    expect(violations).toEqual([]);
  });

  test('does not call the cluster healthy after its node was killed', async () => {
    const page = await site.openShared('/$cluster');
    await page.waitForSelector('.members td:text-is("now")');
    await site.node.kill();
    await page.waitForSelector('.verdict:text-is("unknown")');
    expect(await page.locator('.members td:text-is("now")').count()).toBe(0);
  });
});
