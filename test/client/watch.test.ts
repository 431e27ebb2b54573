import { describe, expect, it } from 'vitest';
import { decodeUtf8, must } from '../../src/base/index.ts';
import { type Event, oldestRevision } from '../../src/client/index.ts';
import { begin, codeOf, outcomeOf, settle, World } from './world.ts';

/** Reads `events` in the background. */
function collectRevisions(events: AsyncIterable<Event>) {
  const revisions: number[] = [];
  const end = outcomeOf(
    (async () => {
      for await (const event of events) revisions.push(event.revision);
    })(),
  );
  return { revisions, end: end.of };
}

const upTo = (n: number, from = 1): number[] =>
  Array.from({ length: n - from + 1 }, (_, i) => from + i);

describe('a watch', () => {
  it('yields past events from its start revision, and then new ones', async () => {
    const world = new World();
    for (const body of ['1', '2', '3']) world.cluster.set('/a', body);
    const watch = world.client().watch('/a', { from: 2 });
    expect(decodeUtf8((await watch.next()).value?.body ?? new Uint8Array())).toBe('2');
    expect((await watch.next()).value?.revision).toBe(3);
    const next = outcomeOf(watch.next());
    await settle();
    expect(next.of()).toBe('pending');
    world.cluster.delete('/a');
    await settle();
    expect(next.of()).toMatchObject({ value: { kind: 'delete', path: '/a', revision: 4 } });
  });

  it('ends after revision `to`, whether or not that revision matches', async () => {
    const world = new World();
    for (const path of ['/a', '/b', '/a', '/a', '/b']) world.cluster.set(path, '');
    const client = world.client();
    const watchUpTo = async (to: number) => {
      const { revisions, end } = collectRevisions(client.watch('/a', { from: 1, to }));
      await settle();
      return { revisions, isOver: end() !== 'pending' };
    };
    expect(await watchUpTo(3)).toEqual({ revisions: [1, 3], isOver: true });
    expect(await watchUpTo(2)).toEqual({ revisions: [1], isOver: true });
    expect(await watchUpTo(5)).toEqual({ revisions: [1, 3, 4], isOver: true });
    expect(await watchUpTo(6)).toEqual({ revisions: [1, 3, 4], isOver: false });
  });

  it('ends immediately if `to` is in the past and `from` is omitted', async () => {
    const { client, world } = begin();
    world.cluster.set('/a');
    world.cluster.set('/a');
    const ended = outcomeOf(client.watch('/a', { to: 2 }).next());
    await settle();
    expect(ended.of()).toEqual({ value: undefined, done: true });
  });

  it('starts after the current revision by default', async () => {
    const world = new World();
    world.cluster.set('/a', 'old');
    const { revisions } = collectRevisions(world.client().watch('/**'));
    await settle();
    await settle();
    world.cluster.set('/a', 'new');
    await settle();
    expect(revisions).toEqual([2]);
  });

  it('resumes on a new node without gaps or duplicates', async () => {
    const world = new World(3);
    const nodes = world.nodes;
    const client = world.client({ addresses: nodes.map(({ address }) => address) });
    const { revisions } = collectRevisions(client.watch('/**', { from: 1 }));
    for (let round = 0; round < 12; round++) {
      for (let i = 0; i < 5; i++) world.cluster.set(`/k${i}`, `${round}`);
      await world.clock.advance(100);
      // Break the connection mid-stream, and write more while it is down.
      world.cluster.set('/cut', `${round}`);
      must(world.connected(), 'the watch has a node').cut('connection reset');
      world.cluster.set('/while-down', `${round}`);
      await world.clock.advance(1000);
    }
    expect(revisions).toEqual(upTo(world.cluster.revision));
  });

  it('waits for a lagging node without repeating events', async () => {
    const world = new World(2);
    const [first, second] = world.nodes;
    const client = world.client();
    const { revisions } = collectRevisions(client.watch('/**', { from: 1 }));
    for (let i = 0; i < 10; i++) world.cluster.set('/a', `${i}`);
    await settle();
    second.appliedThrough = 4;
    first.die();
    await world.clock.advance(1000);
    world.cluster.set('/a', 'late');
    await settle();
    expect(revisions).toEqual(upTo(10));
    second.appliedThrough = Number.POSITIVE_INFINITY;
    second.deliverEvents();
    await settle();
    expect(revisions).toEqual(upTo(11));
  });

  it('drops duplicate events from a node', async () => {
    const world = new World(2);
    const [first, second] = world.nodes;
    const { revisions } = collectRevisions(world.client().watch('/**', { from: 1 }));
    for (let i = 0; i < 10; i++) world.cluster.set('/a', `${i}`);
    await settle();
    second.repeats = 5;
    first.die();
    await world.clock.advance(1000);
    world.cluster.set('/a', 'late');
    await settle();
    expect(revisions).toEqual(upTo(11));
  });

  it('resumes from the last revision that the node reported as progress, even if no event matched', async () => {
    const world = new World(2);
    const [first, second] = world.nodes;
    first.reportsProgress = true;
    const client = world.client();
    const { revisions } = collectRevisions(client.watch('/rare', { from: 1 }));
    world.cluster.set('/rare', '');
    for (let i = 0; i < 11; i++) world.cluster.set('/a', '');
    await settle();
    expect(revisions).toEqual([1]);
    world.cluster.oldest = 13;
    first.die();
    await world.clock.advance(1000);
    world.cluster.set('/rare', '');
    await settle();
    expect(revisions).toEqual([1, 13]);
    expect(second.requests.find(({ kind }) => kind === 'watch')).toMatchObject({ from: 13 });
  });

  it('fails with the oldest available revision if its next event was compacted', async () => {
    const world = new World();
    for (let i = 0; i < 9; i++) world.cluster.set('/a', '');
    world.cluster.oldest = 6;
    const { end, revisions } = collectRevisions(world.client().watch('/**', { from: 3 }));
    await settle();
    expect(end()).toMatchObject({ code: 'ERR_COMPACTED' });
    expect(oldestRevision(end())).toBe(6);
    expect(revisions).toEqual([]);
  });

  it('delivers buffered events before it throws an error', async () => {
    const world = new World(2);
    const [node, second] = world.nodes;
    for (let i = 0; i < 5; i++) world.cluster.set('/a', '');
    const watch = world.client().watch('/**', { from: 1 });
    await settle();
    world.cluster.oldest = 100;
    node.die();
    await world.clock.advance(1000);
    expect(second.count('watch')).toBe(1);
    const { end, revisions } = collectRevisions(watch);
    await settle();
    expect(revisions).toEqual(upTo(5));
    expect(end()).toMatchObject({ code: 'ERR_COMPACTED' });
  });

  it('limits the events that it buffers for a slow reader, and loses none', async () => {
    const world = new World();
    const [node] = world.nodes;
    for (let i = 0; i < 2000; i++) world.cluster.set('/a', `${i}`);
    const watch = world.client().watch('/**', { from: 1 });
    await settle();
    await settle();
    expect(node.requests.find(({ kind }) => kind === 'watch')).toMatchObject({ credits: 256 });
    const revisions: number[] = [];
    for (let i = 0; i < 2000; i++) {
      const { value } = await watch.next();
      revisions.push(value?.revision ?? 0);
    }
    expect(revisions).toEqual(upTo(2000));
    const granted = (node.requests ?? []).flatMap((r) => (r.kind === 'credit' ? [r.more] : []));
    expect(granted.length).toBeLessThanOrEqual(2000 / 64 + 1);
  });

  it('asks a new node for only as many events as fit in its buffer', async () => {
    const world = new World(2);
    const [first, second] = world.nodes;
    for (let i = 0; i < 300; i++) world.cluster.set('/a', `${i}`);
    const watch = world.client().watch('/**', { from: 1 });
    await settle();
    for (let i = 0; i < 10; i++) await watch.next();
    first.die();
    await world.clock.advance(1000);
    expect(second.requests.find(({ kind }) => kind === 'watch')).toMatchObject({ credits: 10 });
  });

  it('is cancelled on the node when the caller leaves the loop', async () => {
    const world = new World();
    const [node] = world.nodes;
    world.cluster.set('/a', '');
    for await (const event of world.client().watch('/**', { from: 1 })) {
      expect(event.revision).toBe(1);
      break;
    }
    await settle();
    expect(node.count('cancel')).toBe(1);
    expect([...(node.sessions ?? [])].map(({ watches }) => watches)).toEqual([0]);
  });

  it('ends without an error when its signal is aborted', async () => {
    const world = new World();
    const abort = new AbortController();
    const { end } = collectRevisions(
      world.client().watch('/**', { from: 1, signal: abort.signal }),
    );
    await settle();
    abort.abort();
    await settle();
    expect(end()).toBe(undefined);
    const never = collectRevisions(world.client().watch('/**', { signal: abort.signal }));
    await settle();
    expect(never.end()).toBe(undefined);
  });

  it('throws for an invalid glob or a closed client', async () => {
    const { client } = begin();
    expect(await codeOf(client.watch('[', { from: 1 }).next())).toBe('ERR_BAD_GLOB');
    const open = codeOf(client.watch('/**', { from: 1 }).next());
    await settle();
    await client.close();
    expect(await open).toBe('ERR_STOPPED');
  });

  it('retries while the node has too many watches', async () => {
    const world = new World();
    const [node] = world.nodes;
    world.cluster.set('/a', '');
    let refusals = 2;
    node.refuse = ({ kind }) => (kind === 'watch' && refusals-- > 0 ? 'ERR_OVERLOADED' : null);
    const { revisions } = collectRevisions(world.client().watch('/**', { from: 1 }));
    await world.clock.advance(1000);
    expect(revisions).toEqual([1]);
  });
});

