import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, it, onTestFinished } from 'vitest';
import { doozerd } from '../../../src/cli/doozerd/main.ts';
import { settingSpecs, variableName } from '../../../src/cli/node-settings/names.ts';
import { createAuthority } from '../../../src/io/x509/index.ts';
import { FakeTerminal } from '../fake-terminal.ts';

const directory = mkdtempSync(join(tmpdir(), 'doozer-config-'));
afterAll(() => rmSync(directory, { recursive: true }));

function file(name: string, contents: string | Uint8Array): string {
  writeFileSync(join(directory, name), contents);
  return join(directory, name);
}

async function run(words: string[], env: Record<string, string> = {}) {
  const terminal = new FakeTerminal('', env);
  let options = null;
  const status = await doozerd(words, terminal, async (read) => {
    options = read;
  });
  return { status, errors: terminal.errors, output: terminal.output, options };
}

const { cert, key } = createAuthority('test');
const withYaml = (text: string | Uint8Array, env = {}) =>
  run(['--config', file('c.yaml', text)], env);

describe('the sources of options', () => {
  const groups: Record<string, string>[] = [
    {
      listen: ':1',
      advertise: 'a',
      'data-dir': '/d',
      seed: 'a,b',
      'seed-count': '3',
      'hand-over-slot': 'true',
      cluster: '007',
      web: 'false',
      etcd: ':2',
      'boot-uri': 'doozer:?ca=h',
      'tls-cert': '/c',
      'tls-key': '/k',
      'tls-ca': '/a',
      'tls-client-auth': 'true',
      'tls-crl': '/r',
      'tls-allowed-name': 'n',
      'tls-allowed-host': 'h',
      'tls-min-version': '1.2',
      'tls-max-version': '1.3',
      'tls-cipher-suites': 'TLS_AES_128_GCM_SHA256',
      'etcd-tls-cert': '/c',
      'etcd-tls-key': '/k',
      'etcd-tls-ca': '/a',
      'etcd-tls-crl': '/r',
      'etcd-tls-allowed-host': 'h',
      'web-edit': 'true',
      'allow-origin': 'https://a.example',
      'allow-host': 'a',
      history: '1d',
      'member-timeout': '5m',
      'min-voters': '3',
      'clients-per-ip': '9',
      'max-connections': '20000',
      'status-interval': '2',
      'log-kept': '1M',
      quota: '1G',
      'disk-quota': '2G',
      backup: 's3://b/p',
      'backup-key': '/b',
      'backup-every': '5',
      'backup-keep': '1d,2d',
      'restore-wait': '5m',
      audit: '/a/**',
      'log-level': 'debug',
      'anonymous-read': 'true',
      insecure: 'true',
      'secret-file': file('1', 'a'),
      'read-only-secret-file': file('2', 'b'),
      'old-secret-file': file('3', 'c'),
      'old-read-only-secret-file': file('4', 'd'),
    },
    {
      ...{ 'tls-cert': '/c', 'tls-key': '/k', 'tls-optional': 'true' },
      ...{ 'secret-file': file('7', 'f'), 'secret-optional': 'true' },
      ...{ backup: '/b', 'backup-secret-file': file('backup', 'g') },
    },
    {
      'tls-auto': 'private',
      'tls-auto-years': '2',
      'etcd-tls-auto': 'true',
      'etcd-listen': 'https://a:1,unix:///s',
      'etcd-advertise': 'https://b:2',
      'etcd-metrics': 'http://a:3',
      'etcd-name': 'n',
      'etcd-version': '3.7.1',
      'etcd-allow-host': 'a',
      'etcd-history': '1h',
      'etcd-token-ttl': '5m',
      'etcd-bcrypt-cost': '12',
      'peer-secret-file': file('6', 'e'),
      'etcd-progress-interval': '1m',
      'etcd-max-request-size': '10M',
      'etcd-max-txn-ops': '1024',
      'heartbeat-interval': '200ms',
      'election-timeout': '2s',
    },
    { 'tls-authority-file': file('8', cert + key), 'tls-lifetime': '1h', 'tls-optional': 'true' },
    { join: 'a', replica: 'true' },
    { 'boot-uri-file': file('5', 'doozer:?ca=h\n') },
  ];

  it.each(groups)(
    'give the same result as a flag, a variable, a YAML key and a JSON key (%#)',
    async (group) => {
      const entries = Object.entries(group);
      const expected = await run(entries.map(([name, value]) => `--${name}=${value}`));
      expect(expected).toMatchObject({ status: 0, errors: '' });
      const env = Object.fromEntries(entries.map(([name, value]) => [variableName(name), value]));
      expect(await run([], env)).toEqual(expected);
      expect(
        await withYaml(entries.map(([name, value]) => `${name}: ${value}\n`).join('')),
      ).toEqual(expected);
      expect(await run([], { DOOZERD_CONFIG: file('c.json', JSON.stringify(group)) })).toEqual(
        expected,
      );
    },
  );

  it('never show the authority, and name its line if it is damaged', async () => {
    const yaml = (pem) => `cluster: a\ntls-authority: |\n${pem.replaceAll(/^/gm, '  ')}`;
    const { output } = await run(['--config', file('a.yaml', yaml(cert + key)), '--print-config']);
    expect(output).toMatch(/^tls-authority +\*\*\* /m);
    expect(output).not.toContain(key.split('\n')[1]);
    expect(await withYaml(yaml(cert))).toMatchObject({
      status: 1,
      errors: expect.stringMatching(/line 2\) cannot be used: it contains no private key/),
    });
  });

  it.each([
    ['--tls-cert=c --tls-key=k', 'DOOZERD_TLS_AUTHORITY cannot be combined with --tls-cert'],
    ['--tls-key=k', 'cannot be combined with --tls-key'],
    ['--tls-auto=unverified', 'cannot be combined with --tls-auto'],
    ['--tls-client-auth', 'requires --tls-ca'],
    ['--tls-lifetime=29s', 'must be from 30s to 365d'],
    ['--tls-authority=x', 'use --tls-authority-file or DOOZERD_TLS_AUTHORITY'],
  ])('reject an authority with %s', async (flags, reason) => {
    const { errors, options } = await run(flags.split(' '), { DOOZERD_TLS_AUTHORITY: cert + key });
    expect([options, errors]).toEqual([null, expect.stringContaining(reason)]);
  });

  it('are compared for every option that has a flag', () => {
    const names = settingSpecs.filter(({ secret }) => secret !== 'whole').map(({ name }) => name);
    expect(new Set(groups.flatMap(Object.keys))).toEqual(new Set(names));
  });

  it('take precedence in the order flag, variable, earlier variable, file', async () => {
    const config = file('p.yaml', 'cluster: file\njoin: [a, b]\nmin-voters: 3\nsecret: file\n');
    const env = { DOOZERD_CLUSTER: 'env', DOOZERD_JOIN: 'c', DOOZER_RWSECRET: 'old' };
    const { options } = await run(['--config', config, '--cluster', 'flag'], env);
    expect(options).toMatchObject({
      clusterName: 'flag',
      attach: ['c:8046'],
      minVoters: 3,
      secrets: { rw: 'old' },
    });
    const newer = await run([], { ...env, DOOZERD_SECRET_FILE: file('s', 'new\n') });
    expect(newer.options.secrets.rw).toBe('new');
  });

  it('are printed by --print-config, without secrets', async () => {
    const config = file('p.yaml', 'secret: hush\nboot-uri: doozer:?ca=h&sk=hush\nquota: 1G\n');
    const env = { DOOZERD_CLUSTER: 'prod', DOOZERD_READ_ONLY_SECRET_FILE: file('s', 'hush2') };
    const { options, output, status } = await run(
      ['--config', config, '-l', ':1', '--print-config'],
      env,
    );
    expect([status, options]).toEqual([0, null]);
    expect(output).not.toContain('hush');
    expect(output.split('\n').map((line) => line.split(/ {2,}/))).toEqual(
      expect.arrayContaining([
        ['listen', '0.0.0.0:1', '--listen'],
        ['cluster', 'prod', 'DOOZERD_CLUSTER'],
        ['secret', '***', `${config}, line 1`],
        ['read-only-secret', '***', 'DOOZERD_READ_ONLY_SECRET_FILE'],
        ['quota', '1G', `${config}, line 3`],
        ['member-timeout', '60s', 'default'],
      ]),
    );
  });

  it('apply to subcommands', async () => {
    const config = file('d.yaml', 'data-dir: absent\nsecret-file: missing\n');
    expect((await run(['check', '--config', config])).errors).toContain(join(directory, 'absent'));
    const env = {
      DOOZERD_DATA_DIR: join(directory, 'new'),
      DOOZERD_CLUSTER: 'a',
      DOOZERD_BACKUP: join(directory, 'store'),
    };
    expect(await run(['restore'], env)).toMatchObject({
      status: 1,
      errors: expect.stringContaining(env.DOOZERD_BACKUP),
    });
  });
});

