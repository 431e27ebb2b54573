import { beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { limits } from '../../../src/base/index.ts';
import { CliError } from '../../../src/cli/kit/output/cli-error.ts';
import { connect } from '../../../src/client/connect/index.ts';
import { numbered, useRealNode } from '../real-node.ts';

const { address, client, fill, read, run, terminal } = useRealNode();

let directoryCount = 0;
let dir = '';
beforeEach(() => {
  dir = `/d${++directoryCount}`;
});

/** Writes the files, and returns the command that returns to this state. */
async function start(files: Record<string, string | Uint8Array>): Promise<string> {
  await fill(dir, files);
  return `undo ${dir} --to ${await client().revision()}`;
}
const withPrompt = (prompt: () => Promise<string>) => Object.assign(terminal(), { prompt });

describe('doozer undo --to', () => {
  it('marks each line whose secret differs, and shows none', async () => {
    const undo = await start({ env: 'API_KEY=B\nAPI_KEY_OLD=A\nTOKEN=t\n' });
    await fill(dir, { env: 'API_KEY=C\nAPI_KEY_OLD=B\nTOKEN=t\n' });
    expect((await run(`${undo} --dry-run`)).output.split('\n  ').slice(2)).toEqual([
      '- API_KEY=(hidden)',
      '- API_KEY_OLD=(hidden)',
      '+ API_KEY=(hidden, changed)',
      '+ API_KEY_OLD=(hidden, changed)',
      '  TOKEN=(hidden)\n',
    ]);
  });

  it('shows a plan, restores, reverts and deletes, and can itself be undone', async () => {
    const before = { gone: '', same: '1', text: 'a\nb\nc\nd\n' };
    const undo = await start(before);
    await client().delete(`${dir}/gone`);
    const after = { new: 'x', same: '1', text: 'a\nb\nc\nD\n' };
    await fill(dir, after);
    await fill(`${dir}-sibling`, { a: 'kept' });

    expect((await run(`${undo} --dry-run`)).output).toBe(
      `restore ${dir}/gone\n  + ""\nrevert ${dir}/text\n  @ line 3\n    c\n  - D\n  + d\ndelete ${dir}/new\n  - "x"\n`,
    );
    expect(await run(undo)).toMatchObject({
      status: 2,
      errors: expect.stringContaining('add --yes'),
    });
    expect(
      await run(
        undo,
        withPrompt(async () => ''),
      ),
    ).toMatchObject({ status: 2 });
    expect(await read(dir)).toEqual(after);

    const { errors, status } = await run(
      undo,
      withPrompt(async () => 'y'),
    );
    expect([status, await read(dir), await read(`${dir}-sibling`)]).toEqual([
      0,
      before,
      { a: 'kept' },
    ]);
    expect((await client().get(`${dir}/gone`))?.by).toMatchObject({ address: '127.0.0.1' });
    expect((await run(undo)).errors).toContain('nothing to undo');
    await run(`${/to undo this, run: doozer (.*)/.exec(errors)?.[1]} --yes`);
    expect(await read(dir)).toEqual(after);
  });

  it('restores files in the order of their creation, also from a temporary file @slow', async () => {
    const spy = vi.spyOn(limits, 'undoMemoryBytes', 'get').mockReturnValue(1000);
    onTestFinished(() => spy.mockRestore());
    const files = {
      c: 'c'.repeat(limits.valueBytesMax),
      a: 'a',
      b: 'b'.repeat(limits.valueBytesMax),
    };
    for (const [name, body] of Object.entries(files)) await client().set(`${dir}/${name}`, body);
    const undo = await start({});
    await client().deleteTree(dir);
    await run(`${undo} --yes`);
    const found = (await client().walk(`${dir}/*`).toArray()).sort((a, b) => a.created - b.created);
    expect(found.map((file) => file.text())).toEqual(Object.values(files));
  });

  it('succeeds although it skips a lock', async () => {
    const undo = await start({ a: '1' });
    await fill(dir, { a: '2' });
    const held = await client().lock(`${dir}/lock`);
    onTestFinished(() => held.release());
    expect(await run(`${undo} --yes`)).toMatchObject({
      status: 0,
      errors: expect.stringContaining(
        `doozer: undone: 1 file changed; 1 file skipped: ${held.path}`,
      ),
    });
  });

  it('skips the files that another client changes while it asks', async () => {
    const undo = await start({ a: '1', b: '1', c: '1', d: '1', e: '1' });
    await fill(dir, { a: '2', b: '2', c: '2', f: '2' });
    await run(`rm ${dir}/d ${dir}/e`);
    const interfere = async () => {
      await fill(dir, { a: '3', d: '3', 'e/x': '3', f: '3' });
      await client().delete(`${dir}/b`);
      return 'y';
    };
    const { output, status } = await run(undo, withPrompt(interfere));
    expect([status, output.match(/^skip/gm)?.length]).toEqual([1, 5]);
    expect(await read(dir)).toEqual({ a: '3', c: '1', d: '3', 'e/x': '3', f: '3' });
  });

  it('finishes with the printed command after it stopped halfway @slow', async () => {
    const files = numbered(limits.transactionOperationsMax + 5);
    const undo = await start(files);
    await client().deleteTree(dir);
    // The conflict is reported before the second transaction, to an output that fails by then.
    const stopping = withPrompt(async () => {
      await fill(dir, { '1/100': 'another value' });
      stopping.write = () => Promise.reject(new CliError('the disk is full'));
      return 'y';
    });
    const { errors } = await run(undo, stopping);
    const partial = await read(dir);
    expect([partial['0/0'], partial['0/132']]).toEqual(['0', undefined]);
    await run(`${/if it fails, run: doozer (.*)/.exec(errors)?.[1]} --yes`);
    expect(await read(dir)).toEqual(files);
  });

  it('continues if the reader of its output exits', async () => {
    const undo = await start({ a: '1', b: '2' });
    await run(`rm -r ${dir}`);
    await fill(dir, { 'a/x': '3' });
    const closed = Object.assign(terminal(), { closed: true });
    const { status } = await run(`${undo} --deleted --yes`, closed);
    expect([status, await read(dir)]).toEqual([1, { 'a/x': '3', b: '2' }]);
  });

  it('is not the only command that continues then @slow', async () => {
    const files = numbered(limits.transactionOperationsMax + 1);
    await start(files);
    const closed = (input = '') => Object.assign(terminal(input), { closed: true });
    const { output } = await run(`history --json --at ${await client().revision()} ${dir}/**`);
    await run(`rm -r --json ${dir}/0 ${dir}/1 ${dir}/2`, closed());
    expect(await read(dir)).toEqual({});
    await run('backup put', closed(output));
    expect(await read(dir)).toEqual(files);
  });

  it('leaves existing files alone with --deleted', async () => {
    const undo = await start({ a: '1', b: '1', c: '1' });
    await run(`rm ${dir}/a ${dir}/b`);
    await fill(dir, { b: '2', c: '2', d: '2' });
    expect((await run(`${undo} --deleted --yes --json`)).output).toBe(
      `{"path":"${dir}/a","action":"restore"}\n{"path":"${dir}/b","action":"skip","reason":"changedLater"}\n`,
    );
    expect(await read(dir)).toEqual({ a: '1', b: '2', c: '2', d: '2' });
  });

  it('never plans a change in /ctl @slow', async () => {
    await start({ a: '1' });
    const { output } = await run(['undo', '/', '--to', '1 hour ago', '--dry-run']);
    expect([output.includes(`delete ${dir}/a`), output.includes('/ctl')]).toEqual([true, false]);
  });
});

it('lists bulk changes, and undoes one without the later changes', async () => {
  await start({ a: '1', b: '1', c: '1' });
  await client().deleteTree(dir);
  await fill(dir, { a: '2', b: '2', d: '2' });
  await client().delete(`${dir}/b`);
  expect((await run(`history ${dir}`)).errors).toContain(`run: doozer undo ${dir}`);
  const { output } = await run(`undo ${dir}`);
  const change = /^(\S+) .* deleted 3 files +\/d\d+\/ +127\.0\.0\.1$/m.exec(output)?.[1];
  const result = await run(`undo ${dir} --change ${change} --yes`);
  expect(result.output.match(/\w(?=: it was changed again later)/g)).toEqual(['a', 'b']);
  expect(await read(dir)).toEqual({ a: '2', c: '1', d: '2' });
});

const hintIn = (errors: string) => `${/to undo this, run: doozer (.*)/.exec(errors)?.[1]} --yes`;
const list = async (path: string) =>
  (await run(`undo ${path} --json`)).output
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line));

