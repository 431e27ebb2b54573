import { describe, expect, it } from 'vitest';
import { must } from '../../src/base/index.ts';
import { begin, opened, outcomeOf, settle, World } from './world.ts';

describe('a read', () => {
  it('returns the file and the revision at which it was read', async () => {
    const { client } = begin(2);
    const lease = await client.grant(9000);
    await client.set('/a', 'x', { ifAbsent: true, lease });
    await client.nop();
    const file = { body: Uint8Array.of(120), revision: 1, created: 1, lease: lease.id, by: null };
    expect(await client.read('/a')).toEqual({ file, at: 2, ageMs: null });
    expect(await client.read('/none', { local: true })).toEqual({ file: null, at: 2, ageMs: 7 });
    expect(await client.get('/a')).toEqual(file);
  });

  it('with `local` asks for at least the highest revision that the client has seen when it is sent', async () => {
    const { client, world } = await opened(2);
    await client.get('/a', { local: true });
    await client.set('/a', 'x', { ifAbsent: true });
    await client.get('/a', { local: true });
    await client.get('/a', { atLeast: 9 });
    for (const node of world.nodes) node.fate = ({ kind }) => (kind === 'get' ? 'mute' : 'answer');
    const repeated = outcomeOf(client.get('/a', { local: true }));
    await settle();
    await client.nop();
    for (const node of world.nodes) {
      node.fate = () => 'answer';
      node.cut();
    }
    await world.clock.advance(1000);
    expect(repeated.of()).toMatchObject({ revision: 1 });
    // The last read was retried on the other node.
    expect(
      world
        .of('get')
        .map(({ least }) => least)
        .sort(),
    ).toEqual([0, 1, 1, 2, 9]);
    expect(world.of('get').every(({ rev }) => rev === null)).toBe(true);
  });

  it('of the revision never returns a lower one than the client has seen', async () => {
    const { client, here } = await opened();
    await client.set('/a', 'x');
    const seen = await client.set('/a', 'y');
    here.appliedThrough = seen - 1;
    expect(await client.revision()).toBe(seen);
  });

  it('rejects conflicting or invalid revision options', async () => {
    const { client, world } = begin(2);
    await expect(client.get('/a', { local: true, revision: 1 })).rejects.toThrow(TypeError);
    expect(() => client.list('/', { atLeast: 0.5 })).toThrow(RangeError);
    expect(world.of('get')).toEqual([]);
  });

  it('of several pages uses and reports one revision', async () => {
    const world = new World();
    const [node] = world.nodes;
    for (let i = 0; i < 1500; i++) world.cluster.set(`/d/${i}`, '');
    const walk = world.client().walk('/d/*');
    expect(walk.at).toBe(null);
    await walk.next();
    expect(walk.at).toBe(1500);
    world.cluster.set('/d/late', '');
    let count = 1;
    for await (const _ of walk) count += 1;
    expect(count).toBe(1500);
    const walks = must(node, 'there is a node').requests.filter((r) => r.kind === 'walk');
    expect(walks.map(({ rev }) => rev)).toEqual([null, 1500]);
  });
});

describe('a watch from the current revision', () => {
  it('sees every write that its client makes after starting it', async () => {
    const { client, node, world } = await opened();
    world.cluster.set('/a', 'before');
    // A node may handle the requests of one message in any order.
    node.handledLast = 'rev';
    const watch = client.watch('/a');
    const wrote = await client.set('/a', 'after');
    expect((await watch.next()).value).toMatchObject({ revision: wrote });
  });

  it('delays a write only for watches that started before it', async () => {
    const { client, node, world } = await opened();
    await client.nop();
    world.fates('rev', 'slow', 'mute');
    client.watch('/a');
    const between = outcomeOf(client.set('/a', 'x'));
    client.watch('/b');
    const after = outcomeOf(client.set('/b', 'x'));
    await settle();
    expect(between.of()).toBe('pending');
    node.sendDelayedResponses();
    await settle();
    expect([between.of(), after.of()]).toEqual([2, 'pending']);
  });

  it('stops delaying writes when it is cancelled', async () => {
    const { client, world } = begin(2);
    await client.nop();
    const abort = new AbortController();
    world.fates('rev', 'mute');
    void client.watch('/a', { signal: abort.signal }).next();
    const write = outcomeOf(client.set('/a', 'x', { ifAbsent: true }));
    await settle();
    expect(write.of()).toBe('pending');
    abort.abort();
    await settle();
    expect(write.of()).toBe(2);
  });
});

it('keeps the Map of follow() when it reads the state again after a compaction', async () => {
  const { client, world } = await opened();
  world.cluster.set('/d/old');
  const changes = client.follow('/d/*');
  const { value: files } = await changes.next();
  world.cluster.delete('/d/old');
  world.cluster.set('/d/new');
  world.cluster.oldest = world.cluster.nop();
  expect((await changes.next()).value).toBe(files);
  expect([...files.keys()]).toEqual(['/d/new']);
});
