import { crc32 } from 'node:zlib';
import { expect, test } from 'vitest';
import { combineChecksums } from '../../../src/server/values/combine-checksums.ts';

test.each([0, 1, 255, 256, 257, 6000, 65_535, 65_536, 1_234_567, 2 ** 24 + 300])(
  "equals zlib's checksum after %i more bytes",
  (length) => {
    const second = Buffer.alloc(length, 'some value');
    for (const first of [0, 1, 0xffffffff, crc32('first')])
      expect(combineChecksums(first, crc32(second), length)).toBe(crc32(second, first) | 0);
  },
);
