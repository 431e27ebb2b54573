// @slow
// Several mistakes in a row, and `--last`. `interleaving.test.ts` has the random cases.
import { beforeEach, describe, expect, it } from 'vitest';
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

describe('--last', () => {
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
});
