// The /metrics endpoint, its table in the docs, and the dashboard and alerts that query it.

import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { Histogram, secondsBounds } from '../../../../src/base/index.ts';
import { Alarms } from '../../../../src/core/health/index.ts';
import { encodeDoozerRequest } from '../../../../src/protocol/legacy/index.ts';
import { counters, gauges, histograms } from '../../../../src/server/api/listeners/metrics.ts';
import { formatMetricRow, readMetricRows } from '../../../support/metric-rows.ts';
import { hasPrograms } from '../../../support/programs.ts';
import { until } from '../../../support/until.ts';
import { request } from '../rpc/support/doozer.ts';
import { ServedNode, type ServedNodeOptions } from './support/served.ts';

const read = (path: string) =>
  readFileSync(new URL(`../../../../${path}`, import.meta.url), 'utf8');

const saveSeconds = new Histogram(secondsBounds);
const links = () => ({
  linked: 2,
  framesSent: 7,
  framesReceived: 6,
  framesDropped: 1,
  bytesSent: 70,
  bytesReceived: 60,
});

const open = (options: ServedNodeOptions = {}): Promise<ServedNode> =>
  ServedNode.open({
    metricSources: { getPeerLinkStats: links, saveSeconds, includesProcessMetrics: true },
    ...options,
  });

const scrape = async (served: ServedNode, headers: { [name: string]: string } = {}) => {
  const response = await fetch(`http://${served.listener.address()}/metrics`, { headers });
  return {
    status: response.status,
    type: response.headers.get('content-type'),
    text: await response.text(),
  };
};

