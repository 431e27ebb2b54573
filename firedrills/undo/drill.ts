import { randomBytes } from 'node:crypto';
import type { ControlPlane } from '../kubernetes/control-plane.ts';
import { createKubernetesDrill } from '../kubernetes/deploy.ts';
import {
  applyDeployment,
  checkCompaction,
  createCustomResource,
  createLargeSecret,
  createNamespace,
  type Deployed,
  deleteNamespace,
  expectCustomResource,
  expectLargeSecret,
  resourcePath,
} from '../kubernetes/features.ts';
import { WatchedLoad } from '../kubernetes/watched-load.ts';
import { type DrillPlan, minuteMs, readCount } from '../support/plan.ts';
import { expect, pause, until } from '../support/wait.ts';
import { undoOwnerChains } from './owners.ts';

export const drillPlan: DrillPlan = {
  needs: ['root', 'ip', 'openssl'],
  inAll: 'omitted',
  // Each round waits for several Leases to expire, and then for a minute.
  timeoutMs: (argv) => (10 + 6 * Math.max(1, readCount(argv, '--rounds'))) * minuteMs,
};

const configMapCount = 1000;
const concurrentCreates = 20;
/** This many writes of 1 MiB exceed the saved history plus the log that a restart replays. */
const displacingWrites = 200;
const serviceIp = '10.96.0.77';
const selection = ['undo', '--kubernetes-namespace', 'shop'];

export const drill = createKubernetesDrill(
  'undo',
  async (deployed, { rounds }) => {
    await undoFromBothSources(deployed);
    await undoOwnerChains(deployed, rounds);
  },
  { rounds: 1 },
);

async function undoFromBothSources(deployed: Deployed): Promise<void> {
  const { kubernetes, reporter } = deployed;
  const secret = await fillNamespace(deployed);
  const load = await WatchedLoad.start(kubernetes);
  for (const [round, deleteAndUndo] of [undoFromHistory, undoFromBackup].entries()) {
    await deleteAndUndo(deployed, await listObjects(kubernetes));
    await expectLargeSecret(kubernetes, secret);
    await expectCustomResource(kubernetes);
    const readAddress = () =>
      kubernetes.api.json('GET', `/apis/networking.k8s.io/v1/ipaddresses/${serviceIp}`);
    await until('the address of the service to be allocated again', 30_000, readAddress, 500);
    await applyDeployment(deployed, 4 + round);
    await load.waitForProgress();
  }
  reporter.result(`kubectl get -w reported exactly the ${await load.stop()} writes elsewhere`);
}

/** Returns the contents of the secret. */
async function fillNamespace(deployed: Deployed): Promise<string> {
  const { api } = deployed.kubernetes;
  await createNamespace(deployed.kubernetes, 'shop');
  const create = (n: number) =>
    api.json('POST', resourcePath('shop', 'configmaps'), {
      metadata: { name: `item-${n}` },
      data: { price: `${n}` },
    });
  for (let n = 0; n < configMapCount; n += concurrentCreates)
    await Promise.all(Array.from({ length: concurrentCreates }, (_, i) => create(n + i)));
  const spec = { clusterIP: serviceIp, selector: { app: 'web' }, ports: [{ port: 80 }] };
  await api.json('POST', resourcePath('shop', 'services'), { metadata: { name: 'web' }, spec });
  await applyDeployment(deployed, 3);
  await createCustomResource(deployed);
  return createLargeSecret(deployed);
}

async function undoFromHistory(deployed: Deployed, before: readonly string[]): Promise<void> {
  await deleteNamespace(deployed, 'shop');
  await restartNodes(deployed);
  const { stderr, stdout } = await deployed.store.doozer(...selection);
  deployed.reporter.log(`doozer ${selection.join(' ')}\n${stdout}${stderr.trimEnd()}`);
  await undo(deployed, /--to (doozer:\d+)/.exec(stderr)?.[1] ?? '', 'history');
  await expectObjects(
    deployed,
    before.filter((line) => !/^(Pod|ReplicaSet) /.test(line)),
  );
  const after = new Set(await listObjects(deployed.kubernetes));
  const replaced = before.filter((line) => !after.has(line));
  deployed.reporter.log(`the running controllers replaced ${replaced.length} objects`);
}

