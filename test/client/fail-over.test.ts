import { describe, expect, it } from 'vitest';
import { ClusterError, clusterId } from '../../src/base/index.ts';
import { begin, codeOf, opened, outcomeOf, settle, World } from './world.ts';

describe('a client whose node is lost', () => {
  it('fails over to a node that it discovered', async () => {
    const { client, here: first, world } = await opened(3);
    first.die();
    expect(await world.outcomeAfter(1000, client.get('/a'))).toBe(null);
    expect(world.connected()).not.toBe(first);
    // It fails over again when the second node dies.
    world.connected().die();
    expect(await world.outcomeAfter(1000, client.get('/a'))).toBe(null);
  });

  it('refreshes the member list and finds nodes that joined later', async () => {
    const { client, node, world } = await opened();
    const late = world.cluster.node('late:1');
    await world.clock.advance(11_000);
    node.die();
    expect(await world.outcomeAfter(1000, client.get('/a'))).toBe(null);
    expect(world.connected()).toBe(late);
  });

  it('uses a pushed member list when all configured nodes are gone', async () => {
    const { client, node, world } = await opened();
    const late = world.cluster.node('late:1');
    node.pushMembers();
    await settle();
    node.die();
    expect(await world.outcomeAfter(1000, client.get('/a'))).toBe(null);
    expect(world.connected()).toBe(late);
  });

  it('tracks the members while idle, even as all of them are replaced', async () => {
    const { client, world } = await opened();
    for (const address of ['second:1', 'third:1', 'fourth:1', 'fifth:1']) {
      const next = world.cluster.node(address);
      await world.clock.advance(10_000);
      world.connected().die();
      // No request is waiting, so the client reconnects after a delay.
      await world.clock.advance(10_000);
      expect(world.connected()).toBe(next);
    }
    expect(await client.get('/a')).toBe(null);
  });

  it('follows while idle if a member is replaced every second', async () => {
    const { world } = await opened();
    for (const address of ['second:1', 'third:1', 'fourth:1', 'fifth:1']) {
      const [old, next] = [world.connected(), world.cluster.node(address)];
      old.pushMembers();
      await settle();
      old.die();
      await world.clock.advance(1000);
      expect(world.connected()).toBe(next);
    }
  });

  it('names every address if none responds', async () => {
    const world = new World(3);
    world.nodes[0].die();
    world.nodes[1].mood = 'frozen';
    world.nodes[2].die();
    const client = world.client({ addresses: ['n1:1', 'n2:1', 'n3:1'] });
    const { message } = await world.outcomeAfter(1000, client.open({ timeoutMs: 900 }));
    expect(message).toMatch(/^Cannot reach n1:1: .+; n2:1: no response; n3:1: .+$/);
  });

  it('does not suspect a secret that a node has accepted, if that node is slow later', async () => {
    const { client, world } = begin(1, { secret: 'right' });
    world.cluster.secret = 'right';
    expect(await world.outcomeAfter(100, client.get('/a'))).toBe(null);
    const silent = { send() {}, close() {}, onClose() {}, onMessage() {} };
    Object.assign(world.dial, { connect: async () => silent });
    world.nodes[0].die();
    const read = outcomeOf(client.get('/a', { timeoutMs: 2500 }));
    await world.clock.advance(4000);
    expect(read.of().message).toMatch(/n1:1: no response(?!.*secret)/);
  });

  it('extends the connect timeout after a round in which every address was too slow', async () => {
    const { client, world } = begin();
    const { connect } = world.dial;
    const handshakeMs = 2000;
    const slowly = (address, timeoutMs) =>
      new Promise((done, failed) => {
        const late = new ClusterError('ERR_UNREACHABLE', 'no response');
        if (timeoutMs < handshakeMs) world.clock.after(timeoutMs, () => failed(late));
        else world.clock.after(handshakeMs, () => done(connect(address, timeoutMs)));
      });
    Object.assign(world.dial, { connect: slowly });
    expect(await world.outcomeAfter(5000, client.get('/a'))).toBe(null);
  });

  it('is not delayed by one unresponsive address when another node recovers', async () => {
    const { client, world } = begin(2, { addresses: ['n1:1', 'n2:1'] });
    const { connect } = world.dial;
    const hangOnFirstNode = (address, timeoutMs) =>
      address === 'n2:1'
        ? connect(address, timeoutMs)
        : new Promise((_, failed) => {
            const late = new ClusterError('ERR_UNREACHABLE', 'no response');
            world.clock.after(timeoutMs, () => failed(late));
          });
    Object.assign(world.dial, { connect: hangOnFirstNode });
    world.nodes[1].die();
    const read = outcomeOf(client.get('/a', { timeoutMs: 30_000 }));
    await world.clock.advance(12_000);
    world.nodes[1].mood = 'up';
    await world.clock.advance(3000);
    expect(read.of()).toBe(null);
  });

  it('reconnects immediately when a request arrives', async () => {
    const { client, here, world } = await opened(2);
    here.die();
    await world.clock.advance(100);
    expect(world.connected()).toBe(undefined);
    const read = outcomeOf(client.get('/a'));
    expect(await world.clock.runUntil(() => read.of() === null, 5000)).toBeLessThanOrEqual(10);
  });

  it('dials rarely while it is idle and no node is reachable', async () => {
    const { client, node, world } = await opened();
    node.die();
    await world.clock.advance(20_000);
    world.dialled.length = 0;
    await world.clock.advance(60_000);
    expect(world.dialled.length).toBeGreaterThanOrEqual(6);
    expect(world.dialled.length).toBeLessThanOrEqual(12);
    await client.close();
    world.dialled.length = 0;
    await world.clock.advance(60_000);
    expect(world.dialled).toEqual([]);
  });

  it('retries reads, waits and status requests on the next node', async () => {
    const { client, here, world } = await opened(2);
    here.mute = () => true;
    const pending = [
      outcomeOf(client.get('/a')),
      outcomeOf(client.stat('/a')),
      outcomeOf(client.revision()),
      outcomeOf(client.admin.status()),
    ];
    const waiting = outcomeOf(client.wait('/b', 1));
    await settle();
    here.die();
    await world.clock.advance(500);
    expect(pending.map(({ of }) => of())).toMatchObject([null, null, 0, { life: 'ready' }]);
    expect(waiting.of()).toBe('pending');
    world.cluster.set('/b', 'x');
    await settle();
    expect(waiting.of()).toMatchObject({ path: '/b', revision: 1 });
  });

  it('reports an unknown outcome and does not retry a sessionless write without a response', async () => {
    const { client, here, there, world } = await opened(2, { sessionLengthMs: null });
    here.mute = ({ kind }) => kind === 'set' || kind === 'delete' || kind === 'nop';
    // A condition does not help: a retry would fail because the first attempt succeeded.
    const writes = [
      client.set('/a', 'x'),
      client.set('/b', 'x', { ifAbsent: true }),
      client.delete('/c'),
    ];
    const codes = [...writes, client.nop()].map(codeOf);
    await settle();
    here.die();
    expect(await Promise.all(codes)).toEqual(Array(4).fill('ERR_OUTCOME_UNKNOWN'));
    await client.open();
    expect(there.count('set')).toBe(0);
    expect(world.cluster.textAt('/a')).toBe('x');
  });

  it('sends a write that was not sent before the failure', async () => {
    const { client, here, world } = await opened(2);
    here.die();
    await settle();
    expect(await world.outcomeAfter(500, client.set('/a', 'x', { ifAbsent: true }))).toBe(1);
  });

  it('detects a suspended node within two seconds when a request is in flight', async () => {
    const { client, here, world } = await opened(2);
    here.mood = 'frozen';
    const read = outcomeOf(client.get('/a'));
    const tookMs = await world.clock.runUntil(() => read.of() !== 'pending', 10_000);
    expect(read.of()).toBe(null);
    expect(tookMs).toBeGreaterThan(1000);
    expect(tookMs).toBeLessThanOrEqual(2000);
  });

  it('detects a suspended node when only a watch is open', async () => {
    const { client, world } = begin(2);
    const events = client.watch('/**', { from: 1 });
    const event = outcomeOf(events.next());
    await settle();
    const here = world.connected();
    here.mood = 'frozen';
    world.cluster.set('/a', 'x');
    const tookMs = await world.clock.runUntil(() => event.of() !== 'pending', 20_000);
    expect(event.of()).toMatchObject({ value: { path: '/a' } });
    expect(tookMs).toBeGreaterThan(2500);
    expect(tookMs).toBeLessThanOrEqual(4500);
  });

  it('stays with an idle node that responds to pings', async () => {
    const { node, world } = await opened();
    await world.clock.advance(60_000);
    expect(node.hellos).toBe(1);
    expect(node.count('ping')).toBeGreaterThan(10);
  });

  it('waits only 250 ms for a suspended node before dialling the next address', async () => {
    const world = new World(2);
    const [first] = world.nodes;
    first.mood = 'frozen';
    for (const seed of [1, 2, 3, 4, 5, 6]) {
      const client = world.client({ addresses: ['n1:1', 'n2:1'] }, seed);
      const opened = outcomeOf(client.open());
      const tookMs = await world.clock.runUntil(() => opened.of() !== 'pending', 5000);
      expect(tookMs).toBeLessThanOrEqual(260);
      await client.close();
    }
  });

  it('randomises the first address that it dials', async () => {
    const firsts = new Set<string>();
    for (let seed = 0; seed < 30; seed++) {
      const world = new World(3);
      await world.client({ addresses: ['n1:1', 'n2:1', 'n3:1'] }, seed).open();
      firsts.add(world.dialled[0] ?? '');
    }
    expect([...firsts].sort()).toEqual(['n1:1', 'n2:1', 'n3:1']);
  });

  it.each(['ERR_NO_LEADER', 'ERR_STOPPED', 'ERR_CONDEMNED'] as const)(
    'switches nodes after %s',
    async (code) => {
      const { client, here, there, world } = await opened(2);
      here.refuse = ({ kind }) => (kind === 'set' ? code : null);
      expect(await world.outcomeAfter(1000, client.set('/a', 'x', { ifAbsent: true }))).toBe(1);
      expect(there.count('set')).toBe(1);
    },
  );

  it('switches away from a node that takes the whole timeout to report that it has no leader', async () => {
    const { client, here, there, world } = await opened(2);
    here.fate = ({ kind }) => (kind === 'rev' ? 'mute' : 'answer');
    const first = outcomeOf(client.revision());
    await world.clock.advance(5000);
    const [request] = here.of('rev');
    here.sendError({ tag: request?.tag ?? -1, code: 'ERR_NO_LEADER', detail: 'no quorum' });
    await world.settle();
    expect(first.of()).toMatchObject({ code: 'ERR_NO_LEADER' });
    const next = outcomeOf(client.revision());
    await world.clock.advance(1000);
    expect([next.of(), there.count('rev')]).toEqual([0, 1]);
  });

  it.each([
    [200, 'stays with', 1],
    [300, 'leaves', 0],
  ])('after a timeout of %s ms, %s the node', async (timeoutMs, _, sessions) => {
    const { client, here, world } = await opened(2);
    here.mute = ({ kind }) => kind === 'get';
    const read = await world.outcomeAfter(timeoutMs, client.get('/a', { timeoutMs }));
    expect(read).toMatchObject({ code: 'ERR_TIMEOUT' });
    expect(here.sessions.size).toBe(sessions);
  });

  it('stays with a node while waiting for a future revision, and cancels the read on timeout', async () => {
    const { client, here, world } = await opened(2);
    here.mute = ({ kind }) => kind === 'get';
    const read = await world.outcomeAfter(6000, client.get('/a', { revision: 99 }));
    expect(read).toMatchObject({ code: 'ERR_TIMEOUT', effect: 'none' });
    expect([here.sessions.size, here.count('cancel')]).toEqual([1, 1]);
  });

  it('switches to another node after two consecutive timeouts, however short', async () => {
    const { client, here, world } = await opened(2);
    here.mute = ({ kind }) => kind === 'get';
    const readOnce = async () => {
      const read = outcomeOf(client.get('/a', { timeoutMs: 100 }));
      await world.clock.advance(100);
      return read.of();
    };
    expect(await readOnce()).toMatchObject({ code: 'ERR_TIMEOUT' });
    await client.revision();
    expect(await readOnce()).toMatchObject({ code: 'ERR_TIMEOUT' });
    expect(here.sessions.size).toBe(1);
    expect(await readOnce()).toMatchObject({ code: 'ERR_TIMEOUT' });
    expect(here.sessions.size).toBe(0);
  });

  it('switches away from a node that fails to serve a request within its timeout despite retries', async () => {
    const { client, here, world } = await opened(2);
    const refusesUntilMs = world.clock.now() + 200;
    here.fate = ({ kind }) => {
      if (kind !== 'get') return 'answer';
      return world.clock.now() < refusesUntilMs ? 'overloaded' : 'mute';
    };
    const read = await world.outcomeAfter(400, client.get('/a', { timeoutMs: 400 }));
    expect(read).toMatchObject({ code: 'ERR_TIMEOUT' });
    expect(here.sessions.size).toBe(0);
  });

  it('resumes a watch on another node after ERR_CONDEMNED', async () => {
    const { client, here, there, world } = await opened(2);
    const watch = client.watch('/a', { from: 1 });
    await settle();
    expect(here.count('watch')).toBe(1);
    here.refuse = ({ kind }) => (kind === 'ping' ? null : 'ERR_CONDEMNED');
    here.sendError({
      tag: here.requests.find(({ kind }) => kind === 'watch')?.tag ?? -1,
      code: 'ERR_CONDEMNED',
      detail: '',
    });
    await world.clock.advance(1000);
    expect(here.count('watch')).toBe(1);
    expect(there.count('watch')).toBe(1);
    await watch.return?.();
  });

  it('resumes a wait on another node from its latest progress', async () => {
    const { client, here, there, world } = await opened(2);
    const waiting = outcomeOf(client.wait('/b', 1));
    await settle();
    // No event matches, so the node only reports its progress.
    const request = here.requests.find(({ kind }) => kind === 'watch');
    here.sendProgress(request?.tag ?? -1, 5000);
    await settle();
    here.die();
    await world.clock.advance(1000);
    expect(there.requests.find(({ kind }) => kind === 'watch')).toMatchObject({ from: 5001 });
    expect(waiting.of()).toBe('pending');
  });

  it('resumes waits on another node after ERR_CONDEMNED', async () => {
    const { client, here, there, world } = await opened(2);
    const waits = [outcomeOf(client.wait('/a', 1)), outcomeOf(client.wait('/b', 1))];
    await settle();
    for (const { kind, tag } of here.requests) {
      if (kind === 'watch') here.sendError({ tag, code: 'ERR_CONDEMNED', detail: '' });
    }
    await world.clock.advance(1000);
    expect(here.count('watch')).toBe(2);
    expect(there.count('watch')).toBe(2);
    expect(waits.map((wait) => wait.of())).toEqual(['pending', 'pending']);
  });

  it('keeps waiting for pending responses from the old node after switching to another', async () => {
    const { client, here, world } = await opened(2);
    here.refuse = ({ kind }) => (kind === 'nop' ? 'ERR_STOPPED' : null);
    here.mute = ({ kind }) => kind === 'set';
    const write = outcomeOf(client.set('/a', 'x', { ifAbsent: true }));
    await settle();
    expect(await world.outcomeAfter(500, client.nop())).toBe(2);
    // The write is still pending, because the node may yet respond.
    expect(write.of()).toBe('pending');
    await world.clock.advance(6000);
    expect(write.of()).toMatchObject({ code: 'ERR_OUTCOME_UNKNOWN' });
    expect(here.sessions.size).toBe(0);
  });

  it('resends the requests that a stopping node never accepted', async () => {
    const { client, here, there, world } = await opened(2);
    // The node had stopped accepting requests when these arrived.
    here.mute = () => true;
    here.refuse = () => 'ERR_STOPPED';
    const pending = [
      outcomeOf(client.set('/a', 'x', { ifAbsent: true })),
      outcomeOf(client.get('/b')),
    ];
    await settle();
    here.sendError({ tag: 0, code: 'ERR_STOPPED', detail: 'the node stops' });
    here.die();
    await world.clock.advance(1000);
    expect(pending.map((outcome) => outcome.of())).toEqual([1, null]);
    expect(there.count('set')).toBe(1);
  });

  it.each([1, 2, 3, 4, 5])('redirects a membership change to the leader, seed %i', async (seed) => {
    const { client, here, others, world } = await opened(3, {}, seed);
    const [bystander, leader] = others;
    const leaderAddress = leader.address ?? null;
    here.refuse = ({ kind }) =>
      kind === 'change' ? { code: 'ERR_NOT_LEADER', leaderAddress } : null;
    const change = await world.outcomeAfter(
      1000,
      client.admin.changeMembership({ kind: 'promote', id: here.id }, null),
    );
    expect(change).toMatchObject({ clusterName: 'local' });
    expect(leader.count('change')).toBe(1);
    expect(bystander.hellos).toBe(0);
  });

  it.each([400, 2000])('reaches a leader to which a connection takes %i ms', async (dialMs) => {
    const { client, here, others, world } = await opened(3);
    const [bystander, leader] = others;
    world.dialMsByAddress.set(leader.address, dialMs);
    for (const node of [here, bystander])
      node.refuse = ({ kind }) =>
        kind === 'change' ? { code: 'ERR_NOT_LEADER', leaderAddress: leader.address } : null;
    const change = client.admin.changeMembership({ kind: 'promote', id: here.id }, null);
    expect(await world.outcomeAfter(4000, change)).toMatchObject({ clusterName: 'local' });
    expect([world.connected(), leader.count('change')]).toEqual([leader, 1]);
  });
});

