// @slow
// Finding, reading and changing data in the web view. The tests share one page, because loading it
// costs more than most of them.

import { readFileSync } from 'node:fs';
import { Etcd3 } from 'etcd3';
import type { Page } from 'playwright-core';
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { etcdKeyToPath } from '../../src/core/paths/index.ts';
import { Chromium, hasBrowser } from './support/browser.ts';
import { interceptRequests } from './support/client-requests.ts';
import { navigate, TestConsole } from './support/console.ts';
// kube-apiserver 1.34 wrote these values. Each key has its versions, oldest first.
import objects from './support/kubernetes-objects.json' with { type: 'json' };
import { row, waitForRows } from './support/reports.ts';

const chromium = new Chromium();
const site = new TestConsole(chromium);
const cafe = etcdKeyToPath(Buffer.from('/my app/Café').toString('latin1'));
const secretData = /hunter2|aHVudGVyM|68 75 6e/;
let page: Page;
let requests: Awaited<ReturnType<typeof interceptRequests>>;

const set = (path: string, body: string | Uint8Array) => site.client.set(path, body);
const waitFor = (selector: string) => page.locator(selector).first().waitFor();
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
  await waitFor('.diff');
  return (await page.locator('.diff .added .text').allTextContents()).join('\n');
}

const fill = (directory: string, count: number) =>
  Promise.all(Array.from({ length: count }, (_, i) => set(`${directory}/${i}`, `value ${i}`)));
const waitForNotice = (text: string) => waitFor(`.notice:has-text("${text}")`);

async function readAll(directory: string): Promise<Record<string, string>> {
  const files = await site.client.walk(`${directory}/**`).toArray();
  return Object.fromEntries(
    files.map(({ path, body }) => [path.slice(directory.length + 1), `${Buffer.from(body)}`]),
  );
}

async function pressAt(path: string, label: string): Promise<void> {
  await navigate(page, `${path}/`);
  await page.click(`#selected:has(h2 a[href="${path}/"]:last-child) button:text-is("${label}")`);
}

async function submitPath(text: string, error?: string): Promise<void> {
  await page.fill('dialog [name=path]', text);
  await page.keyboard.press('Enter');
  if (error === undefined) await page.locator('dialog').waitFor({ state: 'detached' });
  else await waitFor(`dialog [role=alert]:has-text("${error}")`);
}

