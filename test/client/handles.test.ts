// The methods of every handle work without their receiver.
import { expect, it } from 'vitest';
import { begin } from './world.ts';

it('the methods of a client, its admin object and its key generator work when destructured', async () => {
  const { admin, close, get, keys, set } = begin().client;
  await set('/a', 'x');
  expect((await get('/a')).text()).toBe('x');
  const { members } = admin;
  expect(await members()).toHaveProperty('membership');
  const { next, take } = keys('k', { form: 'short' });
  expect([await next(), ...(await take(2))]).toEqual([1, 2, 3]);
  await close();
  await expect(get('/a')).rejects.toMatchObject({ code: 'ERR_STOPPED' });
});

it('a method passed to map() ignores the index and array arguments', async () => {
  const { client, world } = begin();
  const paths = ['/d/a', '/d/b'];
  for (const path of paths) world.cluster.set(path, path);
  expect((await Promise.all(paths.map(client.get))).map((file) => file.text())).toEqual(paths);
  await Promise.all(paths.map(client.delete));
  expect(world.cluster.paths('/d/')).toEqual([]);
});

const holders = {
  lock: ['release', (client) => client.lock('/service/a')],
  leadership: ['resign', (client) => client.campaign('/service/a', '')],
  registration: ['close', (client) => client.register('a', { address: '10.0.0.5:80' })],
  lease: [
    'release',
    async (client) => {
      const lease = await client.grant(1000);
      await client.set('/service/a/x', '', { lease });
      return lease;
    },
  ],
};

it.each(Object.entries(holders))(
  'a %s can be ended by passing its unbound method as an event listener',
  async (_, [name, take]) => {
    for (const method of [name, Symbol.asyncDispose]) {
      const { client, world } = begin();
      const { [method]: end } = await take(client);
      expect(world.cluster.paths('/service/a/')).toHaveLength(1);
      await end('SIGTERM', 15);
      expect(world.cluster.paths('/service/a/')).toEqual([]);
    }
  },
);

it('the methods of a registration and of a service work when destructured', async () => {
  const { client, world } = begin();
  const { move, report } = await client.register('a', { address: '10.0.0.5:80' });
  const { changes, close, pick } = await client.service('a');
  expect(() => report('healthy')).toThrow('"state" must be one of');
  move('10.0.0.6:80');
  report('failing');
  await world.settle();
  expect(pick()).toMatchObject({ address: '10.0.0.6:80', state: 'failing' });
  const { next } = changes();
  close();
  expect(await next()).toMatchObject({ done: true });
});

it.each(['watch', 'walk', 'follow'])(
  'the methods of the iterator from %s() work when destructured',
  async (method) => {
    const { client, world } = begin();
    world.cluster.set('/a');
    const { next, return: leave } = client[method]('/a', method === 'watch' ? { from: 1 } : {});
    expect(await next()).toMatchObject({ done: false });
    expect(await leave()).toMatchObject({ done: true });
  },
);
