import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { DrillCluster } from '../support/cluster.ts';
import { numbersGiven } from '../support/options.ts';
import { type Doozerd, freePorts, type Scratch } from '../support/processes.ts';
import { Backend } from '../support/services/backend.ts';
import { DrillGateway } from '../support/services/gateway.ts';
import { Questions } from '../support/services/questions.ts';
import { Requests } from '../support/services/requests.ts';
import type { Story } from '../support/story.ts';
import { expect, nowMs, pause, until } from '../support/wait.ts';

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
  story: Story,
  words: readonly string[],
): Promise<void> {
  const { kills, seconds } = numbersGiven(words, { seconds: 6, kills: 0 });
  // If no leader is killed, a single node is enough and starts faster.
  const registry = await Registry.open(scratch, story, kills === 0 ? 1 : 3);
  const requests = new Requests(
    registry.gateways.map(({ http }) => http),
    'web',
    clients,
  );
  const questions = new Questions(
    registry.gateways.map(({ dnsPort }) => dnsPort),
    'web.service.doozer',
  );
  await registry.goesDown(seconds);
  for (let n = 0; n < kills; n++) await registry.losesLeader(n);
  await registry.isFoundedAnew();
  await Promise.all([requests.end(), questions.end()]);
  const { count, failures, longestMs } = requests;
  story.figure(
    `HTTP: ${failures.length} of ${count} requests failed, the longest took ${longestMs} ms`,
  );
  const { negative, unanswered } = questions;
  story.figure(
    `DNS: of ${questions.count} queries, ${unanswered} were unanswered by both gateways and ${negative} got "no such name"`,
  );
  expect(failures.length === 0, `no request fails: ${failures.slice(0, 5).join('; ')}`);
  expect(unanswered + negative === 0, 'every DNS query is answered');
}

/** A cluster, two gateways, and three servers of one service. */
class Registry {
  readonly gateways: readonly DrillGateway[];
  readonly #scratch: Scratch;
  readonly #story: Story;
  readonly #cluster: DrillCluster;
  readonly #places: readonly number[];
  readonly #uri: string;
  #nodes: Doozerd[];
  readonly #backends: Backend[];

  private constructor(
    scratch: Scratch,
    story: Story,
    parts: {
      readonly cluster: DrillCluster;
      readonly uri: string;
      readonly nodes: Doozerd[];
      readonly gateways: readonly DrillGateway[];
      readonly backends: Backend[];
    },
  ) {
    this.#scratch = scratch;
    this.#story = story;
    this.#cluster = parts.cluster;
    this.#places = [...parts.nodes.keys()];
    this.#uri = parts.uri;
    this.#nodes = parts.nodes;
    this.gateways = parts.gateways;
    this.#backends = parts.backends;
  }

  static async open(scratch: Scratch, story: Story, count: number): Promise<Registry> {
    const { addresses } = await DrillCluster.plan(scratch, count);
    const cluster = DrillCluster.at(scratch, addresses, '-c', 'prod', '-seed', addresses.join());
    const nodes = addresses.map((_, place) => cluster.start(place));
    const uri = `doozer:?${addresses.map((address) => `ca=${address}`).join('&')}`;
    const backends = (await freePorts(3)).map((port) => new Backend(port));
    await cluster.ready(0);
    for (const backend of backends) {
      await backend.start();
      backend.register(scratch, uri, 'web', length);
    }
    const opened = [DrillGateway.open(scratch, uri), DrillGateway.open(scratch, uri)];
    const gateways = await Promise.all(opened);
    const registry = new Registry(scratch, story, { cluster, uri, nodes, gateways, backends });
    await registry.#isKnown();
    return registry;
  }

  /**
   * Kills all nodes. While they are down, restarts the gateways and one server, and replaces
   * another server.
   */
  async goesDown(seconds: number): Promise<void> {
    const startMs = nowMs();
    await Promise.all(this.#nodes.map((node) => node.kill()));
    this.#story.tell('all nodes were killed');
    for (const n of this.gateways.keys()) await this.#restartGateway(n);
    const [old, other] = this.#backends;
    if (old === undefined || other === undefined) throw new Error('expected three servers');
    await other.kill();
    await other.start();
    await old.leave();
    await old.kill();
    const [port = 0] = await freePorts(1);
    const fresh = new Backend(port);
    await fresh.start();
    fresh.register(this.#scratch, this.#uri, 'web', length);
    this.#backends[0] = fresh;
    this.#story.tell(`${old.address} was replaced by ${fresh.address}`);
    await pause(seconds * 1000 - (nowMs() - startMs));
    const ages = await Promise.all(this.gateways.map((gateway) => gateway.told()));
    const seen = ages.map(({ ageMs }) => Math.round((ageMs ?? 0) / 1000)).join(' and ');
    this.#story.figure(
      `the cluster was down for ${Math.round((nowMs() - startMs) / 1000)} s; the gateways' tables are ${seen} s old`,
    );
    await this.#startNodes();
    await this.#isKnown();
  }

  /** Kills and restarts the leader and one gateway. */
  async losesLeader(n: number): Promise<void> {
    const place = await this.#cluster.leader(this.#places);
    await this.#nodes[place]?.kill();
    this.#story.tell(`the leader was killed: ${this.#cluster.address(place)}`);
    await this.#restartGateway(n % this.gateways.length);
    this.#nodes[place] = this.#cluster.start(place);
    await this.#cluster.ready(place);
    this.#story.tell('the node is back');
  }

  /**
   * Deletes all data directories and bootstraps a new cluster, without any services, at the same
   * addresses.
   */
  async isFoundedAnew(): Promise<void> {
    await Promise.all(this.#nodes.map((node) => node.kill()));
    rmSync(join(this.#scratch.folder, 'prod.doozer'), { recursive: true });
    await this.#startNodes();
    const { tookMs } = await until('the servers to register again', withinMs, async () => {
      const files = await this.#cluster.files(this.#places, '/service/web');
      return files.size === this.#backends.length ? true : null;
    });
    this.#story.figure(`new cluster: all servers registered again within ${tookMs} ms`);
    await this.#isKnown();
  }

  async #startNodes(): Promise<void> {
    this.#nodes = this.#places.map((place) => this.#cluster.start(place));
    const { tookMs } = await until('the cluster to respond', withinMs, () =>
      this.#cluster.ask(this.#places, (client) => client.rev()),
    );
    this.#story.tell(`all nodes were started, and respond after ${tookMs} ms`);
  }

  async #restartGateway(n: number): Promise<void> {
    await this.gateways[n]?.kill();
    const tookMs = await this.gateways[n]?.start();
    this.#story.tell(`gateway ${n + 1} was killed, and is ready again after ${tookMs} ms`);
  }

  /** Waits until both gateways list exactly the current servers. */
  async #isKnown(): Promise<void> {
    const addresses = this.#backends.map(({ address }) => address);
    const known = this.gateways.map((gateway) => gateway.knows('web', addresses, withinMs));
    await Promise.all(known);
    this.#story.tell('both gateways list the current servers');
  }
}
