// The cost and the latency of the web view. See docs/internals/benchmarks.md.
import { join } from 'node:path';
import { pause } from '../../lib/rig.mjs';
import { benchFilePath, buildDataDirectory } from '../folder.mjs';
import { readFinalOutput, startHelper } from '../helpers.mjs';
import { readCpuMs, readMemory, startCpuMeter } from '../kernel.mjs';
import { connectTo, freeAddress } from '../nodes.mjs';
import { createScratchDirectory } from '../processes.mjs';
import { quantile } from '../statistics.mjs';
import { startCluster } from '../systems/start.mjs';

const fileCount = 100_000;
const putsPerS = 5000;
const pageCount = 20;
/** The load changes the files of two directories, and every page has both open. */
const changing = 2000;
const lists = ['d/', 'd/bench', 'd/bench/group-0000', 'd/bench/group-0001'];
const settleMs = 1500;
const entryCounts = [100, 10_000];
const busyEntryCount = 1000;
const tabCount = 10;

const toRow = (path) => `[data-path="${path}"]`;
const treeRow = toRow('/ctl');
/** A view is a URL, and the selector of what it must show. */
const subjects = {
  services: {
    fill: registerInstances,
    views: {
      list: ['/$services/', toRow('/service/large')],
      instances: ['/$services/large/', toRow('/service/large/i0')],
    },
  },
  locks: { fill: takeLocks, views: { locks: ['/$locks', '.report [data-path^="/lock/"]'] } },
  history: {
    fill: writeVersions,
    views: { history: ['/app/', '.history li[data-revision]:has(.file)'] },
  },
};
/** A path without files or history. */
const idleView = ['/none/', '#selected a[href="/none/"]'];
const busyViews = {
  tree: idleView,
  services: subjects.services.views.list,
  locks: subjects.locks.views.locks,
  history: subjects.history.views.history,
};

const listOpeningMetrics = (name) =>
  ['Ms', 'PageCpuMs', 'NodeCpuMs'].map((figure) => ({ key: name + figure, unit: 'ms' }));

export const webViewCases = [
  {
    name: 'web-view',
    about: 'CPU time of a node under 5,000 puts a second, without and with 20 open pages',
    systems: ['doozer'],
    metrics: [
      { key: 'without', unit: 'cores' },
      { key: 'with', unit: 'cores' },
      { key: 'ratio', unit: 'x' },
      { key: 'rssMb', unit: 'MB' },
    ],
    open: async (stage) => {
      const node = await startWebNode(stage);
      return { round: () => costOfPages(node, stage.options.secs), close: node.end };
    },
  },
  {
    name: 'web-view-latency',
    about: 'time from a commit to the changed row in Chromium, idle and under 5,000 puts a second',
    systems: ['doozer'],
    metrics: ['idle', 'loaded'].flatMap((phase) =>
      ['P50Ms', 'P99Ms', 'MaxMs'].map((figure) => ({ key: phase + figure, unit: 'ms' })),
    ),
    rounds: () => 1,
    open: async (stage) => {
      const node = await startWebNode(stage);
      const changes = Math.ceil(60 * stage.options.secs);
      return {
        round: async () => ({
          ...(await commitToRow(node, 'idle', changes)),
          ...(await commitToRow(node, 'loaded', changes)),
        }),
        close: node.end,
      };
    },
  },
  {
    name: 'web-view-first',
    about: 'time and CPU time until a new Chromium tab with an empty cache shows the tree',
    systems: ['doozer'],
    metrics: listOpeningMetrics('first'),
    open: async (stage) => {
      const site = await openSite(stage, entryCounts[0], [registerInstances]);
      return { round: () => measureFirstView(site), close: site.close };
    },
  },
  ...Object.entries(subjects).map(([subject, { fill, views }]) => ({
    name: `web-view-${subject}`,
    about: `time and CPU time until an open page shows the ${subject}, with 100 and 10,000 entries`,
    systems: ['doozer'],
    metrics: entryCounts.flatMap((count) =>
      Object.keys(views).flatMap((view) => listOpeningMetrics(view + count)),
    ),
    open: async (stage) => {
      const tabs = [];
      for (const count of entryCounts) {
        const site = await openSite(stage, count, [fill]);
        tabs.push({ ...site, count, tab: await openTab(site, '/', treeRow) });
      }
      return {
        round: async () => {
          const figures = {};
          for (const { count, pid, tab } of tabs)
            for (const [view, target] of Object.entries(views))
              Object.assign(figures, await measureSwitch(view + count, pid, tab, target));
          return figures;
        },
        close: () => Promise.all(tabs.map(({ close }) => close())),
      };
    },
  })),
  {
    name: 'web-view-ten',
    about: 'CPU time of a busy node with ten Chromium tabs on the tree, services, locks or history',
    systems: ['doozer'],
    metrics: Object.keys(busyViews).map((key) => ({ key, unit: 'cores' })),
    open: async (stage) => {
      const fills = Object.values(subjects).map(({ fill }) => fill);
      const site = await openSite(stage, busyEntryCount, fills);
      return { round: () => measureTenTabs(site, stage.options.secs), close: site.close };
    },
  },
];

