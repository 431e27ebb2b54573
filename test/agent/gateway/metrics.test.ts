import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { DnsServer } from '../../../src/agent/gateway/dns.ts';
import { registryOf, rowOf } from '../../../src/agent/gateway/metrics.ts';
import { gatewayMetrics } from '../../../src/agent/gateway/start.ts';
import { strictErrors } from '../../support/internal-errors.ts';
import { noting } from '../../support/noting.ts';
import { tableOf } from './support/tables.ts';

test("docs/operations/metrics.md lists exactly the gateway's metrics", async () => {
  const { table } = tableOf({});
  const dns = new DnsServer({ directory: table, domain: 'doozer', logger: noting([]) });
  const metrics = gatewayMetrics(table, dns, strictErrors);
  const rows = readFileSync('docs/operations/metrics.md', 'utf8')
    .split('\n')
    .filter((line) => line.startsWith('| `doozer_gateway_'));
  expect(rows).toEqual(metrics.map(rowOf));
  const page = await registryOf(metrics).metrics();
  for (const { name } of metrics) expect(page).toContain(`# TYPE ${name} `);
});
