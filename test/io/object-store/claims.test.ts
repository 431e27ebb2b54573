import { expect, it, vi } from 'vitest';
import { decodeUtf8, utf8 } from '../../../src/base/index.ts';
import { withCheckedClaims } from '../../../src/io/object-store/index.ts';
import { memoryStore } from './support/memory-store.ts';

function checked(changes = {}) {
  const store = Object.assign(memoryStore(), changes);
  const onIgnored = vi.fn();
  const { createIfAbsent } = withCheckedClaims(store, onIgnored);
  const claim = (text: string) => createIfAbsent('a', utf8(text));
  const expectExclusive = async () => {
    for (const text of ['mine', 'other', 'mine']) expect(await claim(text)).toBe(text === 'mine');
    expect(decodeUtf8(store.objects.get('a').bytes)).toBe('mine');
  };
  return { claim, expectExclusive, onIgnored, store };
}

it.each([false, true])(
  'grants one claim, and warns once if the store ignores conditions (%s)',
  async (doesClaimOverwrite) => {
    const { expectExclusive, onIgnored, store } = checked({ doesClaimOverwrite });
    await expectExclusive();
    expect(onIgnored).toHaveBeenCalledTimes(Number(doesClaimOverwrite));
    expect([...store.objects.keys()]).toEqual(['a']);
  },
);

it.each([
  ['claim', 'refused'],
  ['claim', 'unreachable'],
  ['remove', 'refused'],
])('works without a warning if the %s of the probe is %s', async (failing, fault) => {
  const chooseFault = (call, name) => (call === failing && name !== 'a' ? fault : null);
  const { expectExclusive, onIgnored } = checked({ chooseFault });
  await expectExclusive();
  expect(onIgnored).not.toHaveBeenCalled();
});

it('tests the store again after an outage', async () => {
  const outage = { doesClaimOverwrite: true, chooseFault: () => 'unreachable' };
  const { claim, expectExclusive, onIgnored, store } = checked(outage);
  await expect(claim('mine')).rejects.toThrow('unreachable');
  store.chooseFault = () => null;
  await expectExclusive();
  expect(onIgnored).toHaveBeenCalledOnce();
});

it('fails a claim that another one overwrites at once', async () => {
  const { claim, store } = checked({ doesClaimOverwrite: true });
  store.chooseFault = async (call) => {
    if (call === 'read' && store.objects.has('a')) await store.create('a', utf8('other'));
    return null;
  };
  expect(await claim('mine')).toBe(false);
});

it('grants a claim that reads do not show yet', async () => {
  const { claim } = checked({ doesClaimOverwrite: true, read: async () => null });
  expect(await claim('mine')).toBe(true);
});
