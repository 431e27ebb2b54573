// @slow
// What the web view reports when another client interferes, a response is lost or a file is hidden.

import type { Page } from 'playwright-core';
import { describe, expect, onTestFinished, test } from 'vitest';
import { z } from 'zod';
import { accessFile } from '../server/api/rpc/support/accounts.ts';
import { until } from '../support/until.ts';
import { Chromium, hasBrowser } from './support/browser.ts';
import { interceptRequests } from './support/client-requests.ts';
import { navigate, secrets, TestConsole } from './support/console.ts';

const chromium = new Chromium();
const site = new TestConsole(chromium);

const set = (...paths: string[]) => Promise.all(paths.map((path) => site.client.set(path, '1')));
const exist = (...paths: string[]) =>
  Promise.all(paths.map(async (path) => (await site.client.get(path)) !== null));
const numbered = (directory: string, count: number) =>
  Array.from({ length: count }, (_, i) => `${directory}/${1000 + i}`);
const press = (page: Page, label: string) => page.click(`#app button:text-is("${label}")`);
const confirm = (page: Page, label: string) => page.click(`dialog button:text-is("${label}")`);
const waitForNotice = (page: Page, text: string) =>
  page.waitForSelector(`.notice:has-text("${text}")`);
const waitForError = (page: Page, text: string) =>
  page.waitForSelector(`dialog [role=alert]:has-text("${text}")`);

async function startRename(from: string, to: string): Promise<Page> {
  const page = await site.openShared(`${from}/`);
  await press(page, 'Rename');
  await page.fill('dialog [name=path]', to);
  return page;
}

/** Confirms the dialog, loses the response to the write, and confirms it again. */
async function confirmTwice(page: Page, label: string): Promise<void> {
  const lose = async (route) => {
    await route.fetch();
    await route.abort('connectionreset');
  };
  await page.route(/\$api/, lose, { times: 1 });
  await confirm(page, label);
  await waitForError(page, 'The outcome is unknown');
  await confirm(page, label);
}