describe('changes', () => {
  it('lists a command as one change, whatever else its machine writes @slow', async () => {
    await run(`put ${dir}/mode wrong`);
    await run(`import ${dir}/conf`, '{"a": 1, "b": 2}');
    const { errors } = await run(`import ${dir}/conf --prune`, '{"a": 3, "c": 4}');
    const counter = await connect(address());
    onTestFinished(() => counter.close());
    for (let n = 0; n < 20; n++) {
      counter.admin.beginChange({ purpose: { client: 'command', action: 'txn' } });
      await counter.count(`${dir}/hits`, 1);
    }
    for (let n = 0; n < 20; n++) await client().set(`${dir}/jobs/${n % 10}`, '');
    const id = /--change (\S+)/.exec(errors)?.[1];
    const { output } = await run(`undo ${dir}`);
    expect(output).toMatch(
      new RegExp(`^${id} .* wrote 2 files, deleted 1 +${dir}/conf/ +127\\S+ +import --prune$`, 'm'),
    );
    expect(output).toContain(`${dir}/mode`);
    expect(output.match(/wrote 10 files .*\(guess\)$/gm)).toHaveLength(2);
    await run(`undo --change ${id} --yes`);
    expect(await read(`${dir}/conf`)).toEqual({ a: '1', b: '2' });
  });

  it('warns about undoing a part, and prints the whole in the last hint @slow', async () => {
    const files = { 'a/x': '1', 'b/x': '2' };
    await fill(dir, files);
    const hints = (await run(`rm -r ${dir}/a ${dir}/b`)).errors.match(/(?<=run: doozer ).*/g);
    expect((await run(`${hints[0]} --dry-run`)).errors).toContain(`also includes ${dir}/b/x`);
    expect((await run(`${hints[1]} --yes`)).errors).not.toContain('warning');
    expect(await read(dir)).toEqual(files);
  });

  it('refuses to undo only the target of a move', async () => {
    await fill(dir, { 'a/x': '1' });
    const id = /--change (\S+)/.exec((await run(`mv ${dir}/a ${dir}/b`)).errors)?.[1];
    const { errors, status } = await run(`undo ${dir}/b --change ${id} --yes`);
    expect([status, await read(dir)]).toEqual([2, { 'b/x': '1' }]);
    await run(`${/all of it, run: doozer (.*)/.exec(errors)?.[1]} --yes`);
    expect(await read(dir)).toEqual({ 'a/x': '1' });
  });

  it('prints a hint that reverses a move, also for files with a lease @slow', async () => {
    await fill(dir, { 'a/x': '1' });
    const moveAndReturn = async () => {
      const { errors } = await run(`mv ${dir}/a ${dir}/b`);
      expect((await run(`${/run: doozer (.*)/.exec(errors)[1]} --yes`)).status).toBe(0);
    };
    await moveAndReturn();
    expect(await read(dir)).toEqual({ 'a/x': '1' });
    await run(`put --ttl 1h ${dir}/a/leased 2`);
    await moveAndReturn();
    expect(await read(dir)).toEqual({ 'a/x': '1', 'a/leased': '2' });
  });

  it('lists the deletions of a change too, with a range that undoes only them', async () => {
    await fill(dir, { 'a/x': '1', 'a/y': '2' });
    await run(`import ${dir} --prune`, 'new: 3');
    const [part, whole] = (await list(dir)).slice(-2);
    expect(whole).toMatchObject({ event: 'set', deleted: 2 });
    expect(part).toMatchObject({
      event: 'del',
      files: 2,
      path: `${dir}/a/`,
      id: whole.id,
      deleted: 0,
      part: true,
    });
    await run(`undo ${dir} --change ${part.change} --yes`);
    expect(await read(dir)).toEqual({ 'a/x': '1', 'a/y': '2', new: '3' });
  });

  it('succeeds when it is repeated, and fails if all files were changed again', async () => {
    await fill(dir, { a: '1' });
    const hint = hintIn((await run(`rm -r ${dir}`)).errors);
    for (const outcome of ['undone: 1 file', 'nothing to undo'])
      expect(await run(hint)).toMatchObject({
        status: 0,
        errors: expect.stringContaining(outcome),
      });
    await fill(dir, { a: '2' });
    expect(await run(hint)).toMatchObject({
      status: 1,
      errors: expect.stringContaining('--allow later-writes'),
    });
  });
});

