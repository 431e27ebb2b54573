// `doozer lock` and `doozer elect` with a fake terminal and fake programs.

import { beforeEach, describe, expect, it } from 'vitest';
import { decodeUtf8 } from '../../../src/base/index.ts';
import { doozer } from '../../../src/cli/doozer/main.ts';
import { CliError } from '../../../src/cli/kit/output/cli-error.ts';
import type { Client } from '../../../src/client/connect/index.ts';
import { FakeCluster } from '../../client/fake-cluster.ts';
import { connected, type FakeServer, serve } from '../../client/fake-server.ts';
import { withEnoughTime } from '../../support/enough-time.ts';
import { until } from '../../support/until.ts';
import { type FakeChild, FakeTerminal } from '../fake-terminal.ts';

let server: FakeServer;
let address: string;
let client: Client;
async function startCluster() {
  server = await serve(new FakeCluster());
  address = server.address;
  client = await connected({ addresses: [address] });
}
beforeEach(startCluster);

const uri = (): string => `doozer:?ca=${address}`;

/** Starts a command without waiting for it. */
function startCommand(...words: string[]) {
  const terminal = new FakeTerminal('', { DOOZER_URI: uri() });
  let status: number | null = null;
  const ended = doozer(words, terminal).then((ending) => {
    status = ending;
    return ending;
  });
  const child = async (): Promise<FakeChild> => {
    await until(() => terminal.children.length > 0 || status !== null, 'the program');
    const [first] = terminal.children;
    if (first === undefined) throw new Error(`exited with ${status}: ${terminal.errors}`);
    return first;
  };
  return { terminal, ended, child };
}

const listLockFiles = async (directory: string): Promise<string[]> => {
  const found: string[] = [];
  for await (const { path } of client.walk(`${directory}/*`)) found.push(path);
  return found;
};

describe('doozer lock --try', () => {
  it('exits with 122 if the lock is taken, and is silent without a terminal', async () => {
    const held = await client.lock('/lock/a');
    const terminal = new FakeTerminal('', { DOOZER_URI: uri() });
    terminal.showProgressLine = undefined;
    expect(await doozer(['lock', '--try', 'a', '--', 'job'], terminal)).toBe(122);
    expect([terminal.children, terminal.errors]).toEqual([[], '']);
    expect(await listLockFiles('/lock/a')).toEqual([held.path]);
  });

  it('skips a late machine while --min-hold lasts, which a signal ends', async () => {
    const line = ['lock', '--try', '--min-hold', '1h', 'a', '--', 'job'];
    const first = startCommand(...line);
    const program = await first.child();
    program.end(3);
    const late = startCommand(...line);
    expect(await late.ended).toBe(122);
    expect(late.terminal.errors).toContain('is held by another process');
    first.terminal.receive('SIGTERM');
    expect([await first.ended, program.signals]).toEqual([3, []]);
    expect(await listLockFiles('/lock/a')).toEqual([]);
  });

  it('releases the lock when --min-hold has elapsed', async () => {
    const { child, ended } = startCommand('lock', '--try', '--min-hold', '50ms', 'a', '--', 'job');
    (await child()).end(0);
    expect([await ended, await listLockFiles('/lock/a')]).toEqual([0, []]);
  });
});

