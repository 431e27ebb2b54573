import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { DrillCluster } from '../support/cluster.ts';
import { parseIntegerOptions } from '../support/options.ts';
import { type DrillPlan, standardTimeoutMs } from '../support/plan.ts';
import { type Doozerd, freePorts, type Scratch } from '../support/processes.ts';
import type { Reporter } from '../support/reporter.ts';
import { Backend } from '../support/services/backend.ts';
import { DnsLoad } from '../support/services/dns-load.ts';
import { DrillGateway } from '../support/services/gateway.ts';
import { HttpLoad } from '../support/services/http-load.ts';
import { expect, nowMs, pause, until } from '../support/wait.ts';

export const drillPlan: DrillPlan = {
  needs: [],
  inAll: 'omitted',
  timeoutMs: standardTimeoutMs,
};

const clients = 20;
const withinMs = 30_000;
/**
 * The lease length of the instances. An instance that disappears without deregistering stays listed
 * for this long.
 */
const length = '4s';

/**
 * Takes the whole cluster down, kills its leaders, and finally bootstraps a new cluster. Clients of
 * a service must notice nothing.
 */
export async function drill(
  scratch: Scratch,
  reporter: Reporter,
  argv: readonly string[],
): Promise<void> {
  const { kills, seconds } = parseIntegerOptions(argv, { seconds: 6, kills: 0 });
  // If no leader is killed, a single node is enough and starts faster.
  const registry = await Registry.open(scratch, reporter, kills === 0 ? 1 : 3);
  const requests = new HttpLoad(
    registry.gateways.map(({ http }) => http),
    'web',
    clients,
  );
  const queries = new DnsLoad(
    registry.gateways.map(({ dnsPort }) => dnsPort),
    'web.service.doozer',
  );
  await registry.takeDown(seconds);
  for (let n = 0; n < kills; n++) await registry.killLeader(n);
  await registry.bootstrapAgain();
  await Promise.all([requests.end(), queries.end()]);
  const { count, failures, longestMs } = requests;
  reporter.result(
    `HTTP: ${failures.length} of ${count} requests failed, the longest took ${longestMs} ms`,
  );
  const { negative, unanswered } = queries;
  reporter.result(
    `DNS: of ${queries.count} queries, ${unanswered} were unanswered by both gateways and ${negative} got "no such name"`,
  );
  expect(failures.length === 0, `no request fails: ${failures.slice(0, 5).join('; ')}`);
  expect(unanswered + negative === 0, 'every DNS query is answered');
}

/** A cluster, two gateways, and three servers of one service. */
class Registry {
  readonly gateways: readonly DrillGateway[];
  readonly #scratch: Scratch;
  readonly #reporter: Reporter;
  readonly #cluster: DrillCluster;
  readonly #nodeIndexes: readonly number[];
  readonly #uri: string;
  #nodes: Doozerd[];
  readonly #backends: Backend[];

  private constructor(
    scratch: Scratch,
    reporter: Reporter,
    parts: {
      readonly cluster: DrillCluster;
      readonly uri: string;
      readonly nodes: Doozerd[];
      readonly gateways: readonly DrillGateway[];
      readonly backends: Backend[];
    },
  ) {
    this.#scratch = scratch;
    this.#reporter = reporter;
    this.#cluster = parts.cluster;
    this.#nodeIndexes = [...parts.nodes.keys()];
    this.#uri = parts.uri;
    this.#nodes = parts.nodes;
    this.gateways = parts.gateways;
    this.#backends = parts.backends;
  }

  static async open(scratch: Scratch, reporter: Reporter, count: number): Promise<Registry> {
    const { addresses } = await DrillCluster.plan(scratch, count);
    const cluster = DrillCluster.at(scratch, addresses, '-c', 'prod', '-seed', addresses.join());
    const nodes = addresses.map((_, nodeIndex) => cluster.start(nodeIndex));
    const uri = `doozer:?${addresses.map((address) => `ca=${address}`).join('&')}`;
    const backends = (await freePorts(3)).map((port) => new Backend(port));
    await cluster.waitUntilReady(0);
    for (const backend of backends) {
      await backend.start();
      backend.register(scratch, uri, 'web', length);
    }
    const opened = [DrillGateway.open(scratch, uri), DrillGateway.open(scratch, uri)];
    const gateways = await Promise.all(opened);
    const registry = new Registry(scratch, reporter, { cluster, uri, nodes, gateways, backends });
    await registry.#waitForGateways();
    return registry;
  }

