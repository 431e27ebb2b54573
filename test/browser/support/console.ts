import type { Page } from 'playwright-core';
import { afterAll, beforeAll, expect } from 'vitest';
import type { Client } from '../../../src/client/connect/index.ts';
import { type Chromium, seriousFindings } from './browser.ts';
import { type NodeOptions, NodeProcess } from './node-process.ts';

export const secrets = { rw: 'the-operator-secret', ro: 'the-read-only-secret' };

/** A real node with secrets and an editable web view, shared by the tests of a `describe`. */
export class TestConsole {
  readonly #chromium: Chromium;
  node!: NodeProcess;
  /** A client with the operator's secret. */
  client!: Client;

  constructor(chromium: Chromium) {
    this.#chromium = chromium;
  }

  get at(): string {
    return `http://${this.node.webAddress}`;
  }

  runForTests(options: NodeOptions = { secrets }): void {
    beforeAll(async () => {
      this.node = await NodeProcess.create(options);
      this.client = await this.node.start();
    });
    afterAll(() => this.node.end());
  }

  /** Opens the shared page as a signed-in user, which is much faster than `open`. */
  async openShared(urlPath: string, secret = secrets.rw): Promise<Page> {
    const page = await this.#chromium.page();
    await page.goto(`${this.at}/livez`);
    await page.evaluate((text) => {
      sessionStorage.removeItem('doozer-visitor');
      sessionStorage.setItem('doozer-secret', text);
    }, secret);
    await page.goto(this.at + urlPath);
    return page;
  }

  /** Opens `urlPath` in a new browser context, and signs in. */
  async open(urlPath: string, secret = secrets.rw): Promise<Page> {
    const page = await this.#chromium.page({});
    await page.goto(this.at + urlPath);
    await page.fill('#secret', secret);
    await page.keyboard.press('Enter');
    await page.waitForSelector('#revision');
    return page;
  }
}

/** Navigates within the page, which is much faster than loading it. */
export const navigate = (page: Page, urlPath: string): Promise<void> =>
  page.evaluate((url) => {
    history.pushState(null, '', url);
    dispatchEvent(new PopStateEvent('popstate'));
  }, urlPath);

/** Runs axe in light mode, and its contrast rule again in dark mode. */
export async function expectAccessible(page: Page): Promise<void> {
  await page.emulateMedia({ colorScheme: 'light' });
  expect(await seriousFindings(page, null)).toEqual([]);
  await page.emulateMedia({ colorScheme: 'dark' });
  expect(await seriousFindings(page, ['color-contrast'])).toEqual([]);
  await page.emulateMedia({ colorScheme: 'light' });
}
