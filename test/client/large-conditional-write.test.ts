// A conditional write is exact for a file of any size, or is refused.
import { describe, expect, it } from 'vitest';
import { limits } from '../../src/base/index.ts';
import { put } from '../../src/client/index.ts';
import { World } from './world.ts';

const largest = `{}${' '.repeat(limits.valueBytesMax - 2)}`;
const mismatch = { code: 'ERR_REV_MISMATCH' };

describe('a value of the largest size', () => {
  it('is written only at the revision of ifRevision', async () => {
    const client = new World(1).client();
    const first = await client.set('/a', '');
    const second = await client.set('/a', largest, { ifRevision: first });
    await expect(client.set('/a', largest, { ifRevision: first })).rejects.toMatchObject(mismatch);
    await client.delete('/a');
    await expect(client.set('/a', largest, { ifRevision: second })).rejects.toMatchObject(mismatch);
    expect(await client.get('/a')).toBe(null);
  });

  it('does not fit in a transaction with another value', async () => {
    const writing = new World(1).client().transact({ ifTrue: [put('/a', largest), put('/b', '')] });
    await expect(writing).rejects.toMatchObject({ code: 'ERR_TOO_LARGE' });
  });

  it('is refused by the tree before behaviour version 9', async () => {
    const world = new World(1);
    world.cluster.state = { ...world.cluster.state, behaviourVersion: 8 };
    const client = world.client();
    const ifRevision = await client.set('/a', '');
    await expect(client.set('/a', largest, { ifRevision })).rejects.toMatchObject({
      code: 'ERR_TOO_LARGE',
    });
  });
});
