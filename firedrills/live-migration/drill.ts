import { ControlPlane } from '../kubernetes/control-plane.ts';
import { createNamespacedDrill } from '../kubernetes/deploy.ts';
import { WatchedLoad } from '../kubernetes/watched-load.ts';
import type { Drill } from '../run.ts';
import { Authority } from '../support/authority.ts';
import type { Network } from '../support/network.ts';
import { parseIntegerOptions, UsageError } from '../support/options.ts';
import { type DrillPlan, minuteMs } from '../support/plan.ts';
import type { Scratch } from '../support/processes.ts';
import type { Reporter } from '../support/reporter.ts';
import { expect } from '../support/wait.ts';
import {
  cutOver,
  cutOverAfterKill,
  expectIrreversible,
  interruptEachStep,
  steps,
} from './cut-over.ts';
import { injectFaults } from './faults.ts';
import { expectStored, type RevisionByKey, readFromDoozer, seedEtcd, seedPrefix } from './keys.ts';
import { Lock } from './lock.ts';
import { type Migration, startFollower, waitForClients } from './migration.ts';
import { Haproxy, proxyUrl } from './proxy.ts';
import { Sides } from './sides.ts';
import { Straggler } from './straggler.ts';
import { Watcher } from './watcher.ts';
import { loadPrefix, Writers } from './writers.ts';

export const drillPlan: DrillPlan = {
  needs: ['root', 'ip', 'openssl', 'etcd', 'etcdctl', 'haproxy'],
  inAll: 'omitted',
  // All keys are compared more than ten times.
  timeoutMs: () => 30 * minuteMs,
};

type Options = Readonly<Record<'keys' | 'rate' | 'kill-at', number>>;

const defaults: Options = { keys: 100_000, rate: 200, 'kill-at': 0 };

export const drill: Drill = async (scratch, reporter, argv) => {
  const { rate, 'kill-at': killAt } = parseIntegerOptions(argv, defaults);
  if (rate < 10) throw new UsageError(`--rate ${rate}: must be at least 10`);
  if (killAt > steps.length)
    throw new UsageError(`--kill-at ${killAt}: must be from 0 to ${steps.length}`);
  await createNamespacedDrill('live-migration', migrate, defaults)(scratch, reporter, argv);
};

async function migrate(
  scratch: Scratch,
  reporter: Reporter,
  network: Network,
  options: Options,
): Promise<void> {
  const sides = await Sides.start(scratch, network);
  const seeded = await seedEtcd(sides, options.keys);
  reporter.log(`etcd has ${seeded.size} keys`);
  const follower = await startFollower(sides);
  reporter.log('doozer follows etcd');
  const proxy = new Haproxy(sides);
  await proxy.waitUntilRoutingTo('etcd');
  const kubernetes = new ControlPlane(scratch, new Authority(scratch.folder, 'kubernetes-ca'));
  // A comparison must end before its revision is compacted.
  await kubernetes.startApiServer({ urls: [proxyUrl], credentials: sides.store.credentials }, [
    '--etcd-compaction-interval=1m',
  ]);
  reporter.log('kube-apiserver is ready');
  const objects = await WatchedLoad.start(kubernetes);
  const lock = await Lock.acquire(sides);
  const watcher = new Watcher(sides, loadPrefix, await sides.readRevision('etcd'));
  const writers = new Writers(sides, options.rate);
  const migration: Migration = { reporter, sides, proxy, writers, watcher, objects, follower };
  await waitForClients(migration, 'etcd');
  reporter.log('kube-apiserver and the other clients use etcd through HAProxy');

  await injectFaults(migration);
  await interruptEachStep(migration);
  proxy.expectMirrorNeverUp();

  // A waiter that starts earlier fails on etcd itself, when it reconnects after a compaction.
  await lock.addWaiter();
  const straggler = await Straggler.start(sides);
  const step = steps[options['kill-at'] - 1];
  await (step === undefined ? cutOver(migration) : cutOverAfterKill(migration, step));
  await expectIrreversible(migration);

  await straggler.expectBridged();
  await migration.follower.finish();
  reporter.log('--follow extended a lease while it was renewed in etcd, and then exited');
  await sides.etcd.kill(...sides.etcd.founders);
  await lock.waitForRenewal();
  await lock.handOver();
  reporter.result('the holder kept its lock, and the waiter got it after the release');
  await waitForClients(migration, 'doozer');

  await verifyWrites(migration, seeded);
  await kubernetes.waitUntilReady();
  const exited = scratch.nodes.filter((node) => node.exitedUnexpectedly);
  expect(exited.length === 0, `no node exits unexpectedly (${exited[0]?.tail(5)})`);
}

async function verifyWrites(migration: Migration, seeded: RevisionByKey): Promise<void> {
  const { reporter, sides, writers, watcher, objects } = migration;
  const [startedCount, objectEventCount] = await Promise.all([writers.stop(), objects.stop()]);
  expectStored(seeded, await readFromDoozer(sides, seedPrefix));
  const stored = await readFromDoozer(sides, loadPrefix);
  expectStored(writers.acknowledged, stored);
  reporter.result(
    `doozer has the ${seeded.size} keys, and all ${writers.acknowledged.size} acknowledged writes of ${startedCount}, at their revisions`,
  );
  await watcher.expectEvents(stored);
  reporter.result(
    `etcdctl watch reported all ${stored.length} events, and kubectl get -w all ${objectEventCount}, once and in order`,
  );
}
