import { createHash } from 'node:crypto';
import { beforeEach, describe, expect, it } from 'vitest';
import { ClusterError } from '../../src/base/index.ts';
import { doozer } from '../../src/cli/doozer/main.ts';
import { errorText } from '../../src/cli/kit/output/errors.ts';
import { nameInSecret, parseAccess } from '../../src/protocol/index.ts';
import { FakeCluster } from '../client/fake-cluster.ts';
import { type FakeServer, serve } from '../client/fake-server.ts';
import { TestNodes } from '../server/daemon/support/test-nodes.ts';
import { disableCompletionTimeout } from './completion-timeout.ts';
import { FakeTerminal } from './fake-terminal.ts';

let cluster: FakeCluster;
let server: FakeServer;
beforeEach(async () => {
  cluster = new FakeCluster();
  server = await serve(cluster);
});

async function run(...words: string[]) {
  const terminal = new FakeTerminal('', { DOOZER_URI: `doozer:?ca=${server.address}` });
  const status = await doozer(words, terminal);
  return { status, output: terminal.output, errors: terminal.errors };
}
const access = (...words: string[]) => run('access', ...words);
const entryOf = (name: string) =>
  parseAccess(Buffer.from(cluster.textAt(`/ctl/access/${name}`) ?? ''));

describe('doozer access add', () => {
  it('prints only the secret on standard output and stores its hash', async () => {
    const { status, output, errors } = await access('add', 'deploy', '-write', '/config/**');
    expect(status).toBe(0);
    expect(output).toMatch(/^deploy\.[0-9a-f]{32}\n$/);
    const secret = output.trim();
    expect(nameInSecret(secret)).toBe('deploy');
    expect(errors).toContain('deploy may read and write /config/**\n');
    expect(errors).not.toContain(secret);
    const [{ salt, sha256 } = { salt: '', sha256: '' }] = entryOf('deploy')?.secrets ?? [];
    expect(sha256).toBe(createHash('sha256').update(salt).update(secret).digest('hex'));
    const other = await run('-json', 'access', 'add', 'web', '-read', '/a/**', '--read=/b/*');
    expect(JSON.parse(other.output)).toEqual({
      name: 'web',
      read: ['/a/**', '/b/*'],
      write: [],
      secret: expect.stringMatching(/^web\./),
    });
  });

  it.each([
    ['/config', ['/config', '/config/**']],
    ['config/**', ['/config/**']],
    ['/config/**/', ['/config/**']],
    [' “/a/**”\u00a0', ['/a/**']],
    ["'/a/** b/*'", ['/a/**', '/b/*']],
  ])('normalises the pattern %j', async (typed, patterns) => {
    expect(await access('add', ' “Deploy” ', '-read', typed)).toMatchObject({ status: 0 });
    expect(entryOf('deploy')).toMatchObject({ read: patterns, write: [] });
  });

  it.each([
    ['add', 127, 'use: doozer access add [options] <name>'],
    ['add a b --read /x', 127, 'wrong number'],
    ['add deploy', 2, 'deploy would have no permissions; give --read GLOB'],
    [
      'add deploy --write /a /b /c',
      2,
      'unexpected argument "/b": each pattern needs its own --read or --write',
    ],
    ['add --read /a /b deploy', 2, 'quotes so that the shell does not expand it'],
    ['add deploy –write /a', 2, 'typographic dash'],
    [
      'add web.server --read /a',
      2,
      'invalid client name "web.server": use up to 63 letters, digits, - and _, such as web-server',
    ],
    ['add Operator --read /a', 2, 'choose another name'],
    ['add deploy --write=', 2, '--write is empty; is a shell variable unset?'],
    ['add deploy --write /', 2, "is ambiguous; to grant access to everything, use '/**'"],
    ['add deploy --write /tenants/', 2, "If you mean all of it, write '/tenants/**'"],
    ['add deploy --write /tenants//**', 2, 'has an empty name'],
    ['add deploy --read //**', 2, 'has an empty name'],
    ['add deploy --read /a/**,/b/**', 2, 'each pattern needs its own --read'],
    ['add deploy --read /{a,b}', 2, 'paths cannot contain {'],
    ['add deploy --write /ctl', 2, 'cannot grant permission to write /ctl'],
    ['add deploy --read /ctl/seen/*', 2, 'cannot grant permission to read /ctl/seen'],
    ['renew deploy --read /a', 2, 'it is an option of "access add", "access change"'],
    ['change deploy', 2, 'deploy would have no permissions'],
    ['change deploy --read /a', 1, 'there is no client deploy'],
    [
      'show',
      127,
      'unknown command "show"; use list, add, change, remove, renew, drop-old, limit, evict, uri, ca',
    ],
  ])('rejects "%s" and explains the fix', async (words, status, errors) => {
    expect(await access(...words.split(' '))).toMatchObject({
      status,
      output: '',
      errors: expect.stringContaining(errors),
    });
    expect(cluster.events).toEqual([]);
  });

  it('rejects more patterns than the limit', async () => {
    const paths = Array.from({ length: 33 }, (_, i) => `--read=/${i}`);
    const errors = expect.stringContaining('would have 66 patterns, but the limit is 64');
    expect(await access('add', 'deploy', ...paths)).toMatchObject({ status: 2, errors });
    expect(await access('add', 'deploy', ...paths.slice(1))).toMatchObject({ status: 0 });
  });

  it('leaves an existing client unchanged', async () => {
    await access('add', 'deploy', '-read', '/**', '-write', '/config/*');
    const before = cluster.textAt('/ctl/access/deploy');
    expect(await access('add', 'deploy', '-write', '/x')).toMatchObject({
      status: 1,
      output: '',
      errors:
        'Error: deploy already exists, and may read and write /config/*, and read /**; choose another name, or use "doozer access change deploy"\n',
    });
    expect(cluster.textAt('/ctl/access/deploy')).toBe(before);
  });

  it('warns about shell expansion, and when the first client is added or the last one removed', async () => {
    const first = await access('add', 'a', '-read', import.meta.dirname);
    expect(first.errors).toContain('quote it so that the shell does not expand it');
    expect(first.errors).toContain('clients without a secret no longer have access');
    const second = await access('add', 'b', '-read', '/**');
    expect(second.errors).not.toMatch(/quote|first/);
    expect((await access('remove', 'a')).errors).toBe('');
    expect((await access('remove', 'b')).errors).toContain('regain the access');
  });
});

