import { beforeEach, describe, expect, it } from 'vitest';
import { utf8 } from '../../src/base/index.ts';
import { doozer } from '../../src/cli/doozer/main.ts';
import { FakeCluster } from '../client/fake-cluster.ts';
import { type FakeServer, serve, silentPort } from '../client/fake-server.ts';
import { withEnoughTime } from '../support/enough-time.ts';
import { until } from '../support/until.ts';
import { FakeTerminal } from './fake-terminal.ts';

let cluster: FakeCluster;
let server: FakeServer;
beforeEach(async () => {
  cluster = new FakeCluster();
  server = await serve(cluster);
});

/** Runs a command and returns its output and exit status. */
async function run(words: string[], input: string | Uint8Array = '', env = {}) {
  const uri = `doozer:?ca=${server.address}`;
  const terminal = new FakeTerminal(input, { DOOZER_URI: uri, ...env });
  const status = await doozer(words, terminal);
  return { status, output: terminal.output, errors: terminal.errors, terminal };
}

/** Matches an error message that ends with `code` in parentheses. */
const endsWithCode = (code: string): string =>
  expect.stringMatching(new RegExp(`^.+ \\(${code}\\)\n$`)) as string;

const result = (status: number, output: string, errors = '') => ({ status, output, errors });

describe('doozer add', () => {
  it('creates a file and prints its revision', async () => {
    expect(await run(['add', '/a'], 'body')).toMatchObject(result(0, '1\n'));
    expect(cluster.events[0]).toMatchObject({ path: '/a', body: utf8('body') });
  });

  it('creates an empty file from empty input', async () => {
    expect(await run(['add', '/ctl/cal/1'])).toMatchObject(result(0, '1\n'));
    expect(cluster.events[0]?.body.length).toBe(0);
  });

  it('fails with status 1 if the file exists', async () => {
    cluster.set('/a');
    expect(await run(['add', '/a'])).toMatchObject(result(1, '', endsWithCode('REV_MISMATCH')));
  });
});

describe('doozer set', () => {
  it('writes binary input unchanged', async () => {
    const body = Uint8Array.of(0, 10, 255, 13, 10);
    expect(await run(['set', '/a', '0'], body)).toMatchObject(result(0, '1\n'));
    expect([...(cluster.events[0]?.body ?? [])]).toEqual([...body]);
  });

  it('accepts negative revisions as arguments', async () => {
    cluster.set('/a');
    expect(await run(['set', '/a', '-1'], 'x')).toMatchObject(result(0, '2\n'));
    expect(await run(['set', '/a', '-2'], 'x')).toMatchObject(
      result(1, '', endsWithCode('REV_MISMATCH')),
    );
    expect(await run(['set', '/a', '+9'], 'x')).toMatchObject(result(0, '4\n'));
  });

  it.each([
    ['/a/b', 'NOTDIR'],
    ['/d', 'ISDIR'],
    ['a', 'BAD_PATH'],
    ['/', 'ISDIR'],
    ['/a b', 'BAD_PATH'],
  ])('fails on %s with %s', async (path, name) => {
    cluster.set('/a');
    cluster.set('/d/x');
    expect(await run(['set', path, '-1'], 'x')).toMatchObject(result(2, '', endsWithCode(name)));
  });

  it.each(['x', '', '1.5', '1e3', '0x10', '99999999999999999999', ' 1'])(
    'rejects revision %j before reading the input',
    async (rev) => {
      const { terminal, ...rest } = await run(['set', '/a', rev]);
      expect(rest).toMatchObject({ status: 2, output: '' });
      expect(rest.errors).toBe(
        `Error: invalid revision "${rev}": expected an integer, such as 41, 0 or -1; "doozer put" and "doozer rm" need no revision\n`,
      );
      expect(terminal.inputsRead).toBe(0);
    },
  );
});

