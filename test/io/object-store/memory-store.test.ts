import { describe, expect, test } from 'vitest';
import { utf8 } from '../../../src/base/index.ts';
import { supportsExclusiveClaims } from '../../../src/io/object-store/index.ts';
import { describeStore } from '../../contracts/store.contract.ts';
import { memoryStore } from './support/memory-store.ts';

describe('the in-memory test store', () => {
  describeStore(async () => memoryStore());

  test('simulates outages, rejections, a full store and lost responses', async () => {
    const store = memoryStore();
    store.chooseFault = (call) => (call === 'read' ? 'unreachable' : 'refused');
    await expect(store.read('a')).rejects.toMatchObject({ code: 'ERR_STORE_UNREACHABLE' });
    await expect(store.create('a', utf8('x'))).rejects.toMatchObject({ code: 'ERR_STORE_REFUSED' });
    store.chooseFault = () => 'lost';
    await expect(store.createIfAbsent('a', utf8('x'))).rejects.toMatchObject({
      code: 'ERR_OUTCOME_UNKNOWN',
    });
    store.chooseFault = () => null;
    expect(await store.read('a')).toEqual(utf8('x'));
    store.capacityBytes = 3;
    await expect(store.create('b', utf8('xyz'))).rejects.toMatchObject({
      code: 'ERR_STORE_REFUSED',
    });
    store.capacityBytes = 100;
    store.doesClaimOverwrite = true;
    expect(await supportsExclusiveClaims(store)).toBe(false);
  });
});