/** Returns the metric names in a scrape, without histogram suffixes. */
const namesIn = (text: string) =>
  [...text.matchAll(/^# TYPE (\w+) /gm)].map(([, name]) => name ?? '');

/** Returns the metric names that a query uses. */
const namesInQuery = (query: string) =>
  [...query.matchAll(/\b((?:doozer(?!_gateway_|_proxy_)|nodejs|process)_\w+)/g)].map(([, name]) =>
    (name ?? '').replace(/_(?:bucket|sum|count)$/, ''),
  );

test('a scrape reports request counts by verb and the current gauges', async () => {
  const served = await open();
  const before = await scrape(served);
  expect(before).toMatchObject({
    status: 200,
    type: expect.stringContaining('text/plain; version=') as string,
  });
  expect(before.text).toContain('\ndoozer_connections 1\n');
  expect(before.text).not.toContain('verb="SELF"');
  const client = await served.dial();
  client.write(encodeDoozerRequest(request('SELF', { tag: 1 })));
  await client.got(1);
  client.write(encodeDoozerRequest({ ...request(null, { tag: 2 }), verb: 77 }));
  await client.got(2);
  saveSeconds.observe(0.003);
  saveSeconds.observe(9);
  const { text } = await scrape(served);
  expect(text).toContain('\ndoozer_requests_total{protocol="doozer",verb="SELF"} 1\n');
  expect(text).toContain('\ndoozer_requests_total{protocol="doozer",verb="other"} 1\n');
  expect(text).toContain('\ndoozer_peer_frames_total{way="dropped"} 1\n');
  expect(text).toContain('\ndoozer_log_save_seconds_bucket{le="0.002"} 0\n');
  expect(text).toContain('\ndoozer_log_save_seconds_bucket{le="0.005"} 1\n');
  expect(text).toContain('\ndoozer_log_save_seconds_bucket{le="5"} 1\n');
  expect(text).toContain('\ndoozer_log_save_seconds_bucket{le="+Inf"} 2\n');
  expect(text).toContain('\ndoozer_log_save_seconds_count 2\n');
  expect(text).toMatch(/\ndoozer_received_bytes_total [1-9]/);
  // Omitted, because the fake node has no host to report it.
  expect(text).not.toMatch(/\ndoozer_disk_free_bytes /);
});

test('the sent-bytes counter does not decrease when a client disconnects without reading', async () => {
  const served = await open();
  served.node.set('/big', 'x'.repeat(1_000_000));
  const client = await served.dial();
  client.socket.pause();
  const number = async (name: string) =>
    Number((await scrape(served)).text.split(`\n${name} `)[1]?.split('\n')[0]);
  // Each response is a separate write, so all but the first are queued in the socket.
  for (let tag = 1; tag <= 8; tag++) {
    client.write(encodeDoozerRequest(request('GET', { tag, path: '/big' })));
    while ((await number('doozer_requests_total{protocol="doozer",verb="GET"}')) < tag);
  }
  const before = await number('doozer_sent_bytes_total');
  const { connectionCount } = served.listener;
  client.socket.destroy();
  await until(() => served.listener.connectionCount < connectionCount);
  expect(await number('doozer_sent_bytes_total')).toBeGreaterThanOrEqual(before);
});

test('exports an alarm while it is active', async () => {
  const alarms = new Alarms();
  const backup = { newestMs: 4000, behindMs: 500, provedMs: null };
  const served = await open({
    host: {
      alarms,
      diskUsage: () => ({ freeBytes: 5, dataBytes: null }),
      meanSyncMs: () => 5,
      backupStatus: () => backup,
      wallClockMs: () => 10_000,
      logLevel: () => 'info',
      lostLogLines: () => 7,
      setLogLevel: () => undefined,
      uptimeMs: () => 1500,
    },
  });
  alarms.raise({ name: 'disk-full', cause: 'c', next: 'n' });
  const { text } = await scrape(served);
  expect(text).toContain('\ndoozer_alarm{alarm="disk-full"} 1\n');
  expect(text).toContain('\ndoozer_disk_free_bytes 5\n');
  expect(text).toContain('\ndoozer_uptime_seconds 1.5\n');
  expect(text).toContain('\ndoozer_backup_age_seconds 6\n');
  expect(text).toContain('\ndoozer_backup_behind_seconds 0.5\n');
  expect(text).not.toContain('\ndoozer_backup_proved_seconds ');
  expect(text).toContain('\ndoozer_log_lines_lost_total 7\n');
  alarms.clear('disk-full');
  expect((await scrape(served)).text).not.toContain('disk-full');
});

test('requires a secret for /metrics if the cluster has one', async () => {
  const served = await open({ secrets: { rw: 'w', ro: 'r' } });
  expect((await scrape(served)).status).toBe(401);
  expect((await scrape(served, { authorization: 'Bearer x' })).status).toBe(401);
  expect((await scrape(served, { authorization: 'Bearer r' })).status).toBe(200);
  const basic = Buffer.from('prometheus:w').toString('base64');
  expect((await scrape(served, { authorization: `Basic ${basic}` })).status).toBe(200);
});

test('/readyz gives the reason in its body when the node is not ready', async () => {
  const served = await open();
  const ask = async () => {
    const response = await fetch(`http://${served.listener.address()}/readyz`);
    return `${response.status} ${await response.text()}`;
  };
  expect(await ask()).toBe('200 ready\n');
  served.node.age = null;
  expect(await ask()).toBe('503 catching up\n');
  served.node.age = 6000;
  expect(await ask()).toBe('503 behind\n');
  served.node.leader = null;
  expect(await ask()).toBe('503 no leader\n');
  served.node.diverge();
  expect(await ask()).toBe('503 condemned\n');
});

test('docs/reference/metrics.md lists exactly the exported metrics, with their labels', async () => {
  const served = await open();
  const own = namesIn((await scrape(served)).text).filter((name) => name.startsWith('doozer_'));
  const rows = readMetricRows(/^doozer_(?!gateway_|proxy_)/);
  const metricsByKind = { gauge: gauges, counter: counters, histogram: histograms };
  expect(rows).toEqual(
    Object.entries(metricsByKind).flatMap(([kind, metrics]) =>
      metrics.map((metric) => formatMetricRow({ ...metric, kind })),
    ),
  );
  expect(rows.map((row) => row.split(/[ {]/)[1])).toEqual(own);
});

test.each([
  'docs/operations/grafana/doozer.json',
  'docs/operations/grafana/alerts.yml',
  'docs/operations/metrics.md',
  'docs/reference/metrics.md',
])('%s uses only metrics that exist', async (path) => {
  const known = new Set(namesIn((await scrape(await open())).text));
  const used = namesInQuery(read(path));
  expect(used.length).toBeGreaterThan(5);
  expect(used.filter((name) => !known.has(name))).toEqual([]);
});

const promtool = (...args: string[]) =>
  execFileSync('promtool', args, { encoding: 'utf8', stdio: 'pipe' });

test.runIf(hasPrograms('promtool'))('alerts fire when they should', () => {
  const file = fileURLToPath(new URL('alerts.yml', import.meta.url));
  expect(promtool('test', 'rules', file)).toContain('SUCCESS');
});