describe('doozer get', () => {
  it('prints exactly the body', async () => {
    cluster.set('/a', Uint8Array.of(1, 0, 255, 10));
    expect(await run(['get', '/a'])).toMatchObject(result(0, '\x01\x00\xff\n'));
    cluster.set('/a', 'no line feed');
    expect(await run(['get', '/a'])).toMatchObject(result(0, 'no line feed'));
  });

  it('prints nothing and exits with 0 for a missing file', async () => {
    expect(await run(['get', '/none'])).toMatchObject(result(0, ''));
  });

  it('fails on a directory', async () => {
    cluster.set('/d/a');
    expect(await run(['get', '/d'])).toMatchObject(result(2, '', endsWithCode('ISDIR')));
  });
});

describe('doozer del', () => {
  it('deletes the file and prints nothing', async () => {
    cluster.set('/a');
    expect(await run(['del', '/a', '1'])).toMatchObject(result(0, ''));
    expect(cluster.textAt('/a')).toBe(null);
    expect(await run(['del', '/a', '0'])).toMatchObject(result(0, ''));
  });

  it('fails with status 1 when the file changed', async () => {
    cluster.set('/a');
    cluster.set('/a');
    expect(await run(['del', '/a', '1'])).toMatchObject(
      result(1, '', endsWithCode('REV_MISMATCH')),
    );
  });
});

describe('doozer touch', () => {
  it('rewrites an existing file and creates a missing one', async () => {
    cluster.set('/a', 'kept');
    expect(await run(['touch', '/a'])).toMatchObject(result(0, ''));
    expect(cluster.events[1]).toMatchObject({ path: '/a', body: utf8('kept') });
    expect(await run(['touch', '/b'])).toMatchObject(result(0, ''));
    expect(cluster.events[2]).toMatchObject({ path: '/b' });
    expect(await run(['touch', '/'])).toMatchObject(result(2, '', endsWithCode('ISDIR')));
  });
});

describe('doozer stat', () => {
  it('prints the revision and length of a file, and "d" and the entry count of a directory', async () => {
    cluster.set('/d/a', 'abc');
    cluster.set('/d/b');
    expect(await run(['stat', '/d/a'])).toMatchObject(result(0, '1 3\n'));
    expect(await run(['stat', '/d'])).toMatchObject(result(0, 'd 2\n'));
    expect(await run(['stat', '/'])).toMatchObject(result(0, 'd 1\n'));
  });

  it.each(['/none', 'a bad path', ''])('reports that %j does not exist', async (path) => {
    const hint =
      path === 'a bad path' ? `: paths begin with a slash; did you mean "/${path}"?` : '';
    const errors = `No such file or directory: ${path}${hint}\n`;
    expect(await run(['stat', path])).toMatchObject(result(2, '', errors));
  });
});

describe('doozer find', () => {
  beforeEach(() => {
    for (const path of ['/a/b', '/a-b', '/a.b', '/a/x/y/z', '/a/x/y2', '/c', '/B'])
      cluster.set(path);
  });

  it('prints directories before their contents, with names in byte order', async () => {
    const all = '/\n/B\n/a\n/a/b\n/a/x\n/a/x/y\n/a/x/y/z\n/a/x/y2\n/a-b\n/a.b\n/c\n';
    expect(await run(['find', '/'])).toMatchObject(result(0, all));
    const some = '/a/x\n/a/x/y\n/a/x/y/z\n/a/x/y2\n';
    expect(await run(['find', '/a/x'])).toMatchObject(result(0, some));
    expect(await run(['find', '/c'])).toMatchObject(result(0, '/c\n'));
  });

  it('prints the tree of an older revision', async () => {
    expect(await run(['find', '-r', '2', '/'])).toMatchObject(result(0, '/\n/a\n/a/b\n/a-b\n'));
    expect(await run(['-r=1', 'find', '/'])).toMatchObject(result(0, '/\n/a\n/a/b\n'));
    expect(await run(['find', '-r', '0', '/'])).toMatchObject(result(0, '/\n/a\n/a/b\n'));
  });

  it('exits with 0 for a missing path, but not for a compacted revision', async () => {
    expect(await run(['find', '/none'])).toMatchObject(result(0, '', endsWithCode('NOENT')));
    expect(await run(['find', '/*'])).toMatchObject(result(0, '', endsWithCode('NOENT')));
    cluster.oldest = 5;
    expect(await run(['find', '-r', '1', '/'])).toMatchObject(
      result(2, '', endsWithCode('TOO_LATE')),
    );
  });
});

