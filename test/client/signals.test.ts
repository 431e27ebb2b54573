// Every wait of a client ends when its signal is aborted. A new method needs a row here.

import { getEventListeners } from 'node:events';
import { describe, expect, it } from 'vitest';
import { logIndex, must, nodeId } from '../../src/base/index.ts';
import { Client, del } from '../../src/client/index.ts';
import { opened, outcomeOf, settle, World } from './world.ts';

type Bounds = { readonly signal: AbortSignal };
const someNode = nodeId('SOMENODEXXXXXXXX');

/** Starts each kind of wait. */
const waits: Readonly<Record<string, (client: Client, bounds: Bounds) => Promise<unknown>>> = {
  open: (client, bounds) => client.open(bounds),
  get: (client, bounds) => client.get('/a', bounds),
  read: (client, bounds) => client.read('/a', bounds),
  set: (client, bounds) => client.set('/a', '', bounds),
  delete: (client, bounds) => client.delete('/a', bounds),
  nop: (client, bounds) => client.nop(bounds),
  keys: (client, bounds) => client.keys('a').next(bounds),
  countInWindow: (client, bounds) => client.countInWindow('/a', 1, { ttl: '1m', ...bounds }),
  createNumbered: (client, bounds) => client.createNumbered('/a/', '', bounds),
  count: (client, bounds) => client.count('/a', 1, bounds),
  transact: (client, bounds) => client.transact({ ifTrue: [del('/a')] }, bounds),
  grant: (client, bounds) => client.grant(1000, bounds),
  revoke: (client, bounds) => client.revoke(7, bounds),
  renew: (client, bounds) => client.renew(7, bounds),
  lease: (client, bounds) => client.lease(7, bounds),
  revision: (client, bounds) => client.revision(bounds),
  self: (client, bounds) => client.self(bounds),
  stat: (client, bounds) => client.stat('/a', bounds),
  list: (client, bounds) => client.list('/', bounds).next(),
  walk: (client, bounds) => client.walk('/**', bounds).next(),
  wait: (client, bounds) => client.wait('/a', 1, bounds),
  watch: (client, bounds) => client.watch('/a', { from: 1, ...bounds }).next(),
  watchTransactions: (client, bounds) =>
    client.watchTransactions('/a', { from: 1, ...bounds }).next(),
  config: (client, bounds) =>
    client.config('/a.json', { '~standard': { validate: () => ({}) } }, bounds),
  configs: (client, bounds) =>
    client.configs('/*.json', { '~standard': { validate: () => ({}) } }, bounds),
  applyConfig: (client, bounds) => client.applyConfig('/a.json', '{}', bounds),
  follow: (client, bounds) => client.follow('/a', bounds).next(),
  service: (client, bounds) => client.service('a', bounds),
  register: (client, bounds) => client.register('a', { address: '10.0.0.5:80' }, bounds),
  status: (client, bounds) => client.admin.status(bounds),
  home: (client, bounds) => client.admin.home(bounds),
  members: (client, bounds) => client.admin.members(bounds),
  join: (client, bounds) =>
    client.admin.join(
      {
        nodeId: someNode,
        address: 'n9:1',
        clusterName: 'local',
        lineage: null,
        seenAt: logIndex(1),
      },
      bounds,
    ),
  entries: (client, bounds) => client.admin.entries({ epochId: '', index: 0, term: 0 }, bounds),
  state: (client, bounds) => client.admin.state(bounds),
  relay: (client, bounds) => client.admin.relay(new Uint8Array([1]), bounds),
  barrier: (client, bounds) => client.admin.barrier(bounds),
  leftOf: (client, bounds) => client.admin.leftOf([7], true, bounds),
  lock: (client, bounds) => client.lock('/a', bounds),
  withLock: (client, bounds) => client.withLock('/a', () => {}, bounds),
  readLock: (client, bounds) => client.readLock('/a', bounds),
  writeLock: (client, bounds) => client.writeLock('/a', bounds),
  semaphore: (client, bounds) => client.semaphore('/a', 2, bounds),
  lead: (client, bounds) => client.lead('/a', '', () => {}, bounds).then(() => ({ done: true })),
  share: (client, bounds) => client.share('/a', 1, () => {}, bounds).then(() => ({ done: true })),
  schedule: (client, bounds) =>
    client.schedule('/a', '* * * * *', () => {}, bounds).then(() => ({ done: true })),
  once: (client, bounds) => client.once('/a', () => {}, bounds),
  getJson: (client, bounds) => client.getJson('/a', bounds),
  setJson: (client, bounds) => client.setJson('/a', 1, bounds),
  update: (client, bounds) => client.update('/a', () => '', bounds),
  deleteTree: (client, bounds) => client.deleteTree('/a', bounds),
  resumeLock: (client, bounds) => client.resumeLock({ path: '/a/1', token: 1, lease: 1 }, bounds),
  tryLock: (client, bounds) => client.tryLock('/a', bounds),
  campaign: (client, bounds) => client.campaign('/a', 'me', bounds),
  leader: (client, bounds) => client.leader('/a', bounds),
  observe: (client, bounds) => client.observe('/a', bounds).next(),
  health: (client, bounds) => client.admin.health(bounds),
  logLevel: (client, bounds) => client.admin.logLevel(null, bounds),
  surveyConfig: (client, bounds) =>
    client.admin.surveyConfig({ files: [], isOffer: false, revision: 0, waitMs: 1 }, bounds),
  lostValues: (client, bounds) => client.admin.lostValues({ recheck: 'none', from: 0 }, bounds),
  connections: (client, bounds) => client.admin.connections(bounds),
  disconnectAccount: (client, bounds) => client.admin.disconnectAccount('shop', bounds),
  disconnect: (client, bounds) => client.admin.disconnect('10.0.0.7', bounds),
  leases: (client, bounds) => client.admin.leases(bounds),
  quotas: (client, bounds) => client.admin.quotas(bounds),
  usage: (client, bounds) => client.admin.usage('/a', 1, bounds),
  history: (client, bounds) =>
    client.admin.history({ glob: '/a', unit: 'oldest', after: 0, includesBodies: false }, bounds),
  finishUpgrade: (client, bounds) => client.admin.finishUpgrade(bounds),
  transferLeadership: (client, bounds) => client.admin.transferLeadership(null, bounds),
  changeMembership: (client, bounds) =>
    client.admin.changeMembership({ kind: 'remove', id: someNode }, null, bounds),
};
/** Members that do not take a signal. */
const membersWithoutSignal = [
  'beginChange',
  'recordsPurposes',
  'getChangeId',
  'constructor',
  'floor',
  'isConnected',
  'drain',
  'close',
  'on',
  'off',
  'namespace',
  'job',
  'queue',
];

