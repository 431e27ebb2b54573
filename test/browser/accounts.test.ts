// @slow
// What the web view shows an account about its own permissions, and about the tab's earlier users.
import type { Page } from 'playwright-core';
import { describe, expect, test } from 'vitest';
import { etcdKeyToPath } from '../../src/core/paths/index.ts';
import { accessFile } from '../server/api/rpc/support/accounts.ts';
import { eventually } from '../support/until.ts';
import { Chromium, hasBrowser } from './support/browser.ts';
import { navigate, secrets, TestConsole } from './support/console.ts';

const chromium = new Chromium();
const site = new TestConsole(chromium);

const press = (page: Page, label: string) => page.click(`#app button:text-is("${label}")`);
const allow = (secret: string, glob: string) =>
  site.client.set(`/ctl/access/${secret.split('.')[0]}`, accessFile({ write: [glob] }, secret));

async function signIn(page: Page, secret: string): Promise<void> {
  await page.fill('#secret', secret);
  await page.keyboard.press('Enter');
  await page.waitForSelector(`.account b:text-is("${secret.split('.')[0]}")`);
}

async function startDraft(secret: string): Promise<Page> {
  await allow(secret, '/pay/**');
  await site.client.set('/pay/salaries', 'ann earns 100');
  const page = await site.open('/pay/salaries/', secret);
  page.on('dialog', (dialog) => void dialog.accept());
  await press(page, 'Edit');
  await page.waitForSelector('#editor:focus');
  await page.keyboard.type('!');
  return page;
}

describe.runIf(hasBrowser)('the console', () => {
  chromium.runForTests();
  site.runForTests();

  test('shows the next account no search and no path, even after Back', async () => {
    await allow('bob.one', '/team/**');
    await site.client.set('/private/password', 'hunter2');
    const page = await site.open('/private/');
    await page.fill('#value', 'hunter2');
    await page.click('.results [data-path="/private/password"]');
    await page.reload();
    await page.waitForSelector('.results [data-path="/private/password"]');
    expect(page.url()).toBe(`${site.at}/private/password/`);
    await page.goto(`${site.at}/private/password/?filter=private`);
    await press(page, 'Sign out');
    await signIn(page, 'bob.one');
    for (let i = 0; i < 3; i++) {
      if (i > 0) await page.goBack();
      await page.waitForSelector('#revision');
      await expect.poll(() => page.url()).toBe(`${site.at}/`);
      await expect.poll(() => page.inputValue('#value')).toBe('');
      await expect.poll(() => page.content()).not.toMatch(/hunter2|private/);
    }
  });

  test('shows no path on the sign-in form after Back', async () => {
    const page = await site.open('/private/');
    await page.goto(`${site.at}/other/`);
    await press(page, 'Sign out');
    await page.waitForSelector('#secret');
    await page.goBack();
    await page.waitForSelector('#secret');
    expect([page.url(), await page.title()]).toEqual([`${site.at}/`, 'doozer viewer']);
  });

  test('shows no path after Back to a page that was left before it had loaded', async () => {
    const page = await site.open('/other/');
    await page.route('**/$ticket', (route) => route.abort());
    await page.goto(`${site.at}/private/`);
    await page.waitForSelector('nav a[href="/$locks"]');
    await page.goto(`${site.at}/other/`);
    await page.unrouteAll();
    await press(page, 'Sign out');
    await page.waitForSelector('#secret');
    await page.goBack();
    await page.waitForSelector('#secret');
    await expect.poll(() => page.url()).toBe(`${site.at}/`);
  });

  test('forgets the account although its first ticket arrives during the sign-out', async () => {
    const page = await site.open('/private/');
    await page.addInitScript(() => {
      const { json } = Response.prototype;
      Response.prototype.json = async function () {
        const body = await json.call(this);
        const findButton = () =>
          [...document.querySelectorAll('button')].find((one) => one.textContent === 'Sign out');
        while (!findButton()) await new Promise(requestAnimationFrame);
        findButton().click();
        return body;
      };
    });
    await page.goto(`${site.at}/other/`, { waitUntil: 'commit' });
    await page.waitForSelector('#secret');
    await page.goBack();
    await page.waitForSelector('#secret');
    expect(page.url()).toBe(`${site.at}/`);
  });

  test('empties a page that the browser restores after a sign-out', async () => {
    await site.client.set('/restored', 'a private value');
    const page = await site.open('/restored/');
    await page.waitForSelector('.body');
    // The automated browser has no back/forward cache, so this imitates its event.
    const text = await page.evaluate(() => {
      sessionStorage.clear();
      dispatchEvent(new PageTransitionEvent('pageshow', { persisted: true }));
      return document.body.textContent;
    });
    expect(text).toBe('');
    await page.waitForSelector('#secret');
    expect(await page.evaluate(() => sessionStorage.length)).toBe(0);
  });

  test.each([false, true])(
    'gives no draft to a new account of the same name (reload: %s)',
    async (isReloaded) => {
      const page = await startDraft('ann.one');
      await site.client.delete('/ctl/access/ann');
      await page.waitForSelector('#secret');
      if (isReloaded) await page.reload();
      await allow('ann.two', '/team/**');
      await signIn(page, 'ann.two');
      expect(await page.locator('.editor, .unsaved').count()).toBe(0);
      expect(await page.content()).not.toContain('salaries');
      expect(await page.evaluate(() => sessionStorage.getItem('doozer-drafts'))).toBe(null);
    },
  );

  test('does not call a hidden file deleted, or a hidden lock free', async () => {
    const page = await startDraft('cy.one');
    await allow('cy.one', '/team/**');
    await page.waitForSelector('.editor :text("You no longer have permission")');
    expect(await page.textContent('.editor')).not.toContain('deleted');
    await site.client.lock('/hidden-lock', { lengthMs: 600_000 });
    await navigate(page, '/$locks/');
    await page.waitForSelector('text=You can see no lock.');
  });
});