describe('doozer rev, self and nop', () => {
  it('rev prints the revision, self the node id, and nop nothing', async () => {
    expect(await run(['rev'])).toMatchObject(result(0, '0\n'));
    expect(await run(['nop'])).toMatchObject(result(0, ''));
    expect(await run(['rev'])).toMatchObject(result(0, '1\n'));
    expect(await run(['self'])).toMatchObject(result(0, server.node.id));
  });
});

describe('doozer wait', () => {
  it('prints one record, with set, del, or an empty word for a nop', async () => {
    cluster.set('/a', 'two\nlines');
    cluster.delete('/a');
    cluster.nop();
    expect(await run(['wait', '-r', '1', '/a'])).toMatchObject(
      result(0, '/a 1 set 9\ntwo\nlines\n'),
    );
    expect(await run(['wait', '-r', '2', '/**'])).toMatchObject(result(0, '/a 2 del 0\n\n'));
    expect(await run(['wait', '-r', '3', '/'])).toMatchObject(result(0, '/ 3  0\n\n'));
    expect(await run(['wait', '-r', '-7', '/**'])).toMatchObject(
      result(0, '/a 1 set 9\ntwo\nlines\n'),
    );
  });

  it('includes the current revision by default', async () => {
    cluster.set('/a', '1');
    cluster.set('/a', '2');
    expect(await run(['wait', '/a'])).toMatchObject(result(0, '/a 2 set 1\n2\n'));
  });

  it('waits for a future change', async () => {
    const waiting = run(['wait', '/a']);
    await until(() => server.node.count('watch') === 1, 'the wait');
    cluster.set('/b');
    cluster.set('/a', 'x');
    expect(await waiting).toMatchObject(result(0, '/a 2 set 1\nx\n'));
  });

  it('gives up after -t', async () => {
    await withEnoughTime(1000, async (ms) => {
      const errors = `Error: wait timeout: nothing changed within ${ms / 1000} s\n`;
      expect(await run(['wait', '-t', `${ms}ms`, '/a'])).toMatchObject(result(2, '', errors));
    });
    const env = { DOOZER_URI: `doozer:?ca=${(await silentPort()).address}` };
    const silence = 'Error: wait timeout: the cluster did not respond within 100 ms\n';
    expect(await run(['wait', '-t', '100ms', '/a'], '', env)).toMatchObject(result(2, '', silence));
    expect(await run(['wait', '-t', '1ns', '/a'])).toMatchObject({ status: 2 });
    cluster.set('/a');
    expect(await run(['wait', '-t', '1000h', '/a'])).toMatchObject(result(0, '/a 1 set 0\n\n'));
    expect(await run(['wait', '-t', '1m', '/a'])).toMatchObject(result(0, '/a 1 set 0\n\n'));
    expect(await run(['wait', '-t', '0', '/a'])).toMatchObject(result(0, '/a 1 set 0\n\n'));
  });

  it('reports a compacted revision and an invalid glob', async () => {
    cluster.set('/a');
    cluster.set('/a');
    cluster.oldest = 2;
    expect(await run(['wait', '-r', '1', '/a'])).toMatchObject(
      result(2, '', endsWithCode('TOO_LATE')),
    );
    const errors = 'Error: invalid glob pattern: /[ (OTHER, ERR_BAD_GLOB)\n';
    expect(await run(['wait', '/['])).toMatchObject(result(2, '', errors));
  });
});

