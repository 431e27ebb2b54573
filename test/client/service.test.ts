// A client's view of a service, as instances and the cluster come and go.
import { getEventListeners } from 'node:events';
import { describe, expect, it } from 'vitest';
import { createPrng, must } from '../../src/base/index.ts';
import { pickByWeight, type Service } from '../../src/client/index.ts';
import { codeOf, World } from './world.ts';

const body = (address: string, more = {}): string =>
  JSON.stringify({ address, static: true, ...more });
const addresses = ({ endpoints }: Service): string[] => endpoints.map(({ address }) => address);

async function followed() {
  const world = new World();
  const { cluster } = world;
  cluster.set('/service/web/a', body('10.0.0.1:80'));
  const client = world.client();
  const web = await client.service('web');
  return { world, cluster, client, web };
}

describe('a service', () => {
  it.each([{}, { timeoutMs: 1000 }])(
    'closes when its signal is aborted, and removes its listener (%j)',
    async (bounds) => {
      const { client } = await followed();
      const abort = new AbortController();
      const first = await client.service('web', { signal: abort.signal, ...bounds });
      const second = await client.service('web', { signal: abort.signal, ...bounds });
      first.close();
      expect(getEventListeners(abort.signal, 'abort')).toHaveLength(1);
      second.close();
      expect(getEventListeners(abort.signal, 'abort')).toHaveLength(0);
      const third = await client.service('web', { signal: abort.signal, ...bounds });
      const changes = third.changes();
      await changes.next();
      abort.abort();
      expect(await changes.next()).toMatchObject({ done: true });
    },
  );

  it('stays up to date and yields only when its endpoints change', async () => {
    const { cluster, web, world } = await followed();
    expect(web.pick()?.address).toBe('10.0.0.1:80');
    const seen: string[][] = [];
    const watching = (async () => {
      for await (const now of web.changes()) seen.push(now.map(({ address }) => address));
    })();
    await world.settle();
    cluster.set('/service/web-2/a', body('10.0.0.9:80'));
    cluster.set('/service/web/b', body('10.0.0.2:80'));
    await world.settle();
    cluster.set('/service/web/a.weight', '0');
    await world.settle();
    // This write does not change the endpoints.
    cluster.set('/service/web/a.weight', ' 0 ');
    await world.settle();
    web.close();
    await watching;
    expect(seen).toEqual([['10.0.0.1:80'], ['10.0.0.1:80', '10.0.0.2:80'], ['10.0.0.2:80']]);
    expect(world.of('watch').map(({ glob }) => glob)).toEqual(['/service/web/*']);
  });

  it('keeps the last known state during an outage and after its client is closed', async () => {
    const { client, cluster, web, world } = await followed();
    for (const node of world.nodes) node.die();
    await world.clock.advance(600_000);
    expect(addresses(web)).toEqual(['10.0.0.1:80']);
    cluster.set('/service/web/a', body('10.0.0.3:80'));
    // The missed events are compacted.
    cluster.oldest = cluster.nop();
    for (const node of world.nodes) node.mood = 'up';
    await world.clock.advance(5000);
    expect(addresses(web)).toEqual(['10.0.0.3:80']);
    await client.close();
    await world.settle();
    expect(web.pick()?.address).toBe('10.0.0.3:80');
    expect(await web.changes().next()).toMatchObject({ done: true });
  });

  it('resumes after nodes rejected the client for a while', async () => {
    const { cluster, web, world } = await followed();
    for (const node of world.nodes) {
      node.refuse = () => 'ERR_ACCESS_DENIED';
      node.cut();
    }
    await world.clock.advance(60_000);
    expect(addresses(web)).toEqual(['10.0.0.1:80']);
    for (const node of world.nodes) node.refuse = () => null;
    cluster.set('/service/web/a', body('10.0.0.3:80'));
    await world.clock.advance(10_000);
    expect(addresses(web)).toEqual(['10.0.0.3:80']);
  });

  it('keeps its last instance for one lease length if it vanished without draining', async () => {
    const { cluster, web, world } = await followed();
    const seen: number[] = [];
    void (async () => {
      for await (const now of web.changes()) seen.push(now.length);
    })();
    await world.settle();
    cluster.delete('/service/web/a');
    await world.clock.advance(9000);
    expect(addresses(web)).toEqual(['10.0.0.1:80']);
    await world.clock.advance(1100);
    expect([web.pick(), seen]).toEqual([null, [1, 0]]);
    cluster.set('/service/web/b', body('10.0.0.2:80'));
    cluster.set('/service/web/b', body('10.0.0.2:80', { state: 'draining' }));
    cluster.delete('/service/web/b');
    await world.settle();
    expect(web.pick()).toBe(null);
  });

  it('filters by tag, and falls back to failing instances with that tag', async () => {
    const { client, cluster, web, world } = await followed();
    const failing = { state: 'failing', tags: ['blue'] };
    cluster.set('/service/web/b', body('10.0.0.2:80', failing));
    const blue = await client.service('web', { tag: 'blue' });
    await world.settle();
    expect([addresses(web), addresses(blue)]).toEqual([['10.0.0.1:80'], ['10.0.0.2:80']]);
    cluster.set('/service/web/c', body('10.0.0.3:80', { tags: ['blue'] }));
    await world.settle();
    expect(addresses(blue)).toEqual(['10.0.0.3:80']);
    expect((await client.service('web', { tag: 'green' })).pick()).toBe(null);
    await expect(client.service('web', { tag: 7 as never })).rejects.toThrow('The tag must be');
  });

  it('picks an instance other than the excluded one if possible', async () => {
    const { cluster, web, world } = await followed();
    const first = must(web.pick(), 'the service has an endpoint');
    expect(web.pick(first)).toEqual(first);
    cluster.set('/service/web/b', body('10.0.0.2:80'));
    await world.settle();
    for (let i = 0; i < 20; i++) expect(web.pick(first)?.address).toBe('10.0.0.2:80');
  });

  it('may have no instances yet, but requires a valid name and read permission', async () => {
    const { client, world } = await followed();
    expect((await client.service('later')).pick()).toBe(null);
    await expect(client.service('Web')).rejects.toThrow('as in "web"');
    for (const node of world.nodes) node.refuse = () => 'ERR_ACCESS_DENIED';
    expect(await codeOf(client.service('secret'))).toBe('ERR_ACCESS_DENIED');
  });
});

it('picks by weight', () => {
  const random = createPrng(7);
  const all = [{ weight: 100 }, { weight: 10 }, { weight: 300 }];
  const counts = all.map(() => 0);
  for (let i = 0; i < 4100; i++) {
    const at = all.indexOf(must(pickByWeight(all, random), 'an item is picked'));
    counts[at] = (counts[at] ?? 0) + 1;
  }
  expect(counts.map((count) => Math.round(count / 100))).toEqual([10, 1, 30]);
  expect(pickByWeight([], random)).toBe(null);
});
