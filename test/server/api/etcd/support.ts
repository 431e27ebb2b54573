// Starts real nodes that serve the etcd API.

import { type ClientTls, GrpcClient } from '../../../../firedrills/support/etcd/grpc-client.ts';
import { type Client, connect } from '../../../../src/client/connect/index.ts';
import { systemRandom } from '../../../../src/io/system/index.ts';
import {
  type Daemon,
  type DaemonOptions,
  startDaemon,
} from '../../../../src/server/daemon/index.ts';
import type { StartNodeOptions } from '../../../../src/server/embed/index.ts';
import { resolveNodeConfig } from '../../../../src/server/embed/options.ts';
import { generateNodeId } from '../../../../src/server/lifecycle/index.ts';
import { expectNoBlockingReads } from '../../../support/blocking-reads.ts';
import { findFreeAddresses } from '../../../support/free-addresses.ts';
import { rejectUnknownOptions } from '../../../support/options.ts';
import { until } from '../../../support/until.ts';
import { daemonOptionNames } from '../../daemon/support/option-names.ts';
import { longTimeouts } from '../../daemon/support/test-nodes.ts';

export {
  bytes,
  frame,
  GrpcClient,
  GrpcError,
  text,
} from '../../../../firedrills/support/etcd/grpc-client.ts';

/** A node in this process. `stop` also closes the clients that it created. */
export class EtcdNode {
  readonly daemon: Daemon;
  /** The host:port of the etcd API. */
  readonly address: string;
  /** The lines of the node's log. */
  readonly log: readonly string[];
  readonly #options: StartNodeOptions;
  readonly #clients: (GrpcClient | Client)[] = [];

  private constructor(daemon: Daemon, options: StartNodeOptions, log: readonly string[]) {
    this.daemon = daemon;
    this.address = daemon.etcdAddress ?? '';
    this.log = log;
    this.#options = options;
  }

  /** Takes the options of `startNode`, and resolves once the node serves etcd calls. */
  static async start(
    options: StartNodeOptions = {},
    overrides: Partial<DaemonOptions> = {},
  ): Promise<EtcdNode> {
    rejectUnknownOptions(overrides, daemonOptionNames);
    const log: string[] = [];
    const [listen, etcd] = await findFreeAddresses(2);
    const daemon = await startDaemon({
      ...resolveNodeConfig({ listen, etcd, ...options }),
      version: '0.3.0',
      writeLog: (line) => log.push(line.toString()) && line.length,
      ...overrides,
    });
    const node = new EtcdNode(daemon, options, log);
    const client = node.grpc();
    const isServing = () =>
      client.call('status').then(
        () => true,
        () => false,
      );
    await until(isServing, 'the node to serve etcd calls');
    client.close();
    return node;
  }

  /** Connects a gRPC client. With TLS, it presents the node's own certificate by default. */
  grpc(tls = this.#options.tls as ClientTls | undefined): GrpcClient {
    const client = new GrpcClient(this.address, tls);
    this.#clients.push(client);
    return client;
  }

  /** Connects the native client, as an operator by default. */
  async native(secret = this.#options.secret ?? ''): Promise<Client> {
    const { clientsCertified: _, ...files } = this.#options.tls ?? {};
    const tls = this.#options.tls === undefined ? false : files;
    const client = await connect({
      addresses: [this.daemon.address],
      ...longTimeouts,
      onlyThese: true,
      secret,
      tls,
    });
    this.#clients.push(client);
    return client;
  }

  /** Sends a request to the JSON gateway of a node without TLS. */
  post(path: string, body: object | string = {}, headers: Record<string, string> = {}) {
    const json = typeof body === 'string' ? body : JSON.stringify(body);
    return fetch(`http://${this.address}${path}`, { method: 'POST', body: json, headers });
  }

  async stop(withAll = false): Promise<void> {
    await Promise.all(this.#clients.splice(0).map((client) => client.close()));
    await this.daemon.stop(withAll);
    expectNoBlockingReads();
  }
}

/** Starts `count` voters in memory, and resolves once all have published their etcd URLs. */
export async function startEtcdCluster(count = 3, options: StartNodeOptions = {}) {
  const addresses = await findFreeAddresses(count);
  const founders = new Map(addresses.map((address) => [generateNodeId(systemRandom()), address]));
  const nodes = (await Promise.all(
    addresses.map((listen) => EtcdNode.start({ ...options, listen }, { founders })),
  )) as [EtcdNode, EtcdNode, EtcdNode, ...EtcdNode[]];
  for (const node of nodes) {
    const client = node.grpc();
    await until(async () => (await client.call('memberList')).members.length === count);
    client.close();
  }
  return {
    nodes,
    stop: async () => void (await Promise.all(nodes.map((node) => node.stop(true)))),
  };
}