describe('a client without a majority', () => {
  /** Repeats a read for 30 s while only the nodes in `up` run, and none of them serves it. */
  async function struggle(upCount: number, options = {}) {
    const { client, here, others, world } = await opened(5, options);
    const up = [here, ...others].slice(0, upCount);
    for (const node of up) node.mute = ({ kind }) => kind === 'rev';
    for (const node of others.slice(upCount - 1)) node.die();
    const read = async (): Promise<number> => client.revision({ timeoutMs: 300 }).catch(read);
    const outcome = outcomeOf(read());
    await world.clock.advance(6000);
    const countHellos = () => up.reduce((sum, { hellos }) => sum + hellos, 0);
    const [hellos, dials] = [countHellos(), world.dialled.length];
    await world.clock.advance(24_000);
    const later = { hellos: countHellos() - hellos, dials: world.dialled.length - dials };
    const recover = () => world.clock.runUntil(() => outcome.of() !== 'pending', 10_000);
    return { client, here, others, world, later, recover };
  }

  it('stays with the only node, reads locally, and resumes when that node recovers', async () => {
    const { client, here, later, recover } = await struggle(1);
    expect(here.hellos).toBe(2);
    expect(later.dials).toBeLessThanOrEqual(24 * 4);
    expect(await client.get('/a', { local: true })).toBe(null);
    here.mute = () => false;
    expect(await recover()).toBeLessThanOrEqual(310);
  });

  it('reads locally while it searches among silent nodes', async () => {
    const { client, others, world } = await struggle(1);
    for (const node of others) node.mood = 'frozen';
    for (let i = 0; i < 4; i++)
      expect(await world.outcomeAfter(1100, client.get('/a', { local: true }))).toBe(null);
  });

  it.each([1, 2])('finds a majority that forms without its %i nodes', async (upCount) => {
    const { later, others, recover } = await struggle(upCount);
    expect(later.hellos).toBeLessThanOrEqual(24);
    for (const node of others) node.mood = 'up';
    expect(await recover()).toBeLessThanOrEqual(2000 * upCount);
  });

  it('finds a majority that is too distant for the first connect timeout', async () => {
    const { others, recover, world } = await struggle(1);
    for (const node of others) {
      node.mood = 'up';
      world.dialMsByAddress.set(node.address, 2000);
    }
    await recover();
    expect(others).toContain(world.connected());
  });

  it('finds another node behind the same address', async () => {
    const world = new World(2);
    let [target] = world.nodes;
    const { connect } = world.dial;
    Object.assign(world.dial, { connect: (_, timeoutMs) => connect(target.address, timeoutMs) });
    const client = world.client({ addresses: ['balancer:1'], onlyThese: true });
    target.refuse = () => 'ERR_NO_LEADER';
    const read = outcomeOf(client.revision({ timeoutMs: 60_000 }));
    await world.clock.advance(10_000);
    target = world.nodes[1];
    await world.clock.advance(3500);
    expect(read.of()).toBe(0);
  });

  it('fails over at once again after the cluster has served a request', async () => {
    const { client, here, others, recover, world } = await struggle(1);
    here.mute = () => false;
    await recover();
    for (const node of others) node.mood = 'up';
    for (const _ of [1, 2]) {
      world.connected().refuse = () => 'ERR_NO_LEADER';
      expect(await world.outcomeAfter(100, client.revision())).toBe(0);
    }
  });
});

