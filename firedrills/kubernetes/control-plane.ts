import { generateKeyPairSync } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Authority, type Credentials, readCredentials } from '../support/authority.ts';
import { hubIp } from '../support/network.ts';
import type { Scratch } from '../support/processes.ts';
import { Program } from '../support/programs.ts';
import { Subprocess } from '../support/subprocess.ts';
import { expect, until } from '../support/wait.ts';
import { HttpsClient } from './https-client.ts';
import type { Store } from './store.ts';

const url = `https://${hubIp}:6443`;

/** Only the drill needs these. Without them, it would wait for an hour. */
const drillArgs = [
  '--event-ttl=5s',
  '--lease-reuse-duration-seconds=1',
  '--etcd-compaction-interval=20s',
  // Lists of secrets then reach the store, and are not served from the watch cache.
  '--watch-cache-sizes=secrets#0',
];

/** kube-apiserver and kube-controller-manager, and the clients of their administrator. */
export class ControlPlane {
  readonly api: HttpsClient;
  readonly #scratch: Scratch;
  readonly #serving: Credentials;
  readonly #servers: Program[] = [];

  constructor(scratch: Scratch, authority: Authority) {
    this.#scratch = scratch;
    this.#serving = authority.create('apiserver', '/CN=kube-apiserver', hubIp);
    const admin = authority.create('admin', '/O=system:masters/CN=admin', null);
    this.api = new HttpsClient(url, readCredentials(admin));
    writeFileSync(this.#file('kubeconfig'), JSON.stringify(createKubeconfig(admin)));
    const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
    writeFileSync(this.#file('accounts.pem'), privateKey.export({ type: 'sec1', format: 'pem' }));
  }

  /** True if neither server has exited. */
  get isRunning(): boolean {
    return this.#servers.every(({ isRunning }) => isRunning);
  }

  async start(store: Store): Promise<void> {
    await this.startApiServer(store);
    this.startControllers();
  }

  /** `extraArgs` override the other arguments. */
  async startApiServer(
    { urls, credentials }: Pick<Store, 'urls' | 'credentials'>,
    extraArgs: readonly string[] = [],
  ): Promise<void> {
    const accountKey = this.#file('accounts.pem');
    this.#startServer('kube-apiserver', [
      `--etcd-servers=${urls.join()}`,
      `--etcd-cafile=${credentials.caFile}`,
      `--etcd-certfile=${credentials.certFile}`,
      `--etcd-keyfile=${credentials.keyFile}`,
      `--bind-address=${hubIp}`,
      `--advertise-address=${hubIp}`,
      `--tls-cert-file=${this.#serving.certFile}`,
      `--tls-private-key-file=${this.#serving.keyFile}`,
      `--client-ca-file=${this.#serving.caFile}`,
      '--authorization-mode=RBAC',
      '--service-cluster-ip-range=10.96.0.0/24',
      `--service-account-issuer=${url}`,
      `--service-account-key-file=${accountKey}`,
      `--service-account-signing-key-file=${accountKey}`,
      ...drillArgs,
      ...extraArgs,
    ]);
    await this.waitUntilReady();
  }

  /** With leader election, the controller manager exits by design when the store is down for 10 s. */
  startControllers({ hasLeaderElection } = { hasLeaderElection: false }): void {
    this.#startServer('kube-controller-manager', [
      `--kubeconfig=${this.#file('kubeconfig')}`,
      `--service-account-private-key-file=${this.#file('accounts.pem')}`,
      '--secure-port=0',
      `--leader-elect=${hasLeaderElection}`,
    ]);
  }

  async stopControllers(): Promise<void> {
    await this.#servers.pop()?.kill();
  }

  async waitUntilReady(): Promise<void> {
    const isReady = async () => {
      if (!this.isRunning) return false;
      const { status, body } = await this.api.send('GET', '/readyz');
      if (status === 200) return true;
      throw new Error(body.match(/^\[-\].*/gm)?.join('; ') ?? body);
    };
    const { value } = await until('kube-apiserver to be ready', 60_000, isReady, 500);
    expect(value, 'Kubernetes is running; see kube-*.log');
  }

  /** Runs `kubectl ARGS` to completion and returns its output. @throws if it fails. */
  async kubectl(args: readonly string[], stdin = ''): Promise<string> {
    const { status, stdout, stderr } = await this.startKubectl(args).communicate(stdin);
    expect(status === 0, `kubectl ${args.join(' ')} succeeds (${stderr.trim()})`);
    return stdout;
  }

  startKubectl(args: readonly string[]): Subprocess {
    const files = [
      `--kubeconfig=${this.#file('kubeconfig')}`,
      `--cache-dir=${this.#file('cache')}`,
    ];
    const kubectl = new Subprocess(['kubectl', ...files, ...args]);
    this.#scratch.atEnd(() => kubectl.kill());
    return kubectl;
  }

  #startServer(name: string, args: readonly string[]): void {
    this.#servers.push(new Program(this.#scratch, name, [name, ...args]));
  }

  #file(name: string): string {
    return join(this.#scratch.folder, name);
  }
}

const createKubeconfig = ({ caFile, certFile, keyFile }: Credentials) => ({
  apiVersion: 'v1',
  kind: 'Config',
  clusters: [{ name: 'drill', cluster: { server: url, 'certificate-authority': caFile } }],
  users: [{ name: 'admin', user: { 'client-certificate': certFile, 'client-key': keyFile } }],
  contexts: [{ name: 'drill', context: { cluster: 'drill', user: 'admin' } }],
  'current-context': 'drill',
});
