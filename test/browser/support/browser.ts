import { existsSync } from 'node:fs';
import axe from 'axe-core';
import { type Browser, type BrowserContextOptions, chromium, type Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect } from 'vitest';
import { hasRequirement } from '../../support/programs.ts';

/** Debian's packages of the same names. The headless shell needs much less CPU time. */
const installed = ['/usr/bin/chromium-headless-shell', '/usr/bin/chromium'].find(existsSync);
const executablePath = process.env['CHROMIUM'] ?? installed ?? '';

export const hasBrowser = hasRequirement('chromium', existsSync(executablePath));

/** The timeout for browser waits. It is generous, because the machine may be busy. */
const timeoutMs = 90_000;

/** One browser per test file. It collects page errors, blocked images, and requests to other hosts. */
export class Chromium {
  readonly #errors: string[] = [];
  #browser: Browser | null = null;
  #sharedPage: Page | null = null;

  /**
   * Runs the browser for the tests of the current `describe`. A test fails if one of its pages had
   * an error.
   */
  runForTests({ keepsSharedPage = false } = {}): void {
    beforeAll(async () => {
      this.#browser = await chromium.launch({
        executablePath,
        args: ['--no-sandbox', '--disable-dev-shm-usage', '--disable-gpu'],
      });
    });
    afterAll(() => this.#browser?.close());
    afterEach(async () => {
      if (!keepsSharedPage) await this.#closePages();
      expect(this.#errors.splice(0)).toEqual([]);
    });
  }

  /** Returns a page in a new context. Without options, it reuses one page, which is faster. */
  async page(options: BrowserContextOptions | null = null): Promise<Page> {
    if (this.#browser === null) throw new Error('the browser was not launched');
    if (options === null && this.#sharedPage !== null) return this.#sharedPage;
    const context = await this.#browser.newContext({
      viewport: { width: 1100, height: 700 },
      ...options,
    });
    const page = await context.newPage();
    if (options === null) this.#sharedPage = page;
    page.setDefaultTimeout(timeoutMs);
    page.on('pageerror', (error) => this.#errors.push(error.message));
    page.on('console', (message) => {
      if (/Content Security Policy.*img-src/.test(message.text()))
        this.#errors.push(message.text());
    });
    page.on('request', (request) => {
      const url = new URL(request.url());
      if (url.hostname !== '127.0.0.1') this.#errors.push(`unexpected request to ${url.href}`);
    });
    return page;
  }

  /** Blanks the shared page and closes all other contexts. */
  async #closePages(): Promise<void> {
    await this.#sharedPage?.goto('about:blank');
    const others = this.#browser?.contexts() ?? [];
    for (const context of others)
      if (context !== this.#sharedPage?.context()) await context.close();
  }
}

type Finding = {
  readonly id: string;
  readonly impact: string | null;
  readonly nodes: { readonly target: unknown; readonly failureSummary?: string }[];
};

/** Returns the serious and critical axe-core findings, for all rules or only for `rules`. */
export async function seriousFindings(
  page: Page,
  rules: readonly string[] | null,
): Promise<string[]> {
  // Otherwise axe may measure a colour in the middle of a transition.
  await page.emulateMedia({ reducedMotion: 'reduce' });
  // `evaluate` is not subject to the page's content security policy, which blocks inline scripts.
  if (!(await page.evaluate(() => 'axe' in globalThis))) await page.evaluate(axe.source);
  const violations = await page.evaluate(async (runOnly) => {
    const { axe } = globalThis as unknown as {
      axe: { run: (options: object) => Promise<{ violations: Finding[] }> };
    };
    // Without `resultTypes`, axe also computes a selector for every element that passes.
    const options = { resultTypes: ['violations'], ...(runOnly && { runOnly }) };
    return (await axe.run(options)).violations;
  }, rules);
  return violations
    .filter(({ impact }) => impact === 'serious' || impact === 'critical')
    .map(
      ({ id, nodes }) =>
        `${id}: ${nodes.map(({ target, failureSummary }) => `${String(target)} ${failureSummary ?? ''}`).join('; ')}`,
    );
}
