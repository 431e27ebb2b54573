// @slow
// Editing and history in the web view, in a real browser and against a real node.

import { readFileSync } from 'node:fs';
import type { Page } from 'playwright-core';
import { describe, expect, onTestFinished, test } from 'vitest';
import { z } from 'zod';
import { accessFile } from '../server/api/rpc/support/accounts.ts';
import { until } from '../support/until.ts';
import { Chromium, hasBrowser } from './support/browser.ts';
import { interceptRequests } from './support/client-requests.ts';
import { expectAccessible, navigate, secrets, TestConsole } from './support/console.ts';

const chromium = new Chromium();
const site = new TestConsole(chromium);
const markup = '<img src=x onerror=alert(1)>';

const set = (path: string, body: string | Uint8Array) => site.client.set(path, body);
const read = async (path: string) => {
  const file = await site.client.get(path);
  return file && Buffer.from(file.body);
};
const readText = async (path: string) => (await read(path))?.toString() ?? null;

const press = (page: Page, label: string) => page.click(`#app button:text-is("${label}")`);
const confirm = (page: Page, label: string) => page.click(`dialog button:text-is("${label}")`);
const waitForNotice = (page: Page, text: string) =>
  page.waitForSelector(`.notice:has-text("${text}")`);
const diffLines = (page: Page, within: string, kind: string) =>
  page.locator(`${within} .diff .${kind} .text`).allTextContents();
const readEditor = async (page: Page) =>
  (await page.locator('.cm-line').allTextContents()).join('\n');
const actions = (page: Page) => page.locator('.actions button').allTextContents();

const open = (urlPath: string, secret?: string) => site.openShared(urlPath, secret);

async function visit(page: Page, path: string): Promise<void> {
  await navigate(page, `${path}/`);
  await page.waitForSelector(
    `#selected:has(h2:text-is("${path}"), h2 a[href="${path}/"]:last-child) :is(.history .end, .history li, #editor)`,
  );
}

/** Opens the editor and types at the end of the text. */
async function append(page: Page, text: string, delay = 0): Promise<void> {
  await press(page, 'Edit');
  await page.waitForSelector('#editor:focus');
  await page.keyboard.press('Control+End');
  await page.keyboard.type(text, { delay });
}

async function save(page: Page, path: string, label = 'Save'): Promise<void> {
  await page.keyboard.press('Control+Enter');
  await confirm(page, label);
  await waitForNotice(page, `Saved ${path} `);
  await page.waitForSelector('#editor', { state: 'detached' });
}

const workers = z.object({ workers: z.number(`expected ${markup}\u001b[1m\u202e`) });

/** Starts a program, and resolves with it once the node lists it. */
async function follow(path: string, name: string, schema = workers) {
  const client = await site.node.connect(name);
  onTestFinished(() => client.close());
  const config = await client.config(path, schema, { onError: () => {} });
  const query = { files: [{ path, body: null }], isOffer: false, revision: 0, waitMs: 5000 };
  await until(async () =>
    (await client.admin.surveyConfig(query)).programs.some((program) => program.name === name),
  );
  return { client, config };
}

async function replaceAndSave(page: Page, text: string): Promise<void> {
  await page.waitForSelector('#editor:focus');
  await page.keyboard.press('Control+a');
  await page.keyboard.insertText(text);
  await page.keyboard.press('Control+Enter');
  await confirm(page, 'Save');
}

const waitForPrograms = (page: Page, text: string) =>
  page.waitForSelector(`.programs:has-text("${text}")`);

/** Forwards the page's stream, and lets a test repeat the node's welcome with another cluster id. */
async function interceptStream(page: Page) {
  const stream = { announceCluster: (_cluster: string) => {} };
  await page.routeWebSocket(/\$live/, (socket) => {
    socket.connectToServer().onMessage((text) => {
      const welcome = JSON.parse(String(text)).find(({ kind }) => kind === 'welcome');
      if (welcome)
        stream.announceCluster = (cluster) =>
          socket.send(JSON.stringify([{ ...welcome, cluster }]));
      socket.send(text);
    });
  });
  return stream;
}