describe('follow()', () => {
  /** Records the contents of the map after each change. */
  const collectCopies = (world: World, glob: string, signal?: AbortSignal) => {
    const copies: string[] = [];
    const files = world.client().follow(glob, signal && { signal });
    const end = outcomeOf(
      (async () => {
        for await (const copy of files) {
          copies.push([...copy].map(([path, { body }]) => `${path}=${decodeUtf8(body)}`).join(' '));
        }
      })(),
    );
    return { copies, end: end.of };
  };

  it('yields the current files, and again after each change', async () => {
    const world = new World();
    world.cluster.set('/d/a', '1');
    world.cluster.set('/else', 'x');
    const abort = new AbortController();
    const { copies, end } = collectCopies(world, '/d/**', abort.signal);
    await world.clock.advance(0);
    world.cluster.set('/d/b', '2');
    world.cluster.set('/else', 'y');
    world.cluster.delete('/d/a');
    await world.clock.advance(0);
    expect(copies).toEqual(['/d/a=1', '/d/a=1 /d/b=2', '/d/b=2']);
    abort.abort();
    await settle();
    expect(end()).toBe(undefined);
  });

  it('reads the files again after a compaction, and waits while there is no leader', async () => {
    const world = new World();
    const [node] = world.nodes;
    const { copies, end } = collectCopies(world, '/**');
    await world.clock.advance(0);
    node.cut();
    world.cluster.set('/a', '1');
    world.cluster.set('/a', '2');
    world.cluster.oldest = 3;
    node.refuse = ({ kind }) => (kind === 'walk' ? 'ERR_NO_LEADER' : null);
    await world.clock.advance(6000);
    expect(copies).toEqual(['']);
    node.refuse = () => null;
    await world.clock.advance(1000);
    world.cluster.nop();
    world.cluster.set('/b', '3');
    await world.clock.advance(0);
    expect(copies).toEqual(['', '/a=2', '/a=2 /b=3']);
    expect(end()).toBe('pending');
  });

  it('throws a permanent error', async () => {
    const world = new World();
    const { end } = collectCopies(world, '[');
    await world.clock.advance(0);
    expect(end()).toMatchObject({ code: 'ERR_BAD_GLOB' });
  });
});
