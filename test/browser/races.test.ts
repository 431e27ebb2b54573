// @slow
// Delays each response of the editor and the dialogs in turn, while another client writes.
import type { Page } from 'playwright-core';
import { describe, expect, test } from 'vitest';
import { until } from '../support/until.ts';
import { Chromium, hasBrowser } from './support/browser.ts';
import { TestConsole } from './support/console.ts';

const chromium = new Chromium();
const site = new TestConsole(chromium);

const read = async (path: string) => (await site.client.get(path))?.text() ?? null;
const press = (page: Page, label: string) => page.click(`#app button:text-is("${label}")`);

async function type(page: Page, text: string): Promise<void> {
  await press(page, 'Edit');
  await page.waitForSelector('#editor:focus');
  await page.keyboard.type(text);
}

/** Each action opens a dialog about the file `DIRECTORY/file`, which has two versions. */
const actions: Record<string, (page: Page, directory: string) => Promise<unknown>> = {
  save: async (page) => {
    await type(page, 'mine');
    await press(page, 'Review changes');
  },
  upload: async (page) => {
    const [chooser] = await Promise.all([page.waitForEvent('filechooser'), press(page, 'Upload')]);
    await chooser.setFiles({ name: 'a', mimeType: 'text/plain', buffer: Buffer.from('mine') });
  },
  delete: (page) => press(page, 'Delete'),
  revert: (page) => page.click('.history li:last-child > button'),
  rename: async (page, directory) => {
    await press(page, 'Rename');
    await page.fill('dialog [name=path]', `${directory}/renamed`);
  },
  'delete a directory': async (page, directory) => {
    await page.click(`#selected h2 a[href="${directory}/"]`);
    await press(page, 'Delete directory');
    await page.fill('dialog [name=name]', directory.slice(1));
  },
};

/** Runs `interfere` between the node's response number `index` and its arrival in the page. */
async function delayResponse(page: Page, index: number, interfere: () => Promise<unknown>) {
  const state = { count: 0, hasInterfered: false };
  await page.route(/\/\$(file|api|directory)/, async (route) => {
    const isChosen = state.count++ === index;
    const response = await route.fetch();
    if (isChosen) {
      await interfere();
      state.hasInterfered = true;
    }
    await route.fulfill({ response });
  });
  return state;
}

describe.runIf(hasBrowser)('while another client writes', () => {
  chromium.runForTests();
  site.runForTests();

  test('a save is guarded by the revision whose diff was shown', async () => {
    await site.client.set('/guarded', 'first');
    const page = await site.open('/guarded/');
    await type(page, 'mine');
    await site.client.set('/guarded', 'theirs');
    const held = [];
    await page.route(/\$file/, (route) => held.push(route), { times: 1 });
    await press(page, 'Show the change');
    await press(page, 'Review changes');
    await page.waitForSelector('dialog .diff');
    await until(() => held.length > 0);
    await held[0].continue();
    await page.waitForSelector('.conflict');
    await page.click('dialog button:text-is("Save")');
    await page.waitForSelector('dialog', { state: 'detached' });
    expect(await read('/guarded')).toBe('theirs');
    await page.waitForSelector('.conflict:has-text("theirs")');
  });

  test.each(Object.keys(actions))('%s loses no write, whichever response is late', async (name) => {
    const page = await site.open('/');
    page.on('dialog', (dialog) => void dialog.accept());
    for (let index = 0; ; index++) {
      const directory = `/${name.replaceAll(' ', '-')}-${index}`;
      const path = `${directory}/file`;
      for (const text of ['first', 'second']) await site.client.set(path, text);
      await page.goto(`${site.at}${path}/`);
      await page.waitForSelector('.history li + li');
      const state = await delayResponse(page, index, () => site.client.set(path, 'theirs'));
      await actions[name](page, directory);
      await page.click('dialog .confirm');
      await page.waitForFunction(
        () => document.querySelector('dialog [role=alert]')?.textContent !== '',
      );
      await page.unrouteAll({ behavior: 'wait' });
      if (!state.hasInterfered) return expect(index).toBeGreaterThan(1);
      const texts = [await read(path), await read(`${directory}/renamed`)];
      expect(texts, `response ${index}`).toContain('theirs');
    }
  });
});