describe.runIf(hasBrowser)('in a browser', () => {
  chromium.runForTests({ keepsSharedPage: true });
  site.runForTests({ servesEtcd: true });
  beforeAll(async () => {
    page = await chromium.page();
    requests = await interceptRequests(page);
    await page.emulateMedia({ reducedMotion: 'reduce' });
    await page.goto(site.at);
    // The button appears once the cluster has enabled the etcd API.
    await waitFor('text=New etcd key');
    await set('/config/web/LOG_LEVEL', 'Verbose\n<img src=x>');
    await set('/config/web/logo', new Uint8Array(5000));
    await set('/config/db', `${'x'.repeat(100_000)} verbose`);
    await set(cafe, 'au lait');
    for (const [key, versions] of Object.entries(objects))
      for (const value of versions) await set(etcdKeyToPath(key), Buffer.from(value, 'base64'));
  });

  test('lists the start of each value as text, and keeps it up to date', async () => {
    await navigate(page, '/config/web/');
    expect(await page.textContent(excerpt('/config/web/LOG_LEVEL'))).toBe('Verbose <img src=x>');
    expect(await page.textContent(excerpt('/config/web/logo'))).toBe('binary');
    await set('/config/web/logo', 'none');
    await waitFor(`${excerpt('/config/web/logo')}:text-is("none")`);
  });

  test('keeps the values in one column, however long the names are', async () => {
    const paths = ['A', 'FEATURE_CHECKOUT_EXPRESS_ENABLED', 'X'.repeat(100)].map(
      (name) => `/flags/${name}`,
    );
    for (const path of paths) await set(path, 'true');
    await navigate(page, '/flags/');
    for (const path of paths) await waitFor(excerpt(path));
    const starts = await page.$$eval('[data-path^="/flags/"] .value, .head .value', (cells) =>
      cells.map((cell) => Math.round(cell.getBoundingClientRect().x)),
    );
    expect(starts).toEqual(Array(4).fill(starts[0]));
    const isCut = (name: Element) => name.scrollWidth > name.clientWidth;
    expect(await page.$eval(`[data-path="${paths[1]}"] .name`, isCut)).toBe(false);
    await site.client.deleteTree('/flags');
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
    expect(await page.locator('.excerpt mark').allTextContents()).toEqual(['Verbose']);
    await search('#filter', 'web', ['/config/web/LOG_LEVEL']);
    expect(page.url()).toBe(`${site.at}/?filter=web`);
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
    await page.click('#selected > .secret button');
    await waitFor('.body:has-text("password: hunter2-new")');

    const others = {
      damaged: Buffer.from(objects[key][0], 'base64').subarray(0, -30),
      manifest: `apiVersion: v1\nstringData:\n  a: hunter2\n#${'x'.repeat(70_000)}\nkind: Secret\n`,
      json: '{"kind":"Secret","apiVersion":"v1","data":{"a":"aHVudGVyMg=="}}',
    };
    for (const [name, body] of Object.entries(others)) {
      await set(`/${name}`, body);
      await navigate(page, `/${name}/`);
      await page.click(`#selected:has(h2 :text-is("${name}")):has(> .secret) summary`);
      await waitFor('#selected:has(.change .secret):not(:has-text("loading"))');
      await waitFor(excerpt(`/${name}`));
      expect(await page.content(), name).not.toMatch(secretData);
    }
    await search('#value', 'hunter2', []);
  });

  test('masks likely secrets in listings, searches, values and the history until asked', async () => {
    const url = '/env/DATABASE_URL';
    await set('/env/STRIPE_SECRET_KEY', 'swordfish');
    await set(url, 'postgres://app:swordfish-1@db/shop');
    await set(url, 'postgres://app:swordfish-2@db/shop');
    const masked = 'postgres://app:(hidden)@db/shop';
    await navigate(page, `${url}/`);
    await waitFor(`.body:text-is("${masked}")`);
    expect(await page.textContent(excerpt(url))).toBe(masked);
    expect(await page.textContent(excerpt('/env/STRIPE_SECRET_KEY'))).toBe('(hidden)');
    expect(await readLatestAdditions()).toBe('postgres://app:(hidden, changed)@db/shop');
    expect(await page.content()).not.toContain('swordfish');
    await search('#value', 'fish', [url, '/env/STRIPE_SECRET_KEY']);
    expect(await page.textContent(excerpt(url))).toBe('the match is hidden');
    await search('#value', '@db/', [url]);
    expect(await page.content()).not.toContain('fish-');

    await page.click('text=Show secrets');
    await waitFor(`${excerpt(url)}:has-text("fish-2@db")`);
    await navigate(page, `${url}/`);
    await waitFor(`${excerpt('/env/STRIPE_SECRET_KEY')}:text-is("swordfish")`);
    await page.click('text=Hide secrets');
    await waitFor(`${excerpt(url)}:text-is("${masked}")`);
    await page.click('.change .secret button');
    await waitFor('.diff .removed:has-text("swordfish-1")');
    await page.click('#selected > .secret button');
    await waitFor('.body:has-text("swordfish-2")');
    expect(await (await fetch(`${site.at}/$previews?reveal&path=${url}`)).text()).toContain(
      'swordfish-2',
    );

    await page.click('text=Hide secrets');
    await waitFor('text=Show secrets');
    await waitFor(`${excerpt(url)}:text-is("${masked}")`);
    expect(await page.content()).not.toContain('swordfish');
  });

  test('shows what uses the quota, largest first', async () => {
    await navigate(page, '/$cluster');
    await page.click('text=What uses the quota?');
    await page.click(`${row('/config')}:first-child a`);
    await waitForRows(page, ['/config/db', '/config/web']);
    expect(await page.textContent(`${row('/config/db')} [data-label=values]`)).toBe('97.7 KiB');
    expect(await page.textContent(`${row('/config/web')} [data-label=files]`)).toBe('2');
    await navigate(page, '/$usage?id=no path');
    await waitFor('text=is not a valid path');
  });

  test('shows every holder of a semaphore', async () => {
    const acquire = () => site.client.semaphore('/pool', 2, { lengthMs: 600_000 });
    const [first, second] = [await acquire(), await acquire()];
    const third = acquire();
    await navigate(page, '/$locks?id=/pool');
    await waitFor(`${row(second.path)}:has-text("holding") + tr:has-text("waiting")`);
    await first.release();
    await waitFor(`${row((await third).path)}:has-text("holding")`);
    await navigate(page, '/$locks?status=semaphore');
    await waitFor(`${row('/pool')}:has-text("and 1 more")`);
  });

  test("creates an etcd key, and shows etcd's revisions and lease id", async () => {
    const etcd = new Etcd3({ hosts: `http://${site.node.etcdAddress}` });
    onTestFinished(() => etcd.close());
    await pressAt('/etcd', 'New etcd key');
    await submitPath(' ', 'Enter a name');
    await submitPath('my app//é\\x00');
    await page.fill('#editor', 'typed');
    await page.keyboard.press('Control+Enter');
    await page.click('dialog .confirm');
    await waitForNotice('Saved my app//é');
    const key = 'my app//é\0';
    expect(await etcd.get(key).string()).toBe('typed');

    await etcd.leaseClient.leaseGrant({ ID: 0xabc123, TTL: 600 });
    await etcd.put(key).value('leased').lease(0xabc123);
    const [kv] = (await etcd.get(key).exec()).kvs;
    await waitFor('.facts :text("abc123, TTL 10m0s")');
    const facts = await page.locator('.facts dd').allTextContents();
    expect(facts.slice(0, 3)).toEqual([kv.mod_revision, kv.create_revision, kv.version]);
    await waitFor(`.item[aria-selected=true] .rev :text-is("${kv.mod_revision}")`);
  });

  test('highlights JSON and YAML in the editor, and marks their errors', async () => {
    await set('/settings', 'a: 1\n---\nb: [2]');
    await pressAt('/settings', 'Edit');
    await waitFor('#editor-check:text-is("Valid YAML")');
    const getColour = (selector: string) =>
      page.$eval(selector, (each) => getComputedStyle(each).color);
    expect(await getColour('.cm-line span:text-is("a")')).not.toBe(await getColour('#editor'));
    const expectError = async (text: string, line: string) => {
      await page.fill('#editor', text);
      await waitFor(`.cm-line:has(.cm-lintRange-error, .cm-lintPoint-error):has-text('${line}')`);
    };
    await expectError('{\n"a": 1,\n"b": wrong\n}', '"b": wrong');
    expect(await page.textContent('#editor-check')).toContain('Invalid JSON');
    await expectError('a: 1\nb: *missing', 'b: *missing');
    await expectError('a: 1\nb: 2\nc: 3\na: 4', 'a: 4');
    await page.keyboard.press('Control+Enter');
    await page.click('dialog:has-text("not valid YAML") :text-is("Save anyway")');
    await waitForNotice('Saved /settings');
  });

  test('renames a file, unless it has changed or the name is taken', async () => {
    await fill('/one', 2);
    await pressAt('/one/0', 'Rename');
    await submitPath('/one/1', 'already exists');
    await submitPath('/one/a b', 'A path starts with a slash');
    await submitPath('/one/new');
    await pressAt('/one/1', 'Rename');
    await waitFor('dialog');
    await set('/one/1', 'concurrent');
    await submitPath('/one/other', 'was changed in the meantime');
    await page.keyboard.press('Escape');
    expect(await readAll('/one')).toEqual({ new: 'value 0', 1: 'concurrent' });
  });

  test('renames a directory in steps, overwrites nothing, and continues after a failure', async () => {
    await fill('/old', 50);
    await set('/new/9', 'in the way');
    const before = await readAll('/old');
    await pressAt('/old', 'Rename');
    await submitPath('/old/inner', 'Choose a name outside');
    await submitPath('/new/', 'already exists');
    await page.check('[name=merge]');
    await submitPath('/new/', '/new/9 already exists');
    await site.client.delete('/new/9');
    requests.once('transact', () => set('/new/9', 'in the way').then(() => 'forward'));
    await submitPath('/new/', 'Moved 42 of 50 files, and then stopped');
    await site.client.delete('/new/9');
    await submitPath('/new/');
    expect([await readAll('/old'), await readAll('/new')]).toEqual([{}, before]);
    await pressAt('/new', 'Undo change');
    await page.click('dialog:has-text("This deletes 50 files") .confirm');
    await waitForNotice('Undid the change to 100 files.');
    expect([await readAll('/old'), await readAll('/new')]).toEqual([before, {}]);
  });

  test('shows the remaining time of a file, and keeps its expiry through an edit, two renames and a revert', async () => {
    await site.client.set('/brief/a', 'x', { ttl: '7d' });
    const { lease } = await site.client.get('/brief/a');
    await pressAt('/brief/a', 'Edit');
    await waitFor('#editor:focus');
    await page.keyboard.type('y');
    await page.keyboard.press('Control+Enter');
    await page.click('dialog:has-text("keeps its expiry") .confirm');
    await waitForNotice('Saved /brief/a');
    await waitFor('#selected :text-matches("^in (6d23h|7d0h)$")');
    expect(await page.textContent('#selected')).not.toMatch(/lease|1,000,000/);
    await pressAt('/brief/a', 'Rename');
    await submitPath('/brief/b');
    await pressAt('/brief', 'Rename');
    await submitPath('/short/');
    const file = await site.client.get('/short/b');
    expect([file.body.length, file.lease]).toEqual([2, lease]);

    await pressAt('/short/b', 'Revert');
    await page.click('dialog .confirm');
    await waitForNotice('Undid the change');
    expect([await readAll('/short'), (await site.client.get('/brief/b')).lease]).toEqual([
      {},
      lease,
    ]);
  });

  test('restores a file with its expiry, and asks before an edit creates an expired one', async () => {
    await site.client.set('/session', 'x', { ttl: '7d' });
    const { lease } = await site.client.get('/session');
    await site.client.delete('/session');
    await pressAt('/session', 'Restore');
    await page.click('dialog:has-text("returns with its expiry") .confirm');
    await waitForNotice('Restored /session');
    expect((await site.client.get('/session')).lease).toBe(lease);

    await pressAt('/session', 'Edit');
    await waitFor('#editor:focus');
    await page.keyboard.type('y');
    await site.client.delete('/session');
    await page.keyboard.press('Control+Enter');
    await page.click('dialog .confirm');
    await waitFor('.conflict:has-text("has expired")');
    await page.click('button:text-is("Review changes")');
    await page.click(
      'dialog:has-text("it will never expire") .confirm:text-is("Create as permanent")',
    );
    await waitForNotice('Saved /session');
  });

  test('lists an expiry with its time, and asks before it makes a file permanent', async () => {
    await site.client.set('/expired', 'x', { ttl: '1s' });
    await navigate(page, '/expired/');
    await waitFor('.history li:has(.kind:text-is("expired")):has(time):not(:has(button))');

    await set('/was-permanent', 'x');
    await site.client.set('/was-permanent', 'x', { ttl: '7d' });
    await pressAt('/was-permanent', 'Revert');
    await page.click('dialog:has-text("it will no longer expire") .confirm');
    await waitForNotice('Reverted /was-permanent');
    expect((await site.client.get('/was-permanent')).lease).toBe(0);
  });

  test('exports a directory without its leased files', async () => {
    await set('/out/__proto__/text', '\ufeffa\r\n');
    await set('/out/binary', new Uint8Array([0, 255]));
    await site.client.lock('/out/lock', { lengthMs: 600_000 });
    await pressAt('/out', 'Export');
    const [download] = await Promise.all([
      page.waitForEvent('download'),
      page.click('dialog:has-text("omits 1 file with a lease") .confirm'),
    ]);
    expect(Object.entries(JSON.parse(readFileSync(await download.path(), 'utf8')))).toEqual([
      ['__proto__', { text: '\ufeffa\r\n' }],
      ['binary', { $base64: 'AP8=' }],
    ]);
  });

  test('undoes a whole deletion, except for locks and paths that are in use again', async () => {
    await fill('/gone', 60);
    await set('/gone/30', 'x'.repeat(1024 * 1024));
    const { 7: _, ...before } = await readAll('/gone');
    await site.client.lock('/gone/lock', { lengthMs: 600_000 });
    await site.client.deleteTree('/gone');
    await pressAt('/gone', 'Undo deletion');
    await waitFor('dialog:has-text("change to 60 files"):has-text("it has or had a lease")');
    await set('/gone/5', 'newer');
    await set('/gone/7/below', 'newer');
    await page.click('dialog .confirm');
    await waitForNotice('Undid 58 of 61 files');
    expect(await page.textContent('.notice')).toMatch(
      /\/gone\/lock.*\/gone\/5, \/gone\/7: .*doozer undo \/gone .* --allow later-writes/,
    );
    expect(await readAll('/gone')).toEqual({ ...before, 5: 'newer', '7/below': 'newer' });
  });

  test('undoes an overwrite, continues after a failure, and keeps the writes of others', async () => {
    await fill('/conf', 70);
    const before = await readAll('/conf');
    const importer = await site.node.connect();
    importer.admin.beginChange();
    for (const name of Object.keys(before)) await importer.set(`/conf/${name}`, 'wrong');
    await set('/conf/order', 'kept');
    await pressAt('/conf', 'Undo change');
    await waitFor(`dialog:has-text("${importer.admin.getChangeId()}")`);
    requests.once('transact', () => 'reject', 1);
    await page.click('dialog .confirm');
    await page.click('dialog:has-text("Undid 64 of 70 files, and then stopped") .confirm');
    await waitForNotice('Undid the change to 70 files.');
    expect(await readAll('/conf')).toEqual({ ...before, order: 'kept' });
  });

  test('describes each change, shows its message as text, and marks an undo', async () => {
    await fill('/log', 2);
    const importer = await site.node.connect();
    const message = '<img src=x onerror=alert(1)>\u202e';
    importer.admin.beginChange({ purpose: { client: 'command', action: 'import', message } });
    for (const name of '01') await importer.set(`/log/${name}`, 'wrong');
    const id = importer.admin.getChangeId();
    await pressAt('/log', 'Undo change');
    await page.click('dialog .confirm');
    await waitFor('.bulk:has-text("import") .undone');
    expect(await page.locator('.bulk').allTextContents()).toEqual([
      expect.stringMatching(new RegExp(`^undid change ${id} in the web view.*Redo$`)),
      `importundone<img src=x onerror=alert(1)>\\u202e(change ${id})`,
    ]);
    await page.click('.history li:not(.bulk) > button:text-is("Redo")');
    await waitFor('dialog:has-text("This change is itself an undo")');
    await page.keyboard.press('Escape');
    expect(await readAll('/log')).toEqual({ 0: 'value 0', 1: 'value 1' });
  });

  test('keeps a moved file whose old path is blocked', async () => {
    const mover = await site.node.connect();
    await mover.set('/moved/from/a', 'only copy');
    mover.admin.beginChange();
    await mover.set('/moved/to/a', 'only copy');
    await mover.delete('/moved/from/a');
    await set('/moved/from', 'in the way');
    await pressAt('/moved', 'Undo change');
    await page.click('dialog .confirm');
    await waitForNotice('Skipped /moved/to/a: the only copy');
    expect(await readAll('/moved')).toEqual({ from: 'in the way', 'to/a': 'only copy' });
  });

  test('warns before it discards a moved value, and names the skipped file with its values', async () => {
    const mover = await site.node.connect();
    for (const name of 'ab') await mover.set(`/shifted/from/${name}`, `real ${name}`);
    mover.admin.beginChange();
    for (const name of 'ab') {
      await mover.set(`/shifted/to/${name}`, `real ${name}`);
      await mover.delete(`/shifted/from/${name}`);
    }
    await set('/shifted/from/a', 'default');
    await pressAt('/shifted', 'Undo change');
    await waitFor('dialog .message:has-text("discards /shifted/to/a, which may be the last copy")');
    expect(await page.textContent('dialog .skipped')).toMatch(
      /skip \/shifted\/from\/a: it was changed again later.*now default was real a/,
    );
    await page.click('dialog .skipped summary');
    await waitFor('dialog .skipped .diff');
    await page.click('dialog .confirm');
    await waitForNotice('Undid 3 of 4 files. Skipped /shifted/from/a');
    expect(await page.textContent('.notice')).toContain('--allow later-writes');
  });
});
