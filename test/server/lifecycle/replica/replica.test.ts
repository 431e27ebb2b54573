// Replicas: nodes that read the log without being members.
import { describe, expect, test, vi } from 'vitest';
import type { Machine } from '../../../../sim/machine.ts';
import { createSimDial } from '../../../../sim/net/dial.ts';
import { SimProcess } from '../../../../sim/process.ts';
import { createReplica } from '../../../../sim/replicas.ts';
import {
  type ClusterError,
  createPrng,
  decodeUtf8,
  limits,
  must,
} from '../../../../src/base/index.ts';
import { Client, type ClientOptions } from '../../../../src/client/index.ts';
import { path } from '../../../../src/core/paths/index.ts';
import { leaseKey } from '../../../../src/core/tree/index.ts';
import { listObstacles } from '../../../../src/server/api/rpc/common/obstacles.ts';
import { Feed, type FeedChunk } from '../../../../src/server/node/reads/feed.ts';
import { ScriptedCluster } from '../../../sim/by-hand.ts';

function clientAt(
  scripted: ScriptedCluster,
  address: string,
  options: Partial<ClientOptions> = {},
): Client {
  const process = new SimProcess(scripted.world);
  return new Client(
    { dial: createSimDial(scripted.cluster.net, process), clock: process, prng: createPrng(7) },
    { addresses: [address], onlyThese: true, clusterName: 'sim', ...options },
  );
}

async function withReplica(voters = 3, attach = ['b:1']) {
  const scripted = await ScriptedCluster.of(voters);
  const replica = createReplica(scripted.cluster, 'X');
  replica.start(attach);
  await scripted.until(() => replica.isUp);
  return { scripted, replica, client: clientAt(scripted, 'x:1') };
}

const isCaughtUp = (scripted: ScriptedCluster, replica: Machine) => () =>
  replica.isUp &&
  replica.node?.view().appliedIndex === scripted.cluster.findLeader()?.node?.view().appliedIndex;

const corrupt = (chunk: FeedChunk): FeedChunk => ({
  ...chunk,
  entries: chunk.entries.map((entry) => {
    const bytes = Buffer.from(entry);
    const at = bytes.indexOf('right');
    if (at >= 0) bytes.write('wrong', at);
    return bytes;
  }),
});

const sourceOf = ({ node }: Machine) => node?.status().replica?.sourceAddress ?? null;

