// Creating etcd keys, checking YAML, renaming, exporting and undoing deletions in the web view.
import { readFileSync } from 'node:fs';
import { Etcd3 } from 'etcd3';
import type { Page } from 'playwright-core';
import { beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { Chromium, hasBrowser } from './support/browser.ts';
import { navigate, TestConsole } from './support/console.ts';

const chromium = new Chromium();
const site = new TestConsole(chromium);
let page: Page;

const set = (path: string, body: string | Uint8Array) => site.client.set(path, body, -1);
const fill = (directory: string, count: number) =>
  Promise.all(Array.from({ length: count }, (_, i) => set(`${directory}/${i}`, `value ${i}`)));
const waitForNotice = (text: string) => page.waitForSelector(`.notice:has-text("${text}")`);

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
  if (error === undefined) await page.waitForSelector('dialog', { state: 'detached' });
  else await page.waitForSelector(`dialog [role=alert]:has-text("${error}")`);
}

describe.runIf(hasBrowser)('in a browser', () => {
  chromium.runForTests({ keepsSharedPage: true });
  site.runForTests({ etcd: '127.0.0.1:0', secrets: { rw: '', ro: '' } });
  beforeAll(async () => {
    page = await chromium.page();
    await page.goto(site.at);
  });

  test("creates an etcd key, and shows etcd's revisions and lease id", async () => {
    const etcd = new Etcd3({ hosts: `http://${site.node.etcdAddress}` });
    onTestFinished(() => etcd.close());
    await page.click('text=New etcd key');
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
    await page.waitForSelector('.facts :text("abc123, TTL 10 min")');
    const facts = await page.locator('.facts dd').allTextContents();
    expect(facts.slice(0, 3)).toEqual([kv.mod_revision, kv.create_revision, kv.version]);
    await page.waitForSelector(`.item[aria-selected=true] .rev :text-is("${kv.mod_revision}")`);
  });

  test('numbers the lines in the editor, and checks YAML', async () => {
    await set('/settings', 'a: 1\n---\nb: [2]');
    await pressAt('/settings', 'Edit');
    await page.waitForSelector('#editor-check:text-is("Valid YAML")');
    expect(await page.textContent('.gutter')).toBe('1\n2\n3\n');
    await page.fill('#editor', 'a: 1\nb: *missing');
    await page.waitForSelector('.gutter mark:text-is("2")');
    await page.fill('#editor', 'a: 1\nb: 2\nc: 3\na: 4');
    await page.waitForSelector('.gutter mark:text-is("4")');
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
    await page.waitForSelector('dialog');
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
    await submitPath('/new/', 'Moved 42 of 50 files, and then stopped');
    await site.client.delete('/new/9', -1);
    await submitPath('/new/');
    expect([await readAll('/old'), await readAll('/new')]).toEqual([{}, before]);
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

  test('undoes a whole deletion, except for locks, huge files and paths that are in use again', async () => {
    await fill('/gone', 60);
    await set('/gone/30', 'x'.repeat(1024 * 1024));
    const { 7: _, 30: _tooLarge, ...before } = await readAll('/gone');
    await site.client.lock('/gone/lock', { lengthMs: 600_000 });
    await site.client.deleteTree('/gone');
    await pressAt('/gone', 'Undo deletion');
    await page.waitForSelector(
      'dialog:has-text("Restore 60 files"):has-text("1 file that had a lease")',
    );
    await set('/gone/5', 'newer');
    await set('/gone/7/below', 'newer');
    await page.click('dialog .confirm');
    await waitForNotice('Restored 57 of 60 files');
    expect(await page.textContent('.notice')).toMatch(
      /Skipped 2 .* Skipped 1 .*doozer undo \/gone/,
    );
    expect(await readAll('/gone')).toEqual({ ...before, 5: 'newer', '7/below': 'newer' });
  });
});
