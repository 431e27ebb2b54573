import { MirrorError } from './errors.ts';
import { type EtcdAccess, EtcdClient } from './etcd-client.ts';
import type { MirrorHost } from './host.ts';
import { SnapshotBudget } from './snapshot-budget.ts';
import { MirrorTarget } from './target.ts';

/** The connections of one command to etcd and to the mirror. */
export class Sides {
  readonly host: MirrorHost;
  readonly etcd: EtcdClient;
  readonly target: MirrorTarget;
  readonly snapshots = new SnapshotBudget();
  #mirror: EtcdClient | null = null;

  private constructor(host: MirrorHost, etcd: EtcdClient, target: MirrorTarget) {
    this.host = host;
    this.etcd = etcd;
    this.target = target;
  }

  static async open(host: MirrorHost, access: EtcdAccess): Promise<Sides> {
    return new Sides(host, new EtcdClient(access), await MirrorTarget.open(host));
  }

  get endpoints(): string {
    return this.etcd.access.urls.join(',');
  }

  /** Returns etcd's cluster id in hexadecimal. */
  async identifyEtcd(): Promise<string> {
    await this.etcd.connect();
    const id = this.etcd.clusterId ?? 0n;
    if (id !== this.target.etcdClusterId) return id.toString(16);
    throw new MirrorError(
      `${this.endpoints} leads to this doozer cluster; give the client URLs of etcd's members`,
    );
  }

  async connectToMirror(): Promise<EtcdClient> {
    this.#mirror ??= await this.host.connectToMirror(this.target, this.etcd.access);
    return this.#mirror;
  }

  readonly notify = (message: string): void => this.host.notify(message);

  close(): void {
    this.etcd.close();
    this.#mirror?.close();
  }
}
