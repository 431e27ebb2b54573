// A real node on a fake clock, with everything that reports whether it can serve.
import { onTestFinished } from 'vitest';
import { Histogram, secondsBounds } from '../../../src/base/index.ts';
import type { Health } from '../../../src/client/index.ts';
import type { Clock } from '../../../src/io/interfaces/index.ts';
import { systemRandom } from '../../../src/io/system/index.ts';
import { EtcdListener } from '../../../src/server/api/etcd/listener/index.ts';
import { ClientListener, ConnectionLimiter } from '../../../src/server/api/listeners/index.ts';
import { Server } from '../../../src/server/api/rpc/index.ts';
import { createNodeReport } from '../../../src/server/api/rpc/native/answers.ts';
import { LiveView } from '../../../src/server/api/web/index.ts';
import type { Node } from '../../../src/server/node/index.ts';
import { GrpcClient } from './etcd/support.ts';
import { realClock } from './listeners/support/served.ts';
import { quietHost } from './rpc/support/quiet-host.ts';
import { silentLogger } from './rpc/support/silent.ts';
import { FakePage } from './web/support/page.ts';

export class ProbedNode {
  readonly host = quietHost();
  readonly node: Node;
  readonly #about;
  readonly #server: Server;
  readonly #main: ClientListener;
  readonly #etcd: EtcdListener;

  constructor(node: Node, clock: Clock, address: string) {
    this.node = node;
    this.#about = { address: () => address, version: 'test', host: this.host };
    const logger = silentLogger;
    const server = new Server({
      ...{ node, clock, logger, nodeInfo: this.#about },
      random: systemRandom(),
      secrets: { rw: '', ro: '' },
      shouldRethrow: true,
    });
    this.#server = server;
    const shared = { address: '127.0.0.1:0', server, clock: realClock, logger };
    this.#main = new ClientListener({
      ...shared,
      handlePeerUpgrade: () => '404 Not Found',
      metricSources: {
        getPeerLinkStats: () => null,
        saveSeconds: new Histogram(secondsBounds),
        includesProcessMetrics: false,
      },
    });
    this.#etcd = new EtcdListener({
      ...shared,
      limiter: new ConnectionLimiter(),
      endpoints: [{ address: shared.address, tls: null, servesApi: true }],
      browserRules: { origins: [], hosts: [], webPort: () => null },
      metrics: null,
    });
  }

  /** Opens both ports until the test ends, and returns a gRPC client. */
  async listen(): Promise<GrpcClient> {
    await Promise.all([this.#main.start(), this.#etcd.start()]);
    const client = new GrpcClient(this.#etcd.address());
    onTestFinished(async () => {
      client.close();
      await Promise.all([this.#main.stop(), this.#etcd.stop()]);
    });
    return client;
  }

  /** Returns `ok` for status 200, and otherwise the status and the reason. */
  async probe(port: 'main' | 'etcd', path: string): Promise<string> {
    const response = await this.#get(port, path);
    const body = (await response.text()).trim();
    if (response.status === 200) return 'ok';
    return `${response.status} ${body.startsWith('{') ? JSON.parse(body).reason : body}`;
  }

  async metric(name: string): Promise<number> {
    const text = await (await this.#get('main', '/metrics')).text();
    return Number(new RegExp(`^${name} (.*)$`, 'm').exec(text)?.[1]);
  }

  health(): Health {
    return { ...createNodeReport(this.node.status(), this.#about), ...this.#server.health() };
  }

  /** Returns the status that a page of the web view receives when it opens. */
  webStatus() {
    const [server, node] = [this.#server, this.node];
    const live = new LiveView({
      ...{ node, errors: server.errors, memory: server.memory, scheduler: server.scheduler },
      clock: server.environment.clock,
      health: () => server.health(),
      obstacles: () => server.obstacles(),
      address: this.#about.address,
      version: 'test',
      saveSeconds: null,
    });
    const page = new FakePage(live, node);
    page.hello();
    live.start();
    live.stop();
    return page.last('now');
  }

  #get(port: 'main' | 'etcd', path: string): Promise<Response> {
    const address = (port === 'main' ? this.#main : this.#etcd).address();
    return fetch(`http://${address}${path}`, { headers: { connection: 'close' } });
  }
}
