import type { Metric } from '../metrics.ts';
import type { HttpProxy } from './proxy.ts';

// biome-ignore format: one table row per line.
export const proxyMetrics = (proxy: Pick<HttpProxy, 'stats'>): readonly Metric[] => [
  { name: 'doozer_proxy_requests_total', kind: 'counter', help: 'Finished HTTP requests by service (`-` if none) and status (`2xx` to `5xx`, or `gone` if the client disconnected first)', labels: ['service', 'status'], read: () => proxy.stats().requests.map(([service, status, count]) => [{ service, status }, count]) },
  { name: 'doozer_proxy_failures_total', kind: 'counter', help: 'Times that an instance could not be connected to, did not respond, or responded with 502, 503 or 504', labels: ['service', 'instance'], read: () => proxy.stats().failures.map(([service, instance, count]) => [{ service, instance }, count]) },
  { name: 'doozer_proxy_requests_open', kind: 'gauge', help: 'Requests in flight and upgraded connections', read: () => [[{}, proxy.stats().open]] },
  { name: 'doozer_proxy_requests_waiting', kind: 'gauge', help: 'Requests waiting for an available instance', read: () => [[{}, proxy.stats().waitingRequestCount]] },
  { name: 'doozer_proxy_access_log_lost_total', kind: 'counter', help: 'Lines of the access log that were dropped because the output was slow or failed', read: () => [[{}, proxy.stats().lostLogLines]] },
];
