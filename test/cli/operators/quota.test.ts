import { describe, expect, it } from 'vitest';
import { useRealNode } from '../real-node.ts';

describe('doozer quota', () => {
  const { address, client, fill, run } = useRealNode();

  it('sets, changes, shows and removes a quota', async () => {
    expect(await run('quota')).toEqual({ status: 0, output: '', errors: 'doozer: no quotas\n' });
    await fill('/shop', { a: '1', b: '2' });
    expect(await run('quota /shop --files 2 --bytes 1MiB')).toEqual({
      status: 0,
      output:
        'FILES  MAX-FILES  SIZE   MAX-SIZE  USED   PATH\n2      2          816 B  1.0 MiB   100 %  /shop\n',
      errors: expect.stringContaining('/shop is full'),
    });
    await expect(client().set('/shop/c', '')).rejects.toMatchObject({
      code: 'ERR_QUOTA_EXCEEDED',
      effect: 'none',
    });
    const response = await fetch(`http://${address()}/v1/tree/shop/c`, { method: 'PUT', body: '' });
    expect(response.status).toBe(507);
    expect(await response.text()).toContain('would hold 3 files, and its quota is 2');

    await run('quota /shop --files none');
    await client().set('/shop/c', '');
    expect(JSON.parse((await run('quota --json')).output)).toEqual({
      ...{ path: '/shop', files: 3, filesMax: null },
      ...{ bytes: 1223, bytesMax: 2 ** 20 },
    });
    expect((await run('quota /shop --remove')).output).toBe('removed the quota of /shop\n');
    for (const line of ['quota /shop', 'quota /shop --remove'])
      expect(await run(line)).toMatchObject({ status: 1, output: '' });
  });

  it('warns of a directory that does not exist', async () => {
    const { status, errors } = await run('quota /shpo --files 5');
    expect([status, errors]).toEqual([0, 'doozer: warning: /shpo does not exist yet\n']);
  });

  it.each([
    ['--files 5', 'name a directory'],
    ['/a --files 1k', 'invalid value "1k" for --files'],
    ['/a --bytes lots', 'expected a size'],
    ['/a --bytes 99999999T', 'expected a size'],
    ['/a --remove --files 1', '--remove removes both'],
    ['/a/** --files 1', 'Invalid path'],
    ['/ctl/node --files 1', 'cannot have a quota'],
    ['/file --files 1', '/file is a file'],
  ])('rejects %s', async (line, message) => {
    await client().set('/file', '');
    const before = await client().admin.quotas();
    const { status, errors } = await run(`quota ${line}`);
    expect(errors).toContain(message);
    expect(status).toBeGreaterThan(1);
    expect(await client().admin.quotas()).toEqual(before);
  });
});
