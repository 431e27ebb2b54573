import { describe, expect, test } from 'vitest';
import {
  compareText,
  createPrng,
  decodeUtf8,
  encodeBase32,
  noBytes,
  sameBytes,
  utf8,
  writeLatin1,
} from '../../src/base/index.ts';

describe('base32', () => {
  // Test vectors based on RFC 4648, section 10. Ids have ten bytes, so they need no padding.
  test.each([
    ['', ''],
    ['fooba', 'MZXW6YTB'],
    ['foobarfoob', 'MZXW6YTBOJTG633C'],
  ])('encodes "%s" as "%s"', (text, encoded) => {
    expect(encodeBase32(utf8(text))).toBe(encoded);
  });

  test('encodes any ten bytes as 16 characters', () => {
    const random = createPrng(2026);
    for (let run = 0; run < 500; run++) {
      const bytes = Uint8Array.from({ length: 10 }, () => random.below(256));
      const text = encodeBase32(bytes);
      expect(text).toMatch(/^[A-Z2-7]{16}$/);
    }
  });

  test('encodes all-zero and all-one bytes', () => {
    expect(encodeBase32(new Uint8Array(10))).toBe('AAAAAAAAAAAAAAAA');
    expect(encodeBase32(new Uint8Array(10).fill(255))).toBe('7777777777777777');
  });
});

describe('UTF-8 encoding and decoding', () => {
  test.each([
    ['plain', [0x70, 0x6c, 0x61, 0x69, 0x6e]],
    ['é', [0xc3, 0xa9]],
    ['€', [0xe2, 0x82, 0xac]],
    ['😀', [0xf0, 0x9f, 0x98, 0x80]],
  ])('round-trips "%s"', (text, bytes) => {
    expect([...utf8(text)]).toEqual(bytes);
    expect(decodeUtf8(Uint8Array.from(bytes))).toBe(text);
  });

  test('decodes only the given view of a larger buffer', () => {
    const all = utf8('before-inside-after');
    expect(decodeUtf8(all.subarray(7, 13))).toBe('inside');
  });

  test('decodes invalid bytes as replacement characters without throwing', () => {
    expect(decodeUtf8(Uint8Array.of(0x61, 0xff, 0x62))).toBe('a\uFFFDb');
  });
});

describe('sameBytes()', () => {
  test('compares contents, not identity', () => {
    expect(sameBytes(utf8('abc'), utf8('abc'))).toBe(true);
    expect(sameBytes(utf8('xabc').subarray(1), utf8('abc'))).toBe(true);
    expect(sameBytes(noBytes, new Uint8Array(0))).toBe(true);
  });

  test('detects a different, missing or extra byte', () => {
    expect(sameBytes(utf8('abc'), utf8('abd'))).toBe(false);
    expect(sameBytes(utf8('abc'), utf8('ab'))).toBe(false);
    expect(sameBytes(utf8('abc'), utf8('abcd'))).toBe(false);
    expect(sameBytes(noBytes, Uint8Array.of(0))).toBe(false);
  });
});

describe('compareText()', () => {
  test('sorts bytewise, regardless of locale', () => {
    const names = ['b', 'a', 'B', 'a-', 'a.', 'A', '', 'aa', '10', '9'];
    expect([...names].sort(compareText)).toEqual([
      '',
      '10',
      '9',
      'A',
      'B',
      'a',
      'a-',
      'a.',
      'aa',
      'b',
    ]);
  });

  test('returns 0 for equal strings and is antisymmetric', () => {
    expect(compareText('x', 'x')).toBe(0);
    expect(compareText('x', 'y')).toBe(-1);
    expect(compareText('y', 'x')).toBe(1);
  });
});

test('writeLatin1 writes strings of any length into a view, and changes no other byte', () => {
  const { below } = createPrng(1);
  for (let length = 0; length < 100; length++) {
    const codes = Array.from({ length }, () => below(256));
    const bytes = new Uint8Array(length + 4).fill(7);
    writeLatin1(String.fromCharCode(...codes), bytes.subarray(1), 2);
    expect([...bytes]).toEqual([7, 7, 7, ...codes, 7]);
  }
});
