import { expect, it } from 'vitest';
import { createRegistry } from '../../../../src/agent/gateway/metrics.ts';
import { proxyMetrics } from '../../../../src/agent/gateway/proxy/metrics.ts';
import { formatMetricRow, readMetricRows } from '../../../support/metric-rows.ts';
import { eventually } from '../../../support/until.ts';
import { instance, sendRequest, startProxy } from './support/proxied.ts';

it('exports the metrics that docs/reference/metrics.md lists', async () => {
  const { directory, port, proxy } = await startProxy();
  const { port: own } = await instance((_, response) => response.writeHead(503).end());
  directory.serve('web', [own]);
  await sendRequest(port, 'web.localhost');
  await eventually(() => expect(proxy.stats().open).toBe(0));
  const metrics = proxyMetrics(proxy);
  expect(readMetricRows(/^doozer_proxy_/).sort()).toEqual(metrics.map(formatMetricRow).sort());
  const page = await createRegistry(metrics).metrics();
  expect(page).toContain('doozer_proxy_requests_total{service="web",status="5xx"} 1\n');
  expect(page).toContain(
    `doozer_proxy_failures_total{service="web",instance="127.0.0.1:${own}"} 1\n`,
  );
  expect(page).toContain('doozer_proxy_requests_open 0\n');
  expect(page).toContain('doozer_proxy_requests_waiting 0\n');
});