describe('the configuration file', () => {
  const text = 'cluster: prod\nseed:\n  - a\n  - b\nsecret: 1e3\nweb: no\ndata-dir: data\n';
  const crlf = text.replaceAll('\n', ' \r\n');

  it.each([
    ['clean', text],
    ['UTF-8 with a BOM and CRLF', `\ufeff${crlf}`],
    ['UTF-16LE', Buffer.from(`\ufeff${crlf}`, 'utf16le')],
    ['UTF-16BE', Buffer.from(`\ufeff${crlf}`, 'utf16le').swap16()],
  ])('keeps values as text and resolves paths against its directory: %s', async (_name, bytes) => {
    expect((await withYaml(bytes)).options).toMatchObject({
      clusterName: 'prod',
      seeds: ['a:8046', 'b:8046'],
      secrets: { rw: '1e3' },
      web: null,
      dataDirectory: join(directory, 'data'),
    });
  });

  it.each([
    ['cluster: a\nlisen: b', 2, 'line 2: unknown key "lisen"; did you mean "listen"?'],
    ['dataDir: b', 2, 'did you mean "data-dir"?'],
    ['timeout: 5', 2, 'did you mean "member-timeout"?'],
    ['tls:\n  cert: a', 2, 'did you mean "tls-cert"?'],
    ['web: a\nweb: b', 2, 'line 2: "web" is already set'],
    ['secret:', 2, 'line 1: "secret" has no value'],
    ['secret: null', 2, 'line 1: "secret" has no value'],
    ['listen: [a, b]', 2, '"listen" must be a single value'],
    ['web: a\nlisten: [::1]:1', 2, /line 2: invalid YAML.*single quotes/],
    ['secret: !hush', 2, 'line 1: invalid YAML'],
    ['secret=hush', 2, 'expected lines of the form'],
    ['seed:\n\t- a', 2, /line 2: invalid YAML: Tabs/],
    ['', 2, 'the file is empty'],
    [Buffer.from('web: a\n# caf\xe9', 'latin1'), 2, 'line 2: the text is not UTF-8'],
    ['\nquota: much', 2, /invalid value "much" for "quota" \(.*line 2\)/],
    ['replica: maybe', 2, 'expected true or false'],
    ['\nmin-voters: 99', 1, 'line 2: min-voters 99: must be from 1 to 15'],
    ['seed: a\njoin: b', 1, /"seed" \(.*line 1\) cannot be combined with "join" \(.*line 2\)/],
    ['secret: hush\nsecret-file: s', 1, 'cannot be combined'],
    [`#${'x'.repeat(70_000)}`, 1, 'is larger than'],
  ])(
    'rejects invalid contents with the line and the cause (%#)',
    async (contents, status, message) => {
      const result = await withYaml(contents);
      expect(result).toMatchObject({ status, options: null });
      expect(result.errors).toMatch(message);
      expect(result.errors).not.toContain('hush');
    },
  );

  it('names the line of a JSON error', async () => {
    const { errors } = await run(['--config', file('c.json', '{\n"web": false\n"cluster": "a"}')]);
    expect(errors).toContain('line 3: invalid JSON: comma expected');
  });
});

