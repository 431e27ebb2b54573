// @slow
// What the page says after an ordinary mishap: a repeated click, a full quota, a lost node or a wrong proxy.
import type { Page } from 'playwright-core';
import { describe, expect, onTestFinished, test } from 'vitest';
import { z } from 'zod';
import { type Client, put } from '../../src/client/connect/index.ts';
import { applySteps } from '../../src/operations/files/steps.ts';
import { planTransfer } from '../../src/operations/files/transfer.ts';
import { readNginxRecipe, startNginx } from '../server/api/http/support/nginx.ts';
import { accessFile } from '../server/api/rpc/support/accounts.ts';
import { hasPrograms } from '../support/programs.ts';
import { until } from '../support/until.ts';
import { Chromium, hasBrowser } from './support/browser.ts';
import { interceptRequests } from './support/client-requests.ts';
import { navigate, secrets, TestConsole } from './support/console.ts';

const chromium = new Chromium();
const site = new TestConsole(chromium);

const press = (page: Page, label: string) => page.click(`#app button:text-is("${label}")`);
const waitForNotice = (page: Page, text: string) =>
  page.waitForSelector(`.notice:has-text("${text}")`);
const readError = (page: Page) => page.textContent('dialog [role=alert]:not(:empty)');
const countFiles = async (directory: string) =>
  (await site.client.walk(`${directory}/**`).toArray()).length;

async function fill(directory: string, count: number, options = {}): Promise<void> {
  const steps = Array.from({ length: count }, (_, i) =>
    put(`${directory}/${1000 + i}`, `${i}`, options),
  );
  for (let at = 0; at < count; at += 100)
    await site.client.transact({ ifTrue: steps.slice(at, at + 100) });
}

async function move(source: string, target: string, isDirectory: boolean): Promise<void> {
  const client: Client = await site.node.connect();
  client.admin.beginChange({ purpose: { client: 'command', action: 'mv' } });
  const plan = await planTransfer(client, {
    source,
    target,
    isDirectory,
    isMove: true,
    ifAbsent: true,
  });
  await applySteps(client, plan.readSteps(), { name: 'the move', resumeAdvice: '' });
}

async function rename(page: Page, target: string): Promise<void> {
  await press(page, 'Rename');
  await page.fill('dialog [name=path]', target);
  await page.click('dialog .confirm');
}

async function review(page: Page, text: string): Promise<void> {
  await press(page, 'Edit');
  await page.waitForSelector('#editor:focus');
  await page.keyboard.press('Control+a');
  await page.keyboard.insertText(text);
  await page.keyboard.press('Control+Enter');
  await page.waitForSelector('dialog .diff');
}

/** Opens a page of its own, because a test may leave routes or a draft in it. */
async function open(urlPath: string, { at = site.at, prepare = async (_: Page) => {} } = {}) {
  const page = await chromium.page({});
  await page.addInitScript((secret) => sessionStorage.setItem('doozer-secret', secret), secrets.rw);
  await prepare(page);
  await page.goto(at + urlPath);
  return page;
}