describe('a replica', () => {
  test('serves reads and forwards writes without being a member', async () => {
    const { scripted, replica, client } = await withReplica();
    await scripted.write('w');
    expect(decodeUtf8((await scripted.done(client.get('/w/0')))?.body ?? new Uint8Array())).toBe(
      'w',
    );
    const revision = await scripted.done(client.set('/x', 'by way of x', { ifAbsent: true }));
    // A forwarded write is visible locally at once, without querying the cluster.
    expect(replica.node?.view().revision).toBeGreaterThanOrEqual(revision);
    const { file, ageMs } = await scripted.done(client.read('/x', { local: true }));
    expect(decodeUtf8(file?.body ?? new Uint8Array())).toBe('by way of x');
    expect(ageMs).toBeLessThan(1000);
    const { membership } = await scripted.done(scripted.client.admin.members());
    expect(membership.addresses.has(scripted.cluster.machines[0]?.nodeId as never)).toBe(true);
    expect([...membership.addresses.values()]).not.toContain('x:1');
    expect(scripted.cluster.findLeader()?.node?.status().peers).toHaveLength(2);
  });

  test('fails linearizable reads while its source has no quorum @slow', async () => {
    const { scripted, client } = await withReplica();
    await scripted.write('w');
    scripted.cut('B', 'AC');
    for (const at of ['a:1', 'c:1']) scripted.cluster.net.block(at, 'x:1');
    const asked = scripted.done(client.get('/w/0', { timeoutMs: 30_000 }));
    const code = expect.stringMatching(/^ERR_(NO_LEADER|TIMEOUT)$/);
    await expect(asked).rejects.toMatchObject({ code });
  });

  test('cannot serve while its cluster is superseded, even through another replica @slow', async () => {
    const { scripted, replica } = await withReplica();
    const chained = createReplica(scripted.cluster, 'Y');
    chained.start(['x:1']);
    const report = (names: string[]) => () =>
      [replica, chained].every(
        ({ node }) => node && `${listObstacles(node, null).map(({ name }) => name)}` === `${names}`,
      );
    const supersede = (reason: string | null) => {
      for (const name of 'ABC') scripted.machine(name).node?.setSuperseded(reason);
    };
    await scripted.until(report([]));
    supersede('restored elsewhere');
    await scripted.until(report(['behind']));
    supersede(null);
    await scripted.until(report([]));
    expect(chained.node?.status().replica?.relayChain).toHaveLength(1);
  });

  test('quickly finds the one live address among many, even after all have failed @slow', async () => {
    const scripted = await ScriptedCluster.of(1);
    const replica = createReplica(scripted.cluster, 'X');
    const beganMs = scripted.world.nowMs;
    scripted.stop('A');
    replica.start(
      [...'bcdefghi'].flatMap((letter) => [`${letter}:1`, `${letter}:2`]).concat('a:1'),
    );
    await scripted.until(() => scripted.world.nowMs > beganMs + 20_000);
    scripted.start('A');
    await scripted.until(() => replica.isUp);
    expect(scripted.world.nowMs - beganMs).toBeLessThan(45_000);
  });

  test('switches to another source if its source is partitioned from the other members @slow', async () => {
    const { scripted, replica } = await withReplica();
    await scripted.until(() => sourceOf(replica) === 'b:1');
    scripted.cut('B', 'AC');
    await scripted.write('w');
    await scripted.until(isCaughtUp(scripted, replica));
    expect(sourceOf(replica)).not.toBe('b:1');
  });

  test('holds locks and leases for its clients @slow', async () => {
    const { scripted, client } = await withReplica();
    const lock = await scripted.done(client.lock('/lock', { lengthMs: 2000 }));
    await scripted.pass(6000);
    expect(lock.isLost).toBe(false);
    expect(await scripted.done(scripted.client.tryLock('/lock'))).toBe(null);
    await scripted.done(lock.release());
    expect(await scripted.done(scripted.client.tryLock('/lock'))).not.toBe(null);
  });

  test('applies a granted lease before responding, although a grant consumes no revision @slow', async () => {
    const { scripted, replica, client } = await withReplica();
    for (let i = 0; i < 30; i++) {
      const { id } = await scripted.done(client.grant(5000));
      expect(replica.node?.view().leases.has(leaseKey(id))).toBe(true);
    }
  });

  test('reads from a follower and fails over to another node', async () => {
    const { scripted, replica } = await withReplica(3, ['x:1', 'a:1']);
    expect(scripted.leader).toBe('A');
    await scripted.until(() => ['b:1', 'c:1'].includes(sourceOf(replica) ?? ''));
    const first = sourceOf(replica) === 'b:1' ? 'B' : 'C';
    scripted.stop(first);
    const stoppedMs = scripted.world.nowMs;
    await scripted.until(() => ![null, `${first.toLowerCase()}:1`].includes(sourceOf(replica)));
    expect(scripted.world.nowMs - stoppedMs).toBeLessThan(1000);
    await scripted.write('w');
    await scripted.until(isCaughtUp(scripted, replica));
  });

  test('keeps reading while it probes its configured source, and returns to it @slow', async () => {
    const { scripted, replica } = await withReplica();
    const heal = scripted.cluster.net.partition([['b:1', 'x:1']]);
    await scripted.until(() => !['b:1', null].includes(sourceOf(replica)));
    let oldestMs = 0;
    for (let ms = 0; ms < 2 * limits.replicaSourceCheckMs; ms += 100) {
      await scripted.pass(100);
      oldestMs = Math.max(oldestMs, replica.node?.stateAgeMs() ?? Number.POSITIVE_INFINITY);
    }
    expect(oldestMs).toBeLessThan(2 * limits.replicaPollMs);
    heal();
    await scripted.pass(limits.replicaSourceCheckMs);
    await scripted.until(() => sourceOf(replica) === 'b:1');
  });

  /** The source B becomes the leader, so the replica looks for a better one, and finds A. */
  async function transferToSource(beforeTransfer = (_) => {}) {
    const { scripted, replica } = await withReplica(3, ['b:1', 'a:1']);
    await scripted.until(() => sourceOf(replica) === 'b:1');
    await scripted.pass(1000);
    const old = scripted.machine('A');
    beforeTransfer(old);
    void old.node.transferLeadership(scripted.machine('B').nodeId);
    await scripted.until(() => scripted.cluster.findLeader() === scripted.machine('B'));
    return { old, replica, scripted };
  }

  test('does not switch to a node that is stopping @slow', async () => {
    const { replica, scripted } = await transferToSource(({ node }) => node.drain());
    await scripted.until(() => !['b:1', null].includes(sourceOf(replica)));
    expect(sourceOf(replica)).toBe('c:1');
  });

  test('does not wait for a better source that has gone before the switch @slow', async () => {
    const { old, replica, scripted } = await transferToSource();
    await scripted.pass(100);
    expect(sourceOf(replica)).toBe('b:1');
    old.kill();
    await scripted.pass(50);
    scripted.cluster.net.partition([['a:1', 'x:1']]);
    await scripted.pass(4 * limits.replicaPollMs);
    expect(replica.node.stateAgeMs()).toBeLessThan(2 * limits.replicaPollMs);
  });

  test('does not treat a response queued during a pause as fresh @slow', async () => {
    const { scripted, replica } = await withReplica();
    const ageMs = () => replica.node?.stateAgeMs() ?? Number.POSITIVE_INFINITY;
    await scripted.until(() => ageMs() < 1000);
    // The replica has now requested new entries.
    await scripted.pass(100);
    replica.pause(false);
    await scripted.pass(2 * limits.replicaPollMs);
    for (const at of ['a:1', 'b:1', 'c:1']) scripted.cluster.net.block(at, 'x:1');
    await scripted.pass(10_000);
    replica.resume();
    await scripted.pass(100);
    expect(ageMs()).toBeGreaterThan(10_000);
  });

  test('can be the source of another replica, whose reported staleness includes its own @slow', async () => {
    const { scripted, replica } = await withReplica();
    const next = createReplica(scripted.cluster, 'Y');
    next.start(['x:1']);
    await scripted.until(() => next.isUp && sourceOf(next) === 'x:1');
    expect(next.node?.status().replica?.relayChain).toEqual([replica.nodeId]);
    const { replicas } = await scripted.done(clientAt(scripted, 'x:1').admin.health());
    expect(replicas).toMatchObject([{ address: 'y:1' }]);
    scripted.cluster.net.block('b:1', 'x:1');
    scripted.cluster.net.block('a:1', 'x:1');
    scripted.cluster.net.block('c:1', 'x:1');
    await scripted.pass(5000);
    // The second replica still receives responses from its source, but the source has lost contact
    // with the cluster.
    expect(next.node?.stateAgeMs()).toBeGreaterThan(4000);
  });

  test('forwards requests to the cluster without looping when all replicas have the same addresses', async () => {
    const scripted = await ScriptedCluster.of(3);
    const replicas = ['X', 'Y', 'Z'].map((letter) => createReplica(scripted.cluster, letter));
    for (const replica of replicas) replica.start(['x:1', 'y:1', 'z:1', 'a:1']);
    await scripted.until(() => replicas.every(({ isUp }) => isUp));
    await scripted.write('w');
    for (const replica of replicas) {
      await scripted.until(isCaughtUp(scripted, replica));
      const file = scripted.done(
        clientAt(scripted, replica.address).get('/w/0', { timeoutMs: 1000 }),
      );
      expect(decodeUtf8((await file)?.body ?? new Uint8Array())).toBe('w');
    }
  });

  test('is used by a client that prefers it, also after a restart @slow', async () => {
    const { scripted, replica } = await withReplica();
    const client = clientAt(scripted, 'a:1', { prefer: ['x:1'], onlyThese: false });
    expect(await scripted.done(client.self())).toBe(replica.nodeId);
    const seen: number[] = [];
    const follow = async () => {
      for await (const { revision } of client.watch('/w/*')) seen.push(revision);
    };
    follow().catch(() => {});
    replica.kill();
    expect(await scripted.done(client.self())).not.toBe(replica.nodeId);
    await scripted.write('w', 3);
    replica.start(['b:1']);
    await scripted.until(() => replica.isUp);
    await scripted.pass(11_000);
    expect(await scripted.done(client.self())).toBe(replica.nodeId);
    await scripted.write('w', 3);
    await scripted.until(() => seen.length >= 6);
    expect(seen).toEqual([...new Set(seen)].sort((a, b) => a - b));
    await scripted.done(client.close());
  });

  test('resumes from its log after a crash, and from a snapshot after losing its data', async () => {
    const { scripted, replica } = await withReplica();
    await scripted.write('w', 20);
    await scripted.until(isCaughtUp(scripted, replica));
    const index = replica.node?.view().appliedIndex ?? 0;
    // Applied entries may not be on disk yet.
    await scripted.pass(100);
    replica.cutPower();
    replica.start(['b:1']);
    await scripted.until(() => replica.isUp);
    expect(replica.node?.status().raft.lastPosition.index).toBeGreaterThanOrEqual(index);
    replica.kill();
    replica.loseDataDirectory();
    replica.start(['b:1']);
    await scripted.until(isCaughtUp(scripted, replica));
  });

  test.each(['kill', 'cutPower'] as const)(
    'serves all the data in its log after %s, even while the cluster is down @slow',
    async (end) => {
      const { scripted, replica } = await withReplica();
      await scripted.write('w', 20);
      await scripted.until(isCaughtUp(scripted, replica));
      await scripted.pass(100);
      const revision = replica.node?.view().revision;
      for (const member of scripted.cluster.machines) member.kill();
      replica[end]();
      replica.start(['b:1']);
      await scripted.until(() => replica.isUp);
      const read = await scripted.done(clientAt(scripted, 'x:1').read('/w/19', { local: true }));
      expect(read.file?.text()).toBe('w');
      expect(read).toMatchObject({ at: revision, ageMs: null });
    },
  );

  test("reloads its data if its state differs from the majority's @slow", async () => {
    const { scripted, replica, client } = await withReplica();
    await scripted.write('w', 10);
    await scripted.until(isCaughtUp(scripted, replica));
    const { nodeId } = replica;
    const feeds = scripted.cluster.machines.flatMap(({ node }) => node?.feed ?? []);
    const { get } = Object.getOwnPropertyDescriptor(Feed.prototype, 'agreedDigests') ?? {};
    const spies = feeds.map((feed) =>
      vi.spyOn(feed, 'agreedDigests', 'get').mockImplementation(() => {
        const points = get?.call(feed) as Feed['agreedDigests'];
        return points.map((point) => ({ ...point, digest: '0'.repeat(32) }));
      }),
    );
    await scripted.until(() => replica.nodeId !== nodeId);
    for (const spy of spies) spy.mockRestore();
    await scripted.until(isCaughtUp(scripted, replica));
    expect(decodeUtf8((await scripted.done(client.get('/w/9')))?.body ?? new Uint8Array())).toBe(
      'w',
    );
  });

  test('recovers from corrupt data fed by a faulty source @slow', async () => {
    const { scripted, replica } = await withReplica();
    const next = createReplica(scripted.cluster, 'Y');
    next.start(['x:1']);
    await scripted.until(
      () => next.isUp && sourceOf(next) === 'x:1' && sourceOf(replica) === 'b:1',
    );
    const { feed } = must(scripted.machine('B').node, 'B runs');
    const spy = vi.spyOn(feed, 'readAfter').mockImplementation((...asked) => {
      const chunk = Feed.prototype.readAfter.apply(feed, asked);
      return chunk === null || chunk instanceof Promise ? chunk : corrupt(chunk);
    });
    // Disable the checkers, which would correctly report the corruption.
    const { replicaChecker } = scripted.cluster.checkers;
    const silenced = (['onApplied', 'onEvent'] as const).map((name) =>
      vi.spyOn(replicaChecker, name).mockImplementation(() => {}),
    );
    await scripted.done(scripted.client.set('/x', 'right', { ifAbsent: true }));
    const bodyAt = ({ node }: Machine) =>
      decodeUtf8(must(node, 'it runs').view().files.get(path('/x'))?.body ?? new Uint8Array());
    await scripted.until(() => bodyAt(next) === 'wrong');
    spy.mockRestore();
    const before = [replica.nodeId, next.nodeId];
    await scripted.write('w', 10);
    await scripted.until(() => replica.nodeId !== before[0] && next.nodeId !== before[1]);
    // The second replica may notice first, copy the corrupt state again, and need another reload.
    await scripted.until(() =>
      [replica, next].every((one) => isCaughtUp(scripted, one)() && bodyAt(one) === 'right'),
    );
    for (const one of silenced) one.mockRestore();
  });

  test('does not start if every configured source rejects it', async () => {
    const scripted = await ScriptedCluster.of(1);
    const ends: unknown[] = [];
    const replica = createReplica(scripted.cluster, 'X', (error) => ends.push(error));
    replica.start(['x:1']);
    await scripted.until(() => ends.length > 0);
    expect((ends[0] as ClusterError).message).toMatch('this replica itself');
  });

  test("does not start on a member's data directory, nor a member on a replica's", async () => {
    const { scripted, replica } = await withReplica();
    const ends: string[] = [];
    const other = createReplica(scripted.cluster, 'Y', (error) => ends.push(String(error)));
    other.disk.directoryTree.restoreCopy(scripted.copy('C').disk);
    other.start(['b:1']);
    await scripted.until(() => ends.length > 0);
    expect(ends[0]).toMatch('it belongs to a member: give the replica its own directory');
    replica.kill();
    scripted.stop('C');
    scripted
      .machine('C')
      .disk.directoryTree.restoreCopy(
        replica.disk.directoryTree.copyAfterPowerCut(replica.disk.prng, 'all kept'),
      );
    const startLaterSpy = vi
      .spyOn(scripted.cluster, 'startMachineLater')
      .mockImplementation(() => {});
    scripted.start('C');
    await scripted.until(() => startLaterSpy.mock.calls.length > 0);
    expect(scripted.machine('C').isUp).toBe(false);
  });
});
