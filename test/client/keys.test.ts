import { describe, expect, it } from 'vitest';
import type { KeysOptions } from '../../src/client/index.ts';
import { begin, codeOf } from './world.ts';

const many = async <Key>(count: number, next: () => Promise<Key>): Promise<Key[]> => {
  const keys: Key[] = [];
  for (let i = 0; i < count; i++) keys.push(await next());
  return keys;
};

describe('a key generator', () => {
  it('reserves a single key first, and then prefetches batches', async () => {
    const { client, world } = begin();
    const tickets = client.keys('tickets', { form: 'number' });
    expect(await tickets.next()).toBe(1e12 + 1);
    expect(world.of('keys').map(({ count }) => count)).toEqual([1]);
    const keys = await many(2000, () => tickets.next());
    expect(keys).toEqual(keys.map((_, i) => 1e12 + 2 + i));
    expect(world.of('keys').length).toBeLessThan(5);
  });

  it('is shared by repeated calls of keys()', async () => {
    const { client, world } = begin();
    const keys = await many(500, () => client.keys('orders').next());
    expect(new Set(keys).size).toBe(500);
    expect([...keys].sort()).toEqual(keys);
    expect(world.of('keys').length).toBeLessThan(5);
  });

  it('reserves keys of the form "short" on demand, without gaps', async () => {
    const { client, world } = begin();
    const invoices = client.keys('invoices', { form: 'short', start: 10_001 });
    expect(await many(3, () => invoices.next())).toEqual([10_001, 10_002, 10_003]);
    const together = await Promise.all([invoices.next(), invoices.take(3), invoices.next()]);
    expect(together).toEqual([10_004, [10_005, 10_006, 10_007], 10_008]);
    expect(world.of('keys').map(({ count }) => count)).toEqual([1, 1, 1, 1, 4]);
  });

  it('serves keys from the prefetched batch during an outage', async () => {
    const { client, world } = begin(2);
    const orders = client.keys('orders');
    await many(2, () => orders.next());
    await world.settle();
    for (const node of world.nodes) node.die();
    const before = world.clock.now();
    expect(new Set(await many(90, () => orders.next())).size).toBe(90);
    expect(world.clock.now()).toBe(before);
  });

  it('receives the same batch when it retries after a lost response', async () => {
    const { client, world } = begin(2);
    world.fates('keys', 'cutAfter', 'cutAfter');
    const first = client.keys('invoices', { form: 'short' }).next();
    await world.settle();
    expect(await first).toBe(1);
    expect(world.cluster.textAt('/ctl/keys/invoices')).toContain('"sets":1,"next":2');
  });

  it('backs off after a prefetch is rejected', async () => {
    const { client, node, world } = begin();
    const orders = client.keys('orders');
    await orders.next();
    await world.settle();
    await orders.next();
    node.refuse = ({ kind }) => (kind === 'keys' ? 'ERR_ACCESS_DENIED' : null);
    const requestCount = world.of('keys').length;
    for (let i = 0; i < 9; i++) {
      await many(10, () => orders.next());
      await world.clock.advance(1);
    }
    expect(world.of('keys').length).toBe(requestCount + 1);
    const left = many(200, () => orders.next());
    expect(await codeOf(left)).toBe('ERR_ACCESS_DENIED');
    expect(world.of('keys').length).toBe(requestCount + 2);
    node.refuse = () => null;
    expect(await orders.next()).toMatch(/^0/);
  });

  it.each<[string, KeysOptions, RegExp]>([
    ['orders', { form: 'number' }, /"orders" has the form uuid for good/],
    ['orders', { start: 5 }, /ask for short/],
    ['Orders', {}, /has a capital letter.*take "orders"/],
  ])(
    'for the space %s with options %j fails with an error that gives advice',
    async (space, options, message) => {
      const { client } = begin();
      await client.keys('orders').next();
      await expect(client.keys(space, options).next()).rejects.toThrow(message);
    },
  );

  it('validates the count, the option names and the form', async () => {
    const { client } = begin();
    const orders = client.keys('orders');
    for (const count of [0, 1_000_001, 1.5, '7' as never]) {
      await expect(orders.take(count)).rejects.toThrow(/^The count must be from 1 to 1000000/);
    }
    const misspelt = { form: 'short', strat: 10_001 } as const;
    expect(() => client.keys('x', misspelt)).toThrow('no option "strat"; did you mean "start"?');
    expect(() => client.keys('x', { form: 'ulid' as never })).toThrow(
      'one of uuid, number, short, not ulid',
    );
    expect(await orders.take(1_000_000)).toHaveLength(1_000_000);
  });

  it('continues from the position passed to begin()', async () => {
    const { client } = begin();
    const tickets = client.keys('tickets');
    await expect(client.keys('tickets', { form: 'number' }).begin(0)).rejects.toThrow(/from 1 to/);
    await client.keys('tickets', { form: 'number' }).begin(7);
    expect(await tickets.next()).toBe(7e12 + 1);
    await tickets.begin(8);
    expect(await tickets.next()).toBe(8e12 + 1);
  });
});
