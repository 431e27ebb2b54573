// Timers run before sockets are read, so a deadline must not expire before the client has read its input.
import { describe, expect, it } from 'vitest';
import { opened, outcomeOf, settle } from './world.ts';

const bounds = { timeoutMs: 100 };

describe.each([100, 400])('an event loop that is blocked for %i ms', (blockedMs) => {
  it.each([
    ['get', (client) => client.get('/a', bounds), { revision: 1 }],
    ['set', (client) => client.set('/a', '', bounds), 3],
  ])('does not time out a %s whose response has arrived', async (kind, call, expected) => {
    const { client, node, world } = await opened();
    world.cluster.set('/a');
    await client.nop();
    world.fates(kind, 'slow');
    const outcome = outcomeOf(call(client));
    await settle();
    node.sendDelayedResponses();
    await world.clock.stall(blockedMs);
    expect({ outcome: outcome.of() }).toMatchObject({ outcome: expected });
  });
});

it('does not time out a wait that was not sent before the event loop was blocked', async () => {
  const { client, world } = await opened();
  world.cluster.set('/a');
  const outcome = outcomeOf(client.wait('/a', 1, bounds));
  await world.clock.stall(400);
  expect(outcome.of()).toMatchObject({ revision: 1 });
});

it('times out a request without a response 250 ms after the event loop was blocked', async () => {
  const { client, world } = await opened();
  world.fates('get', 'mute');
  const outcome = outcomeOf(client.get('/a', { timeoutMs: 300 }));
  await world.clock.stall(400);
  await world.clock.advance(249);
  expect(outcome.of()).toBe('pending');
  await world.clock.advance(1);
  expect(outcome.of()).toMatchObject({ code: 'ERR_TIMEOUT' });
});