/** Writes that are sent with a request number. */
const numbered = [
  'set',
  'delete',
  'nop',
  'createNumbered',
  'count',
  'transact',
  'grant',
  'revoke',
] as const;

/** The expected outcome of an abort. A stream ends without an error. */
const expectedOutcome = (name: string): unknown =>
  ['watch', 'watchTransactions', 'follow', 'observe', 'lead', 'share', 'schedule'].includes(name)
    ? { done: true }
    : {
        ...{ code: 'ERR_CANCELLED', cause: abortReason },
        ...(['get', 'wait', 'service'].includes(name) && { effect: 'none' }),
      };
const abortReason = new Error('enough');

/** Starts a wait, aborts its signal, and returns the outcome. */
async function aborted<T>(begin: (signal: AbortSignal) => Promise<T>): Promise<unknown> {
  const abort = new AbortController();
  const outcome = outcomeOf(begin(abort.signal));
  await settle();
  expect(outcome.of()).toBe('pending');
  abort.abort(abortReason);
  await settle();
  return outcome.of();
}

describe('a signal', () => {
  it('is accepted by every method that waits', () => {
    const { admin } = new World(0).client();
    const methods = [
      Client.prototype,
      Object.getPrototypeOf(Client.prototype),
      Object.getPrototypeOf(admin),
    ].flatMap(Object.getOwnPropertyNames);
    const names = new Set(methods.filter((name) => !membersWithoutSignal.includes(name)));
    expect([...names].sort()).toEqual(Object.keys(waits).sort());
  });

  describe.each(Object.entries(waits))('passed to %s()', (name, begin) => {
    it('cancels the call while no node is reachable', async () => {
      const client = new World(0).client();
      const outcome = await aborted((signal) => begin(client, { signal }));
      expect(outcome).toMatchObject(expectedOutcome(name) as object);
    });

    it('cancels the call while the node does not respond', async () => {
      const world = new World();
      const [node] = world.nodes;
      if (node !== undefined) {
        node.fate = ({ kind }) => (kind === 'ping' && name !== 'open' ? 'answer' : 'mute');
      }
      const client = world.client();
      const outcome = await aborted((signal) => begin(client, { signal }));
      expect(node?.requests.length).toBeGreaterThan(0);
      expect(outcome).toMatchObject(expectedOutcome(name) as object);
    });

    it.each([
      [{ signal: new AbortController() }, 'not an AbortController'],
      [{ signal: new EventTarget() }, 'must be an AbortSignal'],
    ])('is validated before anything starts: %#', async (options, message) => {
      const world = new World();
      await expect(async () => begin(world.client(), options)).rejects.toThrow(message);
      expect([world.dialled, world.clock.timers]).toEqual([[], 0]);
    });

    it('cancels the call before anything is sent if it is already aborted', async () => {
      const world = new World();
      const [node] = world.nodes;
      const client = world.client();
      const outcome = outcomeOf(begin(client, { signal: AbortSignal.abort(abortReason) }));
      await settle();
      expect(outcome.of()).toMatchObject(expectedOutcome(name) as object);
      expect(node?.requests).toEqual([]);
    });
  });

  it.each(Object.entries(waits))('may be null in %s()', async (_, begin) => {
    const signal = null as unknown as AbortSignal;
    const outcome = outcomeOf(begin(new World(0).client(), { signal }));
    await settle();
    expect(outcome.of()).toBe('pending');
  });

  it.each(numbered)(
    'cancels %s() in an open session while the node does not respond',
    async (name) => {
      const world = new World();
      const client = world.client();
      await client.nop();
      world.fates(name === 'createNumbered' ? 'create' : name, 'mute');
      const outcome = await aborted((signal) => must(waits[name], name)(client, { signal }));
      expect(outcome).toMatchObject({ code: 'ERR_CANCELLED', effect: 'unknown' });
    },
  );

  it('cancels the release of a lease', async () => {
    const world = new World();
    const lease = await world.client().grant(1000);
    world.fates('revoke', 'mute');
    const outcome = await aborted((signal) => lease.release({ signal }));
    expect(outcome).toMatchObject({ code: 'ERR_CANCELLED', effect: 'unknown' });
  });

  it('cancels a watch that is still fetching the current revision', async () => {
    const world = new World();
    const abort = new AbortController();
    const next = outcomeOf(world.client().watch('/a', { signal: abort.signal }).next());
    abort.abort();
    await settle();
    expect(next.of()).toMatchObject({ done: true });
  });
});