describe('doozer lock', () => {
  it('runs the program with the token in its environment, and returns its exit status', async () => {
    const { child, ended, terminal } = startCommand(
      'lock',
      'a',
      '--',
      'make',
      '-j',
      '--',
      '-t',
      'x y',
    );
    const program = await child();
    expect(program.words).toEqual(['make', '-j', '--', '-t', 'x y']);
    const [path = ''] = await listLockFiles('/lock/a');
    const file = await client.get(path);
    expect(program.env).toEqual({
      DOOZER_URI: uri(),
      DOOZER_LOCK_PATH: path,
      DOOZER_LOCK_TOKEN: String(file?.created),
    });
    expect(decodeUtf8(file?.body ?? new Uint8Array())).toMatch(/ [0-9]+$/);
    program.end(7);
    expect(await ended).toBe(7);
    expect(await listLockFiles('/lock/a')).toEqual([]);
    expect([terminal.output, terminal.errors]).toEqual(['', '']);
  });

  it('expands bare addresses to full URIs for the program', async () => {
    const { child, ended } = startCommand('-a', address, '-b', address, 'lock', 'b', '--', 'true');
    const program = await child();
    expect(program.env).toMatchObject({ DOOZER_URI: uri(), DOOZER_BOOT_URI: uri() });
    program.end(0);
    expect(await ended).toBe(0);
  });

  it('accepts an absolute lock path, and a cluster given with -a', async () => {
    const given = `doozer:?ca=${address}&x=1`;
    const { child, ended } = startCommand(
      '-a',
      given,
      '-b',
      uri(),
      'lock',
      '/deep/lock',
      '--',
      'true',
    );
    const program = await child();
    expect(program.env).toMatchObject({ DOOZER_URI: given, DOOZER_BOOT_URI: uri() });
    expect((await listLockFiles('/deep/lock')).length).toBe(1);
    program.end(0);
    expect(await ended).toBe(0);
  });

  it('waits for the holder, and removes its lock file when -t expires', async () => {
    const held = await client.lock('/lock/a');
    const { ended, terminal } = startCommand('lock', '-t', '100ms', 'a', '--', 'true');
    expect(await ended).toBe(2);
    expect(terminal.errors).toBe(
      'Error: lock "/lock/a" timeout: not acquired within 100 ms; another process holds it, or the cluster does not respond\n',
    );
    expect(terminal.children).toEqual([]);
    expect(await listLockFiles('/lock/a')).toEqual([held.path]);
  });

  it.each([
    ['SIGINT', 130],
    ['SIGTERM', 143],
  ] as const)('stops waiting on %s and removes its lock file', async (signal, status) => {
    const held = await client.lock('/lock/a');
    const { ended, terminal } = startCommand('lock', 'a', '--', 'true');
    await until(async () => (await listLockFiles('/lock/a')).length === 2, 'two lock files');
    terminal.receive(signal);
    expect(await ended).toBe(status);
    expect(await listLockFiles('/lock/a')).toEqual([held.path]);
    expect(terminal.errors).toBe('');
  });

  it('forwards signals and holds the lock until the program exits', async () => {
    const { child, ended, terminal } = startCommand('lock', 'a', '--', 'sleep', '9');
    const program = await child();
    terminal.receive('SIGINT');
    terminal.receive('SIGTERM');
    expect(program.signals).toEqual(['SIGINT', 'SIGTERM']);
    expect((await listLockFiles('/lock/a')).length).toBe(1);
    program.end(143);
    expect(await ended).toBe(143);
    expect(await listLockFiles('/lock/a')).toEqual([]);
  });

  it('kills the program after the grace period for SIGINT, but not for SIGHUP or SIGQUIT', async () => {
    const { child, ended, terminal } = startCommand('lock', '-grace', '0s', 'a', '--', 'server');
    const program = await child();
    program.onSignal = (name) => name === 'SIGKILL' && program.end(137);
    terminal.receive('SIGHUP');
    terminal.receive('SIGQUIT');
    // This timer fires later than a grace timer would.
    await new Promise((resolve) => setTimeout(resolve, 20));
    terminal.receive('SIGINT');
    expect(await ended).toBe(137);
    expect(program.signals).toEqual(['SIGHUP', 'SIGQUIT', 'SIGINT', 'SIGKILL']);
  });

  it('sends SIGTERM when the lock is lost, and exits with 123', async () => {
    const { child, ended, terminal } = startCommand('lock', 'a', '--', 'work');
    const program = await child();
    program.onSignal = (name) => {
      if (name === 'SIGTERM') program.end(0);
    };
    const [path = ''] = await listLockFiles('/lock/a');
    await client.delete(path);
    expect(await ended).toBe(123);
    expect(program.signals[0]).toBe('SIGTERM');
    const explanation = `The lock or leadership "${path}" is lost: its file was deleted`;
    expect(terminal.errors).toBe(
      `doozer: lock "/lock/a" was lost: ${explanation}; terminating "work"\n`,
    );
  });

  it('kills a program that does not exit within the grace period', async () => {
    const { child, ended } = startCommand('lock', '-grace', '50ms', 'a', '--', 'work');
    const program = await child();
    program.onSignal = (name) => {
      if (name === 'SIGKILL') program.end(137);
    };
    const [path = ''] = await listLockFiles('/lock/a');
    await client.delete(path);
    expect(await ended).toBe(123);
    expect(program.signals).toEqual(['SIGTERM', 'SIGCONT', 'SIGKILL']);
  });

  it('terminates the program before the lease expires if the cluster is unreachable @slow', async () => {
    await withEnoughTime(4000, async (ms) => {
      await startCluster();
      const { child, ended, terminal } = startCommand(
        'lock',
        '-length',
        `${ms}ms`,
        'a',
        '--',
        'work',
      );
      const program = await child();
      program.onSignal = (name) => {
        if (name === 'SIGKILL') program.end(137);
      };
      await client.close();
      await server.stop();
      expect(await ended).toBe(123);
      expect(program.signals[0]).toBe('SIGTERM');
      expect(terminal.errors).toMatch(
        /expires in [1-9][0-9.]* m?s because the cluster does not respond/,
      );
      expect(terminal.errors).toMatch(
        new RegExp(`could not be released .* it will expire within ${ms / 1000} s\n$`),
      );
    });
  });

  it('releases the lock if the program cannot be started', async () => {
    const terminal = new FakeTerminal('', { DOOZER_URI: uri() });
    terminal.startFailure = new CliError('doozer: cannot start "nothing": no such program', 127);
    expect(await doozer(['lock', 'a', '--', 'nothing'], terminal)).toBe(127);
    expect(terminal.errors).toBe('doozer: cannot start "nothing": no such program\n');
    expect(await listLockFiles('/lock/a')).toEqual([]);
  });

  it.each([
    [['lock', 'a', 'true'], 127, 'lock needs "--" and a program after the name'],
    [['lock', 'a', '--'], 127, 'lock needs "--" and a program after the name'],
    [['lock', 'a'], 127, 'use: doozer lock [options] <name> -- <program> [args]'],
    [['lock', '-length', '1ms', 'a', '--', 'x'], 2, '--length 1 ms: must be from 1 s to 24 h'],
    [['lock', '-length', '-5s', 'a', '--', 'x'], 2, '--length -5 s: must be from 1 s to 24 h'],
    [
      ['lock', '-grace', '15s', 'a', '--', 'x'],
      2,
      '--grace 15 s: must be less than --length, 15 s',
    ],
    [['lock', '-grace', 'soon', 'a', '--', 'x'], 2, 'invalid value "soon" for --grace'],
  ])('rejects %j before sending a request', async (words, status, expected) => {
    const { ended, terminal } = startCommand(...words);
    expect(await ended).toBe(status);
    expect(terminal.errors).toContain(expected);
    expect(await client.stat('/lock')).toBeNull();
  });
});

