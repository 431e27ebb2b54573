// The web view in a real browser: Debian's Chromium, through playwright-core.
import type { Page } from 'playwright-core';
import { describe, expect, onTestFinished, test } from 'vitest';
import { utf8 } from '../../src/base/index.ts';
import { Alarms } from '../../src/core/health/index.ts';
import { path } from '../../src/core/paths/index.ts';
import { openWeb } from '../server/api/listeners/support/web.ts';
import { type FakeNode, otherId } from '../server/api/rpc/support/fake-node.ts';
import { quietHost } from '../server/api/rpc/support/quiet-host.ts';
import { Chromium, hasBrowser, seriousFindings } from './support/browser.ts';
import { NodeProcess } from './support/node-process.ts';

const chromium = new Chromium();
const item = (at: string) => `.item[data-path="${at}"]`;

const remove = (node: FakeNode, at: string) =>
  node.apply({ kind: 'delete', path: path(at), guard: -1 });

/** Copies the members from the node's log into its tree, so that slots can refer to them. */
function withMembers(node: FakeNode): void {
  node.found();
  const { membership } = node.status();
  node.state = { ...node.state, membership, membershipInForce: membership };
}

/** Starts a node with sample files, and opens its web view at `urlPath`. */
async function openPage(urlPath = '/', options: Parameters<Chromium['page']>[0] = null) {
  const { served, at } = await openWeb();
  withMembers(served.node);
  served.node.set('/svc/web/1', '10.0.0.1:80');
  served.node.set('/svc/web/2', '10.0.0.2:80');
  served.node.set('/config', '{"a":1,"b":[2]}');
  served.node.set('/ctl/cal/0', served.node.id);
  const page = await chromium.page(options);
  await page.goto(at + urlPath);
  await page.waitForSelector(item('/svc'));
  return { node: served.node, served, page, at };
}

const textAt = (page: Page, selector: string) => page.locator(selector).first().textContent();
/** Waits until the displayed body starts with this text. */
const waitForBody = (page: Page, wanted: string) =>
  page.waitForFunction(
    (text) => document.querySelector('.body')?.textContent?.startsWith(text),
    wanted,
  );
const texts = (page: Page, selector: string) => page.locator(selector).allInnerTexts();
const pathsShown = (page: Page) =>
  page.locator('.item').evaluateAll((items) => items.map((each) => each.getAttribute('data-path')));

/** Runs `action` and waits for `selector` to match. Polling could miss a brief highlight. */
async function expectFlash(page: Page, selector: string, action: () => unknown): Promise<void> {
  const watch = await page.evaluateHandle((wanted) => {
    const seen = new Promise<void>((resolve) => {
      const observer = new MutationObserver(() => document.querySelector(wanted) && resolve());
      observer.observe(document.body, { subtree: true, childList: true, attributes: true });
    });
    return { seen };
  }, selector);
  await action();
  await watch.evaluate(({ seen }) => seen);
}