describe('mistakes', () => {
  it.each([
    ['undo 5:0A1b2c3d', 'write --change 5:0a1b2c3d'],
    ['undo /a --to 5:0a1b2c3d', 'write --change 5:0a1b2c3d'],
    ['undo --change 99999999:0a1b2c3d', 'names the right cluster'],
  ])('explains "%s"', async (line, advice) => {
    expect(await run(line)).toMatchObject({ status: 2, errors: expect.stringContaining(advice) });
  });

  it('warns if --deleted ignores all changes', async () => {
    const undo = await start({ a: '1' });
    await fill(dir, { a: '2' });
    expect((await run(`${undo} --deleted --yes`)).errors).toContain('--deleted ignores 1 file');
  });

  it('fails for a mistyped path, and for the name of an etcd key', async () => {
    await client().set(`/etcd${dir}/key=`, '1');
    const undo = await start({});
    await client().delete(`/etcd${dir}/key=`);
    expect(await run(`${undo.replace(dir, `${dir}x`)} --yes`)).toMatchObject({
      status: 1,
      errors: expect.stringContaining('check its spelling'),
    });
    expect(await run(`${undo} --yes`)).toMatchObject({
      status: 1,
      errors: expect.stringContaining(`--etcd-prefix ${dir}`),
    });
  });

  it('only warns about etcd keys that have the name of unchanged files', async () => {
    const undo = await start({ a: '1' });
    await client().set(`/etcd${dir}/key=`, '1');
    expect(await run(`${undo} --yes`)).toMatchObject({
      status: 0,
      errors: expect.stringMatching(`warning: .*--etcd-prefix ${dir}`),
    });
  });

  it.each([
    ['temporary', ['put DIR/temporary x', 'rm DIR/temporary'], 0, 'does not restore 1 file'],
    ['recreated', ['rm DIR/a', 'put DIR/a 2'], 1, '--deleted --allow later-writes'],
  ])(
    'with --deleted, a %s file (%j) gives status %i and an explanation',
    async (_, lines, status, warning) => {
      const undo = await start({ a: '1' });
      for (const line of lines) await run(line.replace('DIR', dir));
      expect(await run(`${undo} --deleted --yes`)).toMatchObject({
        status,
        errors: expect.stringContaining(warning),
      });
    },
  );

  it('keeps the target of a move whose source cannot return @slow', async () => {
    for (const path of ['to/b', 'from/a', 'from/b', 'from/c', 'from/d'])
      await client().set(`${dir}/${path}`, path);
    const hint = hintIn((await run(`mv -T ${dir}/from ${dir}/to`)).errors);
    await fill(`${dir}/from`, { 'a/x': '', 'b/x': '', d: 'default' });
    expect((await run(hint)).errors).toContain(
      `not written: this discards ${dir}/to/d, which may be the last copy`,
    );
    expect(Object.keys(await read(`${dir}/to`))).toContain('d');
    const { output, status } = await run(`${hint} --force`);
    expect([status, output.match(/has the value of a file/g)?.length]).toEqual([1, 2]);
    expect(await read(`${dir}/to`)).toEqual({ a: 'from/a', b: 'from/b' });
    await run(`rm -r ${dir}/from/a ${dir}/from/b`);
    await run(hint);
    expect(await read(dir)).toEqual({
      'from/a': 'from/a',
      'from/b': 'from/b',
      'from/c': 'from/c',
      'from/d': 'from/d',
      'to/b': 'to/b',
    });
  });

  it('fails if a new file with a lease has the path of a deleted one', async () => {
    const undo = await start({ a: 'permanent' });
    await run(`rm ${dir}/a`);
    await run(`put --if-absent --ttl 1h ${dir}/a lock`);
    const { output, status } = await run(`${undo} --yes`);
    expect([status, await read(dir)]).toEqual([1, { a: 'lock' }]);
    expect(output).toBe(
      `skip ${dir}/a: it has or had a TTL, and a program has written or deleted it\n`,
    );
  });

  it("leaves the supervisor's records alone, and warns about a counter", async () => {
    await client().set('/run/db/data', 'first machine');
    await client().set('/run/db/last', 'first start');
    await client().set('/run/hits', '7');
    const revision = await client().revision();
    await fill('/run', { 'db/data': 'second machine', 'db/last': 'second start', hits: '12' });
    const { errors, output } = await run(`undo / --to ${revision} --yes`);
    expect(output).toContain('skip /run/db/data');
    expect(errors).toContain('lowers the number in /run/hits');
    expect(await read('/run')).toEqual({
      'db/data': 'second machine',
      'db/last': 'second start',
      hits: '7',
    });
  });

  it.each([
    ['10', 'for minutes, write --to 10m'],
    ['2001-01-01', 'not too early'],
  ])('warns that --to %s deletes everything', async (to, advice) => {
    await fill(dir, { a: '1', b: '2' });
    const { errors } = await run(`undo ${dir} --to ${to} --dry-run`);
    expect(errors).toMatch(new RegExp(`deletes all of the selected files.*${advice}`));
  });

  it('names the deleted files that --deleted cannot restore', async () => {
    const undo = await start({ old: '1' });
    await fill(dir, { later: '2' });
    await run(`rm -r ${dir}`);
    const { errors, output } = await run(`${undo} --deleted --yes`);
    expect(output).toContain(`skip ${dir}/later: it was deleted, but did not exist yet`);
    expect(errors).toContain('does not restore 1 file');
  });
});

