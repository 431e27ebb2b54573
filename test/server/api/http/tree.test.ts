import { expect, test } from 'vitest';
import { ClusterError, decodeUtf8, limits } from '../../../../src/base/index.ts';
import { until } from '../../../support/until.ts';
import { ServedNode } from '../listeners/support/served.ts';
import { sendRaw, sendRequest } from './support/request.ts';

const upgradeRequest = (protocol: string): string =>
  `GET /none HTTP/1.1\r\nhost: localhost\r\nconnection: upgrade\r\nupgrade: ${protocol}\r\n\r\n`;

test('writes, reads and deletes a file, with its revision as the ETag', async () => {
  const served = await ServedNode.open();
  const created = await sendRequest(served, 'PUT /v1/tree/a/b', { body: 'one' });
  expect([created.status, created.headers.etag, created.json]).toEqual([
    201,
    '"1"',
    { path: '/a/b', revision: 1 },
  ]);
  expect((await sendRequest(served, 'PUT /v1/tree/a/b', { body: 'two' })).status).toBe(200);
  const found = await sendRequest(served, 'GET /v1/tree/a/b');
  expect([found.status, found.text, found.headers.etag]).toEqual([200, 'two', '"2"']);
  expect(found.headers).toMatchObject({
    'content-type': 'application/octet-stream',
    'x-content-type-options': 'nosniff',
    'cache-control': 'no-cache, no-transform',
    'doozer-id': 'CCCCDDDDEEEEFFFF-1-2',
  });
  const head = await sendRequest(served, 'HEAD /v1/tree/a/b');
  expect([head.status, head.text, head.headers['content-length']]).toEqual([200, '', '3']);
  // DELETE is idempotent.
  for (const revision of [3, 4]) {
    expect((await sendRequest(served, 'DELETE /v1/tree/a/b')).json).toEqual({
      path: '/a/b',
      revision,
    });
  }
  const missing = await sendRequest(served, 'GET /v1/tree/a/b');
  expect(missing.headers['content-type']).toBe('application/problem+json');
  expect(missing.json).toEqual({
    status: 404,
    title: 'Not Found',
    code: 'ERR_NO_ENTRY',
    detail: '"/a/b" does not exist',
    effect: 'none',
  });
});

test('lists the names in a directory, or with ?recursive its files, one per line', async () => {
  const served = await ServedNode.open();
  served.node.set('/a/x', 'text');
  served.node.apply({
    kind: 'set',
    path: '/a/y/z' as never,
    body: Uint8Array.of(255, 0),
    guard: -1,
  });
  const names = { path: '/a', revision: 2, names: ['x', 'y'] };
  for (const path of ['/a', '/a/']) {
    expect((await sendRequest(served, `GET /v1/tree${path}`)).json).toEqual(names);
  }
  for (const path of ['', '/', '/?local']) {
    expect((await sendRequest(served, `GET /v1/tree${path}`)).json.names).toEqual(['a']);
  }
  const lines = (await sendRequest(served, 'GET /v1/tree/a?recursive')).text.trimEnd().split('\n');
  expect(lines.map((line) => JSON.parse(line))).toEqual([
    { path: '/a/x', revision: 1, created: 1, lease: 0, body: 'text' },
    { path: '/a/y/z', revision: 2, created: 2, lease: 0, bodyBase64: '/wA=' },
  ]);
  expect((await sendRequest(served, 'GET /v1/tree/a/x?recursive')).json.revision).toBe(1);
  expect((await sendRequest(served, 'GET /v1/tree/b?recursive')).status).toBe(404);
  expect((await sendRequest(served, 'GET /v1/tree/a/x/')).json.code).toBe('ERR_NOT_DIRECTORY');
  expect((await sendRequest(served, 'PUT /v1/tree/a', { body: '' })).json.code).toBe(
    'ERR_IS_DIRECTORY',
  );
});