describe.runIf(hasBrowser)("with etcd's users", () => {
  const etcdSite = new TestConsole(chromium);
  chromium.runForTests();
  etcdSite.runForTests({ secrets, servesEtcd: true });

  const post = (route: string, body: object, headers = {}) =>
    eventually(async () => {
      const url = `http://${etcdSite.node.etcdAddress}/v3/${route}`;
      const response = await fetch(url, { method: 'POST', headers, body: JSON.stringify(body) });
      const result = await response.json();
      expect(response.status, result.message).toBe(200);
      return result;
    });
  async function call(route: string, body: object = {}): Promise<void> {
    const { token } = await post('auth/authenticate', { name: 'root', password: secrets.rw });
    await post(route, body, { authorization: token });
  }

  test('gives no draft to a new user of the same name', async () => {
    await call('kv/put', { key: btoa('/salaries'), value: btoa('ann earns 100') });
    for (const user of ['root', 'ann']) {
      await call('auth/user/add', { name: user, password: 'one' });
      await call('auth/user/grant', { user, role: 'root' });
    }
    await call('auth/enable');
    const page = await etcdSite.open(`${etcdKeyToPath('/salaries')}/`, 'ann:one');
    page.on('dialog', (dialog) => void dialog.accept());
    await press(page, 'Edit');
    await page.waitForSelector('#editor:focus');
    await page.keyboard.type('!');
    const signInAgain = async (password: string) => {
      await page.fill('#secret', `ann:${password}`);
      await page.keyboard.press('Enter');
      await page.waitForSelector('.account b');
    };
    await call('auth/user/changepw', { name: 'ann', password: 'two' });
    await signInAgain('two');
    await page.waitForSelector('.editor');

    await call('auth/user/delete', { name: 'ann' });
    await call('auth/user/add', { name: 'ann', password: 'three' });
    await signInAgain('three');
    expect(await page.locator('.editor, .unsaved').count()).toBe(0);
    expect(await page.evaluate(() => sessionStorage.getItem('doozer-drafts'))).toBe(null);
  });
});