it('prints a reversal that leaves the rest of a wide selection alone', async () => {
  await start({ a: '1' });
  const change = await client().set(`${dir}/a`, '2');
  const { errors } = await run(`undo / --change ${change} --yes`);
  await fill(dir, { later: 'kept' });
  await run(`${/to undo this, run: doozer (.*)/.exec(errors)?.[1]} --yes`);
  expect(await read(dir)).toEqual({ a: '2', later: 'kept' });
});

it('finds the state before Kubernetes began to delete a namespace', async () => {
  const root = '/etcd/registry';
  const own = { 'namespaces/shop=': '\n\x06Active', 'pods/shop/a=': '', 'a.io/things/shop/b=': '' };
  await fill(root, { ...own, 'pods/shop2/a=': '', 'a.io/shop/b=': '' });
  const terminating = await client().set(`${root}/namespaces/shop=`, '\n\x0bTerminating');
  await client().deleteTree(root);
  const undo = 'undo --kubernetes-namespace shop';
  expect((await run(`${undo} --to doozer:${terminating}`)).errors).toContain('already terminating');
  await run(`${/deleted, run: doozer (.*)/.exec((await run(undo)).errors)?.[1]} --yes`);
  expect(await read(root)).toEqual(own);
});

it.each([
  ['undo', 'needs a path'],
  ['undo config', 'did you mean "/config"'],
  ['undo /a// --to 1', 'invalid path or glob'],
  ['undo /ctl/access --to 1', 'managed by the cluster'],
  ['undo /a --yes', 'needs --to or --change'],
  ['undo /a --force', 'needs --to or --change'],
  ['undo --last --force', 'name the change with --change'],
  ['undo --last --allow later-writes', 'name the change with --change'],
  ['undo --last --to 1h', 'either --last or --to'],
  ['undo /a --to 1 --change 2', 'either --to or --change'],
  ['undo /a --to soon', 'expected a revision or a valid time'],
  ['undo /a --to 2999-01-01', 'in the future'],
  ['undo /a --to 99999999', 'has not reached revision 99999999'],
  ['undo /a --to etcd:1', 'only to etcd keys'],
  ['undo /a --change 5-4', 'invalid --change'],
  ['undo /a --change 1', 'no change to these files'],
  ['undo --change 1:0000abcd', 'wrote none of these files'],
  ['undo --change 1:abcd', 'invalid --change'],
  ['undo --change 5', 'needs a path'],
  ['undo --etcd-prefix /a --to 5', 'ambiguous'],
  ['undo --etcd-prefix= --to 1h', 'is empty'],
  ['undo --kubernetes-namespace * --to 1h', 'invalid --kubernetes-namespace'],
])('rejects "%s"', async (line, message) => {
  const { errors, status } = await run(line);
  expect(errors).toContain(message);
  expect(status).toBeGreaterThan(1);
});