describe('a value that is not meant literally', () => {
  const variable = (name: string) => `\${${name}}`;
  /** Creates the data directory of a node that has run before. */
  function usedDirectory(name: string): string {
    mkdirSync(join(directory, name), { recursive: true });
    file(join(name, 'node'), '');
    return join(directory, name);
  }

  it.each([
    [`secret: ${variable('HUSH')}`, /"secret" .* contains a variable.*use --secret-file/],
    [`secret: ${variable('HUSH:-x')}`, 'contains a variable'],
    ['secret: $HUSH', 'contains a variable'],
    ["secret: '{{ HUSH }}'", 'contains a variable'],
    ['secret: false', 'is not a switch'],
    [`backup: s3://${variable('BUCKET')}/a`, 'contains a variable'],
    ['backup: $HOME/backup', 'contains a variable'],
    ['backup: true', 'is not a switch'],
    ['join: false', 'is not a switch'],
  ])('stops a new node, and causes a warning on an existing one: %s', async (line, message) => {
    const refused = await withYaml(`data-dir: new\n${line}`);
    const warned = await withYaml(`data-dir: ${usedDirectory('used')}\n${line}`);
    expect([refused.status, warned.status]).toEqual([2, 0]);
    for (const { errors } of [refused, warned]) {
      expect(errors).toMatch(message);
      expect(errors).not.toContain('HUSH');
    }
  });

  it('remains the secret and the data directory of an existing node', async () => {
    for (const name of ['~/old', variable('DATA'), 'false']) {
      const text = `data-dir: ${name}\nsecret: ${variable('A')}`;
      const dataDirectory = usedDirectory(name);
      const { errors, options } = await withYaml(text);
      expect(options).toMatchObject({ dataDirectory, secrets: { rw: variable('A') } });
      expect(errors).toContain('warning: "data-dir"');
      rmSync(dataDirectory, { recursive: true });
    }
  });

  it('is not used as a new data directory', async () => {
    for (const name of [variable('DATA'), 'false', '~ada/data']) {
      const config = ['--config', file('c.yaml', `data-dir: ${name}\nbackup: b`)];
      for (const words of [config, ['restore', ...config]]) {
        expect(await run(words)).toMatchObject({
          status: 2,
          errors: expect.stringContaining('"data-dir"'),
        });
      }
    }
  });

  it('is accepted from the file of a secret, and if it only resembles a variable', async () => {
    for (const text of [`secret-file: ${file('v', variable('A'))}`, 'secret: $2a$10$AB'])
      expect(await withYaml(text)).toMatchObject({ status: 0, errors: '' });
  });

  it('is the home directory if it is a leading ~', async () => {
    const env = { HOME: directory };
    file('home-secret', 'a');
    for (const result of [
      await withYaml('data-dir: ~/d\nsecret-file: ~/home-secret', env),
      await run(['--data-dir=~/d'], { ...env, DOOZERD_SECRET_FILE: '~/home-secret' }),
    ]) {
      const options = { dataDirectory: join(directory, 'd'), secrets: { rw: 'a' } };
      expect(result).toMatchObject({ errors: '', options });
    }
  });

  it('turns off the backup and the etcd API', async () => {
    const plain = await run([]);
    const off = { ...plain, options: { ...plain.options, isBackupOff: true } };
    expect(await withYaml('backup: false\nbackup-key: k\netcd: Off')).toEqual(off);
    expect(await withYaml('backup: b', { DOOZERD_BACKUP: 'no' })).toEqual(off);
    expect(await run(['--backup', 'none'])).toEqual(off);
    expect(await run([], { DOOZERD_BACKUP: '' })).toEqual(plain);
  });
});

