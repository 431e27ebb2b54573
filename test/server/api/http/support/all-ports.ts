import { onTestFinished } from 'vitest';
import type { ClientBudget } from '../../../../../src/base/index.ts';
import { Histogram, secondsBounds } from '../../../../../src/base/index.ts';
import { systemRandom } from '../../../../../src/io/system/index.ts';
import { EtcdListener } from '../../../../../src/server/api/etcd/listener/index.ts';
import {
  ClientListener,
  ConnectionLimiter,
} from '../../../../../src/server/api/listeners/index.ts';
import { Server } from '../../../../../src/server/api/rpc/index.ts';
import { WebListener } from '../../../../../src/server/api/web/listener/index.ts';
import { lineLogger } from '../../../../support/line-logger.ts';
import { createEnabledNode } from '../../etcd/fake-server.ts';
import { realClock } from '../../listeners/support/served.ts';

export type PortName = 'main' | 'etcd' | 'web';

/** Serves a fake node on its three HTTP ports until the test ends. */
export async function serveAllPorts(clientBudget: Partial<ClientBudget> = {}, clock = realClock) {
  const node = createEnabledNode();
  const log: string[] = [];
  const logger = lineLogger(log);
  const nodeAddress = () => '127.0.0.1:8046';
  const server = new Server({
    ...{ node, clock, logger, clientBudget },
    random: systemRandom(),
    secrets: { rw: '', ro: '' },
    shouldRethrow: true,
    nodeInfo: { address: nodeAddress, version: 'test' },
  });
  const limiter = new ConnectionLimiter();
  const shared = {
    address: '127.0.0.1:0',
    server,
    clock,
    logger,
    limiter,
    tls: null,
    metrics: null,
  };
  const metricSources = {
    getPeerLinkStats: () => null,
    saveSeconds: new Histogram(secondsBounds),
    includesProcessMetrics: false,
  };
  const browserRules = { origins: [], hosts: [], webPort: () => null };
  const listeners = {
    main: new ClientListener({
      ...shared,
      metricSources,
      handlePeerUpgrade: () => '404 Not Found',
    }),
    etcd: new EtcdListener({
      ...shared,
      browserRules,
      endpoints: [{ ...shared, servesApi: true }],
    }),
    web: new WebListener({ ...shared, nodeAddress }),
  };
  for (const listener of Object.values(listeners)) {
    await listener.start();
    onTestFinished(() => listener.stop());
  }
  const at = (name: PortName) => ({ port: Number(listeners[name].address().split(':').at(-1)) });
  return { node, server, pools: server.memory.pools, log, at };
}

export const formatRequest = (
  line: string,
  body = '',
  headers = '',
  length = body.length,
): string =>
  `${line} HTTP/1.1\r\nhost: localhost\r\n${headers}content-length: ${length}\r\n\r\n${body}`;
