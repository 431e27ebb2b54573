// @slow
// The keys of the etcd API in the web view, in a real browser.
import { describe, expect, test } from 'vitest';
import { etcdKeyToPath } from '../../src/core/paths/index.ts';
import { openWeb } from '../server/api/listeners/support/web.ts';
import { Chromium, hasBrowser, seriousFindings } from './support/browser.ts';

const chromium = new Chromium();
const toPath = (key: string) => etcdKeyToPath(Buffer.from(key).toString('latin1'));
const item = (path: string) => `.item[data-path="${path}"]`;

describe.runIf(hasBrowser)('in a browser', () => {
  chromium.runForTests();

  test('shows the keys under /etcd decoded, as text', async () => {
    const markup = '/<img src=x onerror=alert(1)>';
    const names = new Map([
      [toPath('/café au lait'), 'café au lait'],
      [toPath(markup), markup.slice(1)],
      [toPath('/a\u202e\0\\=~'), 'a\\xe2\\x80\\xae\\x00\\x5c=~'],
      [etcdKeyToPath('/b\xff'), 'b\\xff'],
      [toPath('/'), '""'],
      [toPath('plain'), 'plain'],
    ]);
    const { served, at } = await openWeb();
    served.node.found();
    for (const path of [...names.keys(), toPath('my app//x')]) served.node.set(path, 'value');
    const page = await chromium.page(null);
    await page.goto(`${at}/etcd/`);
    for (const [path, name] of names)
      expect(await page.textContent(`${item(path)} .name`)).toBe(name);
    expect(await page.textContent(`${item(toPath('plain'))} .hint`)).toBe('no leading slash');

    const select = async (path: string) => {
      await page.click(item(path));
      await page.waitForSelector(`${item(path)}[aria-selected=true]`);
      return page.textContent('.selected .etcd-key');
    };
    expect(await select('/etcd/~my=20app')).toBe('my app/');
    expect(await select('/etcd/~my=20app/~')).toBe('my app//');
    expect(await select(toPath('my app//x'))).toBe('my app//x');
    expect(await select(toPath(markup))).toBe(markup);
    expect(await page.locator('img[src=x]').count()).toBe(0);
    expect(await seriousFindings(page)).toEqual([]);

    await page.fill('#filter', 'lait');
    await page.waitForSelector('.item .name :text-is("/café au lait")');

    served.node.set(toPath('/app/colour'), 'red');
    await page.goto(`${at}/app/colour/`);
    await page.click('text=Open the etcd key of this name');
    await page.waitForSelector('.selected .body:has-text("red")');
  });
});
