// The undo of a move whose file has changed since.
import { expect, it } from 'vitest';
import { useRealNode } from '../real-node.ts';

const { client, run } = useRealNode();

async function move(source, target) {
  const { errors } = await run(`mv ${source} ${target}`);
  return /--change (\S+)/.exec(errors)[1];
}

it('does not copy a file that was moved again, and returns it once that is undone', async () => {
  await client().set('/chain/a/file', 'only copy');
  const [first, second] = [await move('/chain/a', '/chain/b'), await move('/chain/b', '/chain/c')];
  const list = () => client().list('/chain').toArray();

  const { errors, output, status } = await run(`undo /chain --change ${first} --yes`);
  expect([status, await list()]).toEqual([1, ['c']]);
  expect(errors + output).toContain('undo that move first');

  for (const change of [second, first])
    expect((await run(`undo /chain --change ${change} --yes`)).status).toBe(0);
  expect(await list()).toEqual(['a']);
});

it('returns a moved file that was deleted later', async () => {
  await client().set('/gone/a/file', 'only copy');
  const change = await move('/gone/a', '/gone/b');
  await run('rm /gone/b/file');
  await run(`undo /gone --change ${change} --yes`);
  expect(await client().list('/gone').toArray()).toEqual(['a']);
});
