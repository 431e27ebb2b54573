import { describe, expect, it } from 'vitest';
import { formatUnit, formatUnitSecrets, removeUnitFlag } from '../../../src/cli/doozer/run/unit.ts';
import { startProgram } from '../program.ts';

const plan = {
  name: 'web',
  commandLine: [
    '/usr/bin/node',
    '/opt/doozer.js',
    'run',
    '--local',
    'web',
    '--',
    'node',
    'server.js',
  ],
  cwd: '/srv/50% off',
  env: { PATH: '/usr/bin:/bin', HOME: '/root' },
  stopTimeoutMs: 90_000,
  user: 'shop',
};
const lineWith = (...words: readonly string[]) =>
  /^ExecStart=(.*)$/m.exec(formatUnit({ ...plan, commandLine: words }))?.[1];

describe('the generated systemd unit', () => {
  it('runs the same command in the same directory, and stops it gracefully', () => {
    const lines = formatUnit(plan).split('\n');
    expect(lines).toEqual(
      expect.arrayContaining([
        'ExecStart=/usr/bin/node /opt/doozer.js run --local web -- node server.js',
        'WorkingDirectory=/srv/50%% off',
        'Environment=PATH=/usr/bin:/bin',
        'User=shop',
        'KillMode=mixed',
        'RestartPreventExitStatus=0 78',
        'OOMPolicy=continue',
        'Environment=DOOZER_RUN_UNIT=%n',
        'StartLimitIntervalSec=0',
        'TimeoutStopSec=100',
      ]),
    );
    expect(lines.join()).not.toContain('HOME');
  });

  it('copies the TLS variables from the environment', () => {
    const files = { DOOZER_TLSCA: 'ca.pem', DOOZER_TLSCERT: 'web.pem', DOOZER_TLSKEY: 'key.pem' };
    const text = formatUnit({ ...plan, env: files });
    for (const [name, file] of Object.entries(files)) {
      expect(text).toContain(`\nEnvironment=${name}=${file}\n`);
    }
  });

  it('quotes arguments for systemd', () => {
    expect(lineWith('a b', 'say "hi"', 'c:\\d')).toBe('"a b" "say \\"hi\\"" "c:\\\\d"');
    expect(lineWith('$HOME', '100%', ';', 'x\ny')).toBe('$$HOME 100%% ";" "x\\x0ay"');
    expect(lineWith('')).toBe('""');
  });

  it("removes --unit, but not from the program's arguments", () => {
    expect(removeUnitFlag(['doozer', 'run', '-unit', 'web', '--', 'x', '-unit'])).toEqual([
      ...['doozer', 'run', 'web', '--', 'x', '-unit'],
    ]);
    expect(removeUnitFlag(['doozer', 'run', '--unit=true', 'web'])).toEqual([
      'doozer',
      'run',
      'web',
    ]);
  });

  it('needs no file without a secret', () => {
    const open = { ...plan, env: { DOOZER_URI: 'doozer:?ca=a:1' } };
    expect(formatUnit(open)).toContain('\nEnvironment="DOOZER_URI=doozer:?ca=a:1"\n');
    expect(formatUnit(open)).not.toContain('EnvironmentFile');
    expect(formatUnitSecrets(open)).toBe('');
  });

  it('moves a secret variable to a file', () => {
    const secured = { ...plan, env: { ...plan.env, DOOZER_URI: 'doozer:?ca=a:1&sk=hunter2' } };
    expect(formatUnit(secured)).not.toContain('hunter2');
    expect(formatUnit(secured)).toContain('\nEnvironmentFile=/etc/doozer/run/web.env\n');
    expect(formatUnitSecrets(secured)).toBe('DOOZER_URI="doozer:?ca=a:1&sk=hunter2"\n');
  });

  it.each([
    ['--address', 'doozer:?ca=a:1&sk=hunter2'],
    ['--env', 'DB_PASSWORD=hunter2'],
    ['--check-header', 'X-Probe: hunter2'],
    ['--check', 'http:/health?token=hunter2'],
    ['--save', 'pg_dump postgres://app:hunter2@db'],
    ['--password', 'hunter2'],
    ['server.js', '--api-key=hunter2'],
  ])('moves the argument of %s %s to that file', (first, secret) => {
    const commandLine = ['/bin/doozer', first, secret, 'last'];
    expect(lineWith(...commandLine)).toBe(`/bin/doozer ${first} \${DOOZER_UNIT_ARGUMENT_1} last`);
    expect(formatUnitSecrets({ ...plan, commandLine })).toBe(
      `DOOZER_UNIT_ARGUMENT_1="${secret}"\n`,
    );
  });

  it('quotes the values of that file', () => {
    expect(formatUnitSecrets({ ...plan, commandLine: ['doozer', '--password', 'a"\\$`%b'] })).toBe(
      'DOOZER_UNIT_ARGUMENT_1="a\\"\\\\\\$\\`%b"\n',
    );
  });
});

it('doozer run prints the secret of DOOZER_URI only with --unit-secrets @slow', async () => {
  const env = { DOOZER_URI: 'doozer:?ca=127.0.0.1:1&sk=hunter2' };
  const print = async (flag: string) => {
    const words = ['doozer', 'run', flag, '--port', '8080', 'web', '--', 'true'];
    const { exit, said } = startProgram(words, { env });
    expect((await exit).code, said.errors).toBe(0);
    return said;
  };
  const { errors, output } = await print('--unit');
  expect(output + errors).not.toContain('hunter2');
  expect(output).toContain('\nEnvironmentFile=/etc/doozer/run/web.env\n');
  expect(errors).toContain('sudo install -D -m 600 /dev/stdin /etc/doozer/run/web.env');
  expect((await print('--unit-secrets')).output).toBe(`DOOZER_URI="${env.DOOZER_URI}"\n`);
});
