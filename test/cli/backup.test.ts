import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { doozer } from '../../src/cli/doozer/main.ts';
import { doozerd } from '../../src/cli/doozerd/main.ts';
import { openStore } from '../../src/io/object-store/index.ts';
import { listReachableAddresses } from '../../src/io/system/index.ts';
import { Copier, initStore } from '../../src/server/backup/index.ts';
import { FakeCluster } from '../client/fake-cluster.ts';
import { type FakeServer, serve } from '../client/fake-server.ts';
import { memoryStore } from '../io/object-store/support/memory-store.ts';
import { silentLogger } from '../server/api/rpc/support/silent.ts';
import { FakeLogCluster } from '../server/backup/fake-log-cluster.ts';
import { FakeClock } from '../support/fake-clock.ts';
import { FakeTerminal } from './fake-terminal.ts';

const odd = Uint8Array.of(32, 34, 92, 0, 255, 10);
const directory = mkdtempSync(join(tmpdir(), 'doozer-backup-'));
const at = (ms: number) => new Date(Date.UTC(2025, 0, 2, 10) + ms).toISOString();

/**
 * Creates two stores: `one` has a cluster whose files are written, changed and deleted; `two` has
 * two minimal clusters.
 */
beforeAll(async () => {
  await createBackup('one', 'C', async (sourceCluster, clock) => {
    sourceCluster.set('/config/colour', 'red');
    sourceCluster.set('/config/odd', odd);
    sourceCluster.set('/config/deep/x', 'é');
    await clock.advance(10_000);
    sourceCluster.write({ kind: 'delete', path: '/config/odd', guard: -1 });
    sourceCluster.set('/config/colour', 'blue');
  });
  await createBackup('two', 'C', async () => {});
  await createBackup('two', 'D', async () => {});
});
afterAll(() => rmSync(directory, { recursive: true }));

async function createBackup(
  name: string,
  cluster: string,
  populate: (sourceCluster: FakeLogCluster, clock: FakeClock) => Promise<void>,
) {
  const clock = new FakeClock();
  const runningCluster = new FakeLogCluster(clock, cluster);
  runningCluster.wallFrom = Date.UTC(2025, 0, 2, 10);
  const backupStore = { store: memoryStore(), key: null };
  await initStore(backupStore, true);
  const copier = new Copier({
    ...backupStore,
    node: runningCluster.node(),
    clock,
    logger: silentLogger,
    wallMs: () => runningCluster.wallFrom + clock.now(),
    uploadIntervalMs: 1000,
    address: 'a:1',
    onReport: () => {},
  });
  copier.start();
  await clock.advance(1000);
  await populate(runningCluster, clock);
  await clock.advance(1000);
  mkdirSync(join(directory, name), { recursive: true });
  const store = await openStore(join(directory, name));
  await initStore({ store, key: null }, true);
  for (const [object, { bytes }] of backupStore.store.objects) {
    if (object.includes('/')) await store.create(object, bytes);
  }
}

let cluster: FakeCluster;
let server: FakeServer;
beforeEach(async () => {
  cluster = new FakeCluster();
  server = await serve(cluster);
});

async function run(words: string, input: string | Uint8Array = '') {
  const terminal = new FakeTerminal(input, { DOOZER_URI: `doozer:?ca=${server.address}` });
  const given = words.split(' ').map((word) => word.replace(/^:/, `${directory}/`));
  const status = await doozer(['backup', ...given], terminal);
  return { status, output: terminal.output, errors: terminal.errors };
}