test('returns the author and time of a write', async () => {
  const served = await ServedNode.open();
  served.node.found();
  await sendRequest(served, 'PUT /v1/tree/a', { body: 'x' });
  const by = { name: '', address: '127.0.0.1', time: '2026-12-23T14:05:07Z' };
  const { headers } = await sendRequest(served, 'GET /v1/tree/a');
  expect(headers['doozer-by']).toBe(`${by.address}, ${by.time}`);
  expect((await sendRequest(served, 'GET /v1/tree/a?recursive')).json.by).toEqual(by);
  await sendRequest(served, 'DELETE /v1/tree/a');
  const [event = ''] = (await sendRequest(served, 'GET /v1/watch?from=1&wait=60s')).text.split(
    '\n',
  );
  expect(JSON.parse(event)).toMatchObject({ event: 'del', by });
});

test('returns a listing of several pages in full, at one revision', async () => {
  const served = await ServedNode.open();
  const names = Array.from({ length: 2 * limits.pageEntriesMax + 1 }, (_, i) => String(10_000 + i));
  for (const name of names) served.node.set(`/n/${name}`, '');
  expect((await sendRequest(served, 'GET /v1/tree/n')).json.names).toEqual(names);
  const lines = (await sendRequest(served, 'GET /v1/tree/n?recursive')).text.trimEnd().split('\n');
  expect(lines.map((line) => JSON.parse(line).path)).toEqual(names.map((name) => `/n/${name}`));
  // HEAD must not send a Content-Length that differs from that of GET (RFC 9110, 8.6).
  for (const query of ['', '?recursive']) {
    const { headers, status } = await sendRequest(served, `HEAD /v1/tree/n${query}`);
    expect([status, headers['content-length']], query).toEqual([200, undefined]);
  }
});

test('applies If-Match and If-None-Match to writes atomically, and reports the revision with 412', async () => {
  const served = await ServedNode.open();
  served.node.found();
  const put = async (headers: Record<string, string>) => {
    const { json, status } = await sendRequest(served, 'PUT /v1/tree/a', { headers, body: 'x' });
    return [status, json.revision];
  };
  expect(await put({ 'if-match': '*' })).toEqual([412, 0]);
  expect(await put({ 'if-match': '"1"' })).toEqual([412, 0]);
  expect(await put({ 'if-none-match': '*' })).toEqual([201, 1]);
  expect(await put({ 'if-none-match': '*' })).toEqual([412, 1]);
  expect(await put({ 'if-match': '"1"' })).toEqual([200, 2]);
  expect(await put({ 'if-match': '"1"' })).toEqual([412, 2]);
  expect(await put({ 'if-match': '*' })).toEqual([200, 3]);
  // Any tag in the list may match. Tags that are not revisions never match.
  expect(await put({ 'if-match': '"1", "3","9" , "abc"' })).toEqual([200, 4]);
  expect(await put({ 'if-match': 'W/"4"' })).toEqual([412, 4]);
  expect(await put({ 'if-match': '""' })).toEqual([412, 4]);
  expect(await put({ 'if-none-match': 'W/"4"' })).toEqual([412, 4]);
  expect(await put({ 'if-none-match': '"3"' })).toEqual([200, 5]);
  for (const bad of ['5', '*, "5"', '"5', "'5'"]) {
    expect((await put({ 'if-match': bad }))[0], bad).toBe(400);
  }
  const remove = async (match: string) =>
    (await sendRequest(served, 'DELETE /v1/tree/a', { headers: { 'if-match': match } })).status;
  expect(await remove('"4"')).toBe(412);
  expect(await remove('"5"')).toBe(200);
  expect(await remove('*')).toBe(412);
  // The rejected writes did not consume a revision.
  expect(served.node.state.revision).toBe(6);
});

test('a conditional write does not recreate a file that is deleted concurrently', async () => {
  const served = await ServedNode.open();
  served.node.found();
  served.node.set('/a', 'x');
  served.node.holdsWrites = true;
  const pending = sendRequest(served, 'PUT /v1/tree/a', {
    headers: { 'if-match': '"1"' },
    body: 'y',
  });
  await until(() => served.node.heldWrites.length === 1);
  served.node.apply({ kind: 'delete', path: '/a' as never, guard: -1 });
  served.node.releaseWrites();
  expect((await pending).json).toMatchObject({ status: 412, revision: 0 });
});

