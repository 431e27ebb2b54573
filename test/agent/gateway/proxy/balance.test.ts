// @slow
import { expect, it } from 'vitest';
import { ProxiedService } from '../../../../src/agent/gateway/proxy/services.ts';
import { proxyTimeouts } from '../../../../src/agent/gateway/proxy/times.ts';
import { silentLogger } from '../../../server/api/rpc/support/silent.ts';
import { FakeServiceDirectory } from './support/directory.ts';

type Backend = { weight?: number; ms?: number; status?: (nth: number) => number };

/** Runs clients that each send one request after another, in virtual time. Returns each backend's share in percent. */
function shares(clients: number, backends: Backend[]): number[] {
  const total = 10_000;
  const directory = new FakeServiceDirectory();
  for (const [i, { weight = 100 }] of backends.entries()) directory.add('web', i, { weight });
  let now = 0;
  let seed = 1;
  const random = () => {
    seed = (seed * 48_271) % 2_147_483_647;
    return seed / 2_147_483_647;
  };
  const clock = { now: () => now, after: () => ({ cancel: () => {} }), soon: () => {} };
  const service = new ProxiedService(
    { service: 'web', tag: null },
    { directory, clock, random, logger: silentLogger, timeouts: proxyTimeouts() },
  );
  const counts = backends.map(() => 0);
  const send = () => {
    const instance = service.pickInstance(new Set());
    const { ms = 20, status = () => 200 } =
      backends[Number(instance.endpoint.address.split(':')[1])];
    instance.startRequest();
    return {
      instance,
      status: status(++counts[Number(instance.endpoint.address.split(':')[1])]),
      endsAt: now + ms * (0.5 + random()),
    };
  };
  const open = Array.from({ length: clients }, send);
  for (let i = clients; i < total; i++) {
    const { instance, status, endsAt } = open.sort((a, b) => a.endsAt - b.endsAt).shift();
    now = endsAt;
    service.recordResponse(instance, status);
    instance.endRequest();
    open.push(send());
  }
  return counts.map((count) => (100 * count) / total);
}

it.each([1, 2, 10, 100])('follows the weights with %i clients', (clients) => {
  for (const weights of [
    [1, 100],
    [10, 90],
    [50, 100],
    [5, 100, 100],
    [100, 100],
  ]) {
    const sum = weights.reduce((a, b) => a + b);
    const actual = shares(
      clients,
      weights.map((weight) => ({ weight })),
    );
    for (const [i, weight] of weights.entries()) {
      const ratio = actual[i] / ((100 * weight) / sum);
      expect(Math.abs(ratio - 1), `${weights}: ${actual}`).toBeLessThan(weight === 1 ? 0.3 : 0.1);
    }
  }
});

it('prefers the less busy of two instances with the same weight', () => {
  expect(shares(10, [{ ms: 200 }, {}])[0]).toBeLessThan(15);
});

it.each([50, 200])('avoids a stalled instance of weight %i', (weight) => {
  expect(shares(50, [{ weight, ms: 60_000 }, {}])[0]).toBeLessThan(1);
});

it.each([1, 4, 50])('ejects an instance that always returns 500, with %i clients', (clients) => {
  expect(shares(clients, [{ ms: 1, status: () => 500 }, {}])[0]).toBeLessThan(1);
});

it.each([
  ['every second request with 500', (nth) => (nth % 2 === 0 ? 500 : 200)],
  ['every request with 429', () => 429],
])('gives no extra traffic to an instance that quickly fails %s', (_, status) => {
  expect(shares(10, [{ ms: 1, status }, {}])[0]).toBeLessThan(52);
});

it('ejects no instance while all return 500', () => {
  const failing = { status: () => 500 };
  const [, share] = shares(4, [{ ...failing, weight: 300 }, failing]);
  expect(Math.abs(share - 25)).toBeLessThan(2);
});
