// @slow
// What a change records about itself, and what the list and `--last` make of it.
import { beforeEach, describe, expect, it } from 'vitest';
import { useRealNode } from '../real-node.ts';

const { address, client, fill, read, run } = useRealNode();

let directoryCount = 0;
let dir = '';
beforeEach(() => {
  dir = `/d${++directoryCount}`;
});

const list = async () =>
  (await run(`undo ${dir} --json`)).output.match(/.+/g).map((line) => JSON.parse(line));
const getLatestId = async () => (await list()).at(-1).id;
const listDescriptions = async () => {
  const [header, ...rows] = (await run(`undo ${dir}`)).output.trimEnd().split('\n');
  return rows.map((row) => row.slice(header.indexOf('DESCRIPTION')));
};

describe('the list', () => {
  it('names each command with its switches, and marks undos and what they undid', async () => {
    await run(['import', dir, '-m', 'first version'], '{"a": 1, "sub": {"b": 2, "c": 3}}');
    await run(`rm --recursive --force ${dir}/sub`);
    const removal = await getLatestId();
    await run(`undo ${dir}/sub/b --last -y`);
    expect(await listDescriptions()).toEqual([
      'import "first version"',
      'rm -r (partly undone)',
      `undo of ${removal}`,
    ]);
    await run('undo --last -y --message sorry');
    const undo = await getLatestId();
    expect((await listDescriptions())[1]).toBe('rm -r (undone)');
    await run(`undo --change ${undo} -y`);
    expect((await listDescriptions()).slice(1)).toEqual([
      'rm -r (partly undone)',
      `undo of ${removal}`,
      `undo of ${removal} (undone) "sorry"`,
      `undo of ${undo}`,
    ]);
  });

  it('marks every change that --to undid, and a guess', async () => {
    const revision = await client().set(`${dir}/a`, '0');
    for (const value of '12') await run(`put ${dir}/a ${value}`);
    const last = await client().revision();
    await run(`undo ${dir} --to ${revision} -y`);
    // The range ends at the latest revision, which may be a write of the node itself.
    const [from, to] = (await list()).at(-1).undoes.split('-').map(Number);
    expect([from, to >= last, to < (await client().revision())]).toEqual([
      revision + 1,
      true,
      true,
    ]);
    await run(`undo ${dir} --change ${revision} -y`);
    expect(await read(dir)).toEqual({});
    expect((await list()).map(({ undone }) => undone)).toEqual([
      'all',
      'all',
      'all',
      'all',
      'none',
    ]);
    expect((await list()).at(-1).undoes).toBe(String(revision));
  });

  it('never records an argument', async () => {
    await run(`put ${dir}/a secret --if-absent`);
    await run(`config set ${dir}/config.json password secret`);
    const query = { glob: `${dir}/**`, unit: 'oldest', after: 0, includesBodies: false };
    const { changes } = await client().admin.history(query);
    expect(changes[0].source.purpose).toMatchObject({
      client: 'command',
      action: 'put --if-absent',
    });
    expect(JSON.stringify(changes)).not.toContain('secret');
  });

  it('keeps a message as text, on one line', async () => {
    const message = '\u001b[2J"\n9:c0000000 \u202e(undone) é <b>';
    await run(['put', `${dir}/a`, '1', '--message', message]);
    expect(await listDescriptions()).toEqual([
      'put "\\u001b[2J\\"\\n9:c0000000 \\u202e(undone) é <b>"',
    ]);
    expect((await run('undo --last --dry-run')).errors).toContain('\\u001b[2J\\"\\n9:c');
    expect(await list()).toMatchObject([{ client: 'command', command: 'put', message }]);
  });

  it('rejects a long message before it writes', async () => {
    expect(await run(`put ${dir}/a 1 -m ${'é'.repeat(513)}`)).toMatchObject({
      status: 127,
      errors: expect.stringContaining('more than 1024 bytes'),
    });
    expect(await read(dir)).toEqual({});
    expect(() => client().admin.beginChange({ purpose: { mesage: '' } })).toThrow('no field');
  });

  it('does not take an option for the message', async () => {
    expect((await run(`import ${dir} -m --dry-run`, '{"a": 1}')).errors).toContain(
      '-m needs a value',
    );
    expect(await read(dir)).toEqual({});
  });

  it('records the message of config, and marks the purpose that a program states', async () => {
    await run(`config apply ${dir}/c.json -m first`, '{"a": 1}');
    await run(`config set ${dir}/c.json a 2 -m second`);
    const undoes = await getLatestId();
    const headers = { 'doozer-purpose': `undoes=${undoes}` };
    await fetch(`http://${address()}/v1/tree${dir}/other`, { method: 'PUT', headers });
    expect(await listDescriptions()).toEqual([
      'config apply "first"',
      'config set "second"',
      `program: undo of ${undoes}`,
    ]);
  });

  it('mentions --last, as does the advice for rollback', async () => {
    await run(`put ${dir}/a 1`);
    for (const line of ['undo', 'rollback'])
      expect((await run(line)).errors).toMatch(/undo.* --last/);
  });
});

describe('--last', () => {
  const expectRefusal = async (...descriptions: string[]) => {
    const before = await read(dir);
    const { errors, status } = await run(`undo ${dir} --last --yes`);
    expect([status, await read(dir)]).toEqual([2, before]);
    expect(errors.trimEnd().split('\n').slice(2)).toEqual(
      descriptions.map((text) => expect.stringContaining(text)),
    );
  };

  it('shows the candidates after a forced undo that discarded a repair', async () => {
    await run(`import ${dir}`, '{"a": "good"}');
    await run(`import ${dir}`, '{"a": "wrong"}');
    const wrong = await getLatestId();
    await fill(dir, { a: 'repaired' });
    await run(`undo --change ${wrong} --force --yes`);
    await expectRefusal('import', `forced undo of ${wrong}`);
    await run(`undo --change ${await getLatestId()} --yes`);
    expect(await read(dir)).toEqual({ a: 'repaired' });
  });

  it('steps back past an undo whose --force had no effect', async () => {
    for (const name of 'ab') await run(`put ${dir}/${name} 1`);
    await run(`undo --change ${await getLatestId()} --force --yes`);
    expect((await run('undo --last --yes')).status).toBe(0);
    expect(await read(dir)).toEqual({});
  });

  it('warns that it passes over the undo of an earlier command, unless --last made it', async () => {
    for (const name of 'abc') await run(`put ${dir}/${name} 1`);
    await run(`undo ${dir}/b --last --yes`);
    expect((await run(`undo ${dir} --last --dry-run`)).errors).not.toContain('passes over');
    const [{ id }] = await list();
    await run(`undo --change ${id} --yes`);
    expect((await run(`undo ${dir} --last --yes`)).errors).toMatch(
      new RegExp(`passes over.*undo of ${id}`),
    );
    expect(await read(dir)).toEqual({});
  });
});