describe.runIf(hasBrowser)('in a browser', () => {
  chromium.runForTests();

  test('highlights changed and new files, and fades out deleted ones', async () => {
    const { node, page } = await openPage('/svc/web/');
    await page.waitForSelector(item('/svc/web/2'));
    expect(await page.locator('.lit').count()).toBe(0);
    await expectFlash(page, `${item('/svc/web/1')}.lit`, () => node.set('/svc/web/1', 'moved'));
    await page.waitForSelector(`${item('/svc/web/1')}:not(.lit)`);
    expect(await textAt(page, `${item('/svc/web/1')} .rev`)).toBe('revision 5');
    await expectFlash(page, `${item('/svc/web/3')}.lit`, () => node.set('/svc/web/3', 'new'));
    remove(node, '/svc/web/2');
    await page.waitForSelector(`${item('/svc/web/2')}.gone`);
    expect(await textAt(page, `${item('/svc/web/2')} .size`)).toBe('deleted');
    await page.waitForSelector(item('/svc/web/2'), { state: 'detached' });
    // A directory disappears with its last file.
    remove(node, '/svc/web/1');
    remove(node, '/svc/web/3');
    await page.waitForSelector(item('/svc'), { state: 'detached' });
    expect(await pathsShown(page)).toEqual(['/config', '/ctl']);
  });

  test('a link to a file shows its body as JSON, text and hex, with its revisions and lease', async () => {
    const { node, page, at } = await openPage('/config/');
    await page.waitForSelector('.body');
    expect(await textAt(page, '.body')).toBe('{\n  "a": 1,\n  "b": [\n    2\n  ]\n}');
    await page.click('text=Text');
    await waitForBody(page, '{"a":1,"b":[2]}');
    await page.click('text=Hex');
    await waitForBody(page, '000000  7b 22 61 22 3a 31');
    expect((await texts(page, '.facts dd')).at(-1)).toBe('none');
    await page.click('text=Text');
    const granted = node.apply({ kind: 'grant', lengthMs: 9000, window: 0 });
    if (granted.kind !== 'granted') throw new Error('the lease was not granted');
    const { lease } = granted;
    node.apply({ kind: 'set', path: path('/config'), body: utf8('new'), guard: -1, lease });
    await waitForBody(page, 'new');
    expect((await texts(page, '.facts dd')).at(-1)).toContain('9s after each renewal');
    await page.waitForSelector('.history li[data-revision="5"] + li[data-revision="3"]');
    // A link to a file expands only its ancestors.
    await page.goto(`${at}/svc/web/2/`);
    await page.waitForSelector('text=10.0.0.2:80');
    expect(await page.getAttribute(item('/svc/web/2'), 'aria-selected')).toBe('true');
    expect(page.url()).toBe(`${at}/svc/web/2/`);
  });

  test('expands and collapses the tree by mouse and keyboard, and explains /ctl', async () => {
    const { page } = await openPage();
    await page.click(item('/ctl'));
    await expect
      .poll(() => textAt(page, '.words'))
      .toContain('Metadata that the cluster stores about itself');
    expect(await textAt(page, `${item('/ctl/cal')} .hint`)).toBe('voter slots');
    const focused = () => page.evaluate(() => document.activeElement?.getAttribute('data-path'));
    const press = async (key: string, to: string) => {
      await page.keyboard.press(key);
      await page.waitForFunction(
        (wanted) => document.activeElement?.getAttribute('data-path') === wanted,
        to,
      );
    };
    expect(await focused()).toBe('/ctl');
    await press('ArrowDown', '/ctl/cal');
    await page.keyboard.press('Enter');
    await page.waitForSelector(item('/ctl/cal/0'));
    await press('ArrowRight', '/ctl/cal/0');
    await expect.poll(() => textAt(page, '.words')).toContain('The id of the voter in this slot');
    await press('ArrowLeft', '/ctl/cal');
    await press('End', '/svc');
    await press('ArrowUp', '/ctl/cal/0');
    await press('Home', '/config');
    await press('ArrowDown', '/ctl');
    await page.keyboard.press('ArrowLeft');
    await page.waitForSelector(item('/ctl/cal'), { state: 'detached' });
    expect(await page.getAttribute(item('/ctl'), 'aria-expanded')).toBe('false');
    expect(await page.locator('[role=treeitem][tabindex="0"]').count()).toBe(1);
  });

  test('a filter finds files by substring or glob, and tracks their changes', async () => {
    const { node, page, at } = await openPage();
    await page.keyboard.press('/');
    await page.keyboard.type('web');
    await page.waitForSelector('text=2 found');
    expect(await pathsShown(page)).toEqual(['/svc/web/1', '/svc/web/2']);
    await expectFlash(page, `${item('/a/web')}.lit`, () => node.set('/a/web', ''));
    await page.fill('#filter', '/svc/*/1');
    await page.waitForSelector('text=1 found');
    expect(await pathsShown(page)).toEqual(['/svc/web/1']);
    expect(page.url()).toBe(`${at}/?filter=%2Fsvc%2F*%2F1`);
    await page.fill('#filter', 'a b');
    await page.waitForSelector('text=0 found');
    await page.fill('#filter', '');
    await page.waitForSelector(item('/config'));
  });

  test('the filter keeps every keystroke when the page redraws during typing @slow', async () => {
    const { node, page, at } = await openPage();
    await page.keyboard.press('/');
    let typed = '';
    for (const key of '/svc/web/1 ') {
      await page.keyboard.type(key);
      typed += key;
      const before = await textAt(page, '#revision');
      node.set('/config', typed);
      await page.waitForFunction(
        (old) => document.querySelector('#revision')?.textContent !== old,
        before,
      );
      expect(await page.inputValue('#filter')).toBe(typed);
    }
    await page.waitForSelector('text=1 found');
    expect(await page.inputValue('#filter')).toBe(typed);
    await page.keyboard.type('x');
    await page.keyboard.press('Escape');
    await page.waitForSelector(item('/config'));
    expect([await page.inputValue('#filter'), page.url()]).toEqual(['', `${at}/`]);
  });

  test('pages through a large directory and renders only the visible rows @slow', async () => {
    const { node, page } = await openPage();
    for (let i = 0; i < 1000; i++) node.set(`/many/${String(i).padStart(4, '0')}`, '');
    await page.waitForSelector(item('/many'));
    await page.click(item('/many'));
    await page.waitForSelector('text=1 000 names');
    await page.waitForSelector(item('/many/0000'));
    expect(await page.locator('.item').count()).toBeLessThan(80);
    const toEnd = () =>
      page.locator('.tree').evaluate((pane) => {
        pane.scrollTop = pane.scrollHeight;
      });
    await toEnd();
    await page.click('text=800 more');
    await page.waitForSelector(item('/many/0201'));
    await toEnd();
    await page.waitForSelector('text=600 more');
  });

  test('escapes scripts in bodies and paths, and blocks inline scripts', async () => {
    const { node, page, at } = await openPage();
    const evil = '<img src=x onerror="globalThis.hit=1"><script>globalThis.hit=1</script>';
    node.set('/evil', evil);
    await page.goto(`${at}/evil/`);
    await page.waitForSelector('.body');
    expect(await textAt(page, '.body')).toBe(evil);
    await page.goto(`${at}/${encodeURIComponent(evil)}/`);
    await page.waitForSelector('.selected:has-text("No file at this path.")');
    await page.waitForSelector(item('/svc'));
    expect(await textAt(page, '.banner strong')).toBe('');
    expect(await textAt(page, '.trail')).toContain('<img src=x');
    expect(await page.locator('img, #app script').count()).toBe(0);
    const other = await openWeb();
    const refused = await page.evaluate(async (otherOrigin) => {
      const violations: string[] = [];
      const fetchBlocked = new Promise<void>((resolve) =>
        document.addEventListener('securitypolicyviolation', ({ effectiveDirective }) => {
          if (effectiveDirective === 'connect-src') resolve();
        }),
      );
      const tries = [
        () =>
          document.body.append(
            Object.assign(document.createElement('script'), { textContent: 'globalThis.hit=1' }),
          ),
        () => document.body.insertAdjacentHTML('beforeend', '<b onclick="globalThis.hit=1">x</b>'),
        () => void fetch(otherOrigin).catch(() => {}),
      ];
      for (const each of tries) {
        try {
          each();
        } catch (error) {
          violations.push(String(error));
        }
      }
      await fetchBlocked;
      return violations.join('\n');
    }, other.at);
    expect(refused).toContain('TrustedScript');
    expect(refused).toContain('TrustedHTML');
    expect(await page.evaluate(() => 'hit' in globalThis)).toBe(false);
  });

  test('requires the secret if one is set, and then shows live updates', async () => {
    const { served, at } = await openWeb({ secrets: { rw: 'w:1', ro: 'r' } });
    served.node.set('/hidden', 'x');
    const otherPage = await chromium.page();
    // Headless Chromium cannot prompt for credentials. Depending on its build, the navigation fails.
    const outcome = await otherPage
      .goto(`${at}/`)
      .then((response) => `${response.status()}`, String);
    expect(outcome).toMatch(/^401$|ERR_INVALID_AUTH_CREDENTIALS/);
    expect(await otherPage.locator(item('/hidden')).count()).toBe(0);
    const client = await chromium.page({ httpCredentials: { username: 'me', password: 'r' } });
    await client.goto(`${at}/`);
    await client.waitForSelector(item('/hidden'));
    await expectFlash(client, `${item('/hidden')}.lit`, () => served.node.set('/hidden', 'y'));
  });

  test('shows a banner when there is no leader, the node is partitioned or its state is condemned', async () => {
    const { node, page } = await openPage();
    const title = () => textAt(page, '.banner strong');
    const waitForBanner = (text: string) =>
      page.waitForSelector(`.banner strong:has-text("${text}")`);
    expect(await title()).toBe('');
    node.leader = null;
    node.isLeading = false;
    await waitForBanner('No leader.');
    node.leader = node.id;
    await page.waitForSelector('.banner.none', { state: 'attached' });
    node.age = 4000;
    await waitForBanner('This node cannot reach the leader');
    expect(await textAt(page, '.age')).toMatch(/^4(\.\d)?s old$/);
    node.age = null;
    await waitForBanner('This node is not ready: catching up');
    node.age = 0;
    await page.waitForSelector('.banner.none', { state: 'attached' });
    node.diverge();
    await waitForBanner('The state of this node is condemned.');
  });

  test('the cluster page shows members, the leader, the timeline, three charts and alarms with their next command', async () => {
    const alarms = new Alarms();
    const backup = { state: 'copying', store: 's3://b/p', newestMs: 1000, behindMs: 0 };
    const unset = {
      trouble: null,
      restoreMs: null,
      proofTrouble: null,
      provedMs: null,
      keyFingerprint: null,
    };
    const host = { ...quietHost(), alarms, backupStatus: () => ({ ...backup, ...unset }) };
    const { served, at } = await openWeb({ host });
    const { node } = served;
    withMembers(node);
    node.set('/ctl/cal/0', node.id);
    node.set('/ctl/cal/1', '');
    const page = await chromium.page();
    await page.goto(`${at}/`);
    await page.click('nav >> text=Cluster');
    await page.waitForSelector(`[data-member="${node.id}"]`);
    expect(page.url()).toBe(`${at}/$cluster`);
    expect(await texts(page, '.members tbody tr:first-child td')).toEqual(
      expect.arrayContaining(['0', 'leader this node', '127.0.0.1:8046', node.id, 'now']),
    );
    expect(await textAt(page, '[data-slot="1"]')).toContain('empty');
    expect(await page.locator('svg[role=img]').count()).toBe(3);
    expect(await textAt(page, '.charts')).not.toContain('p99 under -');
    expect(await textAt(page, '.backup')).toMatch(/Up to date.*3s ago/s);
    expect(await textAt(page, 'main')).toMatch(/uses 2.* of the memory quota of 1/);
    alarms.raise({ name: 'disk-low', cause: 'little space', next: '`doozer du`' });
    await page.waitForSelector('.alarms code:has-text("doozer du")');
    node.set('/ctl/cal/1', otherId);
    await page.waitForSelector(
      '.timeline li:first-child:has-text("slot 1 was taken by 127.0.0.1:8047")',
    );
    node.leader = null;
    await page.waitForSelector('.timeline li:first-child:has-text("is no longer the leader")');
    node.leader = otherId;
    await page.waitForSelector('text=127.0.0.1:8047 is the leader in term 1');
    await page.goBack();
    await page.waitForSelector(item('/ctl'));
  });

  test('shows a banner when the node is killed, and resumes when it restarts @slow', async () => {
    const node = await NodeProcess.create();
    onTestFinished(() => node.end());
    const before = await node.start();
    for (const name of ['kept', 'deleted', 'changed']) await before.set(`/f/${name}`, 'x');
    const page = await chromium.page();
    await page.goto(`http://${node.webAddress}/f/`);
    await page.waitForSelector(item('/f/kept'));
    await node.kill();
    await page.waitForSelector('.banner.bad:has-text("No connection to this node.")');
    expect(await textAt(page, '.banner .detail')).toMatch(
      /Showing revision \d+, as of .* Reconnecting/,
    );
    // The page keeps its data.
    expect(await pathsShown(page)).toContain('/f/deleted');
    // The page stays offline while the restarted node accepts writes, and then catches up.
    await page.context().setOffline(true);
    const client = await node.start();
    await client.delete('/f/deleted');
    await client.set('/f/changed', 'y');
    const changes = `body:has(${item('/f/changed')}.lit):has(${item('/f/deleted')}.gone)`;
    await Promise.all([
      page.waitForSelector('.banner.good:has-text("Reconnected.")'),
      expectFlash(page, changes, () => page.context().setOffline(false)),
    ]);
    await page.waitForSelector('.banner.none', { state: 'attached' });
    expect(await pathsShown(page)).toEqual(expect.not.arrayContaining(['/f/deleted']));
  });

  test('the tree, cluster and banner have no serious axe-core findings in light or dark mode @slow', async () => {
    for (const colorScheme of ['light', 'dark'] as const) {
      // Dark mode differs only in its colours.
      const rules = colorScheme === 'dark' ? ['color-contrast'] : null;
      const { node, page, at } = await openPage('/config/', { colorScheme });
      await page.waitForSelector('.body');
      // Real highlights would end before axe does.
      await page.locator(item('/config')).evaluate(({ classList }) => classList.add('lit'));
      await page.locator(item('/svc')).evaluate(({ classList }) => classList.add('stirred'));
      expect(await seriousFindings(page, rules)).toEqual([]);
      node.leader = null;
      await page.waitForSelector('.banner.bad');
      expect(await seriousFindings(page, rules)).toEqual([]);
      await page.goto(`${at}/$cluster`);
      await page.waitForSelector('.members tbody tr');
      expect(await seriousFindings(page, rules)).toEqual([]);
    }
  });

  test('fits a width of 400 pixels', async () => {
    const { page, at } = await openPage('/svc/web/1/', { viewport: { width: 400, height: 700 } });
    const overflow = () =>
      page.evaluate(
        () => document.documentElement.scrollWidth - document.documentElement.clientWidth,
      );
    await page.waitForSelector('text=10.0.0.1:80');
    expect(await overflow()).toBe(0);
    for (const each of [item('/svc/web/1'), `${item('/svc/web/1')} .value`, '.body']) {
      const box = await page.locator(each).boundingBox();
      expect((box?.x ?? 0) + (box?.width ?? 999)).toBeLessThanOrEqual(400);
    }
    await page.goto(`${at}/$cluster`);
    await page.waitForSelector('.members tbody tr');
    expect(await overflow()).toBe(0);
  });
});