describe('doozer access remove', () => {
  it('deletes the client and its last-seen record', async () => {
    await access('add', 'deploy', '-read', '/**');
    cluster.set('/ctl/seen/deploy', '{"at":"2026-12-23T14:05:07Z","address":"10.0.0.7"}');
    const { status, output } = await access('remove', 'Deploy');
    expect([status, output]).toEqual([0, 'deploy is removed and no longer has access\n']);
    expect(cluster.paths('/ctl/access')).toEqual([]);
    expect(cluster.paths('/ctl/seen')).toEqual([]);
  });

  it('suggests the closest name for an unknown client', async () => {
    for (const name of ['web', 'deploy', 'backup']) await access('add', name, '-read', '/**');
    const errors = 'Error: there is no client depolyer; the nearest name is deploy\n';
    expect(await access('remove', 'depolyer')).toEqual({ status: 1, output: '', errors });
  });
});

describe('doozer access renew and drop-old', () => {
  const secretsOf = (name: string) => entryOf(name)?.secrets ?? [];
  const seenAt = (agoMs: number) => new Date(Date.now() - agoMs).toISOString();

  it('adds a secret with the same permissions, then revokes the old one', async () => {
    const first = await access('add', 'deploy', '-write', '/config/**');
    const { status, output, errors } = await access('renew', 'Deploy');
    expect(status).toBe(0);
    expect(output).toMatch(/^deploy\.[0-9a-f]{32}\n$/);
    expect(output).not.toBe(first.output);
    expect(errors).toContain('doozer access drop-old deploy');
    const [, newest] = secretsOf('deploy');
    expect(secretsOf('deploy')).toHaveLength(2);
    expect((await access()).errors).toContain('deploy also has an old secret');
    expect(await access('drop-old', 'deploy')).toMatchObject({
      status: 0,
      output: 'the old secret of deploy is revoked\n',
    });
    expect(secretsOf('deploy')).toEqual([newest]);
    expect(entryOf('deploy')).toMatchObject({ read: [], write: ['/config/**'] });
    expect(await access('drop-old', 'deploy')).toMatchObject({
      status: 1,
      errors: 'Error: deploy has no old secret; "doozer access renew deploy" creates a new one\n',
    });
  });

  it('keeps an old secret that is in use, unless --force is given', async () => {
    await access('add', 'deploy', '-read', '/**');
    const address = '10.0.0.7';
    cluster.set('/ctl/seen/deploy', JSON.stringify({ at: seenAt(86_400_000), address }));
    await access('renew', 'deploy');
    expect(await access('drop-old', 'deploy')).toMatchObject({
      status: 1,
      errors: expect.stringContaining(
        'was used 1d0h ago from 10.0.0.7, and the new one has not been used since',
      ),
    });
    const seen = (oldAgoMs: number) => {
      const old = { at: seenAt(oldAgoMs), address };
      cluster.set('/ctl/seen/deploy', JSON.stringify({ at: seenAt(1000), address: 'h', old }));
    };
    seen(300_000);
    expect((await access('drop-old', 'deploy')).errors).toMatch(
      /was used [56]m\d+s ago from 10.0.0.7; /,
    );
    expect(secretsOf('deploy')).toHaveLength(2);
    expect(await access('drop-old', 'deploy', '-force')).toMatchObject({ status: 0 });
    expect(secretsOf('deploy')).toHaveLength(1);
    await access('renew', 'deploy');
    seen(3_600_000);
    expect(await access('drop-old', 'deploy')).toMatchObject({ status: 0 });
  });

  it('rejects an unknown client, too many secrets and an invalid file', async () => {
    await access('add', 'deploy', '-read', '/**');
    expect(await access('renew', 'web')).toMatchObject({
      status: 1,
      errors: 'Error: there is no client web; the nearest name is deploy\n',
    });
    for (let i = 1; i < 8; i++) await access('renew', 'deploy');
    const { errors } = await access('renew', 'deploy');
    expect(errors).toContain('deploy already has the maximum of 8 secrets');
    cluster.set('/ctl/access/odd', 'not JSON');
    expect((await access('renew', 'odd')).errors).toContain('/ctl/access/odd is invalid');
  });
});