describe('a for-await loop that is exited while waiting for the next item', () => {
  const loops: Readonly<Record<string, (client: Client) => Promise<AsyncIterator<unknown>>>> = {
    watch: async (client) => client.watch('/a', { from: 1 }),
    follow: async (client) => client.follow('/a'),
    observe: async (client) => client.observe('/a'),
    'changes of a service': async (client) => (await client.service('a')).changes(),
  };

  it.each(Object.entries(loops))('ends at once: %s', async (name, begin) => {
    const { client } = await opened();
    const items = await begin(client);
    if (name !== 'watch') await items.next();
    const next = outcomeOf(items.next());
    await settle();
    expect(next.of()).toBe('pending');
    const left = outcomeOf(
      items.return?.() ?? Promise.reject(new Error('the iterator has no return()')),
    );
    await settle();
    expect([next.of(), left.of()]).toEqual(Array(2).fill({ value: undefined, done: true }));
  });
});

it('adds one listener to a signal shared by many calls, and removes it afterwards', async () => {
  const world = new World();
  const [node] = world.nodes;
  const client = world.client();
  await client.open();
  if (node !== undefined) node.mute = ({ kind }) => kind === 'get';
  const over = new AbortController();
  const { signal } = over;
  const reads = Array.from({ length: 30 }, () => outcomeOf(client.get('/a', { signal })));
  const waits = Array.from({ length: 30 }, () => outcomeOf(client.wait('/a', 1, { signal })));
  await settle();
  // Node prints a warning for more than ten listeners.
  expect(getEventListeners(signal, 'abort')).toHaveLength(1);
  world.cluster.set('/a', 'x');
  await settle();
  expect(waits.every((wait) => wait.of() !== 'pending')).toBe(true);
  over.abort();
  await settle();
  for (const read of reads) expect(read.of()).toMatchObject({ code: 'ERR_CANCELLED' });
  const later = new AbortController();
  expect(await client.revision({ signal: later.signal })).toBe(1);
  expect(getEventListeners(later.signal, 'abort')).toHaveLength(0);
});
