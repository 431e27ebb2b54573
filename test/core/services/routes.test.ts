import { expect, it } from 'vitest';
import { utf8 } from '../../../src/base/index.ts';
import {
  formatRoutes,
  type HostRoutes,
  inferServiceFromHost,
  matchRoute,
  normaliseRouteHost,
  normaliseRoutePath,
  parseRoutes,
} from '../../../src/core/services/index.ts';

const parsed = (routes: unknown): HostRoutes => {
  const read = parseRoutes(utf8(JSON.stringify(routes)));
  if (typeof read === 'string') throw new Error(read);
  return read;
};

const routes = parsed({
  '/': 'web',
  '/api': { service: 'api', tag: 'blue' },
  '/api/v2/': 'new-api',
  '/café': 'bar',
  '/a%20b': 'blank',
});

it.each([
  ['/', 'web'],
  ['/apix', 'web'],
  ['/api', 'api'],
  ['/api/', 'api'],
  ['/api?/x', 'api'],
  ['/api/v2', 'api'],
  ['/api/v2/x', 'new-api'],
  ['/%61pi/x', 'api'],
  ['/api%2Fx', 'api'],
  ['//api//v2///x', 'new-api'],
  ['\\api\\x', 'api'],
  ['/API', 'web'],
  ['/%2561pi', 'web'],
  ['/caf%c3%A9/x', 'bar'],
  ['/a%20b', 'blank'],
  ['/100%', 'web'],
  ['/..x/.y/z..', 'web'],
])('routes %s to %s', (target, service) => {
  expect(matchRoute(routes, normaliseRoutePath(target) ?? '')?.service).toBe(service);
});

it.each([
  '/..',
  '/api/../x',
  '/api/./x',
  '/api/%2e%2E/x',
  '/api%2f..%2fx',
  '/api/..\\x',
  '/api/..;a=b/x',
  '/api/x%5C..',
])('rejects the ambiguous path %s', (target) => {
  expect(normaliseRoutePath(target)).toBeNull();
});

it('returns null if no route matches', () => {
  expect(matchRoute(parsed({ '/api': 'api' }), '/')).toBeNull();
  expect(matchRoute(parsed({}), '/')).toBeNull();
});

it.each([
  ['Shop.Example:8080', 'shop.example'],
  ['shop.example.', 'shop.example'],
  ['xn--bcher-kva.example', 'xn--bcher-kva.example'],
  ['a_b.example', 'a_b.example'],
  ['10.0.0.1:80', '10.0.0.1'],
  ['-', null],
  ['', null],
  ['a..b', null],
  ['[::1]:80', null],
  ['a/b', null],
  ['x'.repeat(254), null],
])('normalises the host %s to %s', (text, host) => {
  expect(normaliseRouteHost(text)).toBe(host);
});

it.each([
  ['web.localhost', 'web'],
  ['web.service.doozer', 'web'],
  ['i-1.web.service.doozer', null],
  ['web.service.other', null],
  ['localhost', null],
  ['.localhost', null],
])('maps the host %s to the service %s', (host, service) => {
  expect(inferServiceFromHost(host, 'doozer')).toBe(service);
});

it.each([
  ['nothing', 'not valid JSON'],
  ['["/"]', 'not a JSON object'],
  ['{"api":"web"}', '"api" is not a valid path'],
  ['{"/a?b":"web"}', '"/a?b" is not a valid path'],
  ['{"/a/../b":"web"}', 'is not a valid path'],
  ['{"/\\ud800":"web"}', 'is not a valid path'],
  ['{"/":7}', 'must map to a service'],
  ['{"/":{"service":"web","tag":1}}', 'must map to a service'],
  ['{"/":"Web"}', '"Web" is not a valid service name: it may contain only a-z'],
  [`{"/":"${'x'.repeat(65_536)}"}`, 'more than 65536 bytes'],
])('explains why %.30s is not a valid route file', (text, reason) => {
  expect(parseRoutes(utf8(text))).toContain(reason);
});

it('round-trips routes', () => {
  expect(parsed(JSON.parse(formatRoutes(routes)))).toEqual(routes);
});