describe('a client that reaches the wrong cluster', () => {
  it('fails immediately if the secret is wrong', async () => {
    const world = new World();
    world.cluster.secret = 'sesame';
    expect(await codeOf(world.client({ secret: 'wrong' }).get('/a'))).toBe('ERR_ACCESS_DENIED');
    expect(await codeOf(world.client({ secret: 'sesame' }).open())).toBe('no error but undefined');
  });

  it('fails immediately if the cluster name differs', async () => {
    const world = new World();
    expect(await codeOf(world.client({ clusterName: 'prod' }).open())).toBe('ERR_WRONG_CLUSTER');
  });

  it('rejects a new cluster at an old address', async () => {
    const { client, node, world } = await opened();
    node.cut('bye');
    world.cluster.id = 'B'.repeat(16);
    await settle();
    expect(await codeOf(client.revision())).toBe('ERR_WRONG_CLUSTER');
  });

  it('rejects an earlier epoch than one that it has seen', async () => {
    const world = new World();
    const [node] = world.nodes;
    world.cluster.epoch = 2;
    const client = world.client();
    await client.open();
    node.cut('bye');
    world.cluster.epoch = 1;
    await settle();
    expect(await codeOf(client.revision())).toBe('ERR_WRONG_CLUSTER');
    world.cluster.epoch = 3;
    expect(await client.revision()).toBe(0);
  });

  it('rejects an earlier epoch than the configured one', async () => {
    const world = new World();
    world.cluster.epoch = 2;
    const known = { clusterId: clusterId(world.cluster.id), epoch: 3, epochId: '' };
    const client = world.client({ lineage: known });
    expect(await codeOf(client.set('/a', ''))).toBe('ERR_WRONG_CLUSTER');
    expect(world.cluster.events).toEqual([]);
  });

  it('rejects a different epoch with the same number', async () => {
    const world = new World();
    const [node] = world.nodes;
    Object.assign(world.cluster, { epoch: 2, epochId: 'AAA' });
    const client = world.client();
    await client.open();
    node.cut('bye');
    world.cluster.epochId = 'BBB';
    await settle();
    await expect(client.revision()).rejects.toMatchObject({
      code: 'ERR_WRONG_CLUSTER',
      message: expect.stringMatching(/epoch 2 \(BBB\) of the cluster, which is in epoch 2 \(AAA\)/),
    });
    world.cluster.epochId = 'AAA';
    expect(await client.revision()).toBe(0);
  });
});

it('dials nodes that are all full rarely, unless it has been connected', async () => {
  const world = new World();
  const [node] = world.nodes;
  const countHellos = async (client) => {
    for (const each of world.nodes) each.isFull = true;
    const before = node.hellos;
    const outcome = await world.outcomeAfter(6000, client.get('/a'));
    expect(outcome).toMatchObject({ effect: 'none' });
    for (const each of world.nodes) each.isFull = false;
    return node.hellos - before;
  };
  const client = world.client();
  expect(await countHellos(client)).toBeLessThanOrEqual(3);
  expect(await world.outcomeAfter(6000, client.get('/a'))).toBe(null);
  for (const each of world.nodes) each.cut();
  expect(await countHellos(client)).toBeGreaterThan(5);
});