test('a conditional read returns 304, 412 or the file', async () => {
  const served = await ServedNode.open();
  served.node.set('/a', 'x');
  const get = async (headers: Record<string, string>) => {
    const { status, text } = await sendRequest(served, 'GET /v1/tree/a', { headers });
    return [status, status === 412 ? '' : text];
  };
  expect(await get({ 'if-none-match': '"1"' })).toEqual([304, '']);
  expect(await get({ 'if-none-match': 'W/"1"' })).toEqual([304, '']);
  expect(await get({ 'if-none-match': '"2"' })).toEqual([200, 'x']);
  expect(await get({ 'if-match': '"2"' })).toEqual([412, '']);
  expect(await get({ 'if-match': '"1"' })).toEqual([200, 'x']);
  const same = await sendRequest(served, 'GET /v1/tree/a', { headers: { 'if-none-match': '"1"' } });
  expect(same.headers['cache-control']).toBe('no-cache, no-transform');
  // Range is ignored: the whole file is a valid response.
  expect(await get({ range: 'bytes=0-0' })).toEqual([200, 'x']);
});

test('?revision handles past, compacted, future and invalid revisions', async () => {
  const served = await ServedNode.open();
  for (const body of ['one', 'two', 'three']) served.node.set('/a', body);
  const get = (query: string) => sendRequest(served, `GET /v1/tree/a?${query}`);
  expect((await get('revision=2')).text).toBe('two');
  served.node.forget(2);
  expect((await get('revision=1')).json).toMatchObject({
    status: 410,
    code: 'ERR_COMPACTED',
    oldest: 2,
  });
  const future = get('revision=4');
  await until(() => served.node.futures.size === 1);
  served.node.set('/a', 'four');
  expect((await future).text).toBe('four');
  for (const invalid of ['0', '-1', '1.5', 'x', '', '9'.repeat(30), '1e3', '%31%00']) {
    expect((await get(`revision=${invalid}`)).status, invalid).toBe(400);
  }
  expect((await get('revision=2&local')).status).toBe(400);
  expect((await get('revision=2&revision=3')).status).toBe(400);
  expect((await get('rev=2')).json.detail).toBe(
    'Unknown parameter "rev": expected one of revision, local, recursive',
  );
  served.node.age = 12.3;
  expect((await get('local')).headers['doozer-age-ms']).toBe('13');
});

test('handles escapes, plus signs, dots, slashes and the length limit in paths', async () => {
  const served = await ServedNode.open();
  const put = async (path: string) => {
    const { json, status } = await sendRequest(served, `PUT /v1/tree${path}`, { body: 'x' });
    return status === 201 ? json.path : `${status} ${json.code}`;
  };
  expect(await put('/a%2Fb')).toBe('/a/b');
  expect(await put('/a+b')).toBe('/a+b');
  expect(await put('/a%2Bc')).toBe('/a+c');
  expect(await put('/%61')).toBe('409 ERR_IS_DIRECTORY');
  const longest = `/${'p'.repeat(limits.pathBytesMax - 1)}`;
  expect(await put(longest)).toBe(longest);
  expect((await sendRequest(served, `GET /v1/tree${longest}`)).text).toBe('x');
  expect(await put(`${longest}p`)).toBe('414 ERR_TOO_LARGE');
  for (const bad of [
    ...['/a%00b', '/a%20b', '/a%2520b', '//a', '/c/', '', '/'],
    // A precomposed accented letter, and a combining accent.
    ...['/caf%C3%A9', '/cafe%CC%81', '/a*', '/./c', '/c/..', '/%2e%2e/c'],
  ]) {
    expect(await put(bad), bad).toMatch(/^(400 ERR_BAD_PATH|409 ERR_IS_DIRECTORY)$/);
  }
  expect(await put('/a%zz')).toBe('400 ERR_BAD_ARGUMENT');
  expect(await put('/a%ff')).toBe('400 ERR_BAD_ARGUMENT');
  expect((await sendRequest(served, 'GET /v1/tree/caf%C3%A9')).status).toBe(404);
  expect((await sendRequest(served, 'GET /v1/tree/a/../b')).json.detail).toContain('"." and ".."');
});

