// @slow
// Puts each situation to the command line and to the page, which run the same operation.
import type { Page } from 'playwright-core';
import { describe, expect, onTestFinished, test } from 'vitest';
import { z } from 'zod';
import { doozer } from '../../src/cli/doozer/main.ts';
import { FakeTerminal } from '../cli/fake-terminal.ts';
import { until } from '../support/until.ts';
import { Chromium, hasBrowser } from './support/browser.ts';
import { secrets, TestConsole } from './support/console.ts';

const chromium = new Chromium();
const site = new TestConsole(chromium);

async function run(...words: string[]) {
  const terminal = new FakeTerminal('', {
    DOOZER_URI: `doozer:?ca=${site.node.address}&sk=${secrets.rw}`,
  });
  const status = await doozer(words, terminal);
  return { status, text: terminal.output + terminal.errors };
}

const read = async (path: string) => (await site.client.get(path))?.text() ?? null;

async function save(path: string, text: string): Promise<Page> {
  const page = await site.openShared(`${path}/`);
  await page.click('#app button:text-is("Edit")');
  await page.waitForSelector('#editor:focus');
  await page.keyboard.press('Control+a');
  await page.keyboard.insertText(text);
  await page.keyboard.press('Control+Enter');
  await page.click('dialog button:text-is("Save")');
  return page;
}

describe.runIf(hasBrowser)('the command line and the page agree on', () => {
  chromium.runForTests();
  site.runForTests();

  test('an invalid route', async () => {
    await until(async () => (await run('status')).status === 0);
    const page = await site.openShared('/$cluster');
    await page.waitForSelector('.verdict:text-is("healthy")');
    await site.client.set('/route/shop.example', '{"/": {"service": "shop"');
    onTestFinished(() => site.client.delete('/route/shop.example'));
    const reason = '/route/shop.example is invalid';
    expect(await run('status')).toEqual({ status: 1, text: expect.stringContaining(reason) });
    await page.waitForSelector('.verdict:text-is("degraded")');
    expect(await page.textContent('.alarms')).toContain(reason);
  });

  test('undoing the rename of one file', async () => {
    await site.client.set('/named/old', 'only copy');
    const isBack = async () =>
      expect([await read('/named/old'), await read('/named/new')]).toEqual(['only copy', null]);
    await run('mv', '/named/old', '/named/new');
    expect((await run('undo', '--last', '--yes')).status).toBe(0);
    await isBack();
    await run('mv', '/named/old', '/named/new');
    const page = await site.openShared('/named/new/');
    await page.click('.history li > button:text-is("Revert")');
    await page.click('dialog:has-text("restore /named/old") .confirm');
    await page.waitForSelector('.notice:has-text("Undid the change to 2 files")');
    await isBack();
  });

  test('a misspelt setting', async () => {
    const [path, stored] = ['/shop.json', '{"workers": 1}'];
    await site.client.set(path, stored);
    const program = await site.node.connect('shop');
    onTestFinished(() => program.close());
    await program.config(path, z.object({ workers: z.number(), timeout: z.number().default(5) }));
    await until(async () => (await run('config', 'status', path)).text.includes('current'));
    const reason = 'did you mean timeout?';
    expect(await run('config', 'set', path, 'timeuot', '9')).toEqual({
      status: 1,
      text: expect.stringContaining(reason),
    });
    const page = await save(path, '{"workers": 1, "timeuot": 9}');
    expect(await page.textContent('dialog .objection')).toContain(reason);
    expect(await read(path)).toBe(stored);
    await page.evaluate(() => sessionStorage.clear());
  });

  test("a password in a check's reason", async () => {
    const reason = 'cannot reach postgres://app:hunter2@db with password=hunter3';
    await site.client.setJson('/service/db/a', {
      address: '10.0.0.1:80',
      static: true,
      state: 'failing',
      reason,
    });
    const masked = 'postgres://app:(hidden)@db with password=(hidden)';
    expect((await run('services', 'db')).text).toContain(masked);
    const page = await site.openShared('/$services/db/');
    expect(await page.textContent('.rows .reason')).toContain(masked);
  });

  test('programs that cannot be reached', async () => {
    await site.client.set('/far.json', '{"a": 1}');
    // The cluster expects a replica that is not connected, and may have programs.
    await site.client.set('/ctl/replicas/AAAABBBBCCCCDDDD', '127.0.0.1:1');
    const reason = 'cannot check the programs on the node 127.0.0.1:1';
    expect(await run('config', 'set', '/far.json', 'a', '2')).toEqual({
      status: 3,
      text: expect.stringContaining(reason),
    });
    const page = await save('/far.json', '{"a": 3}');
    expect(await page.textContent('.notice .bad')).toContain(reason);
  });
});
