import { ctr } from '../artefacts/containerd.ts';
import { release, Site } from '../artefacts/site.ts';
import type { Drill } from '../run.ts';
import { type DrillPlan, minuteMs } from '../support/plan.ts';
import type { Reporter } from '../support/reporter.ts';
import { expect, until } from '../support/wait.ts';
import type { Machine } from '../systemd/machine.ts';
import { ControlPlaneNode, type EtcdImage } from './control-plane-node.ts';
import { prepareKubernetes } from './images.ts';

export const drillPlan: DrillPlan = {
  needs: ['root', 'ip', 'systemd-nspawn'],
  inAll: 'omitted',
  // Includes building a release and a Debian system.
  timeoutMs: () => 40 * minuteMs,
};

type Status = {
  readonly writes: boolean;
  readonly members: readonly { readonly part: string }[];
  readonly problems: readonly { readonly name: string }[];
};

const doozerImage: EtcdImage = { imageRepository: 'localhost/doozer', imageTag: release.version };
const laterTag = '99.0.0';
const laterImage = `${doozerImage.imageRepository}/etcd:${laterTag}`;
const manifests = '/etc/kubernetes/manifests';

export const drill: Drill = async (scratch, reporter) => {
  const site = await Site.create(scratch, 2);
  await prepareKubernetes(site, reporter);
  await site.withMachines((machine) => runMigration(machine, reporter));
  await site.withMachines((...machines) => runNewCluster(machines, reporter), 2);
};

async function runNewCluster(machines: readonly Machine[], reporter: Reporter): Promise<void> {
  const nodes = machines.map((machine) => new ControlPlaneNode(machine));
  const [first, second] = nodes;
  if (first === undefined || second === undefined) throw new Error('the drill needs two machines');
  for (const node of nodes) await node.provision();
  await first.init(doozerImage);
  await first.waitForPod('etcd', release.image);
  await createObject(first);
  reporter.result('kubeadm init starts a cluster on the image');

  await second.join(first);
  await expectHealthy(nodes, release.image);
  reporter.result('kubeadm join adds a second voter');

  const revision = (await first.doozer('rev')).trim();
  await first.kubectl('delete configmap shop');
  await second.doozer(
    `undo --etcd-prefix /registry/configmaps/default/ --to doozer:${revision} --yes`,
  );
  await expectHealthy(nodes, release.image);
  reporter.result('doozer undo in the pod restores a deleted object, without a URI');

  for (const { machine } of nodes)
    await machine.run(`${ctr} images tag ${release.image} ${laterImage}`);
  await first.recordEtcdImage({ ...doozerImage, imageTag: laterTag });
  await first.upgrade('apply');
  await second.upgrade('node');
  await expectHealthy(nodes, laterImage);
  reporter.result('kubeadm upgrade replaces Kubernetes and the image on both nodes');
}

/** Follows docs/etcd/kubeadm.md. */
async function runMigration(machine: Machine, reporter: Reporter): Promise<void> {
  const node = new ControlPlaneNode(machine);
  const stopPod = async (name: string): Promise<void> => {
    await machine.run(`mv ${manifests}/${name}.yaml /root`);
    const hasExited = async () =>
      (await machine.try(`grep -qsx ${name} /proc/[0-9]*/comm`)).status !== 0 || null;
    await until(`${name} to exit`, 40_000, hasExited, 500);
  };
  await node.provision();
  await node.init(null);
  await createObject(node);
  // `kubeadm init` ends by restarting the kubelet, which stops a pod only if it has read its manifest.
  const hasReadManifests = async () =>
    (await node.kubectl(`get --raw /api/v1/nodes/${node.name}/proxy/pods`)).includes(
      `kube-apiserver-${node.name}`,
    ) || null;
  await until('the kubelet to read its manifests', 40_000, hasReadManifests, 1000);

  const pki = '/etc/kubernetes/pki/etcd';
  const peerUrl = `https://${machine.host}:2380`;
  await stopPod('kube-apiserver');
  await machine.run(`etcdctl --endpoints https://127.0.0.1:2379 --cacert ${pki}/ca.crt \\
    --cert ${pki}/healthcheck-client.crt --key ${pki}/healthcheck-client.key snapshot save /root/etcd.db`);
  await stopPod('etcd');
  await machine.run(`
    mv /var/lib/etcd /var/lib/etcd.old
    etcdutl snapshot restore /root/etcd.db --data-dir /var/lib/etcd --name ${node.name} \\
      --initial-cluster ${node.name}=${peerUrl} --initial-advertise-peer-urls ${peerUrl}
    sed -i 's|image: .*|image: ${release.image}|' /root/etcd.yaml
    mv /root/{etcd,kube-apiserver}.yaml ${manifests}`);
  await expectHealthy([node], release.image);
  reporter.result('a cluster moves from etcd to the image with its objects');

  await node.recordEtcdImage(doozerImage);
  await node.upgrade('apply');
  await expectHealthy([node], release.image);
  reporter.result('with the image in kubeadm-config, kubeadm upgrade does not put etcd back');
}

const createObject = (node: ControlPlaneNode): Promise<string> =>
  node.kubectl('create configmap shop --from-literal colour=red');

/** Checks on each node that doozer runs from `image`, that all nodes vote, and that the object exists. */
async function expectHealthy(nodes: readonly ControlPlaneNode[], image: string): Promise<void> {
  for (const node of nodes) {
    await node.waitForPod('etcd', image);
    const isHealthy = async (): Promise<true> => {
      // The command exits with 1 for two voters, because they cannot tolerate a failure.
      const status = await node.doozer('--json status || true');
      const { members, problems, writes }: Status = JSON.parse(status);
      const isFine = writes && problems.every(({ name }) => name === 'few-voters');
      expect(isFine, `the cluster commits writes and has no other problem (${status})`);
      const voters = members.filter(({ part }) => part === 'voter' || part === 'leader');
      expect(voters.length === nodes.length, `${nodes.length} voters (${status})`);
      const colour = await node.kubectl("get configmap shop -o 'jsonpath={.data.colour}'");
      expect(colour === 'red', `the object has the colour "red", not "${colour}"`);
      return true;
    };
    await until(`${node.name} to be healthy`, 30_000, isHealthy, 2000);
  }
}
