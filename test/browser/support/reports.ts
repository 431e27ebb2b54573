import type { Page } from 'playwright-core';
import { expect } from 'vitest';

export const row = (id: string | number): string => `.rows tr[data-path="${id}"]`;

/** Waits until the table has exactly these rows. */
export async function waitForRows(page: Page, ids: readonly string[]): Promise<void> {
  await page.waitForFunction((expected) => {
    const rows = [...document.querySelectorAll('.rows tbody tr')];
    return rows.map((each) => each.getAttribute('data-path')).join() === expected;
  }, ids.join());
}

/** Narrows the page to 400 pixels, and checks that it does not scroll sideways. */
export async function expectToFit(page: Page): Promise<void> {
  await page.setViewportSize({ width: 400, height: 700 });
  const widths = await page
    .locator('html, main')
    .evaluateAll((all) => all.map(({ scrollWidth }) => scrollWidth));
  expect(Math.max(...widths)).toBeLessThanOrEqual(400);
}
