// Takes the web view screenshots for docs/: `node tools/generate/web-shots.mjs [DIRECTORY]`. Needs a
// build and Debian's Chromium. Starts a temporary cluster and runs the node-failure drill on it. The
// npm package includes the images, so shrink them with `pngquant --nofs -f --ext .png`.
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { chromium } from 'playwright-core';
import objects from '../../test/browser/support/kubernetes-objects.json' with { type: 'json' };
import { connectTo, freeAddress, startNode, waitUntilServing } from '../bench/nodes.mjs';
import { cleanUp, cleanUpOnSignals, createScratchDirectory } from '../bench/processes.mjs';
import { codeCacheEnv, top } from '../lib/files.mjs';
import { isListening, pause } from '../lib/rig.mjs';

const folder = process.argv[2] ?? join(top, 'docs/operations/web-view');
const wide = { width: 1040, height: 640 };
const narrow = { width: 400, height: 860 };
/** The time span that the charts cover. */
const loadMs = 100_000;
const settledMs = 1500;

Object.assign(process.env, codeCacheEnv);
mkdirSync(folder, { recursive: true });
cleanUpOnSignals();
const scratch = createScratchDirectory();
const nodes = [];
const browser = await chromium.launch({
  executablePath: process.env.CHROMIUM ?? '/usr/bin/chromium',
  args: ['--no-sandbox', '--disable-gpu'],
});
try {
  for (const [listen, web] of [
    [8046, 8000],
    [8047, 8001],
    [8048, 8002],
  ])
    await start(listen, web);
  // Connect to the first node, so that it has request latencies to show.
  const client = await connectTo(nodes[0].address);
  for (const slot of [1, 2]) await client.set(`/ctl/cal/${slot}`, '', { ifAbsent: true });
  await writeSampleTree(client);
  const load = startLoad(client);
  await captureTree(client);
  await captureServices(client);
  await captureLocks(client);
  await captureEditing(client);
  await captureKubernetes(client);
  await captureCluster();
  await captureDrill();
  await load.stop();
  await captureBanner();
  await client.close();
} finally {
  await browser.close();
  await cleanUp();
}

/** Starts a node on the README's ports, or on free ports if those are in use. */
async function start(listen, web) {
  const address = await preferPort(listen);
  const webAddress = await preferPort(web);
  const extra = nodes.length === 0 ? ['--etcd', await freeAddress()] : ['-a', nodes[0].address];
  const args = ['-w', webAddress, '--web-edit', '-timeout', '5', ...extra];
  const data = join(scratch, String(nodes.length));
  const node = Object.assign(startNode({ folder: scratch, address, data, args }), {
    web: webAddress,
  });
  nodes.push(node);
  await waitUntilServing(node, address);
}

async function preferPort(port) {
  const address = `127.0.0.1:${port}`;
  return (await isListening(address)) ? await freeAddress() : address;
}

/** Writes a realistic sample tree. */
async function writeSampleTree(client) {
  const files = {
    '/config/web/limits': '{"requests":200,"burst":50,"per":"second","exempt":["10.0.0.0/8"]}',
    '/config/web/theme': 'plain',
    '/config/web/database': 'postgres://web:example@db/shop',
    '/config/mail/from': 'ops@example.org',
    '/lock/deploy': 'build-7',
    '/leader/scheduler': '10.0.0.4:7000',
    '/svc/db/primary': '10.0.1.1:5432',
    '/svc/db/standby-1': '10.0.1.2:5432',
    '/svc/db/standby-2': '10.0.1.3:5432',
    '/svc/queue/0': '10.0.2.1:5672',
  };
  for (let i = 1; i <= 6; i++) files[`/svc/web/${i}`] = `10.0.0.${i}:80`;
  for (const [path, body] of Object.entries(files)) await client.set(path, body);
}

/** Writes at a varying rate until `stop` is called. */
function startLoad(client) {
  const beganMs = performance.now();
  let stopped = false;
  const ended = (async () => {
    for (let n = 0; !stopped; n++) {
      const seconds = (performance.now() - beganMs) / 1000;
      const perSecond = 30 + 25 * Math.sin(seconds / 9) + (seconds % 40 < 6 ? 90 : 0);
      await client.set('/lock/deploy', `build-${n}`).catch(() => pause(100));
      await pause(1000 / perSecond);
    }
  })();
  return {
    stop: async () => {
      stopped = true;
      await ended;
    },
  };
}

async function open(node, path, { viewport = wide, ...options } = {}) {
  const context = await browser.newContext({ viewport, ...options });
  const page = await context.newPage();
  await page.goto(`http://${node.web}${path}`);
  return page;
}

function screenshot(page, name) {
  return page.screenshot({ path: join(folder, `${name}.png`) });
}

/**
 * Captures the tree with a highlighted change and a just-deleted file, in light, dark and narrow
 * layouts.
 */
async function captureTree(client) {
  for (const [name, options] of [
    ['tree', {}],
    ['dark', { colorScheme: 'dark' }],
    ['narrow', { viewport: narrow }],
  ]) {
    await client.set('/svc/web/4', '10.0.0.4:80');
    // The page is frozen before it has fetched a new preview.
    await client.set('/svc/web/2', '10.0.0.12:80');
    const page = await open(nodes[0], '/config/web/limits/', options);
    await page.click('[data-path="/svc"]');
    await page.click('[data-path="/svc/web"]');
    if (name !== 'narrow') await page.click('[data-path="/ctl"]');
    await page.click('[data-path="/config/web/limits"]');
    await page.waitForSelector('.body');
    await pause(settledMs);
    await page.evaluate(freezeWhenHighlighted);
    await Promise.all([client.delete('/svc/web/4'), client.set('/svc/web/2', '10.0.0.12:80')]);
    await page.waitForSelector('#app[data-frozen]');
    await screenshot(page, name);
    await page.context().close();
  }
}