describe.runIf(hasBrowser)('the console', () => {
  chromium.runForTests();
  site.runForTests();

  test('signs in and out without putting the secret in a URL', async () => {
    const page = await chromium.page();
    const urls: string[] = [];
    page.on('request', (request) => urls.push(request.url()));
    page.on('websocket', (socket) => urls.push(socket.url()));
    await page.goto(site.at);
    await page.waitForSelector('#secret:focus');
    await page.keyboard.type('wr\u00f6ng \u2603\n');
    await page.waitForSelector('text=did not accept this secret');
    await expectAccessible(page);
    await page.keyboard.type(`${secrets.rw}\n`);
    await page.waitForSelector('.account:has-text("operator")');
    await press(page, 'Sign out');
    await page.waitForSelector('#secret');
    expect(await page.evaluate(() => sessionStorage.length)).toBe(0);
    expect(urls.filter((url) => url.includes(secrets.rw))).toEqual([]);
  });

  test('creates a file, checking its path and its JSON', async () => {
    await set('/basic/other', '');
    const page = await open('/basic/');
    await press(page, 'New file');
    await page.waitForSelector('dialog [name=path]:focus');
    await page.keyboard.type('other\n');
    await page.waitForSelector('dialog :text("/basic/other already exists")');
    await page.fill('dialog [name=path]', '/basic/a b');
    await confirm(page, 'Continue');
    await page.waitForSelector('dialog :text("has only letters")');
    await expectAccessible(page);
    await page.fill('dialog [name=path]', '/basic/app');
    await confirm(page, 'Continue');
    await page.waitForSelector('#editor:focus');
    await page.keyboard.type(`{"url":"/${markup}"`);
    await page.waitForSelector('#editor-check:has-text("Invalid JSON")');
    await page.keyboard.press('Control+Enter');
    await page.waitForSelector('dialog button:text-is("Save anyway")');
    await expectAccessible(page);
    await page.keyboard.press('Escape');
    await page.waitForSelector('#editor:focus');
    await page.keyboard.type('}');
    await press(page, 'Format');
    await page.waitForSelector('.cm-line:nth-child(3)');
    await save(page, '/basic/app');
    const json = `{\n  "url": "/${markup}"\n}`;
    expect(await readText('/basic/app')).toBe(json);
  });

  test('warns before a pasted control character makes a file binary', async () => {
    await set('/pasted', 'one\n');
    const page = await open('/pasted/');
    await append(page, '');
    await page.keyboard.insertText('\u001b[1mtwo');
    await page.keyboard.press('Control+Enter');
    await page.waitForSelector('dialog :text("Line 2 contains the control character U+001B")');
    await confirm(page, 'Save anyway');
    await waitForNotice(page, 'Saved /pasted ');
    expect(await readText('/pasted')).toBe('one\n\u001b[1mtwo');
  });

  test('changes and deletes a file after showing a diff', async () => {
    await set('/changed', `{\n  "url": "${markup}"\n}`);
    const page = await open('/changed/');
    await press(page, 'Edit');
    await page.waitForSelector('#editor:focus');
    await page.keyboard.press('ArrowRight');
    await page.keyboard.type('"n":1,');
    await press(page, 'Review changes');
    await page.waitForSelector('dialog .diff');
    expect(await diffLines(page, 'dialog', 'removed')).toEqual(['{']);
    expect(await diffLines(page, 'dialog', 'added')).toEqual(['{"n":1,']);
    expect(await page.locator('img').count()).toBe(0);
    await page.keyboard.press('Enter');
    await page.waitForSelector('.history li:has-text("changed"):has-text("operator")');

    await press(page, 'Delete');
    await confirm(page, 'Delete');
    await waitForNotice(page, 'Deleted /changed');
    expect(await read('/changed')).toBeNull();
  });

  test('keeps line endings, the byte order mark and the lease', async () => {
    const lease = await site.client.grant(600_000);
    await site.client.set('/bytes/crlf', '\ufeffa\r\nb\r\n', { lease });
    await set('/bytes/mixed', 'a\r\nb\nc\rd\ne');
    const page = await open('/bytes/crlf/');
    await append(page, 'c\n');
    await save(page, '/bytes/crlf');
    expect(await readText('/bytes/crlf')).toBe('\ufeffa\r\nb\r\nc\r\n');
    expect((await site.client.lease(lease))?.paths).toEqual(['/bytes/crlf']);

    await visit(page, '/bytes/mixed');
    await append(page, '!');
    await save(page, '/bytes/mixed');
    expect(await readText('/bytes/mixed')).toBe('a\r\nb\nc\rd\ne!');

    for (const text of ['a\rb\r', '\ufeff\ufeffa\u2028b \n\n', 'a\r\r\n\n\rb']) {
      await set('/bytes/mixed', text);
      await append(page, '!');
      await save(page, '/bytes/mixed');
      expect(await readText('/bytes/mixed')).toBe(`${text}!`);
      await page.waitForSelector('.body:has-text("!")');
    }
  });

  test('searches a long text, saves all of it, and lets the keyboard leave the editor', async () => {
    const text = Array.from({ length: 20_000 }, (_, i) => `n${i};\n`).join('');
    await set('/long', text);
    const page = await open('/long/');
    await append(page, 'a/b');
    await page.keyboard.press('Control+f');
    await page.keyboard.type('n3051;\n');
    await page.keyboard.press('Escape');
    await page.waitForSelector('#editor:focus');
    await page.keyboard.type('found');
    await page.keyboard.press('Tab');
    await page.waitForSelector('button:text-is("Review changes"):focus');
    await save(page, '/long');
    expect(await readText('/long')).toBe(`${text.replace('n3051;', 'found')}a/b`);
  });

  test('loads the editor on first use, and says so if that fails', async () => {
    await set('/unloaded', 'a');
    const page = await site.open('/unloaded/');
    await page.route('**/code-editor-*.js', (route) => route.abort(), { times: 1 });
    await press(page, 'Edit');
    await page.waitForSelector('[role=alert]:has-text("Cannot load the editor")');
    await page.reload();
    await append(page, 'b');
    expect(await readEditor(page)).toBe('ab');
  });

  test('uploads and downloads binary files', async () => {
    await set('/bytes/binary', Uint8Array.of(0x61, 0xff, 0));
    const page = await open('/bytes/binary/');
    await page.waitForSelector('.actions');
    expect(await actions(page)).toEqual(['Upload', 'Download', 'Rename', 'Delete']);
    const buffer = Buffer.from(Array.from({ length: 256 }, (_, i) => i));
    const [chooser] = await Promise.all([page.waitForEvent('filechooser'), press(page, 'Upload')]);
    await chooser.setFiles({ name: 'all.bin', mimeType: 'application/octet-stream', buffer });
    await confirm(page, 'Save');
    await waitForNotice(page, 'Saved /bytes/binary');
    expect(await read('/bytes/binary')).toEqual(buffer);
    const [download] = await Promise.all([page.waitForEvent('download'), press(page, 'Download')]);
    expect(readFileSync(await download.path())).toEqual(buffer);

    await set('/bytes/binary', Buffer.alloc(1024 * 1024, 0xff));
    await page.waitForSelector('text=the first 64');
    await press(page, 'Delete');
    await page.waitForSelector('dialog :text("You can restore it")');
  });

  test('keeps the text through live updates, navigation, a reload and a conflict', async () => {
    await set('/shared', 'one\n');
    const page = await open('/shared/');
    await append(page, 'mi');
    await set('/shared', 'one\ntheirs\n');
    await page.waitForSelector('text=changed since you opened it');
    await page.keyboard.type('ne', { delay: 60 });
    await page.click('nav :text("Cluster")');
    await press(page, '/shared');
    page.once('dialog', (dialog) => void dialog.accept());
    await Promise.all([page.waitForEvent('dialog'), page.reload()]);
    await page.waitForSelector('#editor');
    expect(await readEditor(page)).toBe('one\nmine');

    await press(page, 'Review changes');
    await confirm(page, 'Save');
    await page.waitForSelector('.conflict:has-text("by operator")');
    expect(await diffLines(page, '.conflict', 'added')).toEqual(['theirs']);
    expect(await readEditor(page)).toBe('one\nmine');
    expect(await readText('/shared')).toBe('one\ntheirs\n');
    await expectAccessible(page);
    await page.waitForSelector('#editor:focus');
    await save(page, '/shared', 'Overwrite');
    expect(await readText('/shared')).toBe('one\nmine');
  });

  test('reports an unknown outcome after a lost connection, and a retry finds the earlier save', async () => {
    await set('/lost', 'a');
    const page = await open('/lost/');
    await append(page, 'b');
    await page.route(
      '**/v1/transaction',
      async (route) => {
        await route.fetch();
        await route.abort('connectionreset');
      },
      { times: 1 },
    );
    await press(page, 'Review changes');
    await confirm(page, 'Save');
    await page.waitForSelector('dialog :text("The outcome is unknown")');
    expect(await page.textContent('.notice')).toBe('');
    await confirm(page, 'Close');
    await page.waitForSelector('text=It is safe to save again');
    expect(await readEditor(page)).toBe('ab');
    const { revision } = await site.client.get('/lost');
    await press(page, 'Review changes');
    await confirm(page, 'Save');
    await waitForNotice(page, 'already has your text');
    expect(await site.client.get('/lost')).toMatchObject({ revision });
  });

  test('does not take a held key or the end of a double click for a confirmation', async () => {
    await set('/hasty', 'a');
    const page = await open('/hasty/');
    await append(page, 'b');
    await page.evaluate(() => addEventListener('submit', () => (document.body.id = 'sent'), true));
    await page.focus('button:text-is("Review changes")');
    await page.keyboard.down('Enter');
    await page.waitForSelector('dialog .confirm:focus');
    await page.keyboard.down('Enter');
    await page.keyboard.up('Enter');
    expect(await page.locator('#sent').count()).toBe(0);
    await page.hover('dialog .confirm');
    await page.mouse.down({ clickCount: 2 });
    await page.mouse.up({ clickCount: 2 });
    expect(await page.locator('#sent').count()).toBe(0);
    await confirm(page, 'Save');
    await page.waitForSelector('#sent .notice:has-text("Saved /hasty")');
    await page.waitForSelector('#editor', { state: 'detached' });
    expect(await readText('/hasty')).toBe('ab');
  });

  test('does not trust a revision from a cluster that was replaced', async () => {
    const revision = await set('/replaced', 'new cluster');
    const page = await chromium.page({});
    const stream = await interceptStream(page);
    await page.goto(`${site.at}/livez`);
    const base = { revision, lease: 0, by: null, bytes: btoa('old cluster') };
    const drafts = JSON.stringify([{ path: '/replaced', text: 'mine', base }]);
    await page.evaluate((text) => sessionStorage.setItem('doozer-drafts', text), drafts);
    await page.evaluate(() => sessionStorage.setItem('doozer-drafts-owner', 'operator'));
    await page.goto(`${site.at}/replaced/`);
    await page.fill('#secret', secrets.rw);
    await page.keyboard.press('Enter');
    await page.waitForSelector('#revision');
    await press(page, 'Review changes');
    await confirm(page, 'Save');
    await page.waitForSelector('.conflict:has-text("new cluster")');
    await press(page, 'Review changes');
    await page.waitForSelector('dialog');
    stream.announceCluster('other');
    await page.waitForSelector('text=A different cluster');
    await confirm(page, 'Overwrite');
    await page.waitForSelector('dialog :text("The cluster was restored or replaced")');
    expect(await readText('/replaced')).toBe('new cluster');
    await confirm(page, 'Close');
    await press(page, 'Cancel');
    await confirm(page, 'Discard');
    await page.waitForSelector('#editor', { state: 'detached' });
  });

  test('shows the history with diffs, and reverts and restores with a guard', async () => {
    await set('/past/a', 'one\n');
    const second = await set('/past/a', 'two\n');
    const third = await set('/past/a', `${markup}\n`);
    const page = await open('/past/a/');
    const row = (revision: number) => `.history li[data-revision="${revision}"]`;
    await page.click(`${row(third)} summary`);
    await page.waitForSelector(`${row(third)} .diff`);
    expect(await diffLines(page, row(third), 'added')).toEqual([markup]);
    expect(await page.textContent(`${row(third)} summary`)).toMatch(/operator 127.0.0.1.*\d:\d\d/);
    expect(await page.textContent('.history .end')).toContain('No earlier changes');
    await expectAccessible(page);
    await page.click(`${row(third)} > button`);
    await waitForNotice(page, 'Reverted /past/a');
    expect(await readText('/past/a')).toBe('two\n');
    // A row that moves during a click would lose it.
    await page.waitForSelector(`.history li + [data-revision="${third}"]`);
    await page.waitForSelector('.body:text-is("two")');

    await page.click(`${row(second)} > button`);
    await page.waitForSelector('dialog :text("also undoes the later changes")');
    await set('/past/a', 'concurrent');
    await confirm(page, 'Revert');
    await page.waitForSelector('dialog :text("was changed in the meantime")');
    await confirm(page, 'Close');
    expect(await readText('/past/a')).toBe('concurrent');
  });

  test('deletes a directory with a guard, and restores its files', async () => {
    await set('/gone/a', 'a');
    await set('/gone/sub/b', 'b');
    const page = await open('/gone/');
    await press(page, 'Delete directory');
    await page.waitForSelector('dialog h2:has-text("2 files")');
    await set('/gone/late', '');
    await page.keyboard.type('gone\n');
    await page.waitForSelector('dialog .message:has-text("/gone/late")');
    expect(await readText('/gone/sub/b')).toBe('b');
    await confirm(page, 'Close');
    await press(page, 'Delete directory');
    await page.waitForSelector('dialog h2:has-text("3 files")');
    await page.keyboard.type('gone\n');
    await waitForNotice(page, 'Deleted 3 files');
    await page.mouse.move(0, 0);
    await page.waitForSelector('text=No file at this path');
    await page.waitForSelector('.history button:text-is("Undo deletion")');
    await page.click('.history li:has-text("sub/b") > button:text-is("Restore")');
    await waitForNotice(page, 'Restored /gone/sub/b');
    expect(await readText('/gone/sub/b')).toBe('b');
    await page.waitForSelector('.actions :text-is("Delete directory")');
    await press(page, 'Undo deletion');
    await page.uncheck('dialog [name="/gone/late"]');
    await expectAccessible(page);
    await confirm(page, 'Undo');
    await waitForNotice(page, 'Undid the change to 1 file.');
    expect([await readText('/gone/a'), await read('/gone/late')]).toEqual(['a', null]);
  });

  test('offers to restore an expiring value, but not a lock', async () => {
    const lease = await site.client.grant(300_000);
    await site.client.lock('/ended/job', { lease });
    await site.client.set('/ended/note', 'x', { lease });
    await site.client.revoke(lease);
    const page = await open('/ended/');
    await page.waitForSelector('.history li:has-text("job/0") .kind.deleted');
    await page.waitForSelector('.history li:has-text("note") > button:text-is("Restore")');
    expect(await page.locator('.history button:text-is("Restore")').count()).toBe(1);
  });

  test('closes an unchanged editor when the user leaves its file', async () => {
    await set('/left/password', 'hunter2');
    const page = await open('/left/password/');
    await press(page, 'Edit');
    await page.waitForSelector('#editor');
    await navigate(page, '/left/');
    await page.waitForSelector('#editor', { state: 'detached' });
    await navigate(page, '/left/password/');
    await page.waitForSelector('#selected > .secret');
    expect(await page.locator('#editor').count()).toBe(0);
  });

  test("asks a document's programs before it saves, and shows who uses it", async () => {
    const first = await set('/shop.yaml', 'workers: 4');
    const { config } = await follow('/shop.yaml', 'shop');
    await follow('/shop.yaml', 'lax', z.object({}));
    const page = await open('/shop.yaml/');
    await waitForPrograms(page, `Revision ${first} is in use by 2 of 2 programs.`);

    await press(page, 'Edit');
    await replaceAndSave(page, 'workers: four');
    await page.waitForSelector('dialog:has(.objection) .cancel:focus');
    const reason = `workers: expected ${markup}\\u001b[1m\\u202e`;
    const objection = `Not saved: 1 of 2 programs rejects it.${reason} (shop on 127.0.0.1)`;
    expect(await page.textContent('dialog .objection')).toBe(objection);
    await expectAccessible(page);
    await page.keyboard.press('Enter');
    expect(await page.textContent('.editor .objection')).toBe(objection);
    expect(await readEditor(page)).toBe('workers: four');
    expect(await readText('/shop.yaml')).toBe('workers: 4');

    await replaceAndSave(page, 'workers: five');
    await confirm(page, 'Save anyway');
    await waitForPrograms(page, 'is in use by 1 of 2 programs.');
    const { revision } = await site.client.get('/shop.yaml');
    expect(await page.locator('.programs .message > ul > li').allTextContents()).toEqual([
      `shop on 127.0.0.1: still at revision ${first}, and rejects the stored value${reason}`,
      `lax on 127.0.0.1: revision ${revision}`,
    ]);
    expect(await page.locator('img').count()).toBe(0);
    await expectAccessible(page);

    await press(page, 'Edit');
    await replaceAndSave(page, 'workers: 8');
    await waitForPrograms(page, 'is in use by 2 of 2 programs.');
    expect(config.value.workers).toBe(8);
    const latest = await set('/shop.yaml', 'workers: 9');
    await waitForPrograms(page, `Revision ${latest} is in use by 2 of 2 programs.`);
    await waitForPrograms(await open('/shop.yaml/', secrets.ro), 'in use by 2 of 2 programs.');
  });

  test('checks a new file and an upload in a directory, and misses a program that has left', async () => {
    await set('/app/name', 'x');
    const { client } = await follow('/app', 'app', workers.partial());
    const page = await open('/app/workers/');
    await press(page, 'Create this file');
    await replaceAndSave(page, 'four');
    await page.waitForSelector('dialog :text("Not saved: 1 of 1 program rejects it")');
    await confirm(page, 'Cancel');
    expect(await read('/app/workers')).toBeNull();
    await replaceAndSave(page, '4');
    await waitForPrograms(page, 'app on 127.0.0.1, following /app: revision');

    const upload = async (text: string) => {
      const [chooser] = await Promise.all([
        page.waitForEvent('filechooser'),
        press(page, 'Upload'),
      ]);
      await chooser.setFiles({ name: 'a', mimeType: 'text/plain', buffer: Buffer.from(text) });
      await confirm(page, 'Save');
    };
    await upload('five');
    await page.waitForSelector('dialog .objection');
    await confirm(page, 'Cancel');
    expect(await readText('/app/workers')).toBe('4');

    const leave = async (route) => {
      await client.close();
      await route.continue();
    };
    await page.route('**/v1/transaction', leave, { times: 1 });
    await upload('5');
    await waitForPrograms(page, 'in use by 0 of 1 program.');
    await press(page, 'Check again');
    await waitForPrograms(page, 'No program follows this file.');
  });

  test('gives the verdict of doozer config on a document', async () => {
    const page = await open('/');
    for (const [path, text, verdict] of [
      ['/verdict.json', '{"a": 1, // one\n}', 'Valid JSON'],
      ['/twice.json', '{"a": 1, "a": 2}', 'Invalid JSON: line 1: the key'],
      ['/verdict.toml', 'a = = 1', 'Invalid TOML: line 1: invalid value'],
      ['/verdict.yaml', 'a: !secret b', 'Invalid YAML: line 1: the tag'],
    ]) {
      await set(path, '');
      await visit(page, path);
      await press(page, 'Edit');
      await page.waitForSelector('#editor:focus');
      await page.keyboard.insertText(text);
      await page.waitForSelector(`#editor-check:has-text("${verdict}")`);
      await page.keyboard.press('Control+Enter');
      await confirm(page, verdict.startsWith('Valid') ? 'Save' : 'Save anyway');
      await waitForNotice(page, `Saved ${path} `);
    }
  });

  test("names a document's changed and unread settings, and asks its programs before a revert, rename or deletion", async () => {
    await set('/asked/shop.yaml', 'password: hunter2');
    const text = 'password: hunter3\nworkers: 4';
    const revision = await set('/asked/shop.yaml', text);
    await follow('/asked/shop.yaml', 'asked');
    const page = await open('/asked/shop.yaml/');
    await waitForPrograms(page, 'no program reads password through its schema');
    const row = `.history li[data-revision="${revision}"]`;
    expect(await page.textContent(`${row} .settings`)).toBe(
      'changed password (hidden), added workers: 4',
    );

    const cancel = async (reason: string): Promise<void> => {
      await page.waitForSelector(`dialog:has(.objection:has-text("${reason}")) .cancel:focus`);
      await page.keyboard.press('Enter');
      await page.waitForSelector('dialog', { state: 'detached' });
      expect(await readText('/asked/shop.yaml')).toBe(text);
    };
    await page.click(`${row} > button`);
    await cancel('1 of 1 program rejects it');
    await press(page, 'Delete');
    await confirm(page, 'Delete');
    await cancel('the document was deleted');
    await press(page, 'Rename');
    await page.fill('dialog input', '/asked/shop.yml');
    await confirm(page, 'Rename');
    await page.waitForSelector('dialog .objection');
    await expectAccessible(page);
    await cancel('the document was deleted');

    const removeDirectory = async (): Promise<void> => {
      await press(page, 'Delete directory');
      await page.fill('dialog input', 'asked');
      await confirm(page, 'Delete');
    };
    await visit(page, '/asked');
    await removeDirectory();
    await cancel('the document was deleted');
    await Promise.all(Array.from({ length: 128 }, (_, i) => set(`/asked/${i}`, '')));
    await removeDirectory();
    await cancel('the document was deleted');

    await visit(page, '/asked/shop.yaml');
    await page.click(`${row} > button`);
    await confirm(page, 'Revert anyway');
    await waitForNotice(page, 'Reverted /asked/shop.yaml');
    expect(await readText('/asked/shop.yaml')).toBe('password: hunter2');
    await page.waitForSelector(
      `.history .action:text-is("undid revision ${revision} in the web view")`,
    );
  });

  test('surveys a file without programs only once, and checks again after a check has failed', async () => {
    await set('/ordinary', '0');
    const page = await chromium.page({});
    await page.clock.install();
    const requests = await interceptRequests(page);
    await page.goto(`${site.at}/ordinary/`);
    await page.fill('#secret', secrets.rw);
    await page.keyboard.press('Enter');
    await expect.poll(() => requests.count('surveyConfig')).toBe(1);
    for (const text of ['one', 'two', 'three']) {
      await set('/ordinary', text);
      await page.waitForSelector(`.body:has-text("${text}")`);
      await page.clock.runFor(700);
    }
    expect([requests.count('surveyConfig'), await page.locator('.programs').count()]).toEqual([
      1, 0,
    ]);

    await press(page, 'Edit');
    await replaceAndSave(page, 'checked');
    await waitForNotice(page, 'No program follows it, so no schema has checked it.');
    requests.once('offer', () => 'reject');
    await press(page, 'Edit');
    await replaceAndSave(page, 'retried');
    await page.waitForSelector('dialog :text("the test rejects it. Nothing was changed.")');
    expect(await readText('/ordinary')).toBe('checked');
    await confirm(page, 'Save');
    await page.waitForSelector('#editor', { state: 'detached' });
    expect(await readText('/ordinary')).toBe('retried');
  });

  test('shows no controls for writing to a read-only secret', async () => {
    await set('/readable/a', 'x');
    const reader = await open('/readable/a/', secrets.ro);
    await reader.waitForSelector('.history li');
    expect(await reader.textContent('.account')).toContain('read-only');
    expect(await actions(reader)).toEqual(['Download']);
    expect(await reader.locator('.history li > button').count()).toBe(0);
    await visit(reader, '/readable');
    expect(await actions(reader)).toEqual(['Export', 'Usage']);
  });

  test("follows a client secret's permissions, and records its name", async () => {
    const account = accessFile({ read: ['/team/**'], write: ['/team/own/**'] }, 'app.one');
    await set('/ctl/access/app', account);
    await set('/team/theirs', 'x');
    await set('/team/own/a', 'x');
    await site.client.set('/team/own/leased', 'x', { lease: await site.client.grant(600_000) });
    const page = await open('/team/own/a/', 'app.one');
    await append(page, 'y');
    await save(page, '/team/own/a');
    await page.waitForSelector('.history li:first-child .author:has-text("app")');
    for (const [path, expected] of [
      ['/team/theirs', ['Download']],
      ['/team/own/leased', ['Download', 'Delete']],
      ['/team', ['New file', 'Export', 'Usage']],
      ['/team/own', ['New file', 'Export', 'Usage', 'Rename', 'Delete directory']],
    ] as const) {
      await visit(page, path);
      expect(await actions(page), path).toEqual(expected);
    }
    await visit(page, '/team');
    const theirs = '.history .file:text-is("theirs")';
    await page.waitForSelector(theirs);
    await set('/ctl/access/app', accessFile({ read: ['/team/own/**'] }, 'app.one'));
    await page.waitForSelector(theirs, { state: 'detached' });
    await site.client.delete('/ctl/access/app');
    await page.waitForSelector('#secret:focus');
    await Promise.all([page.waitForEvent('load'), page.keyboard.type(`${secrets.rw}\n`)]);
    await visit(page, '/ctl/name');
    expect(await actions(page)).toEqual(['Download']);
  });

  describe('after an account has lost its secret', () => {
    const salaries = 'ann earns 100';
    const setAnnsSecret = (secret: string) =>
      set('/ctl/access/ann', accessFile({ read: ['/pay/**'], write: ['/pay/**'] }, secret));

    async function openAsAnn(): Promise<Page> {
      await setAnnsSecret('ann.one');
      await set('/ctl/access/bob', accessFile({ read: ['/team/**'] }, 'bob.one'));
      await set('/pay/salaries', salaries);
      const page = await site.open('/pay/salaries/', 'ann.one');
      page.on('dialog', (dialog) => void dialog.accept());
      return page;
    }

    async function signIn(page: Page, secret: string): Promise<void> {
      await page.fill('#secret', secret);
      await page.keyboard.press('Enter');
      await page.waitForSelector(`.account b:text-is("${secret.split('.')[0]}")`);
    }

    test.each([
      ['an unchanged editor', '', false],
      ['unsaved text', '0', false],
      ['unsaved text, after a reload', '0', true],
    ])('does not show the next account %s', async (_, typed, isReloaded) => {
      const page = await openAsAnn();
      await append(page, typed);
      await site.client.delete('/ctl/access/ann');
      await page.waitForSelector('#secret');
      if (isReloaded) await page.reload();
      await signIn(page, 'bob.one');
      expect(await page.locator('.editor, .unsaved').count()).toBe(0);
      expect(await page.content()).not.toContain(salaries);
      expect(await page.evaluate(() => sessionStorage.getItem('doozer-drafts'))).toBe(null);
    });

    test('closes its dialogs', async () => {
      const page = await openAsAnn();
      await press(page, 'Delete');
      await page.waitForSelector(`dialog:has-text("${salaries}")`);
      await site.client.delete('/ctl/access/ann');
      await page.waitForSelector('dialog', { state: 'detached' });
      expect(await page.content()).not.toContain(salaries);
      await signIn(page, 'bob.one');
      expect(await page.content()).not.toContain(salaries);
    });

    test.each([false, true])(
      'returns unsaved text to the same account (reload: %s)',
      async (isReloaded) => {
        const page = await openAsAnn();
        await append(page, '0');
        await setAnnsSecret('ann.two');
        await page.waitForSelector('#secret');
        // The second reload leaves a page that has never known its account.
        if (isReloaded) for (const _ of [1, 2]) await page.reload();
        await signIn(page, 'ann.two');
        await expect.poll(() => readEditor(page)).toBe(`${salaries}0`);
      },
    );
  });
});