describe.runIf(hasBrowser)('the page', () => {
  chromium.runForTests();
  site.runForTests();

  test('opens one dialog for two clicks on an undo, and reports one that is done already', async () => {
    await fill('/before', 305);
    await move('/before', '/after', true);
    const [page, other] = [await open('/after/'), await site.openShared('/after/')];
    const button = page.locator('button:text-is("Undo change")');
    await button.evaluate((element: HTMLElement) => [element.click(), element.click()]);
    await page.waitForSelector('dialog');
    expect(await button.getAttribute('aria-disabled')).toBe('true');
    await press(other, 'Undo change');
    await other.click('dialog .confirm');
    await waitForNotice(other, 'Undid the change to 610 files.');

    expect(await page.locator('dialog').count()).toBe(1);
    await page.click('dialog .confirm');
    expect(await page.textContent('.notice p')).toBe('This change is already undone below /.');
    expect([await countFiles('/before'), await countFiles('/after')]).toEqual([305, 0]);
  });

  test('counts the files that a rename has moved when a quota stops it, and continues', async () => {
    await fill('/roomy', 60);
    await site.client.setJson('/ctl/quota/tight/.quota', { files: 50 });
    await site.client.set('/plain', '');
    const page = await site.openShared('/roomy/');
    await rename(page, '/plain/below');
    expect(await readError(page)).toBe(
      '/plain is a file, so nothing can be below it. Nothing was changed.',
    );

    await page.fill('dialog [name=path]', '/tight');
    await page.click('dialog .confirm');
    await page.waitForSelector('dialog [role=alert]:has-text("quota")');
    expect(await readError(page)).toMatch(
      /^Moved 42 of 60 files.*press the button again to continue/,
    );
    expect(await readError(page)).not.toMatch(/unknown|transaction/);
    await site.client.delete('/ctl/quota/tight/.quota');
    await page.click('dialog .confirm');
    await waitForNotice(page, 'Moved 60 files to /tight.');
  });

  test('says on the old name of a file where it went, and moves it back', async () => {
    await site.client.set('/named/old', 'only copy');
    await move('/named/old', '/named/new', false);
    const page = await site.openShared('/named/old/');
    await page.click(
      '.history li:has-text("moved"):has-text("to /named/new") > button:text-is("Move back")',
    );
    await page.click('dialog .confirm');
    await waitForNotice(page, 'Undid the change to 2 files.');
    expect([(await site.client.get('/named/old')).text(), await countFiles('/named')]).toEqual([
      'only copy',
      1,
    ]);
  });

  test('does not copy a file back that was renamed again', async () => {
    await site.client.set('/twice/a', 'only copy');
    await move('/twice/a', '/twice/b', false);
    await move('/twice/b', '/twice/c', false);
    const page = await site.openShared('/twice/a/');
    await page.click('.history li:has-text("to /twice/b") > button:text-is("Move back")');
    await waitForNotice(page, 'moved again later; undo that move first');
    expect(await site.client.list('/twice').toArray()).toEqual(['c']);
  });

  test('warns once about the last copy of a moved file', async () => {
    await site.client.set('/last/old', 'only copy');
    await move('/last/old', '/last/new', false);
    await site.client.set('/last/old', 'another');
    const page = await site.openShared('/last/');
    await press(page, 'Undo change');
    expect((await page.textContent('dialog')).match(/last copy/g)).toHaveLength(1);
  });

  test('shows both sides of a change to every line, and says when a comparison gave up', async () => {
    const toLines = (word: string, count: number) =>
      Array.from({ length: count }, (_, i) => `${word} ${i}\n`);
    await site.client.set('/lines', toLines('old', 900).join(''));
    const page = await open('/lines/');
    await review(page, toLines('new', 900).join(''));
    for (const side of ['removed', 'added']) {
      expect(await page.locator(`dialog .diff .${side}`).count()).toBe(300);
      expect(await page.textContent('dialog .diff')).toContain(`600 more ${side} lines not shown`);
    }
    await page.click('dialog .cancel');

    // A full comparison of these would take billions of steps.
    const lines = toLines('line', 40_000);
    for (const version of [lines, lines.toReversed()])
      await site.client.set('/long', version.join(''));
    await navigate(page, '/long/');
    await page.click('.history li:has(.kind.changed) summary');
    await page.waitForSelector('.history .change:has-text("gave up") .added');
  });

  test('leads to a deletion that expiring files have buried', async () => {
    await site.client.set('/app/settings', '1');
    await site.client.delete('/app/settings');
    await fill('/keys', 100, { ttl: '1s' });
    await until(async () => (await countFiles('/keys')) === 0);
    const page = await site.openShared('/');
    const deletion = '.history li:has-text("app/settings"):has(.kind.deleted)';
    await page.waitForSelector('.history li');
    expect(await page.locator(deletion).count()).toBe(0);
    await page.getByLabel('Hide expiring files').check();
    await page.waitForSelector(deletion);
    expect(await page.textContent('.history')).not.toContain('keys/');

    await page.fill('#filter', '/app');
    await page.click('a:text-is("History of /app/settings")');
    await page.waitForSelector('#selected h2 a[href="/app/settings/"]');
    await press(page, 'Restore');
    await waitForNotice(page, 'Restored /app/settings.');
  });

  test('speaks of no rejection when it only suspects a misspelt name', async () => {
    await site.client.set('/shop.json', '{}');
    const program = await site.node.connect('shop');
    onTestFinished(() => program.close());
    await program.config('/shop.json', z.object({ timeout: z.number().default(5) }));
    const query = { files: [{ path: '/', body: null }], isOffer: false, revision: 0, waitMs: 5000 };
    await until(async () => (await program.admin.surveyConfig(query)).programs.length > 0);
    const page = await open('/shop.json/');
    await review(page, '{"timeuot": 9}');
    await page.click('dialog .confirm');
    const text = await page.textContent('dialog:has(.objection)');
    expect(text).toContain('resembles a known one');
    expect(text).not.toContain('reject');
  });

  test('tells an account that has lost its permission that it is read-only', async () => {
    await site.client.set('/own/a', '1');
    await site.client.set('/ctl/access/app', accessFile({ write: ['/own/**'] }, 'app.one'));
    const page = await site.open('/own/a/', 'app.one');
    await press(page, 'Delete');
    await page.waitForSelector('dialog');
    await site.client.set('/ctl/access/app', accessFile({ read: ['/own/**'] }, 'app.one'));
    await page.waitForSelector('.account :text-is("read-only")');
    await page.waitForSelector('.banner.bad', { state: 'detached' });
    await page.click('dialog .confirm');
    expect(await readError(page)).toContain('this client is read-only');
  });

  describe.runIf(hasPrograms('nginx'))('behind nginx', () => {
    async function openProxied(urlPath: string, edit = (recipe: string) => recipe) {
      const recipe = readNginxRecipe('operations/web-view.md').replace(
        '127.0.0.1:8000',
        site.node.webAddress,
      );
      return open(urlPath, { at: `http://127.0.0.1:${await startNginx(edit(recipe))}` });
    }

    test("works with the manual's recipe, up to the largest file", async () => {
      await site.client.set('/proxied', 'old');
      const page = await openProxied('/proxied/');
      const choosing = page.waitForEvent('filechooser');
      await press(page, 'Upload');
      const buffer = Buffer.alloc(1024 * 1024, 0xff);
      await (await choosing).setFiles({ name: 'large', mimeType: 'image/png', buffer });
      await page.click('dialog .confirm');
      await waitForNotice(page, 'Saved /proxied');
      expect(await page.isVisible('#unloaded')).toBe(false);
    });

    test('names a path prefix', async () => {
      const page = await openProxied('/doozer/', (recipe) =>
        recipe.replace('location /', 'location /doozer/').replace(/(proxy_pass .*);/, '$1/;'),
      );
      expect(await page.innerText('body')).toContain('path prefix');
    });

    test('names the missing headers', async () => {
      const page = await openProxied('/', (recipe) =>
        recipe.replaceAll(/.*(Upgrade|Connection).*/g, ''),
      );
      await page.waitForSelector(
        '.banner:has-text("must pass on the headers Host, Upgrade and Connection")',
      );
    });
  });

  test('raises no alarm when it loses its node during a read of the status, and sends no save then', async () => {
    await site.client.set('/offline', 'old');
    let requests: Awaited<ReturnType<typeof interceptRequests>>;
    const prepare = async (page: Page) => {
      requests = await interceptRequests(page);
    };
    const editor = await open('/offline/');
    await review(editor, 'new');
    const page = await open('/$cluster', { prepare });
    await page.waitForSelector('.verdict');
    await page.evaluate(() => {
      const note = () => {
        if (document.body.textContent.includes('files-unchecked')) document.body.dataset.alarm = '';
      };
      new MutationObserver(note).observe(document.body, { childList: true, subtree: true });
    });
    const killed = Promise.withResolvers();
    // The files are checked after the nodes have reported their health.
    const kill = async () => {
      killed.resolve(await site.node.kill());
      return 'lose' as const;
    };
    requests.once('health', () => 'forward');
    requests.once('walk', kill);
    await killed.promise;

    await editor.waitForSelector('.banner:has-text("No connection")');
    await editor.click('dialog .confirm');
    expect(await readError(editor)).toContain('so nothing was sent');

    await page.waitForSelector('.banner:has-text("No connection")');
    site.client = await site.node.start();
    const readsBefore = requests.count('health');
    await until(() => requests.count('health') > readsBefore + 1);
    expect(await page.getAttribute('body', 'data-alarm')).toBeNull();
    expect((await site.client.get('/offline')).text()).toBe('old');
  });
});
