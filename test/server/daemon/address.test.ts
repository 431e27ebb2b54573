import { createServer } from 'node:net';
import { describe, expect, it } from 'vitest';
import { getAdvice } from '../../../src/base/index.ts';
import { getBoundAddress, listenOn } from '../../../src/io/system/index.ts';
import {
  advertisedSecondAddress,
  chooseAdvertisedAddress,
  explainUnreachable,
  resolveAdvertisedAddress,
  startOnNextFreePort,
} from '../../../src/server/daemon/address.ts';

describe('publishedAddress()', () => {
  it("returns the listening address regardless of the machine's other addresses", () => {
    expect(chooseAdvertisedAddress('10.0.0.7:8046', [], ['10.0.0.1'])).toBe('10.0.0.7:8046');
    expect(chooseAdvertisedAddress('[fd00::2]:8046', [], ['10.0.0.1'])).toBe('[fd00::2]:8046');
  });

  it.each([
    ['0.0.0.0:1', ['10.0.0.1'], '10.0.0.1:1'],
    ['0.0.0.0:1', ['10.0.0.1', 'fd00::2'], '10.0.0.1:1'],
    ['[::]:1', ['10.0.0.1', 'fd00::2'], '10.0.0.1:1'],
    ['[::]:1', ['fd00::2'], '[fd00::2]:1'],
    ['0.0.0.0:1', ['fd00::2'], '127.0.0.1:1'],
    ['0.0.0.0:1', [], '127.0.0.1:1'],
  ])('resolves the wildcard %s, given %j, to %s', (listen, own, published) => {
    expect(chooseAdvertisedAddress(listen, [], own)).toBe(published);
  });

  it('rejects a wildcard if the machine has several addresses', () => {
    expect(() => chooseAdvertisedAddress('0.0.0.0:1', [], ['10.0.0.1', '172.17.0.1'])).toThrow(
      /has 2: 10\.0\.0\.1, 172\.17\.0\.1; listen on one of them, or choose one with --advertise$/,
    );
  });
});

describe('publishedAddress() on a machine with several addresses', () => {
  it('chooses the address that the member list names', () => {
    const members = ['10.0.0.1:1', '10.0.0.2:1'];
    expect(chooseAdvertisedAddress('0.0.0.0:1', members, ['172.17.0.1', '10.0.0.1'])).toBe(
      '10.0.0.1:1',
    );
  });
});

describe('explainUnreachable()', () => {
  const own = ['10.0.0.1'];

  it.each([
    [
      '127.0.1.1:8046',
      'db1',
      [],
      own,
      /^"db1" resolves to the loopback .*; use --listen 10[.]0[.]0[.]1:8046,/,
    ],
    [
      '127.0.1.1:8046',
      'db1:8046',
      [],
      [...own, 'fd00::1'],
      /use --listen 0[.]0[.]0[.]0:8046 --advertise HOST,/,
    ],
    [
      '127.0.0.1:8046',
      '127.0.0.1:8046',
      ['10.0.0.2:8046'],
      own,
      /^10[.]0[.]0[.]2:8046 is on another machine/,
    ],
    ['127.0.0.1:8046', '0.0.0.0:8046', ['db2:8046'], [], /^db2:8046 is on another machine/],
    ['localhost:8046', 'localhost', ['[fd00::2]:8046'], own, /is on another machine/],
  ])(
    'warns about %s, configured as %s, with members at %j',
    (address, configured, members, hosts, reason) => {
      expect(explainUnreachable(address, configured, members, getAdvice('doozerd'), hosts)).toMatch(
        reason,
      );
    },
  );

  it.each([
    ['127.0.0.1:8046', '127.0.0.1:8046', []],
    ['127.0.0.1:8046', 'localhost:8046', ['127.0.0.1:8047', '[::1]:8048', '10.0.0.1:8049']],
    ['10.0.0.1:8046', 'db1:8046', ['10.0.0.2:8046']],
    ['db1:8046', 'db1', ['10.0.0.2:8046']],
  ])('accepts %s, configured as %s, with members at %j', (address, configured, members) => {
    expect(explainUnreachable(address, configured, members, getAdvice('doozerd'), own)).toBe(null);
  });
});

describe('advertisedAddress()', () => {
  it.each([
    ['db1.example', '0.0.0.0:8047', 'db1.example:8047'],
    ['db1.example:1', '0.0.0.0:8047', 'db1.example:1'],
    ['10.0.0.7', '127.0.0.1:9000', '10.0.0.7:9000'],
    ['fd00::2', '[::]:9000', '[fd00::2]:9000'],
  ])('resolves %s, listening on %s, to %s', (configured, listen, address) => {
    expect(resolveAdvertisedAddress(configured, listen)).toBe(address);
  });

  it.each(['0.0.0.0', '[::]:8046', 'a b', ':8046', 'a:0', ''])('rejects %j', (configured) => {
    expect(() => resolveAdvertisedAddress(configured, '127.0.0.1:1')).toThrow(
      `Cannot advertise "${configured}"`,
    );
  });
});

describe('onNextFreePort()', () => {
  it('skips ports that are in use and stops at any other error', async () => {
    const server = createServer();
    await listenOn(server, '127.0.0.1:0');
    const tried: string[] = [];
    const found = await startOnNextFreePort('127.0.0.1', async (address) => {
      tried.push(address);
      if (tried.length < 3) await listenOn(createServer(), getBoundAddress(server));
      return address;
    });
    expect(tried).toEqual(['127.0.0.1:8000', '127.0.0.1:8001', '127.0.0.1:8002']);
    expect(found).toBe('127.0.0.1:8002');
    server.close();
    const failing = startOnNextFreePort('127.0.0.1', () => Promise.reject(new Error('no')));
    await expect(failing).rejects.toThrow('no');
  });
});

it.each([
  ['0.0.0.0:0', '0.0.0.0:4000', 'db1.example:4000'],
  ['10.0.0.1:2379', '10.0.0.1:2379', 'db1.example:2379'],
  ['other.example:2379', '10.9.0.1:2379', 'other.example:2379'],
])('advertises a second port given as %s and bound to %s as %s', (given, bound, expected) => {
  const node = { listen: '10.0.0.1:8046', address: 'db1.example:8046' };
  expect(advertisedSecondAddress(given, bound, node)).toBe(expected);
});