describe('doozer locks', () => {
  it('lists holders and waiters', async () => {
    const withoutLocks = startCommand('locks');
    expect(await withoutLocks.ended).toBe(1);
    expect(withoutLocks.terminal.errors).toContain('no locks are held below /lock');
    const first = startCommand('lock', 'a', '--', 'one');
    const one = await first.child();
    const second = startCommand('lock', 'a', '--', 'two');
    await until(async () => (await listLockFiles('/lock/a')).length === 2, 'two lock files');
    const query = startCommand('locks');
    expect(await query.ended).toBe(0);
    expect(query.terminal.output).toMatch(
      /^PATH .*\n\/lock\/a\/\d+ +held .* \d+ .*\n\/lock\/a\/\d+ +waits .*\n$/,
    );
    const named = startCommand('-json', 'locks', 'a');
    await named.ended;
    expect(JSON.parse(named.terminal.output.split('\n', 1)[0] ?? '')).toMatchObject({
      held: true,
      value: expect.stringMatching(/ \d+$/),
    });
    one.end(0);
    (await second.child()).end(0);
    await Promise.all([first.ended, second.ended]);
  });

  it('rejects an invalid name, and says what is allowed', async () => {
    const query = startCommand('locks', 'my lock');
    expect(await query.ended).toBe(2);
    expect(query.terminal.errors).toMatch(/Invalid lock name "my lock": .* letters, digits/);
  });
});