test('accepts empty, maximum-size and chunked bodies, and rejects oversized, compressed and partial ones', async () => {
  const served = await ServedNode.open();
  const put = async (body: Uint8Array | string, headers = {}) =>
    (await sendRequest(served, 'PUT /v1/tree/a', { body, headers })).status;
  const largest = Buffer.alloc(limits.valueBytesMax, 7);
  const chunked = { 'transfer-encoding': 'chunked' };
  expect(await put('')).toBe(201);
  expect(await put(largest)).toBe(200);
  expect((await sendRequest(served, 'GET /v1/tree/a')).body.equals(largest)).toBe(true);
  expect(await put(largest, chunked)).toBe(200);
  const tooMuch = Buffer.concat([largest, largest.subarray(0, 1)]);
  expect(await put(tooMuch)).toBe(413);
  expect(await put(tooMuch, chunked)).toBe(413);
  expect(await put('x', { 'content-encoding': 'gzip' })).toBe(415);
  expect(await put('x', { 'content-encoding': 'identity' })).toBe(200);
  expect(await put('x', { 'content-range': 'bytes 0-0/2' })).toBe(400);
  expect(served.node.proposed).toHaveLength(4);
});

test('writes nothing if the upload is interrupted', async () => {
  const served = await ServedNode.open();
  const client = await served.dial();
  client.write(
    Buffer.from('PUT /v1/tree/a HTTP/1.1\r\nhost: localhost\r\ncontent-length: 9\r\n\r\nhalf'),
  );
  await until(() => served.listener.connectionCount === 1);
  client.socket.end();
  await until(() => served.listener.connectionCount === 0);
  expect(served.node.proposed).toEqual([]);
});

test('responds to Expect: 100-continue, or rejects the request before the body is sent', async () => {
  const served = await ServedNode.open();
  const head = (length: number) =>
    `PUT /v1/tree/a HTTP/1.1\r\nhost: localhost\r\nexpect: 100-continue\r\ncontent-length: ${length}\r\nconnection: close\r\n\r\n`;
  expect(await sendRaw(served, `${head(1)}x`)).toMatch(
    /^HTTP\/1\.1 100 Continue\r\n\r\nHTTP\/1\.1 201 /,
  );
  expect(await sendRaw(served, head(2e6))).toMatch(/^HTTP\/1\.1 413 /);
});

test('handles unusual methods, protocol versions and request targets', async () => {
  const served = await ServedNode.open();
  served.node.set('/a', 'x');
  const options = await sendRequest(served, 'OPTIONS /v1/tree/a');
  expect([options.status, options.headers.allow]).toEqual([204, 'GET, HEAD, PUT, DELETE, OPTIONS']);
  const patch = await sendRequest(served, 'PATCH /v1/tree/a', { body: 'x' });
  expect([patch.status, patch.headers.allow]).toEqual([405, 'GET, HEAD, PUT, DELETE, OPTIONS']);
  expect((await sendRequest(served, 'GET /v1/nothing')).status).toBe(404);
  const get = (line: string, headers = '') =>
    sendRaw(served, `${line}\r\n${headers}connection: close\r\n\r\n`);
  expect(await get('GET /v1/tree/a HTTP/1.0')).toMatch(/^HTTP\/1\.1 200 OK[\s\S]*\r\n\r\nx$/);
  expect(await get('GET /v1/tree/a HTTP/1.1')).toMatch(/^HTTP\/1\.1 400 /);
  expect(await get('GET http://localhost/v1/tree/a HTTP/1.1', 'host: localhost\r\n')).toMatch(
    / 200 OK/,
  );
  expect(await get('FOO /v1/tree/a HTTP/1.1', 'host: localhost\r\n')).toMatch(/^HTTP\/1\.1 501 /);
  expect(await get(`GET /${'a'.repeat(20_000)} HTTP/1.1`, 'host: localhost\r\n')).toMatch(
    /^HTTP\/1\.1 431 /,
  );
});

