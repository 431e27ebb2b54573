// @slow
// Firefox restores pages and form fields by other rules than Chromium.
import { expect, onTestFinished, test } from 'vitest';
import { hasPrograms } from '../support/programs.ts';
import { secrets } from './support/console.ts';
import { openFirefoxTab } from './support/firefox.ts';
import { NodeProcess } from './support/node-process.ts';

const describePage = () =>
  JSON.stringify([
    location.href,
    document.documentElement.outerHTML,
    Array.from(document.querySelectorAll('input'), ({ value }) => value),
    history.state,
    { ...sessionStorage },
    { ...localStorage },
  ]);

test.runIf(hasPrograms('firefox-esr'))('Back restores no secret after a sign-out', async () => {
  const node = await NodeProcess.create({ secrets });
  onTestFinished(() => node.end());
  const [client, tab] = await Promise.all([node.start(), openFirefoxTab()]);
  await client.set('/private/motto', 'hunter2');
  const at = `http://${node.webAddress}`;
  await tab.goto(`${at}/private/motto/`);
  await tab.type('#secret', secrets.rw);
  await tab.click('[type=submit]');
  await tab.waitFor('.body');
  await tab.type('#value', 'hunter2');
  await tab.waitFor('.results [data-path="/private/motto"]');
  for (const text of [secrets.rw, 'hunter2', 'motto'])
    expect(await tab.evaluate(describePage)).toContain(text);

  // This leaves one earlier entry in another document, and one in the same.
  await tab.goto(`${at}/private/`);
  await tab.click('nav a[href="/$locks"]');
  await tab.waitFor('.report');
  await tab.click('.account button');
  for (let i = 0; i < 3; i++) {
    if (i > 0) await tab.goBack();
    await tab.waitFor('#secret');
    await expect
      .poll(() => tab.evaluate(describePage))
      .not.toMatch(new RegExp(`${secrets.rw}|hunter2|private|motto`));
  }
});
