import { type DrillPlan, standardTimeoutMs } from '../support/plan.ts';
import { nowMs, until } from '../support/wait.ts';
import { createKubernetesDrill } from './deploy.ts';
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
import { WatchedLoad } from './watched-load.ts';

export const drillPlan: DrillPlan = {
  needs: ['root', 'ip', 'openssl'],
  inAll: 'omitted',
  timeoutMs: standardTimeoutMs,
};

export const drill = createKubernetesDrill('kubernetes', async (deployed) => {
  const { kubernetes, store } = deployed;
  const { header } = await store.range({ key: btoa('/') });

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
});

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