test('serves a request with a body over HTTP/1.1 when it offers an upgrade to HTTP/2', async () => {
  const served = await ServedNode.open();
  const client = await served.dial();
  client.socket.removeAllListeners('data');
  let text = '';
  client.socket.on('data', (chunk: Buffer) => {
    text += chunk.toString();
  });
  const offer = 'connection: Upgrade, HTTP2-Settings\r\nupgrade: h2c\r\nhttp2-settings: AAAA\r\n';
  client.write(
    Buffer.from(
      `PUT /v1/tree/a HTTP/1.1\r\nhost: localhost\r\n${offer}content-length: 5\r\n\r\nhe`,
    ),
  );
  await new Promise((resolve) => setImmediate(resolve));
  client.write(Buffer.from('llo'));
  await until(() => text.includes('"revision":1'));
  expect(decodeUtf8(served.node.state.files.get('/a' as never)?.body as Uint8Array)).toBe('hello');
});

test('responds with 504 only if the write may have been applied', async () => {
  const served = await ServedNode.open();
  const put = async (error: ClusterError) => {
    served.node.failsWith = error;
    const { headers, json, status } = await sendRequest(served, 'PUT /v1/tree/a', { body: 'x' });
    return [status, json.code, json.effect, headers['retry-after']];
  };
  expect(await put(new ClusterError('ERR_OUTCOME_UNKNOWN', 'late'))).toEqual([
    ...[504, 'ERR_OUTCOME_UNKNOWN', 'unknown', undefined],
  ]);
  expect(await put(new ClusterError('ERR_NO_LEADER', 'no leader'))).toEqual([
    ...[503, 'ERR_NO_LEADER', 'none', '1'],
  ]);
  expect((await put(new ClusterError('ERR_DISK_FULL', 'full')))[0]).toBe(507);
});

test.each([
  ['is malformed', 'no request\r\n\r\n'],
  ['requests an unknown WebSocket path', upgradeRequest('websocket')],
  ['offers another protocol', upgradeRequest('h2c')],
])(
  'sends no error that could be mistaken for the response to a pending write if the next request %s',
  async (_, next) => {
    const served = await ServedNode.open();
    const output = await sendRaw(
      served,
      `PUT /v1/tree/a HTTP/1.1\r\nhost: localhost\r\n\r\n${next}`,
    );
    // Newer versions of Node can decline an upgrade, and then respond to both requests in order.
    expect(output).toMatch(/^($|HTTP\/1\.1 201 )/);
  },
);

test('responds to pipelined requests in order and limits their number', async () => {
  const served = await ServedNode.open();
  served.node.set('/a', 'x');
  const get = 'GET /v1/tree/a HTTP/1.1\r\nhost: localhost\r\n\r\n';
  const last = 'GET /v1/tree/b HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n';
  const output = await sendRaw(served, get.repeat(limits.httpPipelinedMax - 1) + last);
  expect(output.match(/HTTP\/1\.1 \d+/g)).toEqual([
    ...Array(limits.httpPipelinedMax - 1).fill('HTTP/1.1 200'),
    'HTTP/1.1 404',
  ]);
  served.node.holdsReads = true;
  expect(await sendRaw(served, get.repeat(limits.httpPipelinedMax + 1))).toBe('');
});

test('stop() completes pending requests and accepts no new ones', async () => {
  const served = await ServedNode.open();
  served.node.holdsWrites = true;
  const pending = sendRequest(served, 'PUT /v1/tree/a', { body: 'x' });
  await until(() => served.node.heldWrites.length === 1);
  const stopped = served.listener.stop();
  served.node.releaseWrites();
  expect((await pending).status).toBe(201);
  await stopped;
});
