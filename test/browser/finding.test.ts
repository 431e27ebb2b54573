// Finding and reading data in the web view: searches, previews, Kubernetes objects and the quota.
import type { Page } from 'playwright-core';
import { beforeAll, describe, expect, test } from 'vitest';
import { etcdKeyToPath } from '../../src/core/paths/index.ts';
import { Chromium, hasBrowser, seriousFindings } from './support/browser.ts';
import { navigate, TestConsole } from './support/console.ts';
// kube-apiserver 1.34 wrote these values. Each key has its versions, oldest first.
import objects from './support/kubernetes-objects.json' with { type: 'json' };
import { row, waitForRows } from './support/reports.ts';

const chromium = new Chromium();
const site = new TestConsole(chromium);
const cafe = etcdKeyToPath(Buffer.from('/my app/Café').toString('latin1'));
const secretData = /hunter2|aHVudGVyM|68 75 6e/;
let page: Page;

const set = (path: string, body: string | Uint8Array) => site.client.set(path, body, -1);
const excerpt = (path: string) => `.item[data-path="${path}"] .excerpt`;

async function search(field: string, text: string, paths: string[]): Promise<void> {
  await page.fill(field, text);
  await page.keyboard.press('Enter');
  await page.waitForFunction((expected) => {
    const shown = [...document.querySelectorAll('.item')].map((each) =>
      each.getAttribute('data-path'),
    );
    return (
      /found/.test(document.querySelector('#filter-note').textContent) && shown.join() === expected
    );
  }, paths.join());
}

async function readObject(key: string, kind: string): Promise<string | null> {
  await navigate(page, `${etcdKeyToPath(key)}/`);
  return page.textContent(`.body.object:has-text("kind: ${kind}")`);
}

async function readLatestAdditions(): Promise<string> {
  await page.click('.history summary');
  await page.waitForSelector('.diff');
  return (await page.locator('.diff .added .text').allTextContents()).join('\n');
}

