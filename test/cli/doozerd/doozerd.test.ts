import { describe, expect, it } from 'vitest';
import { AssertionError, ClusterError } from '../../../src/base/index.ts';
import { doozerd } from '../../../src/cli/doozerd/main.ts';
import type { DaemonOptions } from '../../../src/server/daemon/index.ts';
import { FakeTerminal } from '../fake-terminal.ts';

async function run(words: string[], env: Record<string, string> = {}) {
  const terminal = new FakeTerminal('', env);
  let options: DaemonOptions | null = null;
  const status = await doozerd(words, terminal, async (read) => {
    options = read;
  });
  return { status, errors: terminal.errors, output: terminal.output, options };
}

const backupWithRetention = (every: number, daily: number) =>
  expect.objectContaining({
    url: 'b',
    keep: { everyMs: every * 86_400_000, dailyMs: daily * 86_400_000 },
  });

describe('doozerd', () => {
  it.each(['-h', '--help'])('prints its usage for %s', async (word) => {
    const { output, errors, status } = await run([word]);
    expect(status).toBe(0);
    expect(output + errors).toContain('Usage: doozerd [options]');
  });

  it('rejects -backup-key without -backup', async () => {
    const { errors, status } = await run(['new-epoch', '-backup-key', 'key', 'folder']);
    expect(status).toBe(2);
    expect(errors).toContain('--backup-key needs --backup');
  });

  it.each([
    ['check', '-json'],
    ['new-epoch', '--yes'],
    ['new-epoch', '-yes'],
  ])('accepts "%s" with %s', async (command, option) => {
    const { errors } = await run([command, option, '/nowhere/at/all']);
    expect(errors).toContain('it does not exist');
  });

  it.each(['check', 'new-epoch'])(
    'prints the usage of "%s" if no directory is given',
    async (command) => {
      expect(await run([command, '-h'])).toMatchObject({
        status: 0,
        errors: '',
        output: expect.stringContaining(`Usage: doozerd ${command} [--`),
      });
      expect(await run([command])).toMatchObject({
        status: 2,
        output: '',
        errors: expect.stringContaining(`usage: doozerd ${command}`),
      });
    },
  );

  it('uses the defaults if no flags are given', async () => {
    const { errors, options, status } = await run([]);
    expect([status, errors]).toEqual([0, '']);
    expect(options).toEqual({
      clusterName: 'local',
      listen: '127.0.0.1:8046',
      attach: [],
      bootUri: null,
      web: 'default',
      isWebAddressExplicit: false,
      browsers: { origins: [], hosts: [] },
      pulseMs: 1000,
      silenceMs: 60_000,
      historyRevisions: 2000,
      eventSeconds: 86_400,
      dataDirectory: './local.doozer/127.0.0.1-8046',
      wal: { readableBytes: 1024 ** 3 },
      minVoters: 2,
      secrets: { rw: '', ro: '' },
      version: expect.stringMatching(/^\d+\.\d+\.\d+/),
      tls: null,
      logLevel: 'info',
    });
  });

  it.each<[string[], Partial<DaemonOptions>]>([
    [
      ['-tlscert', 'c', '-tlskey', 'k'],
      { tls: { certFile: 'c', keyFile: 'k', clientsCertified: false } },
    ],
    [
      ['-tlscert', 'c', '-tlskey', 'k', '--tls-ca', 'a', '--tls-client-auth'],
      { tls: { certFile: 'c', keyFile: 'k', caFile: 'a', clientsCertified: true } },
    ],
    [
      ['-timeout', '5', '-l', '127.0.0.1:8047', '-w', '127.0.0.1:8001', '-a', '127.0.0.1:8046'],
      {
        silenceMs: 5000,
        listen: '127.0.0.1:8047',
        web: '127.0.0.1:8001',
        isWebAddressExplicit: true,
        attach: ['127.0.0.1:8046'],
        dataDirectory: './local.doozer/127.0.0.1-8047',
      },
    ],
    [['--timeout=2.5'], { silenceMs: 2500 }],
    [['-timeout', '0'], { silenceMs: 0 }],
    [['-timeout', '1'], { silenceMs: 1000 }],
    [['-a', 'a:1', '-a', 'b,c:3', '--a=a:1'], { attach: ['a:1', 'b:8046', 'c:3'] }],
    [['-c', 'prod'], { clusterName: 'prod', dataDirectory: './prod.doozer/127.0.0.1-8046' }],
    [['-l', ':8046'], { listen: '0.0.0.0:8046', dataDirectory: './local.doozer/0.0.0.0-8046' }],
    [['-l', '[::1]:8046'], { listen: '[::1]:8046', dataDirectory: './local.doozer/::1-8046' }],
    [['-l', '127.0.0.1:0'], { listen: '127.0.0.1:0' }],
    [['-l', ' ::1\r'], { listen: '[::1]:8046' }],
    [['-w', 'localhost'], { web: 'localhost:8000' }],
    [['-w', 'false'], { web: null, isWebAddressExplicit: true }],
    [['-w', 'true'], { web: null, isWebAddressExplicit: true }],
    [['-w', '0'], { web: null }],
    [['-pulse', '.5'], { pulseMs: 500 }],
    [['-audit', '/config/**', '-audit', '/a'], { server: { auditedGlobs: ['/config/**', '/a'] } }],
    [['-timeout', '2m'], { silenceMs: 120_000 }],
    [['-hist', '20'], { historyRevisions: 20 }],
    [
      ['-hist', '1d12h'],
      { historyRevisions: 1_000_000, historySeconds: 129_600, eventSeconds: 129_600 },
    ],
    [['-log-kept', '0'], { wal: { readableBytes: 0 } }],
    [['-log-kept', '4096'], { wal: { readableBytes: 4096 } }],
    [['-log-kept', '512M'], { wal: { readableBytes: 512 * 1024 ** 2 } }],
    [['-log-kept', '1.5 GiB'], { wal: { readableBytes: 1.5 * 1024 ** 3 } }],
    [['-log-kept', '1t'], { wal: { readableBytes: 1024 ** 4 } }],
    [['-backup', 'b'], { backup: backupWithRetention(7, 30) }],
    [['-backup', 'b', '-backup-keep', '12h, 2w'], { backup: backupWithRetention(0.5, 14) }],
    [['-backup', 'b', '-backup-keep', '1.5 D'], { backup: backupWithRetention(1.5, 1.5) }],
    [['-backup', 'b', '-backup-keep', '1d12h'], { backup: backupWithRetention(1.5, 1.5) }],
    [['-fill', '3'], {}],
    [['--data-dir', 'none'], { dataDirectory: null }],
    [['--data-dir', '/var/lib/d'], { dataDirectory: '/var/lib/d' }],
    [['-min-voters', '3'], { minVoters: 3 }],
    [['-clients-per-ip', '60'], { clientsPerAddress: 60 }],
    [['-seed', 'b:2,A, b:2'], { seeds: ['a:8046', 'b:2'] }],
    [['-seed', 'b', '-seed', 'a:1'], { seeds: ['a:1', 'b:8046'] }],
    [['-advertise', 'db1.example'], { advertise: 'db1.example' }],
    [['-b', 'doozer:?ca=h'], { bootUri: 'doozer:?ca=h' }],
    [
      [
        '--allow-origin',
        'https://a.example, http://b:81',
        '--allow-host',
        'A.example',
        '--allow-host',
        'b',
      ],
      {
        browsers: {
          origins: ['https://a.example', 'http://b:81'],
          hosts: ['a.example', 'b'],
        },
      },
    ],
  ])('parses %j', async (words, expected) => {
    const { errors, options, status } = await run(words);
    expect([status, errors]).toEqual([0, '']);
    expect(options).toMatchObject(expected);
  });

  it('reads the environment, and lets -b override it', async () => {
    const env = { DOOZER_BOOT_URI: 'doozer:?ca=a', DOOZER_RWSECRET: 'rw', DOOZER_ROSECRET: 'ro' };
    const secrets = { rw: 'rw', ro: 'ro' };
    expect((await run([], env)).options).toMatchObject({ bootUri: 'doozer:?ca=a', secrets });
    const saved = { DOOZER_RWSECRET: '\ufeffrw\r', DOOZER_ROSECRET: 'ro\r\n' };
    expect((await run([], saved)).options).toMatchObject({ secrets });
    const words = ['-b', 'doozer:?ca=b'];
    expect((await run(words, env)).options).toMatchObject({ bootUri: 'doozer:?ca=b' });
  });

  it.each([
    [['-timeout', '0.5'], '--member-timeout 0.5: must be 0 (never) or from 1s to 365d'],
    [['-timeout', '-1'], '--member-timeout -1: must be 0 (never) or from 1s to 365d'],
    [['-pulse', '0'], '--status-interval 0: must be from 10ms to 365d'],
    [['-pulse', '1e99'], '--status-interval 1e99: must be from 10ms to 365d'],
    [['-fill', '-1'], '--fill -1: must be from 0 to 365d'],
    [['-audit', 'config'], '--audit "config": must be a path or glob, such as \'/config/**\''],
    [['-hist', '1s'], '--history 1s: must be from 15s to 365d'],
    [['-hist', '0'], '--history 0: must be from 1 to 1000000'],
    [['-log-kept', '2T'], '--log-kept 2T: must be from 0 to 1T'],
    [['-backup', 'b', '-backup-keep', '0d,30d'], '--backup-keep 0d,30d: must be from 1h to 3650d'],
    [['-backup', 'b', '-backup-keep', '522w'], '--backup-keep 522w: must be from 1h to 3650d'],
    [
      ['-backup', 'b', '-backup-keep', '30d,7d'],
      '--backup-keep 30d,7d: must be a retention for daily copies that is at least as long as the one for point-in-time restores (30d)',
    ],
    [['-hist', '1000001'], '--history 1000001: must be from 1 to 1000000'],
    [
      ['--allow-origin', 'a.example'],
      '--allow-origin "a.example": must be a scheme and a host, such as https://app.example',
    ],
    [
      ['--allow-origin', 'https://a.example/x'],
      '--allow-origin "https://a.example/x": must be a scheme and a host, such as https://app.example',
    ],
    [
      ['--allow-origin', 'https://*.example'],
      '--allow-origin "https://*.example": must be a scheme and a host, such as https://app.example',
    ],
    [
      ['--allow-host', 'a.example:80'],
      '--allow-host "a.example:80": must be a host name without a port, such as config.example',
    ],
    [['-min-voters', '0'], '--min-voters 0: must be from 1 to 15'],
    [['-min-voters', '16'], '--min-voters 16: must be from 1 to 15'],
    [['-clients-per-ip', '0'], '--clients-per-ip 0: must be from 1 to 100000'],
    [['--max-connections', '0'], '--max-connections 0: must be from 1 to 100000'],
    ...['3.7', '3.7.1-rc.0', '3.5.12', '4.0.0', '3.07.0'].map((version) => [
      ['--etcd', '127.0.0.1', '--etcd-version', version],
      `--etcd-version "${version}": must be a version of etcd 3 from 3.5.13 on, such as 3.7.1`,
    ]),
    [['-l', ''], '--listen "": must be HOST or HOST:PORT'],
    [['-l', 'db^1:1'], '--listen "db^1:1": must be HOST or HOST:PORT'],
    [['-l', 'h:65536'], '--listen "h:65536": must be HOST or HOST:PORT'],
    [['-w', 'he re'], '--web "he re": must be HOST or HOST:PORT, or false for no web view'],
    [['-a', ''], '--join "": must be HOST or HOST:PORT'],
    [['-a', 'a:1,,b:2'], '--join "": must be HOST or HOST:PORT'],
    [['-a', 'doozer:?ca=h'], '--join "doozer:?ca=h": must be HOST or HOST:PORT'],
    [['-seed', ''], '--seed "": must be HOST or HOST:PORT at which other nodes can reach the node'],
    [
      ['-seed', 'a,0.0.0.0:1'],
      '--seed "0.0.0.0:1": must be HOST or HOST:PORT at which other nodes can reach the node',
    ],
    [
      ['-seed', Array.from({ length: 16 }, (_, i) => `h${i}`).join()],
      '--seed has 16 values, but the maximum is 15',
    ],
    [
      ['-seed', 'a', '-a', 'b'],
      '--seed cannot be combined with --join: a node with seeds finds its cluster through them',
    ],
    [
      ['-advertise', '0.0.0.0'],
      '--advertise "0.0.0.0": must be HOST or HOST:PORT at which other nodes can reach the node',
    ],
    [
      ['-advertise', 'a:0'],
      '--advertise "a:0": must be HOST or HOST:PORT at which other nodes can reach the node',
    ],
    [
      ['-b', 'ws://h:1'],
      '--boot-uri: invalid uri: it must begin with "doozer:?" or "doozers:?", as in "doozer:?ca=HOST:PORT"',
    ],
    [
      ['--data-dir', ''],
      '--data-dir "": must be the name of a directory, or "none" to keep the data in memory',
    ],
    [['-tlscert', 'a'], '--tls-cert requires --tls-key: TLS needs a certificate and its key'],
    [
      ['-tlskey', 'a', '--tls-ca', 'b'],
      '--tls-key requires --tls-cert: TLS needs a certificate and its key',
    ],
    [['--tls-ca', 'a'], '--tls-ca requires --tls-cert: TLS needs a certificate and its key'],
    [
      ['--tls-client-auth'],
      '--tls-client-auth requires --tls-ca: client certificates are verified against that CA',
    ],
    [
      ['-tlscert', 'a', '-tlskey', 'b', '--tls-client-auth'],
      '--tls-client-auth requires --tls-ca: client certificates are verified against that CA',
    ],
    [['-tlscert', '', '-tlskey', 'b'], '--tls-cert "": must be the name of a file'],
  ])('rejects %j with a one-line error and status 1', async (words, line) => {
    expect(await run(words)).toEqual({
      status: 1,
      errors: `doozerd: ${line}\n`,
      output: '',
      options: null,
    });
  });

  it.each(['', 'a/b', 'a b', 'x'.repeat(256)])('rejects the cluster name %j', async (name) => {
    const { errors, status } = await run(['-c', name]);
    expect(status).toBe(1);
    expect(errors).toContain(`--cluster "${name}": must be 1 to 255 letters`);
  });

  it('rejects a read-only secret without a read-write secret, and explains why', async () => {
    const { errors, status } = await run([], { DOOZER_ROSECRET: 'hush' });
    expect(status).toBe(1);
    expect(errors).toContain('would let everyone write');
    expect(errors).not.toContain('hush');
  });

  it.each([
    [['-data', 'none'], {}, 'unknown option -data; use --data-dir'],
    [['--tlsca=a'], {}, 'unknown option --tlsca; use --tls-ca'],
    [['-tlsclients'], {}, 'unknown option -tlsclients; use --tls-client-auth'],
    [['--origin', 'https://a'], {}, 'unknown option --origin; use --allow-origin'],
    [['--host', 'a'], {}, 'unknown option --host; use --allow-host'],
    [[], { DOOZER_RWSECRET_OLD: 'hush' }, 'DOOZER_RWSECRET_OLD; rename it to DOOZERD_OLD_SECRET'],
    [[], { DOOZER_ROSECRET_OLD: 'hush' }, 'rename it to DOOZERD_OLD_READ_ONLY_SECRET'],
  ])('rejects the removed name in %j %j, and gives the current one', async (words, env, reason) => {
    const { errors, status } = await run(words, { DOOZERD_SECRET: 'w', ...env });
    expect([status, errors]).toEqual([2, expect.stringContaining(reason)]);
    expect(errors).not.toContain('hush');
  });

  it('accepts old secrets alongside the new ones, verbatim', async () => {
    const env = {
      DOOZER_RWSECRET: 'new, "w" ',
      DOOZERD_OLD_SECRET: 'a,b ',
      DOOZER_ROSECRET: 'r',
      DOOZERD_OLD_READ_ONLY_SECRET: 'r',
    };
    const secrets = { rw: 'new, "w" ', ro: 'r', oldRw: 'a,b ', oldRo: 'r' };
    expect((await run([], env)).options?.secrets).toEqual(secrets);
  });

  it.each([
    [{ DOOZERD_OLD_SECRET: 'hush' }, 'DOOZERD_OLD_SECRET requires DOOZERD_SECRET'],
    [
      { DOOZER_RWSECRET: 'w', DOOZERD_OLD_READ_ONLY_SECRET: 'hush' },
      'DOOZERD_OLD_READ_ONLY_SECRET requires DOOZER_ROSECRET',
    ],
    [
      { DOOZER_RWSECRET: 'w', DOOZERD_OLD_SECRET: 'hush', DOOZER_ROSECRET: 'hush' },
      'choose another DOOZER_ROSECRET',
    ],
  ])('rejects an invalid combination of old secrets: %j', async (env, reason) => {
    const { errors, status } = await run([], env);
    expect(status).toBe(1);
    expect(errors).toContain(reason);
    expect(errors).not.toContain('hush');
  });

  it('rejects an invalid DOOZER_BOOT_URI without printing its secret', async () => {
    const { errors, status } = await run([], { DOOZER_BOOT_URI: 'ca=h&sk=hush' });
    expect(status).toBe(1);
    expect(errors).toBe(
      'doozerd: DOOZER_BOOT_URI: invalid uri: it must begin with "doozer:?" or "doozers:?", as in "doozer:?ca=HOST:PORT"\n',
    );
  });

  it.each([
    [['-x'], 'unknown option -x'],
    [['-l'], 'option -l needs a value'],
    [
      ['-timeout', 'soon'],
      'invalid value "soon" for --member-timeout: expected a number of seconds, or a duration such as 5m',
    ],
    [
      ['-hist', '1.5'],
      'invalid value "1.5" for --history: expected a duration such as 12h or 7d, or a whole number of revisions',
    ],
    [['-log-kept', '-1'], 'invalid value "-1" for --log-kept: expected a size such as 512M or 1G'],
    ...['7', '7d,', '7d,30d,90d', '1m,1y', '-7d', ''].map((text): [string[], string] => [
      ['-backup', 'b', '-backup-keep', text],
      `invalid value "${text}" for --backup-keep: expected one or two durations, such as 7d,30d`,
    ]),
    [['start'], 'unexpected argument "start"'],
    [['-v=perhaps'], 'invalid value "perhaps" for -v: expected true or false'],
  ])('treats %j as a usage error with status 2', async (words, line) => {
    expect(await run(words)).toEqual({
      status: 2,
      errors: `doozerd: ${line} (see "doozerd --help")\n`,
      output: '',
      options: null,
    });
  });

  it('prints its version and its help on standard output', async () => {
    const version = await run(['-v', '-timeout', '0.1']);
    expect([version.status, version.options]).toEqual([0, null]);
    expect(version.output).toMatch(/^doozerd \d+\.\d+\.\d+\S*\n$/);
    const help = await run(['--h']);
    expect([help.status, help.errors, help.options]).toEqual([0, '', null]);
    const flags = ['-l, --listen <addr>', '--member-timeout <time>', '--fill', 'no effect'];
    for (const word of [...flags, '(default: 60s)', 'DOOZER_RWSECRET', 'Examples:']) {
      expect(help.output).toContain(word);
    }
    expect(help.output).not.toMatch(/ -[a-z]{2}/);
  });

  it.each([
    [new ClusterError('ERR_ADDRESS_IN_USE', 'Cannot listen on "127.0.0.1:8046": it is taken')],
    [new AssertionError('R1: applied <= committed')],
    [Object.assign(new Error('EACCES: permission denied, mkdir "/x"'), { syscall: 'mkdir' })],
  ])('reports a fatal error in one line with status 1: %s', async (error) => {
    const terminal = new FakeTerminal();
    const status = await doozerd([], terminal, () => Promise.reject(error));
    expect(status).toBe(1);
    expect(terminal.errors).toMatch(/^doozerd: [^\n]*\n$/);
    expect(terminal.errors).toContain(error.message);
  });
});
