import { expect, test } from 'vitest';
import { limits } from '../../../src/base/index.ts';
import { Catalog, parseCatalogQuery, toBlockingIndex } from '../../../src/core/catalog/index.ts';
import { JsonBody } from '../../../src/core/catalog/render.ts';
import { createTable } from '../../agent/gateway/support/tables.ts';

type Check = { CheckID: string; Status: string; Output: string };
type HealthEntry = { Service: { ID: string }; Checks: [Check] };

const parse = (url: string, method = 'GET') => {
  const [path = '', query = ''] = url.split('?');
  return parseCatalogQuery(method, `/v1/${path}`, query);
};

function open(files: Record<string, unknown>) {
  const fixture = createTable(files);
  const catalog = new Catalog(fixture.table);
  const evaluate = (url: string, since = catalog.nextLogicalTime()) => {
    const work = catalog.evaluate(parse(url).selection, null, since);
    for (let steps = 0; ; steps++) {
      const { done, value } = work.next();
      if (done) return { ...value, steps };
    }
  };
  const get = (url: string) => JSON.parse(Buffer.concat(evaluate(url).chunks).toString());
  const statuses = (url = 'health/service/web') =>
    get(url).map(({ Service, Checks }: HealthEntry) => `${Service.ID} ${Checks[0].Status}`);
  return { ...fixture, catalog, evaluate, get, statuses };
}

const at = (n: number, rest = {}) => ({ address: `10.0.0.${n}:80`, ...rest });

test("translates an instance into Consul's fields and into a Prometheus target", () => {
  const tags = ['traefik.http.routers.web.rule=Host(`a.example`) && Path("/é, x")'];
  const instance = { tags, version: '2', ports: { metrics: 9090 }, meta: { 'a.b': 'c' } };
  const { get } = open({
    '/service/web/a': { address: '[fd00::1]:80', ...instance },
    '/service/web/a.weight': '10',
    '/service/db/a': at(1),
    '/service/broken/a': 'not JSON',
  });
  const meta = { version: '2', port_metrics: '9090', 'a.b': 'c' };
  expect(get('catalog/services')).toEqual({ db: [], web: tags });
  expect(get('health/service/WEB')).toMatchObject([
    {
      Node: { Node: 'fd00::1', Address: 'fd00::1', Datacenter: 'dc1' },
      Service: { ID: 'a', Address: 'fd00::1', Port: 80, Tags: tags, Meta: meta },
      Checks: [{ Status: 'passing', ServiceID: 'a', ServiceName: 'web' }],
    },
  ]);
  expect(get('catalog/service/web')).toMatchObject([
    { ServiceName: 'web', ServicePort: 80, ServiceMeta: meta, ServiceWeights: { Passing: 10 } },
  ]);
  expect(get('prometheus/targets?port=metrics')).toMatchObject([
    {
      targets: ['[fd00::1]:9090'],
      labels: { __meta_doozer_service: 'web', __meta_doozer_meta_a_b: 'c' },
    },
  ]);
  expect(get('prometheus/targets?port=toString')).toEqual([]);
  expect(get('health/service/missing')).toEqual([]);
});

test('reports as critical exactly the instances that a gateway does not use', () => {
  const { get, remove, set, statuses } = open({
    '/service/web/a': at(1),
    '/service/web/b': at(2, { state: 'failing', reason: 'status 503' }),
    '/service/web/c': at(3),
    '/service/web/c2': at(3, { state: 'draining' }),
    '/service/web/d': at(4),
    '/service/web/d.weight': '0',
  });
  expect(statuses()).toEqual(['a passing', 'b critical', 'c2 critical', 'd critical']);
  expect(statuses('health/service/web?passing=1')).toEqual(['a passing']);
  expect(get('health/state/critical').map((c: Check) => `${c.CheckID} ${c.Output}`)).toEqual([
    'service:web:b status 503',
    '_service_maintenance:web:c2 draining',
    '_service_maintenance:web:d its weight is 0',
  ]);
  expect(get('prometheus/targets?service=web')).toHaveLength(4);
  set('/service/web/a2', at(1));
  expect(statuses()).toHaveLength(4);
  remove('/service/web/a');
  remove('/service/web/a2');
  expect(statuses()).toEqual(['b warning', 'c2 critical', 'd critical']);
});

test('selects instances that have every tag, in any case', () => {
  const { statuses } = open({
    '/service/web/a': at(1, { tags: ['Blue', 'a b=c'] }),
    '/service/web/b': at(2, { tags: ['blue'] }),
  });
  expect(statuses('health/service/web?tag=BLUE')).toEqual(['a passing', 'b passing']);
  expect(statuses('health/service/web?tag=blue&tag=a+b%3Dc')).toEqual(['a passing']);
});

