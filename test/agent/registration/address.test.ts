import { describe, expect, it } from 'vitest';
import {
  parseAdvertisedAddress,
  parseServiceAddress,
} from '../../../src/agent/registration/address.ts';
import { followOwnAddress, listReachableAddresses } from '../../../src/io/system/index.ts';

describe('the address of a service', () => {
  it.each([
    [' 10.0.0.5:8080 ', '10.0.0.5:8080'],
    ['db.example:5432', 'db.example:5432'],
    ['[fd00::1]:80', '[fd00::1]:80'],
  ])('%j is %s', (input, expected) => {
    expect(parseServiceAddress(input)).toBe(expected);
  });

  it.each(['8080', ':8080', '0.0.0.0:8080', '[::]:8080'])('%s means this machine', (input) => {
    expect(parseServiceAddress(input, '127.0.0.1')).toBe('127.0.0.1:8080');
    const all = listReachableAddresses('0.0.0.0:8080');
    if (all.length === 1) expect(followOwnAddress(parseServiceAddress(input))()).toBe(all[0]);
    else expect(() => parseServiceAddress(input)).toThrow('use one of them');
  });

  it.each([
    ['', 'use HOST:PORT'],
    ['10.0.0.5', 'use 10.0.0.5:PORT'],
    ['fd00::1', 'use [fd00::1]:PORT'],
    ['0', 'the port must be between 1 and 65535'],
    ['web:65536', 'the port must be between 1 and 65535'],
    ['"web:80"', 'it contains quotes'],
    ['http://me:secret@web/x', 'it is a URL; use web:80'],
    ['postgres://db:5432/shop', 'it is a URL; use db:5432'],
    ['redis://cache', 'it is a URL; use cache:PORT'],
    ['a b:80', 'use HOST:PORT, or just a port'],
  ])('rejects %j', (input, message) => {
    expect(() => parseServiceAddress(input)).toThrow(message);
  });

  it('can be advertised as a different address', () => {
    expect(parseAdvertisedAddress('10.0.0.5', '127.0.0.1:8080')).toBe('10.0.0.5:8080');
    expect(parseAdvertisedAddress('10.0.0.5:80', '127.0.0.1:8080')).toBe('10.0.0.5:80');
    for (const wrong of ['0.0.0.0', '8080', 'http://web']) {
      expect(() => parseAdvertisedAddress(wrong, 'web:80')).toThrow(
        'expected the HOST or HOST:PORT',
      );
    }
  });
});
