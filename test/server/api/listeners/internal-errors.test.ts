// An unexpected exception in a route, a page or a stream fails only that request.
import { afterEach, expect, test, vi } from 'vitest';
import { Histogram, secondsBounds } from '../../../../src/base/index.ts';
import { Preconditions } from '../../../../src/server/api/http/preconditions.ts';
import { FilterList } from '../../../../src/server/api/web/filter-list.ts';
import { eventually } from '../../../support/until.ts';
import { sendRequest } from '../http/support/request.ts';
import { ServedNode } from './support/served.ts';
import { openWeb, StreamClient } from './support/web.ts';

const boom = (): never => {
  throw new TypeError('boom');
};

afterEach(() => vi.restoreAllMocks());

const meters = {
  getPeerLinkStats: () => null,
  saveSeconds: new Histogram(secondsBounds),
  includesProcessMetrics: false,
};

test('a route that throws before proposing its write responds with 500 and counts the error', async () => {
  const served = await ServedNode.open({ shouldRethrow: false, metricSources: meters });
  vi.spyOn(Preconditions.prototype, 'evaluate').mockImplementationOnce(boom);
  const { json } = await sendRequest(served, 'PUT /v1/tree/a', {
    headers: { 'if-none-match': '*' },
  });
  expect(json).toMatchObject({ status: 500, code: 'ERR_INTERNAL', effect: 'none' });
  expect(served.node.proposed).toEqual([]);
  expect((await sendRequest(served, 'GET /metrics')).text).toContain(
    'doozer_internal_errors_total{source="http"} 1',
  );
  expect((await sendRequest(served, 'PUT /v1/tree/a')).status).toBe(201);
});

test('a route that throws after proposing its write reports an unknown outcome', async () => {
  const served = await ServedNode.open({ shouldRethrow: false });
  served.node.found();
  // The second call follows the grant of the lease.
  vi.spyOn(Preconditions.prototype, 'evaluate')
    .mockReturnValueOnce('holds')
    .mockImplementationOnce(boom);
  const headers = { 'if-none-match': '*' };
  const { json } = await sendRequest(served, 'PUT /v1/tree/a?length=10s', { headers });
  expect(json).toMatchObject({ status: 504, code: 'ERR_OUTCOME_UNKNOWN', effect: 'unknown' });
});

test.each(['/metrics', '/readyz'])('%s responds with 500 after an exception', async (path) => {
  const served = await ServedNode.open({ shouldRethrow: false, metricSources: meters });
  vi.spyOn(served.node, 'status').mockImplementationOnce(boom);
  expect((await sendRequest(served, `GET ${path}`)).status).toBe(500);
  expect((await sendRequest(served, `GET ${path}`)).status).toBe(200);
});

test('a page responds with 500 after an exception', async () => {
  const { served, at } = await openWeb({ shouldRethrow: false });
  const spy = vi.spyOn(served.node, 'status').mockImplementation(boom);
  expect((await fetch(`${at}/?plain`)).status).toBe(500);
  spy.mockRestore();
  expect((await fetch(`${at}/?plain`)).status).toBe(200);
});

test.each([['list', FilterList, { kind: 'open', list: 'f/**' }]])(
  'an exception in one %s of the web view does not affect the other lists',
  async (_, type, request) => {
    const { served, at } = await openWeb({ shouldRethrow: false });
    vi.spyOn(type.prototype, 'update').mockImplementation(boom);
    const page = new StreamClient(`${at}/$live`);
    await page.until(() => page.socket.readyState === page.socket.OPEN);
    page.socket.send(JSON.stringify({ kind: 'hello' }));
    for (const each of [request, { kind: 'open', list: 'd/' }])
      page.socket.send(JSON.stringify(each));
    await page.until(() => page.frames.some(({ kind }) => kind === 'refused'));
    expect(page.frames.find(({ kind }) => kind === 'refused')?.['why']).toContain('Internal error');
    served.node.set('/later', 'x');
    await page.until(() => JSON.stringify(page.frames).includes('"later"'));
    expect(served.server.errors.counts).toEqual([['web', 1]]);
  },
);

test('an exception closes an event stream without failing the write that it was sending', async () => {
  const { served, at } = await openWeb({ shouldRethrow: false });
  const stream = new StreamClient(`${at}/$events/`);
  await eventually(() => expect(served.node.watches.size).toBe(1));
  vi.spyOn(served.node, 'isServing').mockImplementationOnce(boom);
  expect(served.node.set('/a', 'x')).toBe(1);
  await stream.until(() => stream.closed);
  expect(served.server.errors.counts).toEqual([['web', 1]]);
});
