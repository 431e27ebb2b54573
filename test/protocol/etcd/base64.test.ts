import { expect, test } from 'vitest';
import { decodeBase64 } from '../../../src/protocol/etcd/base64.ts';

test('accepts exactly the digits of both alphabets, at every position', () => {
  const characters = Array.from({ length: 400 }, (_, code) => String.fromCharCode(code));
  const digits = characters.filter((it) => /[\w+/-]/.test(it));
  for (const length of [6, 7, 8]) {
    for (let at = 0; at < length; at++) {
      const isIgnored = (it) => /[\r\n]/.test(it) || (it === '=' && at === 7);
      const accepted = characters.filter(
        (it) => !isIgnored(it) && decodeBase64(('Q'.repeat(at) + it).padEnd(length, 'Q')) !== null,
      );
      expect(accepted).toEqual(digits);
    }
  }
});
