// Deletions of a path that an empty variable may have produced, through every interface.
import { describe, expect, it } from 'vitest';
import { useRealNode } from '../real-node.ts';

const { address, client, fill, read, run } = useRealNode();

/** Each of these rejects with its error. */
const command = (line: string) => async () => {
  const { errors, status } = await run(line, '{}');
  if (status !== 0) throw new Error(errors);
};

const http = (path: string) => async () => {
  const response = await fetch(`http://${address()}/v1/tree${path}?recursive`, {
    method: 'DELETE',
  });
  const { detail } = await response.json();
  if (!response.ok) throw new Error(detail);
};

const files = { 'a/x': '1', b: '2' };

describe.each([
  ['rm -r', command('rm -r /apps/'), command('rm -r /apps')],
  ['rm -rf', command('rm -rf /apps/'), command('rm -rf --yes /apps/')],
  ['rm -rf of the root', command('rm -rf /'), command('rm -r --yes /')],
  [
    'import --prune',
    command('import /apps/ --prune --allow failed-input'),
    command('import /apps --prune --allow failed-input'),
  ],
  [
    'import --force',
    command('import / --prune --force --allow failed-input'),
    command('import / --prune --yes --allow failed-input'),
  ],
  ['del --prefix', command('del --prefix /apps/'), command('del --prefix /apps/ --yes')],
  ['mv', command('mv /apps/ /archive/'), command('mv /apps /archive/')],
  ['HTTP DELETE', http('/apps/'), http('/apps')],
  [
    'deleteTree',
    () => client().deleteTree('/apps/', { unchangedSince: -1 }),
    () => client().deleteTree('/apps'),
  ],
  [
    'deleteTree in a namespace',
    async () => client().namespace('/apps/').deleteTree('/', { unchangedSince: -1 }),
    () => client().namespace('/apps').deleteTree('/', { unchangedSince: -1 }),
  ],
  [
    'deleteTree of the root of a namespace',
    () => client().namespace('/apps').deleteTree('/'),
    () => client().namespace('/apps').deleteTree('/', { unchangedSince: -1 }),
  ],
  [
    'deleteTree of the root',
    () => client().deleteTree('/'),
    () => client().deleteTree('/', { unchangedSince: -1 }),
  ],
])('%s', (_, mistaken, deliberate) => {
  it('deletes nothing unless the path is confirmed', async () => {
    await fill('/apps', files);
    await expect(mistaken()).rejects.toThrow('as when a variable is not set');
    expect(await read('/apps')).toEqual(files);
    await deliberate();
    expect(await read('/apps')).toEqual({});
  });
});
