import type { EtcdContext } from '../options.ts';
import { MirrorError } from './errors.ts';
import { type EtcdAccess, EtcdClient } from './etcd-client.ts';
import { connectToMirror } from './mirror-client.ts';
import { SnapshotBudget } from './snapshot-budget.ts';
import { MirrorTarget } from './target.ts';

/** The connections of one command to etcd and to the mirror. */
export class Sides {
  readonly context: EtcdContext;
  readonly etcd: EtcdClient;
  readonly target: MirrorTarget;
  readonly snapshots = new SnapshotBudget();
  #mirror: EtcdClient | null = null;

  private constructor(context: EtcdContext, etcd: EtcdClient, target: MirrorTarget) {
    this.context = context;
    this.etcd = etcd;
    this.target = target;
  }

  static async open(context: EtcdContext, access: EtcdAccess): Promise<Sides> {
    return new Sides(context, new EtcdClient(access), await MirrorTarget.open(context));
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
    this.#mirror ??= await connectToMirror(this.context, this.target, this.etcd.access);
    return this.#mirror;
  }

  readonly notify = (message: string): void => this.context.printNotice(message);

  close(): void {
    this.etcd.close();
    this.#mirror?.close();
  }
}
