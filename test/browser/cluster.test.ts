// @slow
// The web view on a follower of three real nodes, which `doozer init` has set up with TLS.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { type Doozerd, freeAddresses, Scratch } from '../../firedrills/support/processes.ts';
import { eventually, until } from '../support/until.ts';
import { Chromium, hasBrowser } from './support/browser.ts';
import { expectToFit } from './support/reports.ts';

const chromium = new Chromium();

describe.runIf(hasBrowser)('on a follower', () => {
  chromium.runForTests();
  let scratch: Scratch;
  let addresses: string[];
  let webAddresses: string[];
  const nodes: Doozerd[] = [];
  const readSetting = (file: string, name: string) =>
    readFileSync(join(scratch.folder, file), 'utf8').match(`\n${name}'(.*)'`)[1];
  const doozer = (...args: string[]) =>
    scratch.doozer(readSetting('web.env', 'export DOOZER_URI='), args);

  function start(i: number): void {
    const own = ['--listen', addresses[i], '--web', webAddresses[i], '--data-dir', `./${i}`];
    const args = ['--config', 'web.yaml', ...own, '--web-edit', '-timeout', '0'];
    nodes[i] = scratch.doozerd(addresses[i], args);
  }

  async function signIn(i: number, urlPath: string) {
    const page = await chromium.page({ ignoreHTTPSErrors: true });
    await page.goto(`https://${webAddresses[i]}${urlPath}`);
    await page.fill('#secret', readSetting('web.yaml', 'secret: '));
    await page.keyboard.press('Enter');
    return page;
  }

  /** Waits for a healthy cluster, and opens a page on a follower. */
  async function open(urlPath: string) {
    const status = await eventually(async () => {
      const parsed = JSON.parse(String((await doozer('status', '--json')).stdout));
      expect([parsed.verdict, parsed.failureTolerance]).toEqual(['healthy', 1]);
      return parsed;
    });
    const leader = addresses.indexOf(status.members.find(({ part }) => part === 'leader').address);
    const [follower, other] = [0, 1, 2].filter((i) => i !== leader);
    return { page: await signIn(follower, urlPath), leader, follower, other };
  }

  beforeAll(async () => {
    scratch = new Scratch();
    [addresses, webAddresses] = [await freeAddresses(3), await freeAddresses(3)];
    await scratch.doozer('', ['init', 'web', '--seed', addresses.join(), '--backup', 'none']);
    for (const i of [0, 1, 2]) start(i);
  });
  afterAll(() => scratch.cleanUp());

  test('gives the verdict of doozer status, and keeps the badge live on every tab', async () => {
    const { page, other } = await open('/$cluster');
    await page.waitForSelector('.members p:has-text("healthy: it accepts writes and tolerates 1")');
    await page.click('nav >> text=Tree');
    await nodes[other].kill();
    await page.waitForSelector('nav .badge');
    await page.click('nav >> text=Cluster');
    await page.waitForSelector('.members p:has-text("degraded"):has-text("no voter failure")');
    await page.waitForSelector(
      `.alarms li:has-text("voter-silent"):has-text("${addresses[other]}")`,
    );
    await page.waitForSelector(`tr.silent:has-text("${addresses[other]}") td:text-is("unknown")`);
    expect(await page.textContent('.members p')).not.toContain('No alarms');

    await expectToFit(page);
    const countLines = (cell) => {
      const range = document.createRange();
      range.selectNode(cell.firstChild);
      return range.getClientRects().length;
    };
    expect(await page.locator('.members td.mono').first().evaluate(countLines)).toBe(1);

    await page.click('nav >> text=Locks');
    start(other);
    await page.waitForSelector('nav .badge', { state: 'detached' });
    await page.click('nav >> text=Cluster');
    for (const text of ['lost contact with', 'reaches'])
      await page.waitForSelector(`.timeline li:has-text("${text} ${addresses[other]}")`);

    await page.goto(`https://${webAddresses[other]}/$cluster`);
    await page.fill('#secret', readSetting('web.yaml', 'secret: '));
    await page.keyboard.press('Enter');
    await page.waitForSelector('.timeline li.leader');
    expect(await page.locator('.timeline li:is(.members, .slot)').allTextContents()).toEqual([]);
  });

  test('reports no change of leader on a follower that was paused', async () => {
    const { page, leader, follower } = await open('/$cluster');
    await page.waitForSelector('.timeline li.leader');
    const listElections = () => page.locator('.timeline li.leader .what + span').allTextContents();
    const before = await listElections();
    const term = /in term \d+/.exec(before[0])[0];
    const leaderPage = await signIn(leader, '/$cluster');
    const waitForEvent = (text: string) =>
      leaderPage.waitForSelector(`.timeline li:has-text("${text} ${addresses[follower]}")`);
    await leaderPage.waitForSelector('.timeline li.leader');
    nodes[follower].signal('SIGSTOP');
    try {
      await waitForEvent('lost contact with');
    } finally {
      nodes[follower].signal('SIGCONT');
    }
    await waitForEvent('reaches');
    await page.reload();
    await page.waitForSelector('.timeline li.leader');
    const after = await listElections();
    // A busy machine may cause a real election.
    if (after[0].endsWith(term)) expect(after).toEqual(before);
    else expect(after[0]).toMatch(/is the leader in term/);
  });

  test('shows no lag of the leader during writes', async () => {
    const { page: writer, leader } = await open('/');
    const page = await signIn(leader, '/$cluster');
    await page.waitForSelector('.members tr:has(.part.leader)');
    const write = () =>
      writer.evaluate(async () => {
        const headers = {
          'doozer-console': '1',
          authorization: `Bearer ${sessionStorage.getItem('doozer-secret')}`,
        };
        for (let i = 0; i < 5; i++)
          await fetch('/$api/v1/tree/written', { method: 'PUT', headers, body: '1' }).then(
            ({ ok }) => ok || Promise.reject(new Error('not written')),
          );
      });
    // The other nodes then report a later commit than the leader has reported.
    let relayedCount = 0;
    await page.route(/\$health/, async (route) => {
      await write();
      await route.continue();
      relayedCount += 1;
    });
    await until(() => relayedCount >= 6);
    expect(await page.textContent('.members tr:has(.part.leader) td.n')).toBe('none');
    await page.unrouteAll({ behavior: 'wait' });
  });

  test('dates the loss of the leader before the recovery of the majority', async () => {
    const { page, leader, other } = await open('/$cluster');
    const listLosses = () =>
      page.locator('.timeline li:has-text("is no longer the leader")').count();
    await page.waitForSelector('.timeline li.leader');
    const lossCount = await listLosses();
    await Promise.all([nodes[leader].kill(), nodes[other].kill()]);
    await page.waitForSelector('.banner:has-text("No leader")');
    start(leader);
    start(other);
    await until(async () => (await listLosses()) > lossCount);
    const events = await page.locator('.timeline li').allTextContents();
    const findLatest = (text: string) => events.findIndex((event) => event.includes(text));
    expect(findLatest('this node reaches')).not.toBe(-1);
    expect(findLatest('is no longer the leader')).toBeGreaterThan(findLatest('this node reaches'));
  });

  test('saves over TLS after the leader has failed', async () => {
    const { page, leader } = await open('/edited/');
    await page.click('button:text-is("Create this file")');
    await page.waitForSelector('#editor:focus');
    await page.keyboard.type('after the failover');
    await page.keyboard.press('Control+Enter');
    await page.waitForSelector('dialog');
    await nodes[leader].kill();
    const outcome = '.notice p, dialog .confirm[aria-disabled=false]';
    await eventually(async () => {
      await page.evaluate(() => document.querySelector<HTMLElement>('dialog .confirm')?.click());
      await page.waitForSelector(outcome);
      expect(await page.locator('#editor').count()).toBe(0);
    });
    expect(String((await doozer('cat', '/edited')).stdout)).toBe('after the failover');
  });
});