describe('doozer watch', () => {
  it('prints records from the current revision until Ctrl-C', async () => {
    cluster.set('/old', 'x');
    cluster.set('/a', '1');
    const terminal = new FakeTerminal('', { DOOZER_URI: `doozer:?ca=${server.address}` });
    const watching = doozer(['watch', '/**'], terminal);
    await until(() => terminal.output.includes('/a 2'), 'the current revision');
    cluster.delete('/a');
    cluster.nop();
    await until(() => terminal.output.includes('/ 4'), 'the nop');
    terminal.pressCtrlC();
    expect(await watching).toBe(130);
    expect(terminal.output).toBe('/a 2 set 1\n1\n/a 3 del 0\n\n/ 4  0\n\n');
    expect(terminal.errors).toBe('');
  });

  it('continues on another node without missing or repeating a record', async () => {
    const _other = await serve(cluster);
    const terminal = new FakeTerminal('', { DOOZER_URI: `doozer:?ca=${server.address}` });
    const watching = doozer(['watch', '-r', '1', '/**'], terminal);
    for (let i = 1; i <= 20; i++) cluster.set('/a', `${i}`);
    await until(() => terminal.output.includes('/a 20 '), 'the first node');
    server.node.die();
    for (let i = 21; i <= 40; i++) cluster.set('/a', `${i}`);
    await until(() => terminal.output.includes('/a 40 '), 'the second node');
    terminal.pressCtrlC();
    await watching;
    const revisions = [...terminal.output.matchAll(/\/a (\d+) set/g)].map(([, rev]) => Number(rev));
    expect(revisions).toEqual(Array.from({ length: 40 }, (_, i) => i + 1));
  });

  it('exits quietly when standard output is closed', async () => {
    cluster.set('/a');
    const terminal = new FakeTerminal('', { DOOZER_URI: `doozer:?ca=${server.address}` });
    terminal.closed = true;
    expect(await doozer(['watch', '/**'], terminal)).toBe(0);
    expect(terminal.errors).toBe('');
  });
});

describe('connecting to a cluster', () => {
  it('uses -a, or else DOOZER_URI', async () => {
    const other = await serve(new FakeCluster());
    other.node.cluster.set('/a');
    const uri = `doozer:?ca=${other.address}`;
    expect(await run(['-a', uri, 'rev'])).toMatchObject(result(0, '1\n'));
    expect(await run(['rev', '-a', uri])).toMatchObject(result(0, '1\n'));
    expect(await run(['-a', uri, 'rev', `--a=doozer:?ca=${server.address}`])).toMatchObject(
      result(0, '0\n'),
    );
    expect(await run(['rev'], '', { DOOZER_URI: uri })).toMatchObject(result(0, '1\n'));
  });

  it('looks up a cluster name in -b, or else in DOOZER_BOOT_URI', async () => {
    cluster.set('/ctl/ns/prod/X', server.address);
    cluster.name = 'prod';
    const boot = `doozer:?ca=${server.address}`;
    const env = { DOOZER_URI: 'doozer:?cn=prod' };
    expect(await run(['-b', boot, 'rev'], '', env)).toMatchObject(result(0, '1\n'));
    expect(await run(['rev'], '', { ...env, DOOZER_BOOT_URI: boot })).toMatchObject(
      result(0, '1\n'),
    );
    const { errors, status } = await run(['-a', 'doozer:?cn=none', '-b', boot, 'rev']);
    expect([status, errors]).toEqual([
      2,
      'Error: No cluster "none" is announced in the boot cluster; set the cluster\'s address with --address or DOOZER_URI (ERR_UNREACHABLE)\n',
    ]);
  });

  const noUri =
    'invalid uri: it must begin with "doozer:?" or "doozers:?", as in "doozer:?ca=HOST:PORT"';
  it.each([
    [['-a', 'ftp://h:1', 'rev'], noUri],
    [
      ['-a', 'doozer:?', 'rev'],
      'invalid uri: it needs an address, as in "doozer:?ca=127.0.0.1:8046"',
    ],
    [
      ['-a', 'doozer:?cn=x', 'rev'],
      'invalid uri: "cn" without "ca" needs --boot or DOOZER_BOOT_URI',
    ],
    [['-b', 'ftp://x', 'rev'], noUri],
  ])('rejects %j with a one-line error', async (words, line) => {
    expect(await run(words)).toMatchObject(result(2, '', `Error: ${line}\n`));
  });

  it('reports an unreachable cluster in one line @slow', async () => {
    const { address } = await silentPort();
    const env = { DOOZER_URI: `doozer:?ca=${address}` };
    const { address: refusing, close: closeOther } = await silentPort();
    await closeOther();
    const advice = "; set the cluster's address with --address or DOOZER_URI (ERR_UNREACHABLE)\n";
    const runs = [
      run(['get', '/a'], '', env),
      run(['get', '/a'], '', { DOOZER_URI: `doozer:?ca=${refusing}` }),
      run(['-json', 'get', '/a'], '', env),
    ];
    const [silent, refused, json] = await Promise.all(runs);
    expect(silent).toMatchObject(
      result(2, '', `Error: Cannot reach ${address}: no response${advice}`),
    );
    const line = `Error: Cannot reach ${refusing}: connection refused${advice}`;
    expect(refused).toMatchObject(result(2, '', line));
    expect(JSON.parse(json?.errors ?? '')).toMatchObject({
      code: 'ERR_UNREACHABLE',
      effect: 'none',
    });
  });

  it('requires the correct secret', async () => {
    cluster.secret = 'sesame';
    const right = `doozer:?ca=${server.address}&sk=sesame`;
    expect(await run(['rev'], '', { DOOZER_URI: right })).toMatchObject(result(0, '0\n'));
    expect(await run(['rev'])).toMatchObject(
      result(2, '', endsWithCode('OTHER, ERR_ACCESS_DENIED')),
    );
  });

  it('stops connecting immediately on Ctrl-C', async () => {
    const { address } = await silentPort();
    const terminal = new FakeTerminal('', { DOOZER_URI: `doozer:?ca=${address}` });
    const running = doozer(['rev'], terminal);
    terminal.pressCtrlC();
    expect(await running).toBe(130);
    expect(terminal.errors).toBe('');
  });
});

