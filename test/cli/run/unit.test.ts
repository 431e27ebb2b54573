import { describe, expect, it } from 'vitest';
import { containsSecret, formatUnit, removeUnitFlag } from '../../../src/cli/run/unit.ts';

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

  it('detects a secret in the unit', () => {
    expect(containsSecret(plan)).toBe(false);
    expect(containsSecret({ ...plan, env: { DOOZER_URI: 'doozer:?ca=a:1&sk=x' } })).toBe(true);
  });
});
