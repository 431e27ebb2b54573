import { expect, it } from 'vitest';
import { httpsRedirect } from '../../../../src/agent/gateway/proxy/route-options.ts';
import { formatRoutes, parseRoutes } from '../../../../src/core/services/index.ts';
import { createTable } from '../support/tables.ts';
import { instance, rawInstance, sendRequest, startProxy } from './support/proxied.ts';

async function withEcho(routes, deps = {}) {
  const { directory, port } = await startProxy(deps);
  const { port: own } = await instance(({ headers, url }, response) =>
    response.end(`${url} ${headers['x-forwarded-prefix']} ${headers['x-forwarded-port']}`),
  );
  directory.serve('web', [own]);
  directory.routes('shop.example', routes);
  return port;
}

it('strips the prefix, and keeps the encoding of the rest', async () => {
  const port = await withEcho({ '/api/v1': { service: 'web', strip: true }, '/': 'web' });
  const headers = { 'x-forwarded-prefix': '/forged', 'x-forwarded-port': '1' };
  for (const [path, seen] of [
    ['/api/v1', '/ /api/v1 81'],
    ['/api/v1?a=/b', '/?a=/b /api/v1 81'],
    ['/api/v1/a%2Fb/%61/', '/a%2Fb/%61/ /api/v1 81'],
    ['//%61pi%2Fv1/x', '/x /api/v1 81'],
    ['/api/v1x', '/api/v1x undefined 81'],
  ]) {
    expect((await sendRequest(port, 'shop.example:81', { headers, path })).body).toBe(seen);
  }
});

it('redirects to HTTPS, unless a trusted proxy reports it', async () => {
  const routes = { '/': { service: 'web', https: true } };
  const options = { path: '/a?b', headers: { 'x-forwarded-proto': 'https' } };
  expect(await sendRequest(await withEcho(routes), 'shop.example', options)).toMatchObject({
    status: 308,
    headers: { location: 'https://shop.example/a?b' },
  });
  const trusting = await withEcho(routes, { isTrustedProxy: () => true });
  expect((await sendRequest(trusting, 'shop.example', options)).body).toBe('/a?b undefined 443');
});

it.each([
  ['a:8080', 8080, 8443, 'https://a:8443/'],
  ['a', 80, 443, 'https://a/'],
  ['a', 8080, 8443, 'https://a/'],
  ['[::1]:8080', 8080, null, 'https://[::1]/'],
])('redirects %s on port %i with TLS on %s', (authority, localPort, tlsPort, location) => {
  expect(httpsRedirect({ authority, target: '/' }, localPort, tlsPort).location).toBe(location);
});

it('pins a client to one instance on every gateway, until that instance fails', async () => {
  const backends = await Promise.all(
    ['0', '1'].map((name) => instance((_, response) => response.end(name))),
  );
  const start = async (key: string, random: number) => {
    const { directory, port } = await startProxy({ cookieKey: () => key, random: () => random });
    directory.serve(
      'web',
      backends.map((backend) => backend.port),
    );
    directory.routes('-', { '/': { service: 'web', sticky: true } });
    return async (cookie: string) => {
      const { body, headers } = await sendRequest(port, 'x', { headers: { cookie } });
      return [body, headers['set-cookie']?.[0].split(';')[0]];
    };
  };
  const [first, second, foreign] = [
    await start('a', 0),
    await start('a', 0.9),
    await start('b', 0),
  ];
  const [name, cookie] = await first('');
  expect([name, cookie]).toEqual(['0', expect.stringMatching(/^doozer-\w{8}=\w{24}$/)]);
  expect((await foreign(''))[1].split('=')[1]).not.toBe(cookie.split('=')[1]);
  expect(await second(`a=b; ${cookie}; c=d`)).toEqual(['0', undefined]);
  const other = await second(`${cookie}x`);
  expect(other).toEqual(['1', expect.any(String)]);
  backends[0].server.close().closeAllConnections();
  expect(await first(cookie)).toEqual(other);
});

it('gives each request of a route with "close" its own connection', async () => {
  const { directory, port } = await startProxy({ timeouts: { recentMs: 600_000 } });
  let count = 0;
  // This instance ignores "Connection: close", so only the gateway prevents the reuse.
  const own = await rawInstance((socket) => {
    const id = ++count;
    socket.on('data', (chunk) => {
      const body = `${id} ${/^Connection: (.*)/m.exec(String(chunk))?.[1]}`;
      socket.write(`HTTP/1.1 200 OK\r\nContent-Length: ${body.length}\r\n\r\n${body}`);
    });
  });
  directory.serve('web', [own]);
  directory.routes('shop.example', { '/': 'web', '/own': { service: 'web', close: true } });
  const seen = [];
  for (const path of ['/', '/', '/own', '/own', '/'])
    seen.push((await sendRequest(port, 'shop.example', { method: 'POST', path })).body);
  expect(seen).toEqual(['1 keep-alive', '1 keep-alive', '2 close', '3 close', '4 keep-alive']);
});

it('prefers an exact host, then an implicit name, then the longest wildcard', () => {
  const names = ['a.example', '+.example', '+.b.example', '+.localhost', '-'];
  const { table } = createTable(
    Object.fromEntries(names.map((name, i) => [`/route/${name}`, { '/': `s${i}` }])),
  );
  const hosts = ['a.example', 'b.example', 'x.y.b.example', 'web.localhost', 'example'];
  expect(hosts.map((host) => table.findRoute(host, '/', () => true)?.service)).toEqual([
    ...['s0', 's1', 's2', 'web', 's4'],
  ]);
});

it('stores options as booleans beside the service', () => {
  const text =
    '{"/":"web","/a":{"service":"api","tag":"t","sticky":true,"https":true,"strip":true,"close":true}}';
  expect(formatRoutes(parseRoutes(Buffer.from(text)))).toBe(text);
  expect(parseRoutes(Buffer.from(text.replace('true', '"yes"')))).toBe(
    '"sticky" of "/a" must be true or false',
  );
});

it('does not pin a client to an instance that responds with a server error', async () => {
  const { directory, port } = await startProxy();
  const { port: own } = await instance((_, response) => response.writeHead(500).end());
  directory.serve('web', [own]);
  directory.routes('-', { '/': { service: 'web', sticky: true } });
  const { headers, status } = await sendRequest(port, 'x');
  expect([status, headers['set-cookie']]).toEqual([500, undefined]);
});
