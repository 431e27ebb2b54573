import { beforeEach, describe, expect, it } from 'vitest';
import { doozer } from '../../src/cli/doozer/main.ts';
import { FakeCluster } from '../client/fake-cluster.ts';
import { type FakeServer, serve } from '../client/fake-server.ts';
import { until } from '../support/until.ts';
import { FakeTerminal } from './fake-terminal.ts';

let cluster: FakeCluster;
let server: FakeServer;
beforeEach(async () => {
  cluster = new FakeCluster();
  server = await serve(cluster);
});

/** Runs a command and parses each line of both output streams as JSON. */
async function run(words: string[], input: string | Uint8Array = '') {
  const terminal = new FakeTerminal(input, { DOOZER_URI: `doozer:?ca=${server.address}` });
  const status = await doozer(words, terminal);
  return { status, printed: values(terminal.output), errors: values(terminal.errors) };
}

const values = (text: string): unknown[] =>
  Buffer.from(text, 'latin1')
    .toString()
    .split('\n')
    .slice(0, -1)
    .map((line) => JSON.parse(line) as unknown);

const done = (...printed: unknown[]) => ({ status: 0, printed, errors: [] });

describe('with --json', () => {
  it('prints revisions and ids as JSON', async () => {
    expect(await run(['-json', 'add', '/a'], 'x')).toEqual(done({ path: '/a', revision: 1 }));
    expect(await run(['set', '--json', '/a', '1'], 'y')).toEqual(done({ path: '/a', revision: 2 }));
    expect(await run(['rev', '-json'])).toEqual(done({ revision: 2 }));
    expect(await run(['-json', 'self'])).toEqual(done({ node: server.node.id }));
    expect(await run(['-json', '-v'])).toMatchObject({ printed: [{ program: 'doozer' }] });
  });

  it('prints nothing for commands that have no output', async () => {
    expect(await run(['-json', 'touch', '/a'])).toEqual(done());
    expect(await run(['-json', 'del', '/a', '-1'])).toEqual(done());
    expect(await run(['-json', 'nop'])).toEqual(done());
  });

  it('prints a body as text, as base64, or as null for a missing file', async () => {
    cluster.set('/text', '\ufeff"two"\nlines\u2028');
    cluster.set('/bytes', Uint8Array.of(0, 255));
    cluster.set('/empty', '');
    const common = { created: expect.any(Number), lease: 0 };
    expect(await run(['-json', 'get', '/text', '/bytes', '/none', '/empty'])).toEqual(
      done(
        { path: '/text', revision: 1, ...common, body: '\ufeff"two"\nlines\u2028' },
        { path: '/bytes', revision: 2, ...common, bodyBase64: 'AP8=' },
        { path: '/none', revision: 0, ...common, body: null },
        { path: '/empty', revision: 3, ...common, body: '' },
      ),
    );
  });

  it('distinguishes files from directories', async () => {
    cluster.set('/d/a', 'abc');
    expect(await run(['-json', 'find', '/d'])).toEqual(
      done({ path: '/d', kind: 'directory' }, { path: '/d/a', kind: 'file', revision: 1, size: 3 }),
    );
    expect(await run(['-json', 'stat', '/d'])).toEqual(
      done({ path: '/d', kind: 'directory', count: 1 }),
    );
    expect(await run(['-json', 'stat', '/d/a'])).toEqual(
      done({
        path: '/d/a',
        kind: 'file',
        revision: 1,
        size: 3,
        created: expect.any(Number),
        lease: 0,
      }),
    );
  });

  it('prints the kind of each change, with a body only for a set', async () => {
    cluster.set('/a', 'x');
    cluster.delete('/a');
    cluster.nop();
    const set = { path: '/a', revision: 1, event: 'set', body: 'x' };
    expect(await run(['-json', '-r', '1', 'wait', '/**'])).toEqual(done(set));
    const terminal = new FakeTerminal('', { DOOZER_URI: `doozer:?ca=${server.address}` });
    const watching = doozer(['watch', '-json', '-r', '1', '/**'], terminal);
    await until(() => terminal.output.split('\n').length > 3, 'three records');
    terminal.pressCtrlC();
    expect(await watching).toBe(130);
    expect(values(terminal.output)).toEqual([
      set,
      { path: '/a', revision: 2, event: 'del' },
      { path: '/', revision: 3, event: 'nop' },
    ]);
  });

  it('includes the writer and time if they are known', async () => {
    const by = { name: 'deploy', address: '10.0.0.7' };
    cluster.authorship = { by, wallSeconds: 1_798_034_707 };
    cluster.set('/a', 'x');
    cluster.delete('/b');
    const authorship = { by: { ...by, time: '2026-12-23T14:05:07Z' } };
    for (const words of [
      ['get', '/a'],
      ['stat', '/a'],
      ['find', '/a'],
      ['-r', '1', 'wait', '/a'],
      ['-r', '2', 'wait', '/b'],
    ]) {
      const { printed } = await run(['-json', ...words]);
      expect(printed, words.join(' ')).toEqual([expect.objectContaining(authorship)]);
    }
    const outputOf = async (terminal: FakeTerminal) => {
      await doozer(['-a', `doozer:?ca=${server.address}`, 'stat', '/a'], terminal);
      return terminal.output;
    };
    expect(await outputOf(new FakeTerminal())).toBe('1 1\n');
    const ttyTerminal = Object.assign(new FakeTerminal(), { isOutputTty: true });
    const line = 'by deploy at 10.0.0.7, 2026-12-23T14:05:07Z\n';
    expect(await outputOf(ttyTerminal)).toBe(`1 1\n${line}`);
  });

  it('prints help as plain text', async () => {
    const terminal = new FakeTerminal();
    expect(await doozer(['-json', 'help', 'get'], terminal)).toBe(0);
    expect(terminal.output).toMatch(/^Usage: /);
  });

  it.each([
    [
      ['-json', 'set', '/a', '0'],
      {
        error: 'REV_MISMATCH',
        code: 'ERR_REV_MISMATCH',
        message: expect.any(String),
        effect: 'none',
        retry: 'never',
        status: 1,
      },
    ],
    [
      ['-json', 'get', '/a', '/d'],
      {
        error: 'ISDIR',
        code: 'ERR_IS_DIRECTORY',
        message: expect.any(String),
        path: '/d',
        effect: 'none',
        retry: 'never',
        status: 2,
      },
    ],
    [
      ['-json', 'stat', '/none'],
      {
        error: null,
        code: null,
        message: 'No such file or directory: /none',
        effect: 'none',
        status: 2,
      },
    ],
    [
      ['frob', '-json'],
      {
        error: null,
        code: null,
        message: 'unknown command "frob" (see "doozer --help")',
        effect: 'none',
        status: 127,
      },
    ],
    [
      ['-json', 'get', '-x'],
      {
        error: null,
        code: null,
        message: 'unknown option -x (see "doozer get --help")',
        effect: 'none',
        status: 2,
      },
    ],
    [['-json'], expect.objectContaining({ message: 'missing command', status: 127 })],
  ])('prints the error for %j as one JSON value', async (words, wrong) => {
    cluster.set('/a', 'x');
    cluster.set('/d/a', 'x');
    const result = await run(words);
    expect(result.errors).toEqual([wrong]);
    expect(result.status).toBe(result.errors.map((line) => (line as { status: number }).status)[0]);
  });

  it('includes the oldest available revision in a TOO_LATE error', async () => {
    for (let i = 0; i < 5; i++) cluster.set('/a', 'x');
    cluster.oldest = 3;
    const { errors } = await run(['-json', '-r', '1', 'watch', '/**']);
    expect(errors).toMatchObject([{ error: 'TOO_LATE', oldestRevision: 3 }]);
  });

  it('reports the effect "unknown" for a write with an unknown outcome', async () => {
    server.node.refuse = ({ kind }) => (kind === 'set' ? 'ERR_REQUEST_NUMBER' : null);
    const { errors } = await run(['-json', 'add', '/a'], 'x');
    expect(errors).toMatchObject([{ error: 'OTHER', effect: 'unknown' }]);
  });
});

describe('doozer get with several paths', () => {
  it('concatenates the bodies and prints nothing for a missing file', async () => {
    cluster.set('/a', 'one');
    cluster.set('/b', Uint8Array.of(0, 255));
    const terminal = new FakeTerminal('', { DOOZER_URI: `doozer:?ca=${server.address}` });
    expect(await doozer(['get', '/b', '/none', '/a', '/a'], terminal)).toBe(0);
    expect(terminal.output).toBe('\x00\xffoneone');
  });

  it('stops at the first unreadable path and names it', async () => {
    cluster.set('/a', 'one');
    cluster.set('/d/x', 'two');
    const terminal = new FakeTerminal('', { DOOZER_URI: `doozer:?ca=${server.address}` });
    expect(await doozer(['get', '/a', '/d', '/a'], terminal)).toBe(2);
    expect([terminal.output, terminal.errors]).toEqual([
      'one',
      'Error: Cannot get "/d": it is a directory; "doozer find" lists its contents (ISDIR)\n',
    ]);
  });
});
