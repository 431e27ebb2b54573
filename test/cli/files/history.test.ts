import { beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { doozer } from '../../../src/cli/doozer/main.ts';
import { Client } from '../../../src/client/index.ts';
import { internAuthor } from '../../../src/core/tree/index.ts';
import { FakeCluster } from '../../client/fake-cluster.ts';
import { type FakeServer, serve } from '../../client/fake-server.ts';
import { FakeTerminal } from '../fake-terminal.ts';

let cluster: FakeCluster;
let server: FakeServer;
beforeEach(async () => {
  cluster = new FakeCluster();
  server = await serve(cluster);
});

async function run(words: string[]) {
  const terminal = new FakeTerminal('', { DOOZER_URI: `doozer:?ca=${server.address}` });
  const status = await doozer(words, terminal);
  return { status, output: terminal.output, errors: terminal.errors };
}

const result = (status: number, output: string, errors = '') => ({ status, output, errors });
const notice = expect.stringMatching(/^doozer: interpreting --at .* ago\n$/);

describe('doozer history', () => {
  it('prints the changes at and below a path, and the start of the retained history', async () => {
    server.node.reportsProgress = true;
    for (const path of ['/a/b', '/ab', '/a/b']) cluster.set(path, 'x');
    cluster.delete('/a/b');
    const lines = /^\S+ +1 +written, 1 bytes +\/a\/b .*\n.* 3 .*\n.* 4 +deleted +\/a\/b .*\n$/;
    expect(await run(['history', '/a'])).toMatchObject(result(0, expect.stringMatching(lines)));
    const json = await run(['-json', 'history', '/ab']);
    expect(JSON.parse(json.output)).toMatchObject({ path: '/ab', revision: 2, event: 'set' });
    cluster.oldest = 3;
    expect(await run(['history', '/ab'])).toMatchObject({
      errors: expect.stringMatching(
        /no matching changes to \/ab in the retained history\n.*starts at revision 3/,
      ),
    });
  });

  it('filters changes with --by and --since', async () => {
    server.node.reportsProgress = true;
    const hour = 3600;
    const now = Math.floor(Date.now() / 1000);
    for (const [name, ago] of Object.entries({ ann: 30 * hour, bob: 3 * hour, eve: hour })) {
      cluster.authorship = { by: internAuthor(name, '10.0.0.7'), wallSeconds: now - ago };
      cluster.set('/a', name);
    }
    const bodies = async (...words: string[]) => {
      const { output } = await run(['-json', 'history', ...words, '/a']);
      return [...output.matchAll(/"body":"(\w+)"/g)].map(([, body]) => body);
    };
    expect(await bodies('-by', 'ann', '-by', 'eve')).toEqual(['ann', 'eve']);
    expect(await bodies('-by', '10.0.0.7')).toEqual(['ann', 'bob', 'eve']);
    expect(await bodies('-since', '1d')).toEqual(['bob', 'eve']);
    expect(await bodies('-since', '2h', '-by', 'bob')).toEqual([]);
    expect(await bodies('-since', '2000-01-01')).toEqual(['ann', 'bob', 'eve']);
    expect((await run(['history', '-since', 'soon', '/a'])).errors).toContain('--since "soon"');
    cluster.oldest = 2;
    expect((await run(['history', '/a'])).errors).toMatch(/starts at revision 2: 3h0m ago, at/);
  });

  it('prints past versions of files, and the command that restores deleted ones', async () => {
    server.node.reportsProgress = true;
    cluster.authorship = { by: internAuthor('ann', '10.0.0.7'), wallSeconds: 1_700_000_000 };
    for (const path of ['/a/b', '/a/c', '/a/b', '/a/d']) cluster.set(path, `${path} then`);
    for (const path of ['/a/b', '/a/c']) cluster.delete(path);
    expect((await run(['history', '/a/b'])).errors).toBe(
      'doozer: to list the deletions that can be undone, run: doozer undo /a/b\n',
    );
    expect((await run(['history', '/a'])).errors).toBe(
      'doozer: to list the deletions that can be undone, run: doozer undo /a\n',
    );
    expect(await run(['history', '-at', '4', '/a/b'])).toEqual(result(0, '/a/b then'));
    expect(await run(['history', '-at', '4', '/a/*'])).toEqual(result(0, '/a/b\n/a/c\n/a/d\n'));
    expect(await run(['history', '-at', '1', '/a/*'])).toEqual(result(0, '/a/b\n'));
    expect(await run(['history', '-at', '2000-01-01', '/a/b'])).toMatchObject({ status: 1 });
    expect(await run(['history', '-at', '0s', '/a/*'])).toEqual(result(0, '/a/d\n', notice));
    const json = await run(['-json', 'history', '-at', '4', '/a/b']);
    expect(JSON.parse(json.output)).toEqual({ path: '/a/b', lease: 0, body: '/a/b then' });
    cluster.oldest = 4;
    expect((await run(['history', '-at', '2', '/a/b'])).errors).toContain('(TOO_LATE)');
  });

  it('fails for a time before the retained history instead of printing the oldest state', async () => {
    server.node.reportsProgress = true;
    const minutesAgo = (minutes: number) => Math.floor(Date.now() / 1000) - minutes * 60;
    for (const [body, ago] of Object.entries({ old: 50, new: 40, newer: 10 })) {
      cluster.authorship = { by: internAuthor('ann', '10.0.0.7'), wallSeconds: minutesAgo(ago) };
      cluster.set('/a', body);
    }
    expect(await run(['history', '-at', '45m', '/a'])).toEqual(result(0, 'old', notice));
    cluster.oldest = 2;
    expect(await run(['history', '-at', '30m', '/a'])).toEqual(result(0, 'new', notice));
    const { errors, ...rest } = await run(['history', '-at', '45m', '/a']);
    expect(rest).toEqual({ status: 2, output: '' });
    expect(errors).toContain('before revision 2 have been compacted; "--at 1" shows');
    expect(await run(['history', '-at', '1', '/a'])).toEqual(result(0, 'old'));
  });

  it('starts later if a full history drops its oldest change before the listing begins', async () => {
    server.node.reportsProgress = true;
    cluster.authorship = { by: internAuthor('ann', '10.0.0.7'), wallSeconds: 1_700_000_000 };
    for (let n = 1; n <= 12; n++) cluster.set('/a', `${n}`);
    cluster.oldest = 2;
    const { watch } = Client.prototype;
    const spy = vi.spyOn(Client.prototype, 'watch').mockImplementation(function (...args) {
      cluster.oldest += 1;
      return watch.apply(this, args);
    });
    onTestFinished(() => spy.mockRestore());
    expect(await run(['history', '/a'])).toMatchObject({
      status: 0,
      output: expect.stringMatching(/^\S+ +4 /),
      errors: expect.stringContaining('starts at revision 4'),
    });
    expect(await run(['history', '-at', '0s', '/a'])).toMatchObject({ status: 0, output: '12' });
  });

  it('rejects a relative path with a suggestion', async () => {
    expect(await run(['history', 'a'])).toMatchObject(
      result(2, '', expect.stringMatching('did you mean "/a"')),
    );
  });
});
