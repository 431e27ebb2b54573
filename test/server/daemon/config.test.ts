import { readdirSync, readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { createDoozerdProgram, doozerdDialect } from '../../../src/cli/doozerd/program.ts';
import { readOptions } from '../../../src/cli/kit/arguments/command-line.ts';
import { loadSettings } from '../../../src/cli/node-settings/load-settings.ts';
import { daemonOptions } from '../../../src/cli/node-settings/options.ts';
import { createAuthority } from '../../../src/io/x509/index.ts';
import {
  nodeOptions,
  optionEntries,
  sharedOptionEntries,
} from '../../../src/server/daemon/config/index.ts';
import { resolveNodeConfig } from '../../../src/server/embed/options.ts';

const hourMs = 3_600_000;
const dayMs = 24 * hourMs;
/** One word, as in a variable without line breaks. */
const authority = Object.values(createAuthority('test')).join('').replaceAll(/\s/g, '\\n');

/**
 * Parses a command line of `flag=value` and `VARIABLE=value` words. The three options whose
 * defaults differ between `doozerd` and `startNode` get the defaults of `startNode`.
 */
async function fromCommandLine(line: string) {
  const pairs = `l=127.0.0.1:0 data-dir=none w=false ${line}`
    .trim()
    .split(' ')
    .map((word) => word.split(/=(.*)/).slice(0, 2));
  const env = Object.fromEntries(pairs.filter(([name]) => name.startsWith('DOOZER')));
  const words = pairs
    .filter(([name]) => !name.startsWith('DOOZER'))
    .map((pair) => `-${pair.join('=')}`);
  const settings = await loadSettings(
    readOptions(createDoozerdProgram(), words, doozerdDialect).given,
    {
      env,
      printError: () => {},
    },
  );
  const { version: _version, ...config } = daemonOptions(settings, '1');
  return withoutProgram(config);
}

const fromLibrary = (options: object) =>
  withoutProgram(resolveNodeConfig({ data: null, ...options }));
const withoutProgram = (config) => ({
  ...config,
  backup: config.backup && { ...config.backup, program: '' },
});

const accepted: [string, object][] = [
  ['', {}],
  [
    'l=:1 advertise=a:2 w=b c=prod',
    { listen: ':1', advertise: 'a:2', web: 'b', clusterName: 'prod' },
  ],
  ['data-dir=/d log-level=debug etcd=e', { data: '/d', logLevel: 'debug', etcd: 'e' }],
  ['w=b web-edit=true', { web: 'b', webEdit: true }],
  ['seed=B:2,a,b:2', { seed: ['B:2', 'a', 'b:2'] }],
  ['seed=a seed-count=3 hand-over-slot=true', { seed: ['a'], seedCount: 3, handOverSlot: true }],
  ['a=a,b:1 replica=true', { attach: ['a', 'b:1'], replica: true }],
  ['b=doozer:?ca=h', { bootUri: 'doozer:?ca=h' }],
  [
    'DOOZER_RWSECRET=a DOOZER_ROSECRET=b DOOZERD_OLD_SECRET=c DOOZERD_OLD_READ_ONLY_SECRET=d',
    { secret: 'a', readOnlySecret: 'b', oldSecret: 'c', oldReadOnlySecret: 'd' },
  ],
  [
    'tlscert=/c tlskey=/k tls-ca=/a tls-client-auth=true',
    { tls: { certFile: '/c', keyFile: '/k', caFile: '/a', clientsCertified: true } },
  ],
  [
    `tls-lifetime=1h DOOZERD_TLS_AUTHORITY=${authority}`,
    { tlsAuthority: authority, tlsLifetimeMs: hourMs },
  ],
  [
    'allow-origin=https://App.example allow-host=B',
    { origins: ['https://App.example'], hosts: ['B'] },
  ],
  ['hist=1d12h', { historyMs: 36 * hourMs }],
  [
    'insecure=true anonymous-read=true DOOZERD_SECRET=a',
    { insecure: true, anonymousRead: true, secret: 'a' },
  ],
  ['hist=20', { historyRevisions: 20 }],
  ['timeout=0 pulse=0.01', { silenceMs: 0, pulseMs: 10 }],
  ['min-voters=3 clients-per-ip=9', { minVoters: 3, clientsPerAddress: 9 }],
  ['max-connections=50000', { connectionsMax: 50_000 }],
  ['log-kept=0 quota=1M', { logKeptBytes: 0, quotaBytes: 1024 ** 2 }],
  ['disk-quota=1G', { diskQuotaBytes: 1024 ** 3 }],
  ['audit=/config/** audit=/a', { audit: ['/config/**', '/a'] }],
  ['backup=/b', { backup: { store: '/b' } }],
  [
    'backup=/b backup-key=/k backup-every=5 backup-keep=1d12h,1w restore-wait=5m',
    {
      backup: {
        store: '/b',
        keyFile: '/k',
        everyMs: 5000,
        keepMs: 36 * hourMs,
        keepDailyMs: 7 * dayMs,
        restoreWaitMs: 300_000,
      },
    },
  ],
];

test.each(accepted)(
  'doozerd and startNode produce the same configuration in case %#',
  async (line, options) => {
    expect(fromLibrary(options)).toEqual(await fromCommandLine(line));
  },
);

test('the cases that compare doozerd with startNode cover every option', () => {
  const covered = accepted.flatMap(([, options]) =>
    Object.entries(options).flatMap(([name, value]) =>
      value.constructor === Object ? Object.keys(value).map((key) => `${name}.${key}`) : name,
    ),
  );
  expect(new Set(covered)).toEqual(new Set(sharedOptionEntries.map(([name]) => name)));
});

test.each([
  ['seed=a a=b', { seed: ['a'], attach: ['b'] }, TypeError],
  ['seed-count=3', { seedCount: 3 }, TypeError],
  ['seed=a seed-count=0', { seed: ['a'], seedCount: 0 }, RangeError],
  ['replica=true', { replica: true }, TypeError],
  ['replica=true a=a timeout=0', { replica: true, attach: ['a'], silenceMs: 0 }, TypeError],
  ['DOOZER_ROSECRET=r', { readOnlySecret: 'r' }, TypeError],
  [
    'DOOZER_RWSECRET=w DOOZER_ROSECRET=r DOOZERD_OLD_SECRET=r',
    { secret: 'w', readOnlySecret: 'r', oldSecret: 'r' },
    TypeError,
  ],
  ['tlscert=c', { tls: { certFile: 'c' } }, TypeError],
  ['audit=config', { audit: ['config'] }, TypeError],
  ['b=ws://h', { bootUri: 'ws://h' }, TypeError],
  ['backup=', { backup: {} }, TypeError],
  ['timeout=0.5', { silenceMs: 500 }, RangeError],
  ['min-voters=16', { minVoters: 16 }, RangeError],
  [
    'backup=b backup-keep=8d,2d',
    { backup: { store: 'b', keepMs: 8 * dayMs, keepDailyMs: 2 * dayMs } },
    RangeError,
  ],
])('doozerd and startNode both reject "%s"', async (line, options, errorClass) => {
  await expect(fromCommandLine(line)).rejects.toMatchObject({ status: 1 });
  expect(() => fromLibrary(options)).toThrow(errorClass);
});

test('doozerd and startNode still differ in the ways that they did in earlier releases', async () => {
  expect((await fromCommandLine('backup=/b backup-keep=2d')).backup.keep.dailyMs).toBe(2 * dayMs);
  const backup = { store: '/b', keepMs: 2 * dayMs };
  expect(fromLibrary({ backup }).backup.keep.dailyMs).toBe(30 * dayMs);
  expect((await fromCommandLine('advertise=a')).advertise).toBe('a');
  expect(fromLibrary({ advertise: 'a' }).advertise).toBe('a:8046');
  expect((await fromCommandLine('timeout=365d')).silenceMs).toBe(365 * dayMs);
  expect(() => fromLibrary({ silenceMs: 365 * dayMs })).toThrow(RangeError);
});

test('the option table refers only to existing options, and has the same flags as the help text', () => {
  for (const [, { conflicts, requires }] of optionEntries) {
    for (const name of Object.keys({ ...conflicts, ...requires })) {
      expect(Object.keys(nodeOptions)).toContain(name);
    }
  }
  const documented = createDoozerdProgram().options.map((option) => option.name());
  for (const [, { flag, secret }] of optionEntries)
    expect(documented).toContain(secret === 'whole' ? `${flag}-file` : flag);
});

test('validation does not load the server', () => {
  const directory = 'src/server/daemon/config';
  for (const file of readdirSync(directory)) {
    const source = readFileSync(`${directory}/${file}`, 'utf8');
    for (const [, path] of source.matchAll(/^import (?!type )[^;]* from '(\.\.[^']+)'/gm)) {
      expect(path).toMatch(/\/(base|paths|naming|discovery|tls)\/index\.ts$/);
    }
  }
});