describe('doozer backup', () => {
  it('lists the restorable period of each epoch', async () => {
    const { output } = await run('list :one');
    expect(output).toMatch(
      /^CLUSTER .*\nprod +\S+ +1 +begun +2025-01-02T10:00:0\S+ +2025-01-02T10:00:1/,
    );
    const [line] = (await run('list :one --json')).output.split('\n');
    const { from, to } = JSON.parse(line ?? '');
    for (const moment of [from, to]) {
      expect(await run(`get --at ${moment} :one /**`)).toMatchObject({ status: 0 });
    }
  });

  it('ignores unrelated directories in the store', async () => {
    const others = join(directory, 'one', 'others');
    mkdirSync(others);
    // A symlink loop is unreadable, like another user's directory.
    symlinkSync('loop', join(others, 'loop'));
    expect(await run('list :one')).toMatchObject({ status: 0, errors: '' });
    expect(await run('get :one /config/colour')).toMatchObject({ output: 'blue' });
  });

  it('prints a past file, or the past paths that match a glob', async () => {
    expect(await run(`get --at ${at(6000)} :one /config/**`)).toMatchObject({
      status: 0,
      output: '/config/colour\n/config/deep/x\n/config/odd\n',
      errors: expect.stringContaining('as of 2025-01-02T10:00:01'),
    });
    expect(await run(`get :one /config/** --at ${at(6000)} --json`)).toMatchObject({ status: 0 });
    expect((await run(`get --at ${at(6000)} :one /config/odd`)).output).toBe(
      Buffer.from(odd).toString('latin1'),
    );
    expect((await run('get :one /config/colour')).output).toBe('blue');
    expect(await run('get :one /config/odd')).toMatchObject({ status: 1, output: '' });
    expect((await run('get :one /config')).errors).toContain('to list a directory, use /config/**');
  });

  it('writes missing files, and skips existing files, leased files and /ctl', async () => {
    const { output } = await run(`get --json --at ${at(6000)} :one /**`);
    const lock = '{"path":"/lock/a","revision":9,"created":9,"lease":7,"body":""}\n';
    cluster.set('/config/colour', 'green');
    const lines = (await run('put', Buffer.from(output + lock, 'latin1'))).output.split('\n');
    expect(lines.filter((line) => !line.includes(' /ctl/'))).toEqual([
      'kept /config/colour',
      'put /config/deep/x',
      'put /config/odd',
      'put /made',
      'left /lock/a',
      '',
    ]);
    const bodies = cluster.events.map(({ path, body }) => [path, [...body]]);
    expect(bodies).toContainEqual(['/config/odd', [...odd]]);
    expect(bodies).toContainEqual(['/config/deep/x', [...Buffer.from('é')]]);
    expect(bodies.filter(([path]) => path === '/config/colour')).toHaveLength(1);
  });

  it('accepts input with a byte order mark and carriage returns', async () => {
    const line = '{"path":"/a","revision":9,"created":9,"lease":0,"body":"x"}';
    expect((await run('put', Buffer.from(`\uFEFF${line}\r\n`))).output).toBe('put /a\n');
  });

  it('writes nothing if an input line is invalid', async () => {
    const good = '{"path":"/a","revision":9,"created":9,"lease":0,"body":""}\n';
    expect(await run('put', `${good}/b\n`)).toMatchObject({
      status: 2,
      errors: expect.stringContaining('line 2'),
    });
    expect(cluster.events).toEqual([]);
  });

  it.each([
    ['get :one', 127, 'use: doozer backup get [options] <store> <glob>'],
    ['fetch :one /x', 127, 'use init, status, list, get, put'],
    ['get :one config', 2, 'invalid path or glob "config"'],
    ['get --at 2026-02-30 :one /x', 2, 'expected a revision or a valid time'],
    ['get --at 2999-01-01 :one /x', 2, 'is in the future'],
    ['get --at 2025-01-01T00:00Z :one /x', 2, 'the earliest state is --at 2025-01-02T10:00:0'],
    ['get --at 999 :one /x', 2, 'the store has epoch 1 up to revision'],
    ['get --cluster other :one /x', 2, 'nothing for cluster "other"; it contains prod'],
    ['get :two /x', 2, '2 clusters are in'],
    ['get --cluster prod :two /x', 2, '2 clusters named "prod" are in'],
    ['list :none', 2, 'does not exist: mount it'],
    ['list --backup-key :key :one', 2, 'it does not exist'],
  ])('rejects "%s" and explains the fix', async (words, status, error) => {
    expect(await run(words)).toMatchObject({ status, output: '' });
    expect((await run(words)).errors).toContain(error);
  });

  it('reports the assumed time zone if none was given', async () => {
    const { errors } = await run('get --at 2025-01-03 :one /made');
    expect(errors).toMatch(
      /interpreting --at "2025-01-03" as Fri 2025-01-03 00:00:00 [+-]\d\d:\d\d \(.+\), \w+ ago/,
    );
  });
});

describe('doozerd restore', () => {
  const restore = async (words: string) => {
    const terminal = new FakeTerminal();
    const given = words.split(' ').map((word) => word.replace(/^:/, `${directory}/`));
    const status = await doozerd(['restore', ...given], terminal, async () => {});
    return { status, output: terminal.output, errors: terminal.errors };
  };

  it('rejects a non-empty directory or a file, and leaves it unchanged', async () => {
    writeFileSync(join(directory, 'file'), 'x');
    expect(await restore(':one --from :one --cluster prod')).toMatchObject({
      status: 1,
      errors: expect.stringContaining('choose an empty directory'),
    });
    expect(await restore(':file --from :one --cluster prod')).toMatchObject({ status: 1 });
    expect(readFileSync(join(directory, 'file'), 'utf8')).toBe('x');
  });

  it.each(['', '"copy"', ' copy'])('does not create a directory named %j', async (name) => {
    const terminal = new FakeTerminal();
    const words = ['restore', name, '--from', join(directory, 'one'), '--cluster', 'prod'];
    expect(await doozerd(words, terminal, async () => {})).toBeGreaterThan(0);
    expect(terminal.errors).toMatch(
      /a directory is required|--from and --cluster are required|correct the name/,
    );
  });

  it.each([{}, { DOOZERD_SECRET: 'w' }])('makes a copy need a secret only with %j', async (env) => {
    const copy = join(directory, `secured${Object.keys(env).length}`);
    const words = ['restore', copy, '--from', join(directory, 'one'), '--cluster', 'prod'];
    expect(await doozerd(words, new FakeTerminal('', env), async () => {})).toBe(0);
    expect(readdirSync(copy).includes('needs-secret')).toBe('DOOZERD_SECRET' in env);
  });

  it('rejects --force without --replace', async () => {
    expect(await restore(':copy --from :one --cluster prod --force')).toMatchObject({
      status: 2,
      errors: expect.stringContaining('--force needs --replace'),
    });
  });

  it('records the address of the machine in place of a wildcard', async () => {
    const [own, ...others] = listReachableAddresses('0.0.0.0:8046');
    const copy = join(directory, 'wildcard');
    await restore(':wildcard --from :one --cluster prod --listen 0.0.0.0:8046');
    const [snapshot] = readdirSync(join(copy, 'snapshots'));
    const stored = readFileSync(join(copy, 'snapshots', snapshot), 'latin1');
    expect(stored).toContain(others.length === 0 ? own : '0.0.0.0:8046');
  });

  it('quotes the suggested command for the shell', async () => {
    const { output } = await restore(':a&b --from :one --cluster prod');
    expect(output).toContain(`--data-dir '${directory}/a&b' --listen`);
  });
});
