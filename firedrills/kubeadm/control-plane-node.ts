import { parse, stringify } from 'yaml';
import { formatShellCommand } from '../../src/base/index.ts';
import { ctr, sandboxImage, startContainerd } from '../artefacts/containerd.ts';
import { expect, until } from '../support/wait.ts';
import type { Machine } from '../systemd/machine.ts';
import { newRelease, oldRelease, repository } from './images.ts';

/** The settings of `etcd.local` that select an image. Without them, kubeadm uses etcd's. */
export type EtcdImage = { readonly imageRepository: string; readonly imageTag: string };

const kubeadmMsMax = 10 * 60_000;
const apiVersion = 'kubeadm.k8s.io/v1beta4';
/** These need a network for pods, CoreDNS, or a certain kernel. */
const skippedUpgradeChecks =
  'CreateJob,CoreDNSUnsupportedPlugins,CoreDNSMigration,SystemVerification';
const token = 'drills.0123456789abcdef';
const certificateKey = '0123456789abcdef'.repeat(4);

/** The kubelet insists on changing these settings of the whole host, so it gets ordinary files instead. */
const kernelSettings =
  '{vm/{overcommit_memory,panic_on_oom},kernel/{panic,panic_on_oops,keys/root_max{keys,bytes}}}';

/** Turns off what needs cgroup controllers, iptables or the host's disks. */
const kubeletConfiguration = {
  apiVersion: 'kubelet.config.k8s.io/v1beta1',
  kind: 'KubeletConfiguration',
  cgroupDriver: 'cgroupfs',
  cgroupsPerQOS: false,
  enforceNodeAllocatable: ['none'],
  failSwapOn: false,
  makeIPTablesUtilChains: false,
  localStorageCapacityIsolation: false,
  evictionHard: { 'memory.available': '0%' },
  imageGCHighThresholdPercent: 100,
  resolvConf: '',
};

const kubeletUnit = `[Service]
EnvironmentFile=-/var/lib/kubelet/kubeadm-flags.env
ExecStart=/usr/local/bin/kubelet --config /var/lib/kubelet/config.yaml --kubeconfig /etc/kubernetes/kubelet.conf \\
  --bootstrap-kubeconfig /etc/kubernetes/bootstrap-kubelet.conf $KUBELET_KUBEADM_ARGS
Restart=always
RestartSec=2`;

/** A node is ready once it has any network. The static pods use the host's. */
const podNetwork = { cniVersion: '0.4.0', name: 'none', plugins: [{ type: 'loopback' }] };

/** A machine with containerd, the kubelet and kubeadm. */
export class ControlPlaneNode {
  readonly machine: Machine;
  readonly name: string;

  constructor(machine: Machine) {
    this.machine = machine;
    this.name = `node-${machine.host.split('.').at(-1)}`;
  }

  async provision(): Promise<void> {
    await this.#write('/etc/cni/net.d/none.conflist', JSON.stringify(podNetwork));
    await this.#write('/etc/systemd/system/kubelet.service', kubeletUnit);
    await startContainerd(this.machine);
    await this.#install(oldRelease);
    await this.machine.run(`
      ${ctr} images tag ${repository}/all:${oldRelease} ${sandboxImage}
      for path in /proc/sys/${kernelSettings}; do
        copy=$(mktemp); cat $path >$copy; mount --bind $copy $path
      done
      ln -s /dev/null /dev/kmsg
      mount --make-rshared /
      systemctl daemon-reload`);
  }

