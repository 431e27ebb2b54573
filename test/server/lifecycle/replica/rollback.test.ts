// @slow
// A running replica whose voters are all put back from older copies of their data directories.
import { expect, onTestFinished, test, vi } from 'vitest';
import { createSimDial } from '../../../../sim/net/dial.ts';
import { createReplica } from '../../../../sim/replicas.ts';
import { Client } from '../../../../src/client/index.ts';
import { ScriptedCluster } from '../../../sim/by-hand.ts';

async function startReplica(script: ScriptedCluster, name: string, attach: string[]) {
  const replica = createReplica(script.cluster, name);
  replica.start(attach);
  await script.until(() => replica.isUp);
  return { replica, client: connect(script, replica.address) };
}

function connect(script: ScriptedCluster, address: string): Client {
  const process = script.process();
  const prng = script.world.createPrng(`client ${address}`);
  return new Client(
    { dial: createSimDial(script.cluster.net, process), clock: process, prng },
    { addresses: [address], onlyThese: true, sessionLengthMs: null },
  );
}

/** Returns a replica that has served "lost" at /a, and a function that reverts the voters to "old". */
async function prepareLoss(names: string, attach: string[]) {
  const warnings = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  onTestFinished(() => warnings.mockRestore());
  const script = await ScriptedCluster.of(names.length);
  // The checkers would correctly report the replica's two histories.
  script.cluster.net.tap = null;
  for (const name of ['onStarted', 'onApplied', 'onEvent', 'onSnapshotInstalled'] as const)
    vi.spyOn(script.cluster.checkers.replicaChecker, name).mockImplementation(() => {});
  const { replica, client } = await startReplica(script, 'X', attach);
  await script.done(script.client.set('/a', 'old'));
  await script.pass(500);
  const copies = [...names].map((name) => [name, script.copy(name)] as const);
  await script.write('padding', 100);
  await script.done(client.set('/a', 'lost'));
  const watching = client
    .watch('/a')
    .next()
    .catch((error: unknown) => error);
  const following = client.follow('/a');
  await script.done(following.next());
  const reloaded = following.next();
  await script.pass(200);
  const revert = async () => {
    script.stop(...names);
    for (const [name, copy] of copies) script.putBack(name, copy);
    for (const name of names) script.start(name);
    await script.until(() => script.haveCaughtUp());
  };
  const expectOldValue = async () => {
    const file = await script.done(client.get('/a', { timeoutMs: 20_000 }));
    expect(file?.text()).toBe('old');
    expect(await script.done(watching)).toMatchObject({ code: 'ERR_COMPACTED' });
    expect((await script.done(reloaded)).value?.get('/a')?.text()).toBe('old');
  };
  return { script, replica, revert, expectOldValue };
}

test.for([
  ['three voters', 'ABC', ['b:1']],
  ['a sole voter, and an address that is down', 'A', ['a:1', 'b:1']],
] as const)('a replica reloads while the cluster is behind it (%s)', async ([, names, attach]) => {
  const { revert, expectOldValue } = await prepareLoss(names, [...attach]);
  await revert();
  await expectOldValue();
});

test('a replica ends its watches although the cluster has reused the lost revisions', async () => {
  const { script, replica, revert, expectOldValue } = await prepareLoss('ABC', ['b:1']);
  replica.pause(false);
  await revert();
  const writer = connect(script, 'a:1');
  await script.done(Promise.all(Array.from({ length: 200 }, () => writer.set('/b', ''))));
  replica.resume();
  await expectOldValue();
});

test('a replica keeps its data and watches while its source only lags', async () => {
  const script = await ScriptedCluster.of(1);
  const { replica, client } = await startReplica(script, 'X', ['a:1']);
  const { nodeId } = replica;
  const { feed } = script.machine('A').node ?? expect.unreachable();
  const earlier = feed.committed;
  const watching = client.watch('/later/*').next();
  await script.write('a', 20);
  await script.done(client.get('/a/19'));
  const lag = vi.spyOn(feed, 'committed', 'get').mockReturnValue(earlier);
  await script.pass(1500);
  lag.mockRestore();
  await script.write('later');
  expect((await script.done(watching)).value?.path).toBe('/later/0');
  expect(replica.nodeId).toBe(nodeId);
});