describe('doozer elect', () => {
  it('runs the program as leader and publishes its value', async () => {
    const { child, ended } = startCommand('elect', '-value', '10.0.0.1:80', 'web', '--', 'serve');
    const program = await child();
    const leader = await client.leader('/election/web');
    expect(program.env).toMatchObject({
      DOOZER_LEADER_PATH: leader?.path,
      DOOZER_LEADER_TOKEN: String(leader?.token),
    });
    const query = startCommand('elect', 'web');
    expect(await query.ended).toBe(0);
    expect(query.terminal.output).toBe('10.0.0.1:80\n');
    program.end(0);
    expect(await ended).toBe(0);
    const late = startCommand('elect', 'web');
    expect(await late.ended).toBe(1);
    expect([late.terminal.output, late.terminal.errors]).toEqual([
      '',
      'doozer: /election/web has no leader\n',
    ]);
  });

  it("runs the next candidate when the leader's program exits", async () => {
    const first = startCommand('elect', 'web', '--', 'one');
    const one = await first.child();
    const second = startCommand('elect', 'web', '--', 'two');
    await until(async () => (await listLockFiles('/election/web')).length === 2, 'two candidates');
    expect(second.terminal.children).toEqual([]);
    one.end(3);
    const two = await second.child();
    expect(Number(two.env['DOOZER_LEADER_TOKEN'])).toBeGreaterThan(
      Number(one.env['DOOZER_LEADER_TOKEN']),
    );
    two.end(4);
    expect([await first.ended, await second.ended]).toEqual([3, 4]);
  });
});