  async init(etcd: EtcdImage | null): Promise<void> {
    const bootstrapTokens = [{ token }];
    await this.#kubeadm(
      'init --upload-certs',
      {
        apiVersion,
        kind: 'InitConfiguration',
        ...this.#registration,
        ...this.#endpoint,
        bootstrapTokens,
      },
      {
        apiVersion,
        kind: 'ClusterConfiguration',
        kubernetesVersion: await this.#readVersion(),
        controlPlaneEndpoint: this.machine.host,
        imageRepository: repository,
        encryptionAlgorithm: 'ECDSA-P256',
        dns: { disabled: true },
        proxy: { disabled: true },
        etcd: { local: { ...etcd } },
      },
      kubeletConfiguration,
    );
  }

  async join({ machine }: ControlPlaneNode): Promise<void> {
    const apiServerEndpoint = `${machine.host}:6443`;
    await this.#kubeadm('join', {
      apiVersion,
      kind: 'JoinConfiguration',
      ...this.#registration,
      controlPlane: this.#endpoint,
      discovery: { bootstrapToken: { apiServerEndpoint, token, unsafeSkipCAVerification: true } },
    });
  }

  /** The first node of a cluster runs `apply`, and the others run `node`. */
  async upgrade(command: 'apply' | 'node'): Promise<void> {
    await this.#install(newRelease);
    const version = await this.#readVersion();
    const words = command === 'apply' ? `apply ${version} --yes` : 'node';
    await this.machine.run(
      `kubeadm upgrade ${words} --ignore-preflight-errors ${skippedUpgradeChecks}
      systemctl restart kubelet`,
      kubeadmMsMax,
    );
    const readKubeletVersion = `get node ${this.name} -o 'jsonpath={.status.nodeInfo.kubeletVersion}'`;
    const isUpgraded = async () => (await this.kubectl(readKubeletVersion)) === version || null;
    await until('the new kubelet to report', 60_000, isUpgraded, 2000);
    await this.waitForPod('kube-apiserver', `${repository}/kube-apiserver:${version}`);
  }

  /** Uses this node's API server. */
  kubectl(words: string): Promise<string> {
    const server = `--server https://${this.machine.host}:6443`;
    return this.machine.run(`kubectl --kubeconfig /etc/kubernetes/admin.conf ${server} ${words}`);
  }

  /** Runs the `doozer` command in this node's etcd pod. */
  doozer(words: string): Promise<string> {
    return this.kubectl(`-n kube-system exec etcd-${this.name} -- doozer ${words}`);
  }

  /** Waits until the node is ready, and its static pod is ready with the given image. */
  async waitForPod(component: string, image: string): Promise<void> {
    const pod = `pod/${component}-${this.name}`;
    const isReady = async (): Promise<true> => {
      await this.kubectl(
        `-n kube-system wait --for condition=Ready --timeout 0 ${pod} node/${this.name}`,
      );
      const actual = await this.kubectl(
        `-n kube-system get ${pod} -o 'jsonpath={.spec.containers[0].image}'`,
      );
      expect(actual === image, `the image is ${image}, not ${actual}`);
      return true;
    };
    await until(`${pod} to be ready`, 90_000, isReady, 2000);
  }

  /** Edits the ConfigMap from which `kubeadm join` and `kubeadm upgrade` write the manifests. */
  async recordEtcdImage(image: EtcdImage): Promise<void> {
    const configMap = '-n kube-system configmap kubeadm-config';
    const cluster = parse(
      await this.kubectl(`get ${configMap} -o 'jsonpath={.data.ClusterConfiguration}'`),
    );
    Object.assign(cluster.etcd.local, image);
    const patch = JSON.stringify({ data: { ClusterConfiguration: stringify(cluster) } });
    await this.kubectl(`patch ${configMap} ${formatShellCommand(['--patch', patch])}`);
  }

  get #registration(): object {
    // The checks concern the host's kernel and tools, and the images of the disabled add-ons.
    return {
      nodeRegistration: {
        name: this.name,
        ignorePreflightErrors: ['all'],
        imagePullPolicy: 'Never',
        kubeletExtraArgs: [{ name: 'node-ip', value: this.machine.host }],
      },
    };
  }

  get #endpoint(): object {
    return { localAPIEndpoint: { advertiseAddress: this.machine.host }, certificateKey };
  }

  /** Installs the programs of a release, and gives its image the names that its kubeadm expects. */
  async #install(release: string): Promise<void> {
    await this.machine.run(`
      ln -sf /mnt/nas/${release}/bin/* /usr/local/bin
      ${ctr} images import /mnt/nas/${release}/image.tar
      ${ctr} images tag --force ${repository}/all:${release} \\
        $(kubeadm config images list --image-repository ${repository} --kubernetes-version $(kubeadm version -o short))`);
  }

  async #readVersion(): Promise<string> {
    return (await this.machine.run('kubeadm version -o short')).trim();
  }

  async #kubeadm(command: string, ...documents: readonly object[]): Promise<void> {
    await this.#write('/root/kubeadm.yaml', documents.map((one) => stringify(one)).join('---\n'));
    await this.machine.run(`kubeadm ${command} --config /root/kubeadm.yaml`, kubeadmMsMax);
  }

  async #write(path: string, text: string): Promise<void> {
    await this.machine.run(`mkdir -p $(dirname ${path}); cat >${path} <<'END'\n${text}\nEND`);
  }
}
