import { describe, expect, it } from 'vitest';
import { createClientPolicy } from '../../../../src/agent/gateway/proxy/client-policy.ts';
import { trustedProxyTest } from '../../../../src/agent/gateway/proxy/trust.ts';
import { instance, sendRaw, sendRequest, startProxy } from './support/proxied.ts';

const allows = (values, address, headers = {}) => createClientPolicy(values)(address, headers);

it('allows only loopback clients by default, because a TCP load balancer has a private address', () => {
  for (const address of ['127.0.0.1', '::1']) expect(allows([], address)).toBe(true);
  for (const address of ['10.0.0.7', '192.168.1.1', 'fd00::7']) {
    expect(allows([], address)).toBe(false);
    expect(allows([], '127.0.0.1', { 'x-forwarded-for': address })).toBe(false);
  }
});

describe('with --implicit private', () => {
  it.each(
    '127.0.0.1 10.9.9.9 172.31.0.1 192.168.1.1 169.254.0.7 ::1 fd00::7 fe80::1%eth0 ::ffff:10.0.0.1 ::ffff:a00:1'.split(
      ' ',
    ),
  )('allows %s', (address) => expect(allows(['private'], address)).toBe(true));

  it.each([
    ...'203.0.113.7 172.32.0.1 100.64.0.1 2001:db8::1 ::ffff:203.0.113.7 ::ffff:cb00:7107 ::10.0.0.1'.split(
      ' ',
    ),
    '',
  ])('denies "%s"', (address) => expect(allows(['private'], address)).toBe(false));

  it.each([
    { 'x-forwarded-for': '10.0.0.7' },
    { 'x-forwarded-for': '10.0.0.7:4711, fd00::7,[fd00::8]:80', 'x-forwarded-proto': 'https' },
    { forwarded: 'For="[fd00::7]:4711";proto=http, for=10.0.0.7' },
    { 'x-real-ip': '::ffff:10.0.0.7' },
  ])('allows %j only from a private proxy', (headers) => {
    expect(allows(['private'], '127.0.0.1', headers)).toBe(true);
    expect(allows(['private'], '203.0.113.7', headers)).toBe(false);
  });

  it.each([
    { 'x-forwarded-for': '203.0.113.7' },
    { 'x-forwarded-for': '10.0.0.7, 203.0.113.7' },
    { 'x-forwarded-for': '203.0.113.7, 10.0.0.7' },
    { 'x-forwarded-for': '10.0.0.7', 'x-real-ip': '203.0.113.7' },
    { 'x-forwarded-for': '10.0.0.7', 'cf-connecting-ip': '2001:db8::1' },
    { 'x-forwarded-for': '' },
    { forwarded: 'for=unknown' },
    { forwarded: 'for=10.0.0.7;x=", for=203.0.113.7' },
    { 'x-forwarded-proto': 'https' },
    { via: '1.1 proxy' },
    { 'cdn-loop': 'doozer-gateway' },
  ])('denies %j from a private proxy', (headers) => {
    expect(allows(['private'], '127.0.0.1', headers)).toBe(false);
  });
});

it('the set of clients that may use implicit service names can be narrowed, widened and emptied', () => {
  const allowed = (...values) =>
    ['127.0.0.1', '10.1.0.1', '10.2.0.1', '203.0.113.7'].filter((address) =>
      allows(values, address),
    );
  expect(allowed('none')).toEqual([]);
  expect(allowed('loopback')).toEqual(['127.0.0.1']);
  expect(allowed('10.1.0.0/16', '203.0.113.7')).toEqual(['10.1.0.1', '203.0.113.7']);
  expect(allowed('all')).toHaveLength(4);
  expect(allows(['all'], '203.0.113.7', { via: '1.1 proxy' })).toBe(true);
});

it('rejects invalid values of --implicit', () => {
  for (const value of ['', 'privat', '10.0.0.0/33', 'constructor']) {
    expect(() => createClientPolicy([value])).toThrow(`Invalid --implicit "${value}": expected`);
  }
  expect(() => createClientPolicy(['private', 'none'])).toThrow('Cannot combine --implicit none');
});

it('does not route NAME.localhost or NAME.service.DOMAIN for an outside client, whatever form the request has', async () => {
  const { directory, port } = await startProxy({ isTrustedProxy: trustedProxyTest(['127.0.0.1']) });
  for (const name of ['payroll', 'shop']) {
    directory.serve(name, [(await instance((_, response) => response.end(name))).port]);
  }
  const from = (address) => ({ headers: { 'x-forwarded-for': address } });
  for (const host of ['payroll.localhost', 'Payroll.Service.Doozer.:80']) {
    expect(await sendRequest(port, host, from('127.0.0.7'))).toMatchObject({ body: 'payroll' });
    expect(await sendRequest(port, host, from('10.0.0.7'))).toMatchObject({ status: 404 });
    expect(await sendRequest(port, host, from('203.0.113.7'))).toMatchObject({ status: 404 });
  }
  for (const head of [
    'GET http://payroll.localhost/ HTTP/1.1\r\nHost: shop.example\r\nConnection: close',
    'GET / HTTP/1.1\r\nHost: payroll.localhost\r\nConnection: Upgrade\r\nUpgrade: websocket',
    'GET / HTTP/1.1\r\nHost: payroll.localhost\r\nConnection: Upgrade, close\r\nUpgrade: h2c',
  ]) {
    const response = await sendRaw(port, `${head}\r\nX-Forwarded-For: 203.0.113.7\r\n\r\n`);
    expect(response).toMatch(/^HTTP\/1.1 404 /);
  }
  directory.routes('-', { '/': 'shop' });
  expect(await sendRequest(port, 'payroll.localhost', from('203.0.113.7'))).toMatchObject({
    status: 404,
  });
  expect(await sendRequest(port, 'shop.example', from('203.0.113.7'))).toMatchObject({
    body: 'shop',
  });
});
