// The services page of the web view, in a real browser.
import type { Page } from 'playwright-core';
import { describe, expect, test } from 'vitest';
import { path } from '../../src/core/paths/index.ts';
import { openWeb } from '../server/api/listeners/support/web.ts';
import type { FakeNode } from '../server/api/rpc/support/fake-node.ts';
import { quietHost } from '../server/api/rpc/support/quiet-host.ts';
import { Chromium, hasBrowser, seriousFindings } from './support/browser.ts';

const chromium = new Chromium();
const item = (at: string) => `.item[data-path="/service/${at}"]`;
const textAt = (page: Page, selector: string) => page.locator(selector).first().textContent();

const instance = (n: number, more: object = {}): string =>
  JSON.stringify({ address: `10.0.0.${n}:80`, static: true, ...more });

function register(node: FakeNode): void {
  node.found(3);
  const author = { name: 'deploy', address: '10.0.0.7' };
  const set = (file: string, body: string) =>
    node.apply(
      { kind: 'set', path: path(`/service/${file}`), body: Buffer.from(body), guard: -1 },
      undefined,
      author,
    );
  set('db/one', instance(9, { state: 'failing', reason: 'connection refused' }));
  set('web/a', instance(1, { version: '1.2', tags: ['blue'] }));
  set('web/b', instance(2, { state: 'failing', reason: 'GET /health: 503' }));
}

/** Two minutes after the files above were written. */
const clockMs = 1_798_034_707_000 + 120_000;

async function openPage(urlPath: string, options: Parameters<Chromium['page']>[0] = null) {
  const host = { ...quietHost(), clockMs: () => clockMs };
  const { served, at } = await openWeb({ host });
  register(served.node);
  const page = await chromium.page(options);
  await page.goto(at + urlPath);
  return { node: served.node, page, at };
}

describe.runIf(hasBrowser)('in a browser', () => {
  chromium.runForTests();

  test('lists services with their health, expands them by keyboard, and shows the reason and duration for each instance', async () => {
    const { node, page, at } = await openPage('/');
    await page.click('nav >> text=Services');
    await page.waitForSelector(item('web'));
    expect(page.url()).toBe(`${at}/$services/`);
    expect(await textAt(page, '.left [role=status]')).toBe('2 services');
    expect(await textAt(page, `${item('db')} .state`)).toBe('failing');
    expect(await textAt(page, `${item('web')} .hint`)).toBe('1 passing, 1 failing');
    await page.focus('[role=treeitem][tabindex="0"]');
    await page.keyboard.press('End');
    await page.waitForFunction(() => document.activeElement?.id === 'at-/service/web');
    await page.keyboard.press('ArrowRight');
    await page.waitForSelector(item('web/b'));
    expect(await textAt(page, `${item('web/a')} .hint`)).toBe('10.0.0.1:80 1.2 blue');
    expect(await textAt(page, `${item('web/b')} .hint`)).toBe('10.0.0.2:80, GET /health: 503');
    expect(await textAt(page, `${item('web/b')} .rev`)).toBe('2 min');
    await page.click(item('web/b'));
    await page.waitForSelector('.selected:has-text("deploy at 10.0.0.7")');
    expect(page.url()).toBe(`${at}/$services/web/b/`);
    node.set('/service/web/b', instance(2));
    await page.waitForSelector(`${item('web/b')}.lit .state.passing`);
    node.apply({ kind: 'delete', path: path('/service/web/b'), guard: -1 });
    await page.waitForSelector(`${item('web/b')} .state.gone`);
    // The same file in the tree.
    await page.click('nav >> text=Tree');
    await page.waitForSelector(`${item('web/a')} .hint:has-text("an instance")`);
    await page.goBack();
    await page.waitForSelector(`${item('web/a')} .state`);
  });

  test('a link opens one service, and its self-reported text is escaped', async () => {
    const evil = '<img src=x onerror="globalThis.hit=1">';
    const { node, page } = await openPage('/$services/web/');
    node.set('/service/web/c', instance(3, { tags: [evil], state: 'failing', reason: evil }));
    await page.waitForSelector(item('web/c'));
    expect(await textAt(page, `${item('web/c')} .hint`)).toBe(`10.0.0.3:80 ${evil}, ${evil}`);
    await page.click(item('web/c'));
    await page.waitForSelector('.body');
    expect(await page.locator('img').count()).toBe(0);
    expect(await page.evaluate(() => 'hit' in globalThis)).toBe(false);
  });

  test('has no serious axe-core findings in light or dark mode, and fits a width of 400 pixels', async () => {
    for (const colorScheme of ['light', 'dark'] as const) {
      const viewport = colorScheme === 'dark' ? { width: 400, height: 700 } : null;
      // Dark mode differs only in its colours.
      const rules = colorScheme === 'dark' ? ['color-contrast'] : null;
      const { node, page } = await openPage('/$services/web/b/', { colorScheme, viewport });
      node.set('/service/web/a.weight', '0');
      await page.waitForSelector(`${item('web/a')}:not(.lit) .state.out`);
      await page.waitForSelector('.body');
      expect(await seriousFindings(page, rules)).toEqual([]);
      if (viewport === null) continue;
      for (const each of [`${item('web/b')} .state`, `${item('web/b')} .rev`, '.body']) {
        const box = await page.locator(each).boundingBox();
        expect((box?.x ?? 0) + (box?.width ?? 999)).toBeLessThanOrEqual(400);
      }
      await page.waitForSelector('.selected:has-text("GET /health: 503")');
    }
  });
});
