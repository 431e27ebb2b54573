import { beforeEach, describe, expect, it } from 'vitest';
import { decodeUtf8 } from '../../../src/base/index.ts';
import type { Leadership } from '../../../src/client/index.ts';
import { outcomeOf, World } from '../world.ts';

let world: World;
beforeEach(() => {
  world = new World();
});
const settle = (): Promise<void> => world.settle();

async function candidate(value: string) {
  const outcome = outcomeOf(world.client().campaign('/e', value));
  await settle();
  return { outcome, leading: () => outcome.of() as Leadership };
}

/** Starts an observer and records the values that it yields. */
async function observer(client = world.client()) {
  const abort = new AbortController();
  const seen: (string | null)[] = [];
  const done = (async () => {
    for await (const now of client.observe('/e', { signal: abort.signal })) {
      seen.push(now === null ? null : decodeUtf8(now.value));
    }
  })();
  await settle();
  return { abort, done, seen };
}

describe('an election', () => {
  it('has one leader at a time, in the order of the candidates', async () => {
    const first = await candidate('a');
    const second = await candidate('b');
    expect(await world.client().leader('/e')).toMatchObject({ token: first.leading().token });
    expect(second.outcome.of()).toBe('pending');
    await first.leading().resign();
    await settle();
    const now = await world.client().leader('/e');
    expect(decodeUtf8(now?.value ?? new Uint8Array())).toBe('b');
    expect(now?.token).toBeGreaterThan(first.leading().token);
  });

  it('has no leader without candidates', async () => {
    expect(await world.client().leader('/e')).toBeNull();
    world.cluster.set('/e/notes');
    expect(await world.client().leader('/e')).toBeNull();
  });
});

describe('a leader', () => {
  it('proclaims a new value and keeps its token and lease', async () => {
    const { leading } = await candidate('a');
    const { token } = leading();
    await leading().proclaim('a2');
    const now = await world.client().leader('/e');
    expect(decodeUtf8(now?.value ?? new Uint8Array())).toBe('a2');
    expect(now?.token).toBe(token);
    const file = await world.client().get(leading().path);
    expect(file?.lease).toBe(leading().lease.id);
  });

  it('cannot proclaim after losing leadership', async () => {
    const { leading } = await candidate('a');
    world.cluster.delete(leading().path);
    const { revision } = world.cluster;
    await expect(leading().proclaim('a2')).rejects.toMatchObject({ code: 'ERR_LOCK_LOST' });
    expect(world.cluster.revision).toBe(revision);
  });
});

describe('an observer', () => {
  it('yields each new leader and proclamation, and null while there is no leader', async () => {
    const { abort, done, seen } = await observer();
    expect(seen).toEqual([null]);
    const first = await candidate('a');
    const second = await candidate('b');
    await settle();
    expect(seen).toEqual([null, 'a']);
    await first.leading().proclaim('a2');
    await settle();
    await first.leading().resign();
    await settle();
    await second.leading().resign();
    await settle();
    expect(seen).toEqual([null, 'a', 'a2', 'b', null]);
    abort.abort();
    await done;
  });

  it('is not woken by changes to other candidates', async () => {
    await candidate('a');
    const { abort, done, seen } = await observer();
    const walks = world.of('walk').length;
    world.cluster.set('/e/0000000000000900');
    world.cluster.delete('/e/0000000000000900');
    await settle();
    expect(world.of('walk').length).toBe(walks);
    expect(seen).toEqual(['a']);
    abort.abort();
    await done;
  });

  it('reads the leader again after missed events were compacted', async () => {
    const { leading } = await candidate('a');
    const { abort, done, seen } = await observer();
    world.nodes[0]?.cut();
    const { lease, path } = leading();
    world.cluster.do({ kind: 'set', path, body: Buffer.from('a2'), guard: -1, lease: lease.id });
    world.cluster.set('/else');
    world.cluster.oldest = world.cluster.revision + 1;
    await settle();
    expect(seen).toEqual(['a', 'a2']);
    abort.abort();
    await done;
  });

  it('ends when its client is closed', async () => {
    const client = world.client();
    const { done } = await observer(client);
    const end = expect(done).rejects.toMatchObject({ code: 'ERR_STOPPED' });
    await client.close();
    await end;
  });
});
