import { expect, test } from 'vitest';
import { DnsServer } from '../../../src/agent/gateway/dns.ts';
import { createRegistry } from '../../../src/agent/gateway/metrics.ts';
import { gatewayMetrics } from '../../../src/agent/gateway/start.ts';
import { strictErrors } from '../../support/internal-errors.ts';
import { lineLogger } from '../../support/line-logger.ts';
import { formatMetricRow, readMetricRows } from '../../support/metric-rows.ts';
import { createTable } from './support/tables.ts';

test("docs/reference/metrics.md lists exactly the gateway's metrics", async () => {
  const { table } = createTable({});
  const dns = new DnsServer({ directory: table, domain: 'doozer', logger: lineLogger([]) });
  const metrics = gatewayMetrics(table, dns, strictErrors);
  expect(readMetricRows(/^doozer_gateway_/).sort()).toEqual(metrics.map(formatMetricRow).sort());
  const page = await createRegistry(metrics).metrics();
  for (const { name } of metrics) expect(page).toContain(`# TYPE ${name} `);
});