  /**
   * Kills all nodes. While they are down, restarts the gateways and one server, and replaces
   * another server.
   */
  async takeDown(seconds: number): Promise<void> {
    const startMs = nowMs();
    await Promise.all(this.#nodes.map((node) => node.kill()));
    this.#reporter.log('all nodes were killed');
    for (const n of this.gateways.keys()) await this.#restartGateway(n);
    const [old, other] = this.#backends;
    if (old === undefined || other === undefined) throw new Error('expected three servers');
    await other.kill();
    await other.start();
    await old.deregister();
    await old.kill();
    const [port = 0] = await freePorts(1);
    const fresh = new Backend(port);
    await fresh.start();
    fresh.register(this.#scratch, this.#uri, 'web', length);
    this.#backends[0] = fresh;
    this.#reporter.log(`${old.address} was replaced by ${fresh.address}`);
    await pause(seconds * 1000 - (nowMs() - startMs));
    const ages = await Promise.all(this.gateways.map((gateway) => gateway.getServices()));
    const seen = ages.map(({ ageMs }) => Math.round((ageMs ?? 0) / 1000)).join(' and ');
    this.#reporter.result(
      `the cluster was down for ${Math.round((nowMs() - startMs) / 1000)} s; the gateways' tables are ${seen} s old`,
    );
    await this.#startNodes();
    await this.#waitForGateways();
  }

  /** Kills and restarts the leader and one gateway. */
  async killLeader(n: number): Promise<void> {
    const nodeIndex = await this.#cluster.leader(this.#nodeIndexes);
    await this.#nodes[nodeIndex]?.kill();
    this.#reporter.log(`the leader was killed: ${this.#cluster.address(nodeIndex)}`);
    await this.#restartGateway(n % this.gateways.length);
    this.#nodes[nodeIndex] = this.#cluster.start(nodeIndex);
    await this.#cluster.waitUntilReady(nodeIndex);
    this.#reporter.log('the killed node is running again');
  }

  /**
   * Deletes all data directories and bootstraps a new cluster, without any services, at the same
   * addresses.
   */
  async bootstrapAgain(): Promise<void> {
    await Promise.all(this.#nodes.map((node) => node.kill()));
    rmSync(join(this.#scratch.folder, 'prod.doozer'), { recursive: true });
    await this.#startNodes();
    const { tookMs } = await until('the servers to register again', withinMs, async () => {
      const files = await this.#cluster.files(this.#nodeIndexes, '/service/web');
      return files.size === this.#backends.length ? true : null;
    });
    this.#reporter.result(`new cluster: all servers registered again within ${tookMs} ms`);
    await this.#waitForGateways();
  }

  async #startNodes(): Promise<void> {
    this.#nodes = this.#nodeIndexes.map((nodeIndex) => this.#cluster.start(nodeIndex));
    const { tookMs } = await until('the cluster to respond', withinMs, () =>
      this.#cluster.withClient(this.#nodeIndexes, (client) => client.revision()),
    );
    this.#reporter.log(`all nodes were started, and respond after ${tookMs} ms`);
  }

  async #restartGateway(n: number): Promise<void> {
    await this.gateways[n]?.kill();
    const tookMs = await this.gateways[n]?.start();
    this.#reporter.log(`gateway ${n + 1} was killed, and is ready again after ${tookMs} ms`);
  }

  /** Waits until both gateways list exactly the current servers. */
  async #waitForGateways(): Promise<void> {
    const addresses = this.#backends.map(({ address }) => address);
    const known = this.gateways.map((gateway) =>
      gateway.waitForInstances('web', addresses, withinMs),
    );
    await Promise.all(known);
    this.#reporter.log('both gateways list the current servers');
  }
}
