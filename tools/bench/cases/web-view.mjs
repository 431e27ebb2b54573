// The cost and the latency of the web view. See docs/internals/benchmarks.md.
import { join } from 'node:path';
import { pause } from '../../lib/rig.mjs';
import { benchFilePath, buildDataDirectory } from '../folder.mjs';
import { readFinalOutput, startHelper } from '../helpers.mjs';
import { readMemory, startCpuMeter } from '../kernel.mjs';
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
const instanceCount = 10_000;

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
    name: 'web-view-services',
    about: 'time until the Services page appears in Chromium, with 10,000 instances',
    systems: ['doozer'],
    metrics: [
      { key: 'listMs', unit: 'ms' },
      { key: 'instancesMs', unit: 'ms' },
    ],
    open: async (stage) => {
      const web = await freeAddress();
      const address = await freeAddress();
      const data = join(createScratchDirectory(), 'node');
      const first = { address, data };
      const cluster = await startCluster(stage, { voters: 1, first, args: ['-w', web] });
      await registerInstances(address, Math.ceil(instanceCount * stage.options.filesPart));
      const browser = await launchBrowser();
      const page = await browser.newPage();
      await page.goto(`http://${web}/`);
      await page.waitForSelector('[data-path="/service"]');
      return {
        round: async () => ({
          listMs: await timeToRow(page, '/$services/', '/service/large'),
          instancesMs: await timeToRow(page, '/$services/large/', '/service/large/i0'),
        }),
        close: async () => {
          await browser.close();
          await cluster.end();
        },
      };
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

/** Puts half of the instances into the service `large`, and the rest into services of ten. */
async function registerInstances(address, count) {
  const client = await connectTo(address);
  const write = (i) => {
    const service = i < count / 2 ? 'large' : `small-${Math.floor(i / 10)}`;
    const body = { address: `10.0.${i >> 8}.${i & 255}:80`, tags: ['blue'], static: true };
    return client.set(`/service/${service}/i${i}`, JSON.stringify(body), -1);
  };
  for (let at = 0; at < count; at += 200) {
    await Promise.all(Array.from({ length: Math.min(200, count - at) }, (_, i) => write(at + i)));
  }
  await client.close();
}

/** Switches from the tree to `url`, and measures until the row appears. The node has no services cached. */
async function timeToRow(page, url, path) {
  const navigate = (to) => {
    history.pushState(null, '', to);
    dispatchEvent(new PopStateEvent('popstate'));
    return performance.now();
  };
  await page.evaluate(navigate, '/');
  await pause(settleMs);
  const startMs = await page.evaluate(navigate, url);
  const shown = await page.waitForFunction(
    (at) => document.querySelector(`[data-path="${at}"]`) !== null && performance.now(),
    path,
  );
  return (await shown.jsonValue()) - startMs;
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
      const revision = await client.set(path, `${i}`, -1);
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