async function undoFromBackup(deployed: Deployed, before: readonly string[]): Promise<void> {
  const { kubernetes, store } = deployed;
  // A time stands for the start of its second.
  await pause(1500);
  const time = new Date().toISOString();
  await deleteNamespace(deployed, 'shop');
  const { header } = await store.range({ key: btoa('/') });
  const path = resourcePath('default', 'secrets');
  await kubernetes.api.json('POST', path, { metadata: { name: 'noise' } });
  for (let n = 0; n < displacingWrites; n++) {
    const data = { blob: randomBytes(2 ** 20).toString('base64') };
    await kubernetes.api.json('PUT', `${path}/noise`, { metadata: { name: 'noise' }, data });
  }
  await checkCompaction(deployed, header.revision);
  await restartNodes(deployed);
  await kubernetes.stopControllers();
  await undo(deployed, time, 'backup');
  kubernetes.startControllers();
  await applyDeployment(deployed, 6);
  await expectObjects(deployed, before);
}

async function restartNodes({ reporter, store }: Deployed): Promise<void> {
  await store.kill(store.nodeIndexes);
  for (const nodeIndex of store.nodeIndexes) store.start(nodeIndex);
  await store.waitUntilServing();
  reporter.log('all nodes were killed and restarted');
}

async function undo(
  { kubernetes, reporter, store }: Deployed,
  to: string,
  source: string,
): Promise<void> {
  await kubernetes.waitUntilReady();
  const { status, stderr } = await store.tryDoozer(...selection, '--to', to, '--yes');
  reporter.log(`doozer ${selection.join(' ')} --to ${to} --yes\n${stderr.trimEnd()}`);
  // Status 1 means that a controller has created an object first, or deleted one again.
  expect(
    status === 0 || (status === 1 && source === 'history'),
    `the undo succeeds, not with status ${status}`,
  );
  expect(stderr.includes(`from the ${source}:`), `the old state comes from the ${source}`);
  expect(stderr.includes('it has no Lease'), 'the undo warns that it cannot detect a restart');
}

async function listObjects(kubernetes: ControlPlane): Promise<string[]> {
  const kinds = 'configmaps,secrets,services,deployments,replicasets,pods,widgets';
  const line = '{.kind} {.metadata.name} {.metadata.uid} {.data.price}{.spec.clusterIP}';
  const output = await kubernetes.kubectl([
    'get',
    kinds,
    '-n',
    'shop',
    '-o',
    `jsonpath={range .items[*]}${line}{"\\n"}{end}`,
  ]);
  // A controller creates this config map as soon as the namespace exists.
  return output.split('\n').filter((object) => object !== '' && !object.includes('kube-root-ca'));
}

async function expectObjects(
  { kubernetes, reporter }: Deployed,
  expected: readonly string[],
): Promise<void> {
  expect(expected.length > configMapCount, 'the namespace had all its objects');
  const check = async () => {
    const found = new Set(await listObjects(kubernetes));
    const missing = expected.filter((line) => !found.has(line));
    if (missing.length > 0) throw new Error(`${missing.length} are missing, such as ${missing[0]}`);
    return true;
  };
  await until('kubectl to show the objects', 60_000, check, 1000);
  const phase = await kubernetes.kubectl([
    'get',
    'namespace',
    'shop',
    '-o',
    'jsonpath={.status.phase}',
  ]);
  expect(phase === 'Active', `the namespace is active, not "${phase}"`);
  reporter.result(`kubectl shows ${expected.length} objects with their old UIDs`);
}
