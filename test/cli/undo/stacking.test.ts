// @slow
// Several mistakes in a row, and `--last`. `interleaving.test.ts` has the random cases.
import { beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { Admin } from '../../../src/client/admin.ts';
import { useRealNode } from '../real-node.ts';

const { client, fill, read, run, terminal } = useRealNode();

let directoryCount = 0;
let dir = '';
beforeEach(async () => {
  dir = `/d${++directoryCount}`;
  await fill(dir, { a: 'right', b: 'right' });
});

const runHint = ({ errors }, start = 'to undo this') =>
  run(`${new RegExp(`${start}.*run: doozer (.*)`).exec(errors)?.[1]} --yes`);
const importAll = (value: string) => run(`import ${dir}`, JSON.stringify({ a: value, b: value }));

it('ignores a later change while it is undone', async () => {
  const [first, second] = [await importAll('wrong'), await importAll('worse')];
  const redone = await runHint(await runHint(second));
  expect((await runHint(first)).status).toBe(1);
  await runHint(redone);
  expect((await runHint(first)).errors).toContain('doozer: undone: 2 files');
  expect(await read(dir)).toEqual({ a: 'right', b: 'right' });
});

it('ignores later changes that --to has undone', async () => {
  const first = await importAll('wrong');
  const revision = await client().revision();
  for (const value of ['worse', 'worst']) await importAll(value);
  await run(`undo ${dir} --to ${revision} --yes`);
  await runHint(first);
  expect(await read(dir)).toEqual({ a: 'right', b: 'right' });
});

it('keeps a value that was written again on purpose, names it, and restores it with the printed command', async () => {
  const first = await importAll('wrong');
  await run(`put ${dir}/a wrong`);
  const partial = await runHint(first);
  expect(partial).toMatchObject({
    status: 1,
    output: expect.stringContaining('again later\n  now: "wrong"\n  was: "right"\n'),
    errors: expect.stringContaining(`partly undone: 1 file changed; 1 file skipped: ${dir}/a\n`),
  });
  expect(await read(dir)).toEqual({ a: 'wrong', b: 'right' });
  expect((await runHint(first)).errors).toContain(`no file changed; 1 file skipped: ${dir}/a`);
  await runHint(partial, 'anyway');
  expect(await read(dir)).toEqual({ a: 'right', b: 'right' });
});

it.each(['mv', 'cp'])('%s over a file prints the command that undoes it', async (verb) => {
  await fill(dir, { b: 'other' });
  await runHint(await run(`${verb} ${dir}/a ${dir}/b`));
  expect(await read(dir)).toEqual({ a: 'right', b: 'other' });
});

it('refuses to revert only the file that a move overwrote', async () => {
  await fill(dir, { b: 'other' });
  await run(`mv ${dir}/a ${dir}/b`);
  expect((await run(`undo ${dir}/b --last --yes`)).errors).toContain('could delete the only copy');
  expect(await read(dir)).toEqual({ b: 'right' });
});

describe('--last', () => {
  it('finishes an undo that failed or covered only a part', async () => {
    await run(`put ${dir}/kept 1`);
    await run(`rm ${dir}/a ${dir}/b`);
    await fill(dir, { 'a/in-the-way': '' });
    expect((await run(`undo ${dir}/b --last --yes`)).status).toBe(0);
    expect((await run('undo --last --yes')).status).toBe(1);
    await client().delete(`${dir}/a/in-the-way`);
    expect((await run('undo --last --yes')).status).toBe(0);
    expect(await read(dir)).toEqual({ a: 'right', b: 'right', kept: '1' });
  });

  it('passes over a command whose files were changed again only after asking', async () => {
    await importAll('wrong');
    await run(`put ${dir}/job 1`);
    await client().delete(`${dir}/job`);
    expect((await run('undo --last --yes')).errors).toContain('its files were changed again');
    expect(await read(dir)).toEqual({ a: 'wrong', b: 'wrong' });
    await run('undo --last', Object.assign(terminal(), { prompt: async () => 'y' }));
    expect(await read(dir)).toEqual({ a: 'right', b: 'right' });
  });

  it("steps back through the user's commands, and past the writes of programs", async () => {
    await importAll('wrong');
    await run(`put ${dir}/a wrong`);
    await run(`rm ${dir}/b`);
    await fill(dir, { 'jobs/1': '' });
    await client().deleteTree(`${dir}/jobs`);
    const declined = await run(
      'undo --last',
      Object.assign(terminal(), { prompt: async () => '' }),
    );
    expect(declined).toMatchObject({
      status: 2,
      output: `restore ${dir}/b\n  + "wrong"\n`,
      errors: expect.stringContaining('cannot tell whose command that is'),
    });
    for (let n = 0; n < 3; n++) expect((await run('undo --last --yes')).status).toBe(0);
    expect(await read(dir)).toEqual({ a: 'right', b: 'right' });
    expect(await run(`undo ${dir} --last --yes`)).toMatchObject({
      status: 1,
      errors: expect.stringContaining('no recent command from 127.0.0.1'),
    });
  });

  it('undoes an undo with --to, and a command that was redone', async () => {
    await runHint(await runHint(await importAll('wrong')));
    await run(`undo ${dir} --to 1 --yes --force`);
    expect((await run('undo --last --yes')).errors).toContain('which was an undo');
    expect(await read(dir)).toEqual({ a: 'wrong', b: 'wrong' });
    await run('undo --last --yes');
    expect(await read(dir)).toEqual({ a: 'right', b: 'right' });
  });

  it('does not pass over a command that it cannot undo without asking', async () => {
    await importAll('wanted');
    await run(`put --ttl 1h ${dir}/brief x`);
    expect(await run('undo --last --yes')).toMatchObject({
      status: 2,
      errors: expect.stringContaining('a later command'),
    });
    expect(await read(dir)).toMatchObject({ a: 'wanted' });
  });

  it.each([
    ['another user', { name: 'deploy', address: '127.0.0.1' }, 1, 'no recent command from'],
  ])('changes nothing for %s', async (_, reader, status, message) => {
    await importAll('wanted');
    const { history } = Admin.prototype;
    const spy = vi.spyOn(Admin.prototype, 'history').mockImplementation(async function (query) {
      return { ...(await history.call(this, query)), reader };
    });
    onTestFinished(() => spy.mockRestore());
    expect(await run('undo --last --yes')).toMatchObject({
      status,
      errors: expect.stringContaining(message),
    });
    expect(await read(dir)).toMatchObject({ a: 'wanted' });
  });
});