it('names the missing permission after the legacy "permission denied"', () => {
  const format = (message: string) =>
    errorText(new ClusterError('ERR_ACCESS_DENIED', message), true);
  const needed = 'permission denied: this needs permission to write "/config/x"';
  expect(format(needed)).toBe(`${needed} (OTHER, ERR_ACCESS_DENIED)`);
  expect(format('h:1 refused this client: permission denied')).toBe(
    'permission denied: add the secret to --address or DOOZER_URI as "&sk=SECRET" (OTHER, ERR_ACCESS_DENIED)',
  );
});

describe('doozer access', () => {
  it('lists the permissions of each client, and when and where it was last seen', async () => {
    expect(await access()).toMatchObject({ status: 0, output: '' });
    await access('add', 'web', '-write', '/services/web', '-read', '/config/**');
    await access('add', 'deploy', '-read', '/**');
    const at = new Date(Date.now() - 7_500_000).toISOString();
    cluster.set('/ctl/seen/web', JSON.stringify({ at, address: '10.0.0.7' }));
    cluster.set('/ctl/access/odd', 'not JSON');
    const { output, errors } = await access();
    expect(output).toBe(`\
NAME    READ        WRITE             LAST SEEN  FROM
deploy  /**         -                 never      -
odd     -           -                 never      -
web     /config/**  /services/web     2h5m ago   10.0.0.7
                    /services/web/**
`);
    expect(errors).toContain('odd has no permissions because /ctl/access/odd is invalid');
    const lines = (await run('-json', 'access')).output.trim().split('\n');
    expect(lines.map((line) => JSON.parse(line))).toMatchObject([
      { name: 'deploy', read: ['/**'], write: [], lastSeen: null, address: null },
      { name: 'odd', read: [], write: [] },
      { name: 'web', lastSeen: at, address: '10.0.0.7' },
    ]);
  });

  it('completes actions, options, paths and client names', async () => {
    disableCompletionTimeout();
    await access('add', 'deploy', '-read', '/**');
    cluster.set('/config/a');
    const complete = async (...words: string[]) =>
      (await run('completion', 'candidates', 'doozer', 'access', ...words)).output;
    expect(await complete('re')).toMatch(/^remove\t.*\nrenew\t.*\n$/);
    expect(await complete('add', 'x', '--w')).toMatch(/^--write\t/);
    expect(await complete('add', 'x', '-write', '/con')).toBe('/config/\n');
    expect(await complete('remove', 'd')).toBe('deploy\n');
    expect(await complete('change', 'd')).toBe('deploy\n');
    expect(await complete('drop-old', 'd')).toBe('deploy\n');
    expect(await complete('add', 'd')).toBe('');
  });
});

