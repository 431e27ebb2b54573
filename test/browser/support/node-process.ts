import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Doozerd, freePorts, Scratch } from '../../../firedrills/support/processes.ts';
import { type Client, connect } from '../../../src/client/connect/index.ts';
import { rejectUnknownOptions } from '../../support/options.ts';
import { until } from '../../support/until.ts';

export type NodeOptions = {
  readonly secrets?: { readonly rw: string; readonly ro: string };
  readonly servesEtcd?: boolean;
};

/** The directory of an installed package to test instead of this repository's build. */
const packageDirectory = process.env['DOOZER_PACKAGE'];

/** A `doozerd` process with an editable web view. It can restart with the same data and ports. */
export class NodeProcess {
  readonly address: string;
  readonly webAddress: string;
  readonly etcdAddress: string;
  readonly #scratch = new Scratch();
  readonly #args: string[];
  readonly #secret: string;
  readonly #clients: Client[] = [];
  #process: Doozerd | null = null;

  private constructor(ports: readonly number[], { secrets, servesEtcd = false }: NodeOptions) {
    [this.address, this.webAddress, this.etcdAddress] = ports.map((port) => `127.0.0.1:${port}`);
    this.#secret = secrets?.rw ?? '';
    this.#args = ['--listen', this.address, '--web', this.webAddress, '--web-edit'];
    if (servesEtcd) this.#args.push('--etcd', this.etcdAddress);
    if (secrets === undefined) return;
    writeFileSync(join(this.#scratch.folder, 'rw'), secrets.rw, { mode: 0o600 });
    writeFileSync(join(this.#scratch.folder, 'ro'), secrets.ro, { mode: 0o600 });
    this.#args.push('--secret-file', 'rw', '--read-only-secret-file', 'ro');
  }

  static async create(options: NodeOptions = {}): Promise<NodeProcess> {
    rejectUnknownOptions(options, ['secrets', 'servesEtcd']);
    return new NodeProcess(await freePorts(3), options);
  }

  /** Starts the process, and returns a client once the web view responds. */
  async start(): Promise<Client> {
    const node = this.#scratch.doozerd(this.address, this.#args, [], packageDirectory);
    this.#process = node;
    const isReady = (): Promise<boolean> => {
      if (!node.isRunning) throw new Error(`doozerd has exited:\n${node.tail()}`);
      return fetch(`http://${this.webAddress}/readyz`).then(
        ({ ok }) => ok,
        () => false,
      );
    };
    await until(isReady, 'the web view is ready', 20);
    return this.connect();
  }

  /** Returns a new client that may write. */
  async connect(name?: string): Promise<Client> {
    const client = await connect({ addresses: [this.address], secret: this.#secret, client: name });
    this.#clients.push(client);
    return client;
  }

  /** Closes the clients, and kills the process. */
  async kill(): Promise<void> {
    await Promise.all(this.#clients.splice(0).map((client) => client.close()));
    await this.#process?.kill();
  }

  /** Like `kill`, but also deletes the data. */
  async end(): Promise<void> {
    await this.kill();
    await this.#scratch.cleanUp();
  }
}