async function launchBrowser() {
  const { chromium } = await import('playwright-core');
  return chromium.launch({
    executablePath: process.env.CHROMIUM ?? '/usr/bin/chromium',
    args: ['--no-sandbox', '--disable-gpu'],
  });
}

async function writeEach(count, write) {
  for (let at = 0; at < count; at += 200) {
    await Promise.all(Array.from({ length: Math.min(200, count - at) }, (_, i) => write(at + i)));
  }
}

/** Puts half of the instances into the service `large`, and the rest into services of ten. */
function registerInstances(client, count) {
  return writeEach(count, (i) => {
    const service = i < count / 2 ? 'large' : `small-${Math.floor(i / 10)}`;
    const body = { address: `10.0.${i >> 8}.${i & 255}:80`, tags: ['blue'], static: true };
    return client.set(`/service/${service}/i${i}`, JSON.stringify(body));
  });
}

async function takeLocks(client, count) {
  const leases = await Promise.all(Array.from({ length: 100 }, () => client.grant(600_000)));
  await writeEach(count, (i) =>
    client.createNumbered(`/lock/job-${i}/`, `worker ${i}`, { lease: leases[i % leases.length] }),
  );
}

function writeVersions(client, count) {
  return writeEach(count, (i) => client.set(`/app/file-${i % 50}`, `version ${i}`));
}

/** Starts a node and a browser. Each of `fills` writes `count` entries. */
async function openSite(stage, count, fills) {
  const [address, web] = [await freeAddress(), await freeAddress()];
  const first = { address, data: join(createScratchDirectory(), 'node') };
  const cluster = await startCluster(stage, { voters: 1, first, args: ['-w', web] });
  const client = await connectTo(address);
  for (const fill of fills) await fill(client, Math.ceil(count * stage.options.filesPart));
  const browser = await launchBrowser();
  const close = async () => {
    await browser.close();
    await client.close();
    await cluster.end();
  };
  return { address, web, browser, client, pid: cluster.pids()[0], close };
}

/** Runs in the page. Resolves with the page's time once `selector` matches. */
function awaitElement(selector) {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => reject(new Error(`the page shows no ${selector}`)), 60_000);
    const observer = new MutationObserver(check);
    function check() {
      if (document.querySelector(selector) === null) return;
      observer.disconnect();
      clearTimeout(timer);
      resolve(performance.now());
    }
    observer.observe(document, { subtree: true, childList: true });
    check();
  });
}

/** Opens `url` in a new context, which has an empty cache. */
async function openTab({ browser, web }, url, selector) {
  const page = await browser.newPage();
  const devTools = await page.context().newCDPSession(page);
  await devTools.send('Performance.enable');
  const readPageCpuMs = async () => {
    const { metrics } = await devTools.send('Performance.getMetrics');
    return metrics.find(({ name }) => name === 'ThreadTime').value * 1000;
  };
  await page.addInitScript(`globalThis.awaitElement = ${awaitElement}`);
  await page.goto(`http://${web}${url}`, { waitUntil: 'commit' });
  const shownMs = await page.evaluate((one) => globalThis.awaitElement(one), selector);
  return { page, readPageCpuMs, shownMs };
}

async function measureFirstView(site) {
  await pause(settleMs);
  const nodeMs = readCpuMs([site.pid]);
  const { page, readPageCpuMs, shownMs } = await openTab(site, '/', treeRow);
  const figures = {
    firstMs: shownMs,
    firstNodeCpuMs: readCpuMs([site.pid]) - nodeMs,
    firstPageCpuMs: await readPageCpuMs(),
  };
  await page.close();
  return figures;
}

/** Switches from the tree to a view and back. Neither the node nor the page has its entries cached. */
async function measureSwitch(name, pid, { page, readPageCpuMs }, view) {
  const show = async ([url, selector]) => {
    const startMs = performance.now();
    history.pushState(null, '', url);
    dispatchEvent(new PopStateEvent('popstate'));
    return (await globalThis.awaitElement(selector)) - startMs;
  };
  await page.evaluate(show, idleView);
  await pause(settleMs);
  const [pageMs, nodeMs] = [await readPageCpuMs(), readCpuMs([pid])];
  const figures = {
    [`${name}Ms`]: await page.evaluate(show, view),
    [`${name}NodeCpuMs`]: readCpuMs([pid]) - nodeMs,
    [`${name}PageCpuMs`]: (await readPageCpuMs()) - pageMs,
  };
  await page.evaluate(show, idleView);
  return figures;
}

