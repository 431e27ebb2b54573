// @slow
// The keyboard, links and the browser's history in the tree of the web view.
import type { Page } from 'playwright-core';
import { describe, test } from 'vitest';
import { path } from '../../src/core/paths/index.ts';
import { openWeb } from '../server/api/listeners/support/web.ts';
import { Chromium, hasBrowser } from './support/browser.ts';

const chromium = new Chromium();
const item = (at: string) => `.item[data-path="${at}"]`;
const longPaths = Array.from({ length: 300 }, (_, i) => `/long/${1000 + i}`);

async function open(paths: readonly string[], urlPath: string) {
  const { served, at } = await openWeb();
  for (const each of paths) served.node.set(each, 'x');
  const page = await chromium.page();
  await page.goto(at + urlPath);
  await page.waitForSelector('.item');
  const remove = (file: string) =>
    served.node.apply({ kind: 'delete', path: path(file), guard: -1 });
  return { node: served.node, page, at, remove };
}

async function pressAndExpect(page: Page, key: string, selector: string): Promise<void> {
  await page.keyboard.press(key);
  await page.waitForSelector(selector);
}

describe.runIf(hasBrowser)('the tree', () => {
  chromium.runForTests();

  test('Enter and Space act on the focused directory or search result', async () => {
    const { page } = await open(['/a/one', '/b'], '/');
    await page.focus(item('/a'));
    await pressAndExpect(page, 'Space', item('/a/one'));
    await page.fill('#filter', 'one');
    await page.focus(`.results ${item('/a/one')}`);
    await pressAndExpect(page, 'Enter', '#selected .body');
  });

  test('keeps the focus in a long directory, and reaches the rows after "more"', async () => {
    const { page, remove } = await open(longPaths, '/long/1000/');
    await page.focus(item('/long/1000'));
    await pressAndExpect(page, 'PageDown', '.item:focus[aria-selected=true]:not([id$="1000"])');
    await pressAndExpect(page, 'End', 'button:focus:has-text("more")');
    await pressAndExpect(page, 'Enter', item('/long/1200'));
    await pressAndExpect(page, 'ArrowDown', `${item('/long/1200')}:focus`);
    await pressAndExpect(page, 'End', `${item('/long/1299')}:focus`);
    remove('/long/1299');
    await page.waitForSelector(`${item('/long/1298')}:focus`);
    await pressAndExpect(page, 'Home', '.item:focus[aria-posinset="1"][aria-level="1"]');
  });

  test('a URL without the slash scrolls to its row, and Back returns to the previous file', async () => {
    const { page, at } = await open(longPaths, '/long/1250');
    await page.click(item('/long/1249'));
    await page.waitForURL(`${at}/long/1249/`);
    for (const name of [1248, 1247])
      await pressAndExpect(page, 'ArrowUp', `${item(`/long/${name}`)}[aria-selected=true]`);
    for (const name of [1249, 1250]) {
      await page.goBack();
      await page.waitForSelector(`${item(`/long/${name}`)}[aria-selected=true]`);
    }
  });

  test('counts all names of a directory, and shows one that has returned', async () => {
    const { node, page, at, remove } = await open([...longPaths, '/x/y/z'], '/long/');
    await page.waitForSelector('text=A directory with 300 names.');
    await page.goto(`${at}/x/y/`);
    await page.waitForSelector(item('/x/y/z'));
    remove('/x/y/z');
    await page.waitForSelector('text=No file at this path');
    node.set('/x/y/again', '');
    await page.waitForSelector('text=A directory with 1 name.');
  });

  test('searches while the most directories are open', async () => {
    const deep = '/d'.repeat(63);
    const { page } = await open([`${deep}/needle`], `${deep}/`);
    await page.waitForSelector('text=A directory with 1 name.');
    await page.fill('#filter', 'needle');
    await page.waitForSelector('text=1 found');
  });
});