describe.runIf(hasBrowser)('in a browser', () => {
  chromium.runForTests({ keepsSharedPage: true });
  site.runForTests();
  beforeAll(async () => {
    await set('/config/web/LOG_LEVEL', 'Verbose\n<img src=x>');
    await set('/config/web/logo', new Uint8Array(5000));
    await set('/config/db', `${'x'.repeat(100_000)} verbose`);
    await set(cafe, 'au lait');
    for (const [key, versions] of Object.entries(objects))
      for (const value of versions) await set(etcdKeyToPath(key), Buffer.from(value, 'base64'));
    page = await site.openShared('/config/web/');
  });

  test('lists the start of each value as text, and keeps it up to date', async () => {
    expect(await page.textContent(excerpt('/config/web/LOG_LEVEL'))).toBe('Verbose <img src=x>');
    expect(await page.textContent(excerpt('/config/web/logo'))).toBe('binary');
    await set('/config/web/logo', 'none');
    await page.waitForSelector(`${excerpt('/config/web/logo')}:text-is("none")`);
  });

  test('finds directories, names in any letter case, and etcd keys as they are displayed', async () => {
    const web = ['/config/web/LOG_LEVEL', '/config/web/logo'];
    await search('#filter', '/config/web', web);
    await search('#filter', 'log_level', ['/config/web/LOG_LEVEL']);
    await search('#filter', '/config/web/', web);
    await search('#filter', '/my app/café', [cafe]);
  });

  test('searches whole values, within the filter', async () => {
    await navigate(page, '/');
    await search('#value', 'VERBOSE', ['/config/db', '/config/web/LOG_LEVEL']);
    expect(await page.locator('.excerpt mark').allTextContents()).toEqual(['verbose', 'Verbose']);
    await search('#filter', 'web', ['/config/web/LOG_LEVEL']);
    expect(page.url()).toBe(`${site.at}/?filter=web&value=VERBOSE`);
  });

  test('shows Kubernetes objects and their changes as YAML', async () => {
    const key = '/registry/deployments/shop/web';
    const deployment = await readObject(key, 'Deployment');
    expect(deployment).toMatch(
      /^apiVersion: apps\/v1\nkind: Deployment\nmetadata:\n {2}name: web\n/,
    );
    expect(deployment).toMatch(/creationTimestamp: 20\S+Z\n.*memory: 128Mi/s);
    expect(deployment).toMatch(/readinessProbe:\s+httpGet:\s+path: \/\s+port: 80\n/);
    expect(await page.textContent(excerpt(etcdKeyToPath(key)))).toBe('Deployment (apps/v1)');
    expect(await readLatestAdditions()).toBe('  generation: 2\n  replicas: 0');
    expect(await readObject('/registry/shop.example/carts/shop/c1', 'Cart')).toContain(
      'id: 9007199254740993',
    );
    expect(await readObject('/registry/leasecandidates/shop/one', 'LeaseCandidate')).toMatch(
      /name: one.*field 2:\s+field 1: scheduler/s,
    );
  });

  test('masks a Secret everywhere until the user reveals it', async () => {
    const key = '/registry/secrets/shop/db';
    expect(await readObject(key, 'Secret')).toContain('password: (hidden)');
    expect(await readLatestAdditions()).toMatch(/password: \(hidden, changed\)$/);
    expect(await page.textContent(excerpt(etcdKeyToPath(key)))).toBe('Secret, data hidden');
    expect(await page.isDisabled('.forms :text-is("Hex")')).toBe(true);
    expect(await page.content()).not.toMatch(secretData);
    expect(await seriousFindings(page, null)).toEqual([]);
    await page.click('#selected > .secret button');
    await page.waitForSelector('.body:has-text("password: hunter2-new")');

    const others = {
      damaged: Buffer.from(objects[key][0], 'base64').subarray(0, -30),
      manifest: `apiVersion: v1\nstringData:\n  a: hunter2\n#${'x'.repeat(70_000)}\nkind: Secret\n`,
      json: '{"kind":"Secret","apiVersion":"v1","data":{"a":"aHVudGVyMg=="}}',
    };
    for (const [name, body] of Object.entries(others)) {
      await set(`/${name}`, body);
      await navigate(page, `/${name}/`);
      await page.click(`#selected:has(h2 :text-is("${name}")):has(> .secret) summary`);
      await page.waitForSelector('#selected:has(.change .secret):not(:has-text("loading"))');
      await page.waitForSelector(excerpt(`/${name}`));
      expect(await page.content(), name).not.toMatch(secretData);
    }
    await search('#value', 'hunter2', []);
  });

  test('shows what uses the quota, largest first', async () => {
    await navigate(page, '/$cluster');
    await page.click('text=What uses the quota?');
    await page.click(`${row('/config')}:first-child a`);
    await waitForRows(page, ['/config/db', '/config/web']);
    expect(await page.textContent(`${row('/config/db')} [data-label=values]`)).toBe('98 KiB');
    expect(await page.textContent(`${row('/config/web')} [data-label=files]`)).toBe('2');
    await navigate(page, '/$usage?id=no path');
    await page.waitForSelector('text=is not a valid path');
  });

  test('shows every holder of a semaphore', async () => {
    const acquire = () => site.client.semaphore('/pool', 2, { lengthMs: 600_000 });
    const [first, second] = [await acquire(), await acquire()];
    const third = acquire();
    await navigate(page, '/$locks?id=/pool');
    await page.waitForSelector(`${row(second.path)}:has-text("holding") + tr:has-text("waiting")`);
    await first.release();
    await page.waitForSelector(`${row((await third).path)}:has-text("holding")`);
    await navigate(page, '/$locks?status=semaphore');
    await page.waitForSelector(`${row('/pool')}:has-text("and 1 more")`);
  });
});