describe('doozer lease', () => {
  const runCommand = async (...words: string[]) => {
    const { ended, terminal } = startCommand(...words);
    return { status: await ended, output: terminal.output, errors: terminal.errors };
  };

  it('grants, shows and revokes a lease, which deletes its files', async () => {
    const granted = await runCommand('lease', 'grant', '1h');
    const id = granted.output.trim();
    expect(granted).toEqual({ status: 0, output: `${id}\n`, errors: '' });
    expect((await runCommand('add', '-lease', id, '/a')).status).toBe(0);
    expect((await runCommand('-lease', id, 'add', '/b')).status).toBe(0);
    const shown = await runCommand('lease', 'show', id);
    expect(shown.output).toMatch(/^length 3600000ms\nleft 3[3-6][0-9]{5}ms\n\/a\n\/b\n$/);
    expect(await runCommand('lease', 'revoke', id)).toEqual({ status: 0, output: '', errors: '' });
    expect(await client.get('/a')).toBeNull();
    for (const act of ['show', 'revoke', 'keep']) {
      const { errors, status } = await runCommand('lease', act, id);
      expect(status).toBe(1);
      // Only `lease revoke` prints the error text that comes from the state machine.
      const reason =
        act === 'revoke'
          ? 'is not there: it ended, or never was'
          : 'does not exist: it has ended or was never granted';
      expect(errors).toMatch(new RegExp(`^Error: .*[Ll]ease ${id} ${reason}\n$`));
    }
  });

  it('keeps a lease alive until interrupted, and does not revoke it', async () => {
    await withEnoughTime(1000, async (ms) => {
      await startCluster();
      const id = (await runCommand('lease', 'grant', `${ms}ms`)).output.trim();
      const kept = startCommand('lease', 'keep', id);
      const renewed = () => server.node.of('keepAlive').filter(({ renew }) => renew).length;
      await until(() => renewed() >= 3 || kept.terminal.errors !== '', 'three keep-alives');
      kept.terminal.receive('SIGINT');
      expect(await kept.ended).toBe(130);
      expect(await client.lease(Number(id))).not.toBeNull();
    });
  });

  it('"lease keep" exits with 1 when the lease is revoked', async () => {
    await withEnoughTime(1000, async (ms) => {
      const id = (await runCommand('lease', 'grant', `${ms}ms`)).output.trim();
      const kept = startCommand('lease', 'keep', id);
      await client.revoke(Number(id));
      expect(await kept.ended).toBe(1);
    });
  });

  it.each([
    [
      ['lease', 'grant', 'ten'],
      2,
      'invalid value "ten" for the length: expected a duration from 1 s to 24 h',
    ],
    [['lease', 'grant', '1ms'], 2, 'invalid value "1ms" for the length'],
    [['lease', 'show', '0'], 2, 'invalid lease "0": expected a positive integer'],
    [
      ['lease', 'extend', '1'],
      127,
      'unknown command "extend"; use grant, keep, list, revoke, show',
    ],
    [['add', '-lease', 'x', '/a'], 2, 'invalid value "x" for --lease'],
  ])('rejects %j', async (words, status, errors) => {
    expect(await runCommand(...words)).toMatchObject({
      status,
      errors: expect.stringContaining(errors),
    });
  });
});

describe('doozer txn', () => {
  const txn = async (...lines: string[]) => {
    const terminal = new FakeTerminal(lines.join('\n'), { DOOZER_URI: uri() });
    const status = await doozer(['txn'], terminal);
    return { status, output: terminal.output, errors: terminal.errors };
  };

  it('runs the "then" operations if the comparisons hold, and prints each result', async () => {
    const lines = ['set /a "x"', 'create /q/ "y"', 'count /n +5', 'get /a', 'get /none', 'del /a'];
    const { status, output } = await txn('absent /a', 'then', ...lines);
    expect(status).toBe(0);
    expect(output).toBe(
      [
        `set /a 1`,
        `create /q/${String(2).padStart(16, '0')} 2`,
        `count /n 3 5`,
        `get /a 1 "x"`,
        'get /none 0',
        `del /a 4`,
        '',
      ].join('\n'),
    );
  });

  it('runs the "else" operations and exits with 1 if a comparison fails', async () => {
    await client.set('/a', Uint8Array.of(0, 255));
    const { revision = 0 } = (await client.get('/a')) ?? {};
    const result = await txn('absent /a', 'then', 'set /b ""', 'else', 'get /a');
    expect(result).toEqual({ status: 1, output: `get /a ${revision} "\\x00\\xff"\n`, errors: '' });
    expect(await txn('absent /a', 'then', 'set /b ""')).toMatchObject({ status: 1, output: '' });
    expect(await client.get('/b')).toBeNull();
  });

  it('applies nothing if one operation is rejected', async () => {
    await client.set('/a', '');
    const result = await txn('then', 'set /b ""', 'set /a 0 ""');
    expect(result).toMatchObject({
      status: 1,
      output: '',
      errors: expect.stringContaining('(REV_MISMATCH)'),
    });
    expect(await client.get('/b')).toBeNull();
  });

  it('reports the position of a syntax error before sending a request', async () => {
    expect(await txn('absent /a', 'then', 'set a "x"')).toEqual({
      status: 2,
      output: '',
      errors: 'Error: line 3, column 5: invalid path a: paths begin with a slash\n',
    });
  });
});
