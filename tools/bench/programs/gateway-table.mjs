// Builds a gateway's routing table without a cluster.
import { loadModule } from '../load-module.mjs';

const { GatewayTable } = await loadModule('agent/gateway', 'table.ts');
const { systemClock } = await loadModule('io/system');

export const clock = systemClock();
export const logger = { info: () => {}, error: console.error, debug: () => {} };

/**
 * Each of `instances` is { service, address }. All HTTP requests are routed to the first instance's
 * service.
 */
export function tableOf(instances) {
  const file = (path, json) => ({ path, body: Buffer.from(JSON.stringify(json)), lease: 1 });
  const files = instances.map(({ service, address }, i) =>
    file(`/service/${service}/i-${i}`, { address }),
  );
  const table = new GatewayTable({ clock, logger, domain: 'doozer' });
  table.setCluster({ name: 'bench', id: 'bench', epoch: '1' });
  table.applyServices({ kind: 'all', files });
  table.applyRoutes({ kind: 'all', files: [file('/route/-', { '/': instances[0].service })] });
  return table;
}