it('warns if a repeated flag drops a value', async () => {
  expect(await run('--etcd :1 --etcd :2 -c a --cluster a -a x -a y'.split(' '))).toMatchObject({
    status: 0,
    errors: 'doozerd: warning: --etcd takes one value, so only the last, ":2", applies\n',
  });
});

describe('secrets', () => {
  it('are read from a file that a Windows shell wrote', async () => {
    const path = file('s', Buffer.from('\ufeffa b \r\n', 'utf16le'));
    expect((await run(['--secret-file', path])).options.secrets.rw).toBe('a b');
  });

  it.each([
    [['--secret-file', file('empty', '\n')], 'is empty'],
    [['--secret-file', file('lines', 'hush\nhush\n')], 'has several lines'],
    [['--secret-file', join(directory, 'none')], 'cannot read the file of --secret-file'],
    [['--secret=hush'], 'use --secret-file or DOOZERD_SECRET'],
  ])('never fall back to an open node (%#)', async (words, message) => {
    const { errors, options } = await run(words);
    expect(options).toBe(null);
    expect(errors).toContain(message);
    expect(errors).not.toContain('hush');
  });
});

it.each(['DOOZERD_SECRET', 'DOOZERD_SECRET_FILE', 'DOOZER_RWSECRET', 'DOOZERD_TLS_AUTHORITY'])(
  'rejects %s if it is set but empty',
  async (name) => {
    const errors = expect.stringContaining(`${name} is set but empty`);
    for (const value of ['', '\r'])
      expect(await run([], { [name]: value })).toMatchObject({ status: 2, errors });
  },
);

it.each(['DOOZERD_OLD_SECRET', 'DOOZERD_OLD_SECRET_FILE', 'DOOZERD_OLD_READ_ONLY_SECRET'])(
  'takes an empty %s for none',
  async (name) => {
    for (const value of ['', ' ', '\r'])
      expect(await run([], { [name]: value })).toEqual(await run([], {}));
  },
);