describe('the doozer command line', () => {
  it.each(['-v', '--version'])('prints its version for %s', async (word) => {
    const { output, status } = await run([word]);
    expect([status, output]).toEqual([0, expect.stringMatching(/^doozer \d+\.\d+\.\d+\n$/)]);
  });

  it.each(['put /a --version 5', 'rm -v 3 /a', 'config get /a --version'])(
    'refuses %s, instead of ignoring the option',
    async (line) => {
      const { errors, status } = await run(line.split(' '));
      expect([status, errors]).toEqual([2, expect.stringContaining('only without a command')]);
    },
  );

  it('prints its usage on standard output for -h', async () => {
    const { errors, output, status } = await run(['-h']);
    expect([status, errors]).toEqual([0, '']);
    expect(output).toContain('Usage: doozer [options] COMMAND [options] [args]');
    for (const word of [
      'add',
      'watch',
      '--address <uri>',
      'DOOZER_URI',
      'for details.\n\nMain commands:\n',
      '\nExamples:\n',
    ])
      expect(output).toContain(word);
  });

  it.each([
    ['set', '-h'],
    ['set', '--h', '/a', '0'],
    ['-r', '1', 'set', '-h=true'],
    ['set', '--help'],
    ['help', 'set'],
  ])("prints a command's help on standard output for %s %s", async (...words) => {
    const { errors, output, status } = await run(words);
    expect([status, errors]).toEqual([0, '']);
    expect(output).toMatch(/^Usage: doozer set \[options\] <path> <rev>\n\n/);
    expect(output).toContain('REV_MISMATCH');
    expect(server.node.hellos).toBe(0);
  });

  it.each(['frob', 'config frob', 'put frob'])(
    'rejects the help of the unknown command %s',
    async (name) => {
      const errors = expect.stringContaining('unknown command "frob"');
      expect(await run(['help', ...name.split(' ')])).toMatchObject({
        status: 127,
        output: '',
        errors,
      });
    },
  );

  it.each([[[]], [['-r', '5']], [['--']], [['config']]])(
    'prints the usage and exits with 127 for %j',
    async (words) => {
      const { errors, output, status } = await run(words);
      expect([status, output]).toEqual([127, '']);
      expect(errors).toMatch(/^doozer: missing command\nUsage: doozer /);
      expect(server.node.hellos).toBe(0);
    },
  );

  const wrongNumber = (use: string) => `doozer: wrong number of arguments; use: doozer ${use}\n`;

  it.each([
    [['frob'], 'doozer: unknown command "frob" (see "doozer --help")\n'],
    [
      ['-a', 'x', 'constructor', '/a'],
      'doozer: unknown command "constructor" (see "doozer --help")\n',
    ],
    [['-r', '5', 'frob'], 'doozer: unknown command "frob" (see "doozer --help")\n'],
    [['gte', '/a'], 'doozer: unknown command "gte"; did you mean "get"? (see "doozer --help")\n'],
    [['get'], wrongNumber('get [options] <path...>')],
    [['stat', '/a', '/b'], wrongNumber('stat [options] <path>')],
    [['rev', 'x'], wrongNumber('rev [options]')],
    [['set', '/a'], wrongNumber('set [options] <path> <rev>')],
    [['stat', '/a', '--', '-h'], wrongNumber('stat [options] <path>')],
  ])('exits with 127 and a one-line error for %j', async (words, line) => {
    expect(await run(words)).toMatchObject(result(127, '', line));
    expect(server.node.hellos).toBe(0);
  });

  it('accepts -r and -t on every command of the original, and warns if they have no effect', async () => {
    cluster.set('/a', 'x');
    const errors = 'doozer: -t has no effect on get\n';
    expect(await run(['-t', '1s', 'get', '/a'])).toMatchObject(result(0, 'x', errors));
    expect(await run(['nop', '-r', '1'])).toMatchObject(
      result(0, '', 'doozer: -r has no effect on nop\n'),
    );
  });

  it('reads the revision of get -r, and the current one for -1', async () => {
    cluster.set('/a', 'old');
    const first = (await run(['rev'])).output.trim();
    cluster.set('/a', 'new');
    expect(await run(['get', '-r', first, '/a'])).toMatchObject(result(0, 'old'));
    expect(await run(['-r', first, 'get', '/a'])).toMatchObject(result(0, 'old'));
    expect(await run(['get', '-r', '-1', '/a'])).toMatchObject(result(0, 'new'));
  });

  it.each([
    ['get --at 1 /a', '--at; to read an earlier state, use "doozer get --rev REV"'],
    ['del --recursive --yes --by web /a', '--by'],
    ['--by web del --recursive --yes /a', '--by'],
    ['register --alive tcp web 80', '--alive'],
    ['status -t 1s', '-t'],
  ])('rejects the option of another command in "%s" before it connects', async (line, text) => {
    const errors = expect.stringContaining(`doozer: unknown option ${text}`);
    expect(await run(line.split(' '))).toMatchObject({ status: 2, output: '', errors });
    expect(server.node.hellos).toBe(0);
  });

  it('treats -- as the end of the options', async () => {
    cluster.set('/a', 'x');
    expect(await run(['--', 'get', '--', '/a'])).toMatchObject(result(0, 'x'));
  });

  it.each([
    [['-x'], 'unknown option -x (see "doozer --help")'],
    [['get', '--timeout', '/a'], 'unknown option --timeout (see "doozer get --help")'],
    [
      ['del', '/a', '-recusive'],
      'unknown option -recusive; did you mean --recursive? (see "doozer del --help")',
    ],
    [['get', '-a'], 'option -a needs a value (see "doozer get --help")'],
  ])('exits with 2 for %j', async (words, line) => {
    const errors = `doozer: ${line}\n`;
    expect(await run(words)).toMatchObject(result(2, '', errors));
  });

  it('names the expected format of a numeric option', async () => {
    const line = 'invalid value "5x" for --timeout: expected a duration, such as 30s';
    expect(await run(['wait', '-t', '5x', '/a'])).toMatchObject(result(2, '', `doozer: ${line}\n`));
  });
});