describe.runIf(hasBrowser)('the console', () => {
  chromium.runForTests();
  site.runForTests();

  test('applies a rename and its undo once despite lost responses, and undoes all of it from the old name', async () => {
    await set('/old/a', '/old/b');
    const requests = await interceptRequests(await chromium.page());
    const page = await startRename('/old', '/new');
    requests.once('transact', () => 'lose');
    await confirm(page, 'Rename');
    await waitForNotice(page, 'Moved 2 files to /new.');
    await navigate(page, '/old/');
    await press(page, 'Undo deletion');
    requests.once('transact', () => 'lose');
    await confirm(page, 'Undo');
    await waitForNotice(page, 'Undid the change to 4 files.');
    expect(await exist('/old/a', '/old/b', '/new/a', '/new/b')).toEqual([true, true, false, false]);
  });

  test('repeats the deletion of a file, and of a directory, after lost responses', async () => {
    await set('/twice/a', '/twice/other');
    const page = await startRename('/twice/a', '/twice/b');
    await confirm(page, 'Rename');
    await waitForNotice(page, 'Renamed /twice/a to /twice/b.');
    await page.waitForSelector('#selected h2 a[href="/twice/b/"]');
    await press(page, 'Delete');
    await confirmTwice(page, 'Delete');
    await waitForNotice(page, '/twice/b is already deleted.');
    await navigate(page, '/twice/');
    await press(page, 'Delete directory');
    await page.fill('dialog [name=name]', 'twice');
    await confirmTwice(page, 'Delete');
    await waitForNotice(page, '/twice is already deleted.');
  });

  test('a rename fails if its files have gone, and names a collision before it moves any', async () => {
    await set('/left/a');
    let page = await startRename('/left', '/elsewhere');
    await site.client.delete('/left/a');
    await confirm(page, 'Rename');
    await waitForError(page, '/left was moved or deleted in the meantime');

    await set(...numbered('/from', 100), '/to/1090');
    page = await startRename('/from', '/to');
    await page.check('dialog [name=merge]');
    await confirm(page, 'Rename');
    await waitForError(page, '/to/1090 already exists');
    expect(await exist('/from/1000', '/to/1000')).toEqual([true, false]);
  });

  test('a busy dialog says that Escape cannot cancel it, and a deletion names leased files', async () => {
    await set('/busy/a');
    await site.client.set('/busy/leased', '', { lease: await site.client.grant(600_000) });
    const page = await site.openShared('/busy/');
    const held = [];
    await page.route(/\$api/, (route) => held.push(route), { times: 1 });
    await press(page, 'Delete directory');
    await page.waitForSelector(
      'dialog :text("Undo will not restore 1 file"):has-text("/busy/leased")',
    );
    await page.keyboard.type('busy\n');
    await until(() => held.length > 0);
    for (let i = 0; i < 3; i++) await page.keyboard.press('Escape');
    await waitForError(page, 'This cannot be cancelled');
    await held[0].continue();
    await waitForNotice(page, 'Deleted 2 files');
  });

  test('a large undo asks only about the programs that follow its files', async () => {
    await site.client.set('/unrelated.json', '{}');
    const program = await site.node.connect('unrelated');
    onTestFinished(() => program.close());
    await program.config('/unrelated.json', z.object({}));
    const query = { files: [{ path: '/', body: null }], isOffer: false, revision: 0, waitMs: 5000 };
    await until(async () => (await program.admin.surveyConfig(query)).programs.length > 0);
    await set(...numbered('/many', 70));
    const page = await startRename('/many', '/moved');
    await confirm(page, 'Rename');
    await waitForNotice(page, 'Moved 70 files');
    await press(page, 'Undo change');
    await confirm(page, 'Undo');
    await waitForNotice(page, 'Undid the change to 140 files.');
  });

  test('keeps the drafts that fit through a reload, and names the other beforehand', async () => {
    const page = await site.open('/');
    page.on('dialog', (dialog) => dialog.accept());
    for (const [name, lines] of [
      ['a', 9000],
      ['b', 9001],
      ['c', 9002],
      ['d', 1],
    ] as const) {
      await site.client.set(`/draft/${name}`, `${'x'.repeat(99)}\n`.repeat(lines));
      await navigate(page, `/draft/${name}/`);
      await page.waitForSelector(`#selected:has(h2 a[href="/draft/${name}/"]) .body`);
      await press(page, 'Edit');
      await page.waitForSelector('#editor:focus');
      await page.keyboard.type('!');
    }
    await navigate(page, '/');
    await page.waitForSelector('.unsaved:has-text("would lose your changes to /draft/c,")');
    await page.reload();
    await page.waitForSelector('.unsaved');
    const kept = await page.locator('.unsaved button').allTextContents();
    expect(kept.sort()).toEqual(['/draft/a', '/draft/b', '/draft/d']);
  });

  test("offers no way to write back a released lock's file", async () => {
    const lock = await site.client.lock('/released', { lengthMs: 600_000 });
    await lock.release();
    const page = await site.openShared(`/released/${String(lock.token).padStart(16, '0')}/`);
    await page.waitForSelector('.history .kind.deleted');
    expect(await page.locator('.history li > button').count()).toBe(0);
  });

  test('does not tell an account that a hidden file has never changed', async () => {
    await set('/hidden');
    await site.client.set('/ctl/access/app', accessFile({ read: ['/own/**'] }, 'app.one'));
    const page = await site.open('/hidden/', 'app.one');
    await page.waitForSelector('.history .end:has-text("that you may read")');
    await page.waitForSelector('text=No file at this path, or none that you may read.');
  });

  test("shows all times of a file in the browser's zone, and names it", async () => {
    await set('/timed');
    const page = await chromium.page({ timezoneId: 'Asia/Kolkata' });
    await page.goto(`${site.at}/timed/`);
    await page.fill('#secret', secrets.rw);
    await page.keyboard.press('Enter');
    const time = await page.textContent('.history time');
    expect(time).toMatch(/\d\d:\d\d:\d\d (GMT\+5:30|IST)$/);
    expect(await page.textContent('#selected dl')).toContain(time);
  });
});
