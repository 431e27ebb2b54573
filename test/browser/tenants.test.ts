// @slow
// The web view offers a document that matches the glob of `configs` to the programs.

import type { Page } from 'playwright-core';
import { describe, expect, onTestFinished, test } from 'vitest';
import { z } from 'zod';
import { Chromium, hasBrowser } from './support/browser.ts';
import { TestConsole } from './support/console.ts';

const chromium = new Chromium();
const site = new TestConsole(chromium);

async function replaceAndSave(page: Page, text: string): Promise<void> {
  await page.waitForSelector('#editor:focus');
  await page.keyboard.press('Control+a');
  await page.keyboard.insertText(text);
  await page.keyboard.press('Control+Enter');
  await page.click('dialog button:text-is("Save")');
}

describe.runIf(hasBrowser)('the console', () => {
  chromium.runForTests();
  site.runForTests();

  test("saves a new tenant's document only if the programs accept it", async () => {
    const client = await site.node.connect('shop');
    onTestFinished(() => client.close());
    const schema = z.object({ perSecond: z.number().positive('must be positive') });
    const tenants = await client.configs('/tenants/*.yaml', schema);
    await client.nop();
    const page = await site.openShared('/tenants/acme.yaml/');
    await page.click('#app button:text-is("Create this file")');
    await replaceAndSave(page, 'perSecond: -1');
    await page.waitForSelector('dialog .objection:has-text("perSecond: must be positive")');
    await page.click('dialog button:text-is("Cancel")');
    expect(await client.get('/tenants/acme.yaml')).toBe(null);
    await replaceAndSave(page, 'perSecond: 5');
    await page.waitForSelector('.programs:has-text("in use by 1 of 1 program")');
    expect(tenants.get('acme')).toEqual({ perSecond: 5 });
  });
});
