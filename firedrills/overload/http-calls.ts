import type { WebRequest } from '../../src/server/api/web/index.ts';
import type { Call } from './connection.ts';
import { type DataIds, largeValue, smallValue, times } from './data.ts';
import { http2Get } from './grpc-client.ts';
import { type HttpTraits, httpCall, webSocketCall } from './http-client.ts';

type Route = readonly [line: string, traits?: HttpTraits];

const toTransaction = (operation: object): string => JSON.stringify({ ifTrue: [operation] });

// biome-ignore format: one route per line is easier to read.
export const mainRoutes: readonly Route[] = [
  ['GET /livez'],
  ['GET /readyz'],
  ['GET /metrics'],
  ['OPTIONS /v1/tree/'],
  ['GET /v1/tree/large/{n}'],
  ['HEAD /v1/tree/large/{n}'],
  ['GET /v1/tree/many/'],
  ['GET /v1/tree/many?recursive', { mayHaveNoResult: true }],
  ['GET /v1/tree/large?recursive', { mayHaveNoResult: true }],
  ['PUT /v1/tree/written', { body: largeValue }],
  ['PUT /v1/tree/leased/{n}?length=60s', { body: smallValue }],
  ['DELETE /v1/tree/missing'],
  // So many deletions are more work than a node can do before their deadline.
  ['DELETE /v1/tree/many?recursive&guard=1', { allowedErrors: /^(412|503)/ }],
  ['GET /v1/watch?glob=/hot/*', { isStream: true }],
  ['GET /v1/watch?glob=/large/*&from=0', { isStream: true }],
  ['GET /v1/watch?glob=/hot/*&wait=60s', { isStream: true }],
  ['POST /v1/transaction', { body: toTransaction({ operation: 'set', path: '/written', body: `${largeValue}` }) }],
  ['POST /v1/transaction?', { body: toTransaction({ operation: 'get', path: '/large/0' }) }],
  ['POST /v1/queue/overload', { body: JSON.stringify({ data: `${smallValue}`, jobId: 'one' }) }],
  ['DELETE /v1/leases/999999999', { allowedErrors: /ERR_NO_LEASE/ }],
  ['POST /v1/keys/http?n=1000000', { mayHaveNoResult: true }],
  ['GET /v1/agent/self'],
  ['GET /v1/catalog/datacenters'],
  ['GET /v1/catalog/services'],
  ['GET /v1/catalog/service/web'],
  ['GET /v1/health/service/web'],
  ['GET /v1/health/checks/web'],
  ['GET /v1/health/state/any'],
  ['GET /v1/prometheus/targets'],
];

const etcdPaths = [
  '/version',
  '/health',
  '/metrics',
  '/livez/serializable_read',
  '/readyz?verbose',
  '/readyz/linearizable_read',
  '/readyz/serializable_read',
  '/readyz/data_corruption',
  '/readyz/non_learner',
];

export const webRoutes: readonly Route[] = [
  ['GET /$cluster'],
  ['GET /many/?plain'],
  ['GET /$web/main.js'],
  ['GET /$ticket'],
  ['GET /$lock-directories'],
  ['GET /$health?address=127.0.0.1:1'],
  ['GET /$file?path=/large/{n}'],
  ['GET /$file?path=/many'],
  ['GET /$previews?mask&path=/large/{n}&path=/hot/file'],
  ['GET /$search?mask&text=x&filter=/large/*'],
  ['GET /$search?mask&text=x&filter=/many/*'],
  ['GET /$directory?path=/large'],
  ['GET /$directory?path=/many'],
  ['PUT /$api/v1/tree/written', { body: largeValue }],
];

const pageRequests: Record<Exclude<WebRequest['kind'], 'report'>, readonly object[]> = {
  hello: [{}],
  open: times(10, (i) => ({ list: i < 4 ? `f/**/*${i}*` : 'd/many', pages: i + 1 })),
  close: [{ list: 'd/many' }],
  look: [{ path: '/large/0' }, { path: '/hot/file' }],
  cluster: times(20, () => ({ on: true })),
};

const pageCall = (label: string, requests: readonly object[]): Call =>
  webSocketCall('/$live', label, [{ kind: 'hello' }, ...requests]);

export const listHttpCalls = ({ catalogIndex }: DataIds): Call[] => [
  ...webRoutes.map((route) => httpCall('web', ...route)),
  ...mainRoutes.map((route) => httpCall('main', ...route)),
  httpCall('main', `GET /v1/health/service/web?index=${catalogIndex}`, {
    isStream: true,
    mayHaveNoResult: true,
  }),
  ...etcdPaths.flatMap((path) => [httpCall('etcd', `GET ${path}`), http2Get(path)]),
  ...Object.entries(pageRequests).map(([kind, all]) =>
    pageCall(
      kind,
      all.map((fields) => ({ kind, ...fields })),
    ),
  ),
  webSocketCall('/$events/large/', '', []),
  webSocketCall('/$events/hot/', '', []),
];