test('changes the hash only with the result, also when a deleted instance expires', async () => {
  const { clock, evaluate, remove, set } = open({ '/service/web/a': at(1) });
  const urls = [
    'catalog/services',
    'catalog/service/web',
    'health/service/web',
    'health/state/any',
  ];
  let hashes = urls.map((url) => evaluate(url).hash);
  const changed = () => {
    const before = hashes;
    hashes = urls.map((url) => evaluate(url).hash);
    return urls.filter((_, i) => hashes[i] !== before[i]);
  };
  set('/service/web/a', at(1, { lengthMs: 5000 }));
  expect(changed()).toEqual([]);
  set('/service/web/a', at(1, { state: 'failing' }));
  expect(changed()).toEqual(['health/service/web', 'health/state/any']);
  set('/service/web/a', { address: '10.0.0.1:81', state: 'failing' });
  expect(changed()).toEqual(urls.slice(1));
  remove('/service/web/a');
  expect(changed()).toEqual([]);
  await clock.advance(limits.serviceLengthMs);
  expect(changed()).toEqual(urls);
});

test('gives the same hash whatever the order of the writes', () => {
  const files = Object.entries({
    '/service/web/a': at(1, { tags: ['x'] }),
    '/service/web/b': at(2, { tags: ['y'] }),
    '/service/db/a': at(3),
  });
  const [one, other] = [files, files.toReversed()].map((all) => open(Object.fromEntries(all)));
  for (const url of ['catalog/services', 'health/service/web', 'prometheus/targets']) {
    expect(one?.evaluate(url).hash).toBe(other?.evaluate(url).hash);
  }
});

test('increases the index for every different result, and keeps it for the same', () => {
  let index = 0;
  for (const hash of [0, 0xffffffff, 5, 4]) {
    const next = toBlockingIndex(hash, index);
    expect(next).toBeGreaterThan(index);
    expect(toBlockingIndex(hash, next)).toBe(next);
    index = next;
  }
  expect(toBlockingIndex(1, Number.MAX_SAFE_INTEGER)).toBe(2 ** 32 + 1);
});

test('renders 10,000 instances in steps, and only once for queued requests @slow', () => {
  const files: Record<string, unknown> = {};
  for (let i = 1; i <= 10_000; i++) files[`/service/web/i${i}`] = { address: `10.0.0.1:${i}` };
  const { catalog, evaluate, set } = open(files);
  const url = 'health/service/web';
  const queuedAt = catalog.nextLogicalTime();
  const first = evaluate(url);
  expect(first.steps).toBeGreaterThan(10_000);
  set('/service/db/a', at(1));
  expect(evaluate(url).steps).toBe(1);
  set('/service/web/new', at(2));
  expect(evaluate(url, queuedAt)).toMatchObject({ hash: first.hash, steps: 0 });
  expect(evaluate(url).hash).not.toBe(first.hash);
});

test.each([
  ['kv/a', 501, 'GET /v1/kv/a is not supported'],
  ['health/connect/web', 501, 'is not supported'],
  ['health/service/web?filter=x', 400, 'Parameter "filter" is not supported'],
  ['health/service/web?dc=east', 400, '"dc" must be "dc1"'],
  ['health/service/web?index=-1', 400, '"index" must be'],
  ['health/service/web?index=1&index=2', 400, 'more than once'],
  [`health/service/web?${'tag=a&'.repeat(33)}`, 400, 'more than 32 times'],
  ['health/service/web?wait=5', 400, '"wait" must be a duration'],
  ['health/service/web?passing=yes', 400, 'true or false'],
  ['health/service/web?stale&consistent', 400, 'exclude each other'],
  ['health/service/', 400, 'it is empty'],
  ['health/service/a%2Fb', 400, 'not a valid service name'],
  ['health/service/%ff', 400, 'Cannot decode'],
  ['health/state/bad', 400, 'Unknown state'],
])('rejects %s', (url, status, message) => {
  const error = { status, message: expect.stringContaining(message) };
  expect(() => parse(url)).toThrow(expect.objectContaining(error));
});

test('rejects a response beyond the size limit', () => {
  const body = new JsonBody('[');
  const element = 'x'.repeat(1024 * 1024);
  body.byteCount = limits.catalogResponseBytesMax - element.length - 1;
  body.add(element);
  const error = { status: 400, code: 'ERR_TOO_LARGE' };
  expect(() => body.end(']')).toThrow(expect.objectContaining(error));
});

test('rejects writes, and shortens a long wait', () => {
  expect(() => parse('catalog/services', 'PUT')).toThrow('read-only');
  expect(parse('catalog/services?wait=1h').waitMs).toBe(limits.catalogWaitMsMax);
  expect(parse('catalog/services?wait=0s').waitMs).toBe(limits.catalogWaitMs);
});
