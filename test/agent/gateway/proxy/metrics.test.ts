import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { createRegistry } from '../../../../src/agent/gateway/metrics.ts';
import { proxyMetrics } from '../../../../src/agent/gateway/proxy/metrics.ts';
import { formatMetricRow } from '../../../support/metric-rows.ts';
import { eventually } from '../../../support/until.ts';
import { instance, sendRequest, startProxy } from './support/proxied.ts';

it('exports the metrics that docs/reference/metrics.md lists', async () => {
  const { directory, port, proxy } = await startProxy();
  const { port: own } = await instance((_, response) => response.writeHead(503).end());
  directory.serve('web', [own]);
  await sendRequest(port, 'web.localhost');
  await eventually(() => expect(proxy.stats().open).toBe(0));
  const metrics = proxyMetrics(proxy);
  const rows = readFileSync('docs/reference/metrics.md', 'utf8').split('\n');
  expect(rows.filter((line) => line.startsWith('| `doozer_proxy_'))).toEqual(
    metrics.map(formatMetricRow),
  );
  const page = await createRegistry(metrics).metrics();
  expect(page).toContain('doozer_proxy_requests_total{service="web",status="5xx"} 1\n');
  expect(page).toContain(
    `doozer_proxy_failures_total{service="web",instance="127.0.0.1:${own}"} 1\n`,
  );
  expect(page).toContain('doozer_proxy_requests_open 0\n');
  expect(page).toContain('doozer_proxy_requests_waiting 0\n');
});