it('a real node enforces a client\'s permissions until it is removed, and rejects "access add" without a read-write secret', async () => {
  const testNodes = new TestNodes();
  try {
    const [node, open] = await Promise.all([
      testNodes.start('0', { dataDirectory: null, secrets: { rw: 'w', ro: '' } }),
      testNodes.start('1', { dataDirectory: null }),
    ]);
    const at = async (uri: string, ...words: string[]) => {
      const terminal = new FakeTerminal('x', { DOOZER_URI: uri });
      const status = await doozer(words, terminal);
      return { status, output: terminal.output, errors: terminal.errors };
    };
    const uri = `doozer:?ca=${node.address}&sk=`;
    const added = await at(`${uri}w`, 'access', 'add', 'deploy', '-write', '/config/**');
    const deploy = uri + added.output.trim();
    expect(await at(deploy, 'set', '/config/a', '-1')).toMatchObject({ status: 0 });
    expect(await at(deploy, 'set', '/other', '-1')).toMatchObject({
      errors:
        'Error: permission denied: this needs permission to write "/other" (OTHER, ERR_ACCESS_DENIED)\n',
    });
    expect((await at(deploy, 'access')).errors).toContain('needs the read-write secret');
    expect((await at(`${uri}w`, 'access')).output).toMatch(/^deploy .* ago +127\.0\.0\.1$/m);

    const renewed = await at(`${uri}w`, 'access', 'renew', 'deploy');
    expect(await at(deploy, 'get', '/config/a')).toMatchObject({ status: 0 });
    const status = await at(`${uri}w`, 'status');
    const shown = status.output.replaceAll(/\s+/g, ' ');
    expect(shown).toMatch(/ old secret deploy, used by a client at 127\.0\.0\.1 \d+s ago; once /);
    expect(status.output).toContain('    doozer access drop-old deploy\n');
    expect((await at(`${uri}w`, 'access', 'drop-old', 'deploy')).errors).toContain('was used');
    await at(`${uri}w`, 'access', 'drop-old', 'deploy', '-force');
    expect((await at(deploy, 'get', '/config/a')).errors).toContain('permission denied');
    const renewedUri = uri + renewed.output.trim();
    expect(await at(renewedUri, 'get', '/config/a')).toMatchObject({ status: 0 });
    expect((await at(renewedUri, 'status')).output).not.toContain('old secret');
    await at(`${uri}w`, 'access', 'remove', 'deploy');
    expect((await at(deploy, 'get', '/config/a')).errors).toContain('permission denied');

    const openUri = `doozer:?ca=${open.address}`;
    expect(await at(openUri, 'access', 'add', 'deploy', '-write', '/config/**')).toMatchObject({
      status: 2,
      output: '',
      errors: expect.stringContaining('needs DOOZERD_SECRET, set on all nodes'),
    });
  } finally {
    await testNodes.end();
  }
});