/** Runs in the page. Replaces it with a static copy, because a highlight may fade before the screenshot. */
function freezeWhenHighlighted() {
  const app = document.getElementById('app');
  const observer = new MutationObserver(() => {
    if (!app.querySelector('.item.lit') || !app.querySelector('.item.gone')) return;
    observer.disconnect();
    const copy = app.cloneNode(true);
    copy.dataset.frozen = '';
    copy.querySelector('.item.gone').style.animation = 'none';
    app.replaceWith(copy);
  });
  observer.observe(app, { subtree: true, attributes: true });
}

/**
 * Captures the services page with passing, failing and drained instances, and a service with no
 * passing instance.
 */
async function captureServices(client) {
  const instance = (address, more) => JSON.stringify({ address, static: true, ...more });
  const failing = { state: 'failing', reason: 'GET /health: 503' };
  const files = {
    'api/i-1': instance('10.0.3.1:9000', { tags: ['eu'] }),
    'api/i-2': instance('10.0.3.2:9000', { tags: ['us'] }),
    'db/one': instance('10.0.1.1:5432', { state: 'failing', reason: 'connection refused' }),
    'mail/one': instance('10.0.2.1:25'),
    'web/blue-1': instance('10.0.0.1:8080', { version: '1.2', tags: ['blue'] }),
    'web/blue-2': instance('10.0.0.2:8080', { version: '1.2', tags: ['blue'], ...failing }),
    'web/green-1': instance('10.0.0.3:8080', { version: '1.3', tags: ['green'] }),
    'web/green-1.weight': '0',
  };
  for (const [name, body] of Object.entries(files)) await client.set(`/service/${name}`, body);
  await captureTable('/$services/', 'services');
  await captureTable('/$services/web/', 'instances');
}

async function captureLocks(client) {
  const hold = (path, body) => client.lock(path, { body, lengthMs: 60_000 });
  await hold('/election/scheduler', '10.0.0.4:7000');
  await hold('/lock/migrate', 'build-2 4711');
  await hold('/run/cron/lock', 'app-1 2210');
  for (const body of ['worker-1', 'worker-2'])
    await client.semaphore('/lock/uploads', 2, { body, lengthMs: 60_000 });
  // These wait until the client closes.
  hold('/lock/migrate', 'build-3 988').catch(() => {});
  hold('/run/cron/lock', 'app-2 1873').catch(() => {});
  await captureTable('/$locks', 'locks');
}

async function captureTable(path, name) {
  const page = await open(nodes[0], path, { viewport: { ...wide, height: 360 } });
  await page.waitForSelector('.rows');
  await pause(settledMs);
  await screenshot(page, name);
  await page.context().close();
}

/** Captures the diff that is shown before saving, and then that change in the history. */
async function captureEditing(client) {
  const path = '/config/mail/smtp';
  const settings = (port) => JSON.stringify({ host: 'mail.example.org', port }, null, 2);
  await client.set(path, settings(25));
  const page = await open(nodes[0], `${path}/`);
  const click = (name) => page.getByRole('button', { name, exact: true }).click();
  await click('Edit');
  await page.fill('#editor', settings(587));
  await click('Review changes');
  await pause(settledMs);
  await screenshot(page, 'editor');
  await click('Save');
  await page.waitForFunction(() => document.querySelectorAll('.history summary').length === 2);
  await page.click('.history summary');
  await pause(settledMs);
  await screenshot(page, 'history');
  await page.context().close();
}

async function captureKubernetes(client) {
  for (const [key, versions] of Object.entries(objects))
    for (const value of versions) await client.set(`/etcd${key}=`, Buffer.from(value, 'base64'));
  const url = '/etcd/registry/secrets/shop/db=/?filter=/shop/';
  const page = await open(nodes[0], url, { viewport: { width: 1400, height: 700 } });
  await page.waitForSelector('.body.object');
  await pause(settledMs);
  await screenshot(page, 'kubernetes');
  await page.context().close();
}

async function captureCluster() {
  const page = await open(nodes[0], '/$cluster', { viewport: { ...wide, height: 900 } });
  await page.waitForSelector('.programs .rows');
  await pause(Math.max(settledMs, loadMs - performance.now()));
  await screenshot(page, 'cluster');
  await page.context().close();
}

/**
 * Suspends a voter and captures it becoming unresponsive, its slot being emptied, and a new node
 * taking the slot.
 */
async function captureDrill() {
  const page = await open(nodes[0], '/$cluster', { viewport: { ...wide, height: 560 } });
  await page.waitForSelector('[data-member]');
  nodes[1].signal('SIGSTOP');
  await page.waitForSelector('tr.silent >> text=/s ago$/');
  await screenshot(page, 'drill-silent');
  await page.waitForSelector('tr.empty', { timeout: 60_000 });
  await page.waitForSelector('tr.ghost');
  await screenshot(page, 'drill-empty');
  await start(8049, 8003);
  await page.waitForSelector('tr.empty', { state: 'detached', timeout: 60_000 });
  await pause(settledMs);
  await screenshot(page, 'drill-filled');
  await page.context().close();
}

/** Captures the banner shown after the page's node is killed. */
async function captureBanner() {
  const page = await open(nodes[2], '/svc/');
  await page.waitForSelector('[data-path="/svc/web"]');
  await pause(settledMs);
  await nodes[2].kill();
  await page.waitForSelector('.banner.bad');
  await pause(3 * settledMs);
  await screenshot(page, 'banner');
  await page.context().close();
}
