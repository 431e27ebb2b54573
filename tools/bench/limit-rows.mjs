// The limits of docs/reference/limits.md on numbers of things. The cases `limits` time their commands, and
// test/limits checks their readers.
import { limits } from '../../src/base/index.ts';
import { loadModule } from './load-module.mjs';

const { quotaRules } = await loadModule('core/tree', 'quotas/directory-quotas.ts');

const range = (from, to) => Array.from({ length: to - from }, (_, i) => from + i);

async function inBatches(from, to, size, write) {
  for (let at = from; at < to; at += size) await write(range(at, Math.min(to, at + size)));
}

const forEach = (write) => (client, from, to) =>
  inBatches(from, to, 500, (numbers) => Promise.all(numbers.map((n) => write(client, n))));

const writeFiles = (toPath, toBody) => forEach((client, n) => client.set(toPath(n), toBody(n)));

const toInstance = (n) =>
  JSON.stringify({ address: `10.${n >> 16}.${(n >> 8) & 255}.${n & 255}:80`, static: true });

/**
 * `fill(client, from, to)` adds the items with those numbers. `commands` list or read them all.
 */
export const limitRows = [
  {
    name: 'quotas',
    max: quotaRules.quotasMax,
    fill: writeFiles(
      (n) => `/ctl/quota/q/d${n}/.quota`,
      () => '{"files":10}',
    ),
    commands: ['quota'],
  },
  {
    name: 'key-spaces',
    max: limits.keySpacesMax,
    fill: forEach((client, n) => client.keys(`space${n}`).next()),
    commands: ['keys --status'],
  },
  {
    name: 'leases',
    max: limits.leasesMax,
    fill: forEach((client) => client.grant(3_600_000, { keep: false })),
    commands: ['lease list', 'lease list --summary'],
  },
  {
    name: 'hosts',
    max: limits.routeHostsMax,
    fill: writeFiles(
      (n) => `/route/h${n}.example`,
      (n) => `{"/":"s${n}"}`,
    ),
    commands: ['route', 'status'],
  },
  {
    name: 'instances',
    max: limits.serviceFilesMax,
    fill: writeFiles((n) => `/service/web/i${n}`, toInstance),
    commands: ['services', 'services web', 'ls -l /service/web', 'du /service'],
  },
  {
    name: 'services',
    max: limits.serviceFilesMax,
    fill: writeFiles((n) => `/service/s${n}/i`, toInstance),
    commands: ['services', 'tree /service', 'find /service'],
  },
  {
    name: 'settings',
    max: limits.configFilesMax,
    fill: writeFiles((n) => `/config/shop/s${n}`, String),
    commands: ['config get /config/shop', 'export /config/shop', 'history /config', 'undo /config'],
  },
];
