// The HTTP API from a page in a real browser. See "Browsers" in docs/guides/http.md.

import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { fileURLToPath } from 'node:url';
import type { Page } from 'playwright-core';
import { describe, expect, onTestFinished, test } from 'vitest';
import { startProxy } from '../server/api/http/support/proxy.ts';
import { ServedNode } from '../server/api/listeners/support/served.ts';
import { until } from '../support/until.ts';
import { Chromium, hasBrowser } from './support/browser.ts';

const chromium = new Chromium();
const docs = readFileSync(
  fileURLToPath(new URL('../../docs/guides/http.md', import.meta.url)),
  'utf8',
);

/** Opens a page from a different origin. */
async function otherPage(): Promise<{ page: Page; origin: string }> {
  const server = createServer((_, response) => void response.end('a page'));
  await new Promise<void>((resolve) => void server.listen(0, '127.0.0.1', resolve));
  onTestFinished(() => {
    server.closeAllConnections();
    server.close();
  });
  const origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const page = await chromium.page();
  await page.goto(origin);
  return { page, origin };
}

/**
 * Writes and reads a file from the page. Returns both statuses (`null` if the browser blocked the
 * request), and the ETag if both responses have the same one.
 */
const putAndGet = (page: Page, url: string) =>
  page.evaluate(async (at) => {
    const put = { method: 'PUT', body: 'x', headers: { 'if-none-match': '*' } };
    const responses = [await fetch(at, put).catch(() => null), await fetch(at).catch(() => null)];
    const [first, second] = responses.map((answer) => answer?.headers.get('etag'));
    return [...responses.map((answer) => answer?.status ?? null), first === second && first];
  }, url);

describe.runIf(hasBrowser)('HTTP in a browser', () => {
  chromium.runForTests();

  test('a same-origin page watches files with EventSource and misses nothing after a disconnect', async () => {
    const served = await ServedNode.open();
    served.node.found();
    const { cut, port } = await startProxy(served, {});
    const page = await chromium.page();
    await page.goto(`http://127.0.0.1:${port}/livez`);
    served.node.set('/config/a', 'one');
    const [, example = ''] = /^```js\n(.*?)^```$/ms.exec(docs) ?? [];
    await page.evaluate(`(() => { ${example} Object.assign(globalThis, { changes, files }); })()`);
    const shown = (files: string) =>
      page.waitForFunction(`JSON.stringify([...files]) === ${JSON.stringify(files)}`);
    await shown('[["/config/a","one"]]');
    served.node.set('/config/b', 'two');
    served.node.apply({ kind: 'delete', path: '/config/a' as never, guard: -1 });
    await shown('[["/config/b","two"]]');
    await page.evaluate("changes.addEventListener('forgotten', () => files.set('forgotten', 1))");
    cut();
    await until(() => served.node.watches.size === 0);
    served.node.set('/config/b', 'three');
    await shown('[["/config/b","three"]]');
    await page.evaluate('changes.close()');
    expect(await putAndGet(page, '/v1/tree/new')).toEqual([201, 200, expect.any(String)]);
  });

  test('a cross-origin page has no access unless its origin is allowed', async () => {
    const { origin, page } = await otherPage();
    const { port } = new URL(origin);
    const none = { origins: [], hosts: [], webPort: () => null };
    const refusing = await ServedNode.open({ browserRules: none });
    const at = (served: ServedNode) => `http://127.0.0.1:${served.port}/v1/tree/a`;
    expect(await putAndGet(page, at(refusing))).toEqual([null, null, undefined]);
    // A simple request, such as a form could send, which has no preflight.
    const words = '{"ifTrue":[{"operation":"set","path":"/a","body":""}]}';
    const status = await page.evaluate(
      ([url = '', body = '']) =>
        fetch(url, { method: 'POST', mode: 'no-cors', body }).then((answer) => answer.type, String),
      [`http://127.0.0.1:${refusing.port}/v1/transaction`, words],
    );
    expect(status).toContain('TypeError');
    expect(refusing.node.proposed).toEqual([]);
    for (const rules of [{ origins: [origin] }, { webPort: () => Number(port) }]) {
      const served = await ServedNode.open({ browserRules: { ...none, ...rules } });
      served.node.found();
      expect(await putAndGet(page, at(served))).toEqual([201, 200, expect.any(String)]);
    }
  });
});
