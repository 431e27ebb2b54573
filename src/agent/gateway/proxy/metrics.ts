import type { Metric } from '../metrics.ts';
import type { HttpProxy } from './proxy.ts';

// biome-ignore format: one table row per line.
export const proxyMetrics = (proxy: Pick<HttpProxy, 'figures'>): readonly Metric[] => [
  { name: 'doozer_proxy_requests_total', kind: 'counter', help: 'Requests over HTTP that ended, by service (`-`: none) and status, `2xx` to `5xx`; `gone`: the client left first', labels: ['service', 'status'], read: () => proxy.figures().requests.map(([service, status, count]) => [{ service, status }, count]) },
  { name: 'doozer_proxy_failures_total', kind: 'counter', help: 'Times that an instance took no connection, gave no answer, or answered 502, 503 or 504', labels: ['service', 'instance'], read: () => proxy.figures().failures.map(([service, instance, count]) => [{ service, instance }, count]) },
  { name: 'doozer_proxy_requests_open', kind: 'gauge', help: 'Requests under way, and connections that left HTTP', read: () => [[{}, proxy.figures().open]] },
  { name: 'doozer_proxy_requests_waiting', kind: 'gauge', help: 'Requests that no instance takes now', read: () => [[{}, proxy.figures().waiting]] },
];
