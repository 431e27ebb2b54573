import { parse } from 'yaml';
import { formatShellCommand } from '../../src/base/index.ts';
import type { Reporter } from '../support/reporter.ts';
import { expect, until } from '../support/wait.ts';
import type { Machine } from '../systemd/machine.ts';
import { formatInitialCluster, type Members, memberName, runOnAll } from './members.ts';

type Probe = { readonly httpGet: { scheme: string; host: string; path: string } };
type Container = Record<`${'startup' | 'liveness' | 'readiness'}Probe`, Probe> & {
  readonly command: readonly string[];
  readonly ports: readonly [{ readonly containerPort: number }];
};

const pki = '/etc/kubernetes/pki/etcd';
const kubectl = 'kubectl --kubeconfig /etc/kubernetes/super-admin.conf --namespace kube-system';
const etcdctl = `etcdctl --endpoints https://127.0.0.1:2379 --cacert ${pki}/ca.crt --cert ${pki}/healthcheck-client.crt --key ${pki}/healthcheck-client.key`;

const kubeadm = (...phases: string[]): string =>
  phases.map((phase) => `kubeadm init phase ${phase} --config /root/kubeadm.yaml`).join('\n');

export async function runKubeadmManifests(members: Members, reporter: Reporter): Promise<void> {
  const [first, second] = members;
  const startAll = async (): Promise<void> => {
    await Promise.all(members.map((machine) => startPod(machine, 'etcd')));
    await startPod(first, 'kube-apiserver');
  };
  await writeManifests(members);
  await startAll();
  await first.run(`${kubectl} create configmap shop --from-literal colour=red`);
  reporter.result(
    "three nodes and kube-apiserver run from kubeadm's manifests, and pass their probes",
  );

  const ports = await listOpenPorts(second);
  expect(ports === '2379,2379,2380,2381', `only the ports in the flags are open (${ports})`);
  const status = await getStatus(first, `https://${second.host}:2380/v1/tree/ctl/name`);
  expect(status === 403, `the peer port requires a certificate (status ${status})`);

  await second.run(`${etcdctl} snapshot save /mnt/nas/etcd.db`);
  await first.run(`${kubectl} delete configmap shop; systemctl stop kube-apiserver-pod`);
  await runOnAll(
    members,
    (host) => `
    systemctl stop etcd-pod
    rm -r /var/lib/etcd
    $(command -v etcdutl || echo etcdctl) snapshot restore /mnt/nas/etcd.db --data-dir /var/lib/etcd --name ${memberName(host)} \\
      --initial-cluster ${formatInitialCluster(members, 'https')} --initial-advertise-peer-urls https://${host}:2380`,
  );
  await startAll();
  const colour = await first.run(
    `${kubectl} get configmap shop --output 'jsonpath={.data.colour}'`,
  );
  expect(colour === 'red', 'the deleted object is back');
  reporter.result(
    "a job with only a certificate saves a snapshot, and etcd's restore procedure brings it back",
  );
}

async function writeManifests(members: Members): Promise<void> {
  const [first] = members;
  await runOnAll(
    members,
    (host) => `cat >/root/kubeadm.yaml <<END
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
localAPIEndpoint: {advertiseAddress: ${host}}
nodeRegistration: {name: ${memberName(host)}, criSocket: "unix:///run/none"}
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: $(kubeadm version --output short | cut -d- -f1)
encryptionAlgorithm: ECDSA-P256
etcd: {local: {extraArgs: [{name: initial-cluster, value: "${formatInitialCluster(members, 'https')}"}]}}
END`,
  );
  await first.run(kubeadm('certs all', 'kubeconfig super-admin', 'control-plane apiserver'));
  await first.run(`cp ${pki}/ca.* /mnt/nas`);
  await runOnAll(members, () => `mkdir -p ${pki}; cp /mnt/nas/ca.* ${pki}`);
  await runOnAll(members, () =>
    kubeadm('certs etcd-server', 'certs etcd-peer', 'certs etcd-healthcheck-client', 'etcd local'),
  );
}

/** Does the kubelet's part: runs the manifest's command, and waits for its probes. */
async function startPod(machine: Machine, name: string): Promise<void> {
  const manifest = parse(await machine.run(`cat /etc/kubernetes/manifests/${name}.yaml`));
  const { command, livenessProbe, ports, readinessProbe, startupProbe }: Container =
    manifest.spec.containers[0];
  await machine.run(
    `systemd-run --collect --unit ${name}-pod -p TimeoutStopSec=10 ${formatShellCommand(command)}`,
  );
  for (const { httpGet } of [startupProbe, livenessProbe, readinessProbe]) {
    const url = `${httpGet.scheme}://${httpGet.host}:${ports[0].containerPort}${httpGet.path}`;
    await until(
      `${url} to pass`,
      60_000,
      async () => ((await getStatus(machine, url)) === 200 ? true : null),
      2000,
    );
  }
}

/** Like the kubelet, this does not verify the server's certificate. */
const getStatus = async (machine: Machine, url: string): Promise<number> =>
  Number(
    await machine.run(
      `NODE_TLS_REJECT_UNAUTHORIZED=0 node -e 'fetch("${url}").then(({ status }) => console.log(status))'`,
    ),
  );

async function listOpenPorts(machine: Machine): Promise<string> {
  const sockets = await machine.run('cat /proc/net/tcp*');
  const listening = sockets.matchAll(/:(\w{4}) \w+:0000 0A /g);
  return Array.from(listening, ([, port = '']) => Number.parseInt(port, 16))
    .sort((a, b) => a - b)
    .join();
}
