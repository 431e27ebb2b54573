// A node's ERR_STOPPED must not be mistaken for a closed client, which ends loops and waits.
import { expect, it } from 'vitest';
import { opened, outcomeOf } from './world.ts';

async function stoppedDuringRead<T>(start: (client) => Promise<T>) {
  const { client, here, world } = await opened();
  here.refuse = ({ kind }) => (kind === 'walk' ? 'ERR_STOPPED' : null);
  const outcome = outcomeOf(start(client));
  await world.settle();
  here.die();
  await world.clock.advance(7000);
  here.refuse = () => null;
  here.mood = 'up';
  await world.clock.advance(3000);
  return outcome.of();
}

it('follow() continues after the only node stopped during its first read', async () => {
  const first = await stoppedDuringRead((client) => client.follow('/a/*').next());
  expect(first).toEqual({ done: false, value: new Map() });
});

it('lock() keeps waiting after the only node stopped during a read', async () => {
  const lock = await stoppedDuringRead((client) => client.lock('/l', { lengthMs: 60_000 }));
  expect(lock).toMatchObject({ isLost: false });
});
