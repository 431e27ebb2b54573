import { describe, expect, it } from 'vitest';
import { limits } from '../../src/base/index.ts';
import { TreeDeletion } from '../../src/client/index.ts';
import { begin, outcomeOf } from './world.ts';

const pathAt = (i: number) => `/a/${10_000 + i}`;

describe.each([
  ['the command', 'deleteTree', 1024],
  ['transactions', 'transact', 128],
])('deleteTree with %s', (_, kind, perStep) => {
  const count = perStep + 50;

  function start() {
    const { client, node, world } = begin();
    if (kind === 'transact') {
      node.refuse = (request) => (request.kind === 'deleteTree' ? 'ERR_ACCESS_DENIED' : null);
    }
    const { cluster } = world;
    for (let i = 0; i < count; i++) cluster.set(pathAt(i));
    return { client, node, world, cluster };
  }

  it('deletes in steps, and spares siblings and /ctl', async () => {
    const { client, cluster } = start();
    for (const path of ['/ab', '/b', '/ctl/name', '/z']) cluster.set(path);
    const progress = [];
    expect(await client.deleteTree('/a', { onProgress: (n) => progress.push(n) })).toBe(count);
    expect(progress).toEqual([perStep, count]);
    expect(await client.deleteTree('/a')).toBe(0);
    expect(await client.deleteTree('/b')).toBe(1);
    expect(await client.deleteTree('/', { unchangedSince: -1 })).toBe(2);
    expect(cluster.paths('/')).toEqual(['/ctl/name']);
    for (const path of ['/ctl', '/ctl/name', '/*', ''])
      await expect(client.deleteTree(path)).rejects.toMatchObject({ code: 'ERR_BAD_PATH' });
  });

  it('keeps files that are written meanwhile', async () => {
    const { client, cluster } = start();
    const written = [pathAt(count - 1), '/a/new'];
    const onProgress = () => written.map((path) => cluster.set(path));
    expect(await client.deleteTree('/a', { onProgress })).toBe(count - 1);
    expect(cluster.paths('/a')).toEqual(written);
  });

  it('keeps a file that is written just before its step is applied', async () => {
    const { client, cluster, node } = start();
    let steps = 0;
    node.fate = (request) => {
      if (request.kind === kind && ++steps === 2) cluster.set(pathAt(count - 2));
      return 'answer';
    };
    expect(await client.deleteTree('/a')).toBe(count - 1);
    expect(cluster.paths('/a')).toEqual([pathAt(count - 2)]);
  });

  it('deletes nothing if any file is newer than unchangedSince', async () => {
    const { client, cluster } = start();
    await expect(client.deleteTree('/a', { unchangedSince: count - 1 })).rejects.toMatchObject({
      code: 'ERR_REV_MISMATCH',
      effect: 'none',
      message: `"${pathAt(count - 1)}" was written after revision ${count - 1}`,
    });
    expect(cluster.paths('/a')).toHaveLength(count);
    expect(await client.deleteTree('/a', { unchangedSince: count })).toBe(count);
  });

  it('reports a conflict that arises during a conditional deletion', async () => {
    const { client, cluster } = start();
    const options = { unchangedSince: count, onProgress: () => cluster.set(pathAt(count - 2)) };
    await expect(client.deleteTree('/a', options)).rejects.toMatchObject({
      code: 'ERR_REV_MISMATCH',
      effect: 'unknown',
      message: expect.stringContaining(`after ${count - 1} files`),
    });
    expect(cluster.paths('/a')).toEqual([pathAt(count - 2)]);
  });

  it('counts a step once if its response is lost', async () => {
    const { client, node, world } = start();
    let steps = 0;
    node.fate = (request) => (request.kind === kind && ++steps === 1 ? 'cutAfter' : 'answer');
    const outcome = outcomeOf(client.deleteTree('/a'));
    await world.clock.advance(2000);
    expect([outcome.of(), steps]).toEqual([count, 3]);
  });

  it('does not report a partial deletion as having no effect', async () => {
    const { client } = start();
    const stop = new AbortController();
    const options = { signal: stop.signal, onProgress: () => stop.abort() };
    await expect(client.deleteTree('/a', options)).rejects.toMatchObject({
      effect: 'unknown',
      message: expect.stringContaining(`after ${perStep} files`),
    });
  });
});

it('gives up if every step finds only newer files', async () => {
  let steps = 0;
  const sendDeleteStep = async () => {
    steps++;
    return { revision: 9, count: 0, kept: 8192, firstKept: '/a/b', next: '/a/c' };
  };
  const deletion = new TreeDeletion(
    { isFile: async () => false, getChangeId: async () => null, sendDeleteStep } as any,
    '/a',
    null,
  );
  await expect(deletion.run()).rejects.toMatchObject({ code: 'ERR_OVERLOADED' });
  expect(steps).toBe(limits.deleteTreeIdleStepsMax);
});