describe('unknown variables', () => {
  it.each([
    ['DOOZERD_HOST', 'db1.example'],
    ['DOOZERD_REPLICAS', '3'],
    ['DOOZERD_REPLICAS', '1'],
    ['DOOZERD_UNSECURE', 'true'],
    ['DOOZERD_ORIGIN', 'https://example.com'],
    ['DOOZERD_LISTEN_ADDR', '0.0.0.0'],
    ['DOOZERD_BACKUPS', 'none'],
    ['DOOZERD_QUOTAS', 'strict'],
    ['DOOZERD_LOGLEVEL', 'chatty'],
  ])(
    'get no advice that is invalid, widens access or changes the role: %s=%s',
    async (name, value) => {
      const errors = `doozerd: warning: ignoring the unknown variable ${name}\n`;
      expect(await run([], { [name]: value })).toMatchObject({ status: 0, errors });
    },
  );

  it.each([
    ['DOOZERD_TLS_CLIENTAUTH', 'require'],
    ['DOOZERD_SECURE', 'true'],
  ])(
    'still stop the node if a protection has a wrong name and value: %s=%s',
    async (name, value) => {
      const { status, errors } = await run([], { [name]: value });
      expect([status, errors]).toEqual([2, expect.stringContaining('is not valid there')]);
    },
  );

  it.each([
    ['DOOZERD_DATADIR', 'DATA_DIR'],
    ['DOOZERD_TLSCERT', 'TLS_CERT'],
    ['DOOZERD_CONFIG_FILE', 'CONFIG'],
    ['DOOZERD_CLUSTER_NAME', 'CLUSTER'],
    ['DOOZERD_RWSECRET', 'SECRET'],
    ['doozerd_secret', 'SECRET'],
    ['DOOZER_DATA_DIR', 'DATA_DIR'],
    ['DOOZER_DATADIR', 'DATA_DIR'],
    ['DOOZER_TLS_CERT', 'TLS_CERT'],
    ['DOOZER_SECRET', 'SECRET'],
    ['DOOZER_RW_SECRET', 'SECRET'],
    ['DOOZER_RWSECRET_FILE', 'SECRET_FILE'],
  ])(
    'include the near miss %s, which is an error even for a node with data',
    async (name, meant) => {
      const directory = mkdtempSync(join(tmpdir(), 'doozer-used-'));
      onTestFinished(() => rmSync(directory, { recursive: true }));
      writeFileSync(join(directory, 'node'), '');
      const { errors, status } = await run([], { DOOZERD_DATA_DIR: directory, [name]: 'hush' });
      expect(status).toBe(2);
      expect(errors).toContain(`unknown variable ${name}; rename it to DOOZERD_${meant},`);
      expect(errors).not.toContain('hush');
    },
  );

  it.each(['OPTS', 'ARGS', 'USER', 'BIN', 'HOME', 'PID_FILE', 'LOG_FILE', 'VERSION', 'IMAGE'])(
    "cause only a warning if they are a script's own, such as DOOZERD_%s",
    async (name) => {
      expect(await run([], { [`DOOZERD_${name}`]: 'a' })).toMatchObject({
        status: 0,
        errors: `doozerd: warning: ignoring the unknown variable DOOZERD_${name}\n`,
      });
    },
  );

  it('may be passed to the flag that they resemble', async () => {
    const config = file('own.yaml', 'cluster: a');
    const env = { DOOZERD_DATA: '/d', DOOZERD_CONFIG_FILE: config };
    const result = await run(['--data-dir', '/d', '--config', config], env);
    expect(result).toMatchObject({ status: 0, errors: '' });
  });

  it('are ignored silently if they belong to a client', async () => {
    const names = 'URI URL HOST HEALTH TLSCA TLSCERT TLSKEY BACKUP_SECRET SECRET LOCK_PATH';
    const env = Object.fromEntries(names.split(' ').map((name) => [`DOOZER_${name}`, 'a']));
    expect(await run([], { ...env, DOOZERD_SECRET: 'b' })).toMatchObject({ status: 0, errors: '' });
  });

  it.each(['DOOZERD', 'DOOZERD_PEERS', 'DOOZERD_WEB', 'DOOZER', 'DOOZER_PEERS'])(
    'are ignored silently if Kubernetes or Docker sets them for %s',
    async (prefix) => {
      const names =
        'PORT SERVICE_HOST SERVICE_PORT SERVICE_PORT_DOOZER PORT_8046_TCP PORT_8046_TCP_ADDR ENV_DOOZERD_SECRET ENV_WEB';
      const env = Object.fromEntries(
        names.split(' ').map((name) => [`${prefix}_${name}`, 'tcp://10.0.0.1:8046']),
      );
      expect(await run([], { ...env, [`${prefix}_NAME`]: '/app/link' })).toEqual(await run([]));
    },
  );
});