async function measureTenTabs(site, seconds) {
  const figures = {};
  for (const [name, view] of Object.entries(busyViews)) {
    // The load has pushed the earlier versions out of the history.
    await writeVersions(site.client, entryCounts[0]);
    const tabs = [];
    for (let i = 0; i < tabCount; i++) tabs.push(await openTab(site, ...view));
    const load = await startPuts(site.address);
    try {
      await pause(settleMs);
      const cores = startCpuMeter([site.pid]);
      await pause(seconds * 1000);
      [figures[name]] = cores();
    } finally {
      await load.kill();
    }
    for (const { page } of tabs) await page.close();
  }
  return figures;
}

async function startWebNode(stage) {
  const [address, web] = [await freeAddress(), await freeAddress()];
  const data = join(createScratchDirectory(), 'node');
  const files = Math.max(changing, Math.ceil(fileCount * stage.options.filesPart));
  const plan = { folder: data, address, files, valueBytes: 100, tail: 0, snapshot: true };
  await buildDataDirectory(plan, stage.contender.stand.checkout);
  const cluster = await startCluster(stage, {
    voters: 1,
    first: { address, data },
    args: ['-w', web],
  });
  return { address, web, pid: cluster.pids()[0], end: cluster.end };
}

const startPuts = (address) => startHelper('paced-puts', [putsPerS, changing, 100, address]);

/**
 * Measures CPU time without and with open web pages back to back, so that other work on the machine
 * affects both measurements.
 */
async function costOfPages({ address, web, pid }, seconds) {
  const sample = async () => {
    await pause(settleMs);
    const cores = startCpuMeter([pid]);
    await pause(seconds * 1000);
    return cores()[0];
  };
  const load = await startPuts(address);
  try {
    await pause(settleMs);
    const without = await sample();
    const viewers = await startHelper('web-viewers', [pageCount, web, ...lists]);
    const withPages = await sample();
    const perPagePerS = await figuresOf(viewers);
    const { perSecond } = await figuresOf(load);
    const { rssMb } = readMemory(pid);
    return {
      without,
      with: withPages,
      ratio: withPages / without,
      rssMb,
      perPagePerS,
      putsPerS: perSecond,
    };
  } finally {
    await load.kill();
  }
}

/** Measures from the response to a set until the page's row shows that revision. */
async function commitToRow({ address, web }, phase, changes) {
  const browser = await launchBrowser();
  const client = await connectTo(address);
  let load = null;
  try {
    if (phase === 'loaded') load = await startPuts(address);
    const page = await browser.newPage();
    const path = benchFilePath(3);
    await page.goto(`http://${web}${path.slice(0, path.lastIndexOf('/'))}/`);
    await page.waitForSelector(`[data-path="${path}"]`);
    // Records each revision that the row shows, with the wall-clock time.
    await page.evaluate((at) => {
      globalThis.rows = new Map();
      const note = () => {
        const shown = document.querySelector(`[data-path="${at}"] .rev`)?.textContent ?? '';
        const revision = Number.parseInt(shown.replaceAll(/[^0-9]/g, ''), 10);
        if (!globalThis.rows.has(revision)) {
          globalThis.rows.set(revision, performance.timeOrigin + performance.now());
        }
      };
      new MutationObserver(note).observe(document.body, {
        subtree: true,
        childList: true,
        characterData: true,
      });
    }, path);
    const sent = [];
    for (let i = 0; i < changes; i++) {
      const revision = await client.set(path, `${i}`);
      sent.push({ revision, atMs: performance.timeOrigin + performance.now() });
      await pause(80 + Math.random() * 80);
    }
    await pause(settleMs);
    const seen = new Map(await page.evaluate(() => [...globalThis.rows]));
    // The load may write this file too. A change that was overwritten before it was drawn counts as shown with the later one.
    const tookMs = sent.flatMap(({ revision, atMs }) => {
      const shown = [...seen].filter(([at]) => at >= revision).map(([, ms]) => ms);
      return shown.length === 0 ? [] : [Math.max(0, Math.min(...shown) - atMs)];
    });
    tookMs.sort((a, b) => a - b);
    return {
      [`${phase}Seen`]: tookMs.length,
      [`${phase}P50Ms`]: quantile(tookMs, 0.5),
      [`${phase}P99Ms`]: quantile(tookMs, 0.99),
      [`${phase}MaxMs`]: tookMs.at(-1),
    };
  } finally {
    await client.close();
    await browser.close();
    await load?.kill();
  }
}

async function figuresOf(helper) {
  return JSON.parse((await readFinalOutput(helper)).split('\n').at(-1));
}
