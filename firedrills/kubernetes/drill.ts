import { Authority, requireOpenssl } from '../support/authority.ts';
import { Network } from '../support/network.ts';
import { UsageError } from '../support/options.ts';
import type { Scratch } from '../support/processes.ts';
import type { Reporter } from '../support/reporter.ts';
import { exitWithParent, runInside } from '../support/run-inside.ts';
import { expect, nowMs, until } from '../support/wait.ts';
import { ControlPlane } from './control-plane.ts';
import {
  applyDeployment,
  checkCompaction,
  checkConsistentLists,
  checkEventExpiry,
  checkPagedList,
  createCustomResource,
  createLargeSecret,
  createNamespace,
  type Deployed,
  deleteNamespace,
  expectCustomResource,
  expectLargeSecret,
  type ObjectList,
  resourcePath,
} from './features.ts';
import { findOrInstallKubernetes } from './programs.ts';
import { Store } from './store.ts';
import { WatchedLoad } from './watched-load.ts';

/** The environment variable that names the network namespace in which this process was started. */
const insideVariable = 'DOOZER_DRILL_NETWORK';
const nodeCount = 3;

/**
 * Runs in two processes. The outer one installs Kubernetes and creates the namespaces. The inner
 * one runs the drill in the namespace of Kubernetes, which refuses to advertise a loopback address.
 */
export async function drill(
  scratch: Scratch,
  reporter: Reporter,
  argv: readonly string[],
): Promise<void> {
  if (argv.length > 0) throw new UsageError('this drill has no options');
  const inside = process.env[insideVariable];
  if (inside !== undefined) {
    exitWithParent();
    return await runInner(scratch, reporter, new Network(inside, nodeCount));
  }
  requireOpenssl();
  const network = Network.make(nodeCount);
  scratch.atEnd(async () => network.remove());
  await runInside(scratch, reporter, ['ip', 'netns', 'exec', network.hub], ['kubernetes'], {
    [insideVariable]: network.name,
    PATH: findOrInstallKubernetes(reporter),
  });
}

async function runInner(scratch: Scratch, reporter: Reporter, network: Network): Promise<void> {
  const store = new Store(scratch, network, new Authority(scratch.folder, 'doozer-ca'));
  await store.bootstrap();
  reporter.log('three voters serve the etcd API, with mutual TLS, a secret and a backup');
  const kubernetes = new ControlPlane(scratch, new Authority(scratch.folder, 'kubernetes-ca'));
  await kubernetes.start(store);
  reporter.log('kube-apiserver is ready');
  const { header } = await store.range({ key: btoa('/') });

  const deployed = { kubernetes, store, reporter };
  for (const name of ['shop', 'paged']) await createNamespace(kubernetes, name);
  const secret = await createLargeSecret(deployed);
  await applyDeployment(deployed, 3);
  await createCustomResource(deployed);
  for (const resource of ['secrets', 'configmaps']) await checkPagedList(deployed, resource);
  await checkConsistentLists(deployed);
  await Promise.all([checkEventExpiry(deployed), deleteNamespace(deployed, 'paged')]);
  await checkCompaction(deployed, header.revision);

  await killNodes(deployed);

  await restoreFromBackup(deployed);
  await expectLargeSecret(kubernetes, secret);
  await expectCustomResource(kubernetes);
  await applyDeployment(deployed, 5);
  await deleteNamespace(deployed, 'watched');
  expect(kubernetes.isRunning, 'Kubernetes is still running');
  const exited = scratch.nodes.filter((node) => node.exitedUnexpectedly);
  expect(exited.length === 0, `no node exits unexpectedly (${exited[0]?.tail(5)})`);
}

async function killNodes({ kubernetes, store, reporter }: Deployed): Promise<void> {
  const load = await WatchedLoad.start(kubernetes);
  for (const nodeIndex of store.nodeIndexes) {
    await store.kill([nodeIndex]);
    await load.waitForProgress();
    store.start(nodeIndex);
    await store.waitUntilServing();
    reporter.log(`node ${nodeIndex} was killed and restarted`);
  }
  const longestWriteMs = load.longestWriteMs;
  await store.kill(store.nodeIndexes);
  for (const nodeIndex of store.nodeIndexes) store.start(nodeIndex);
  await store.waitUntilServing();
  await load.waitForProgress();
  reporter.log('all nodes were killed and restarted');
  const events = await load.stop();
  reporter.result(
    `kubectl get -w reported all ${events} events; the slowest write took ${longestWriteMs} ms with one node killed, and ${load.longestWriteMs} ms overall`,
  );
}

async function restoreFromBackup({ kubernetes, store, reporter }: Deployed): Promise<void> {
  const { api } = kubernetes;
  const path = resourcePath('shop', 'configmaps');
  // The backup probably lacks this write. The watch cache must then drop it too.
  await api.json('POST', path, { metadata: { name: 'last-write' } });
  await store.kill(store.nodeIndexes);
  store.deleteDataDirectories();
  const startMs = nowMs();
  for (const nodeIndex of store.nodeIndexes) store.start(nodeIndex);
  await store.waitUntilServing();
  const restoredMs = Math.round(nowMs() - startMs);

  const write = () => api.json('POST', path, { metadata: { generateName: 'restored-' } });
  await until('Kubernetes to accept a write', 60_000, write, 500);
  const isCacheCurrent = async () => {
    const { items } = await api.json<ObjectList>('GET', `${path}?resourceVersion=0`);
    const cached = items.map(({ metadata }) => metadata.name).join();
    return cached === (await store.keys('/registry/configmaps/shop')).join() ? true : null;
  };
  await until('the watch cache to match the restored store', 60_000, isCacheCurrent, 500);
  await kubernetes.waitUntilReady();
  reporter.result(
    `all data directories lost: the store served after ${restoredMs} ms, and Kubernetes after ${Math.round(nowMs() - startMs)} ms`,
  );
}
