import { unpack } from 'msgpackr';
import { expect, test } from 'vitest';
import { utf8 } from '../../src/base/index.ts';
import { decodeReplies, encodeReplies } from '../../src/protocol/native/index.ts';

const by = { name: 'deploy', address: '10.0.0.7', time: 1_798_153_610_000 };
const eventAt = (revision: number) =>
  ({ kind: 'set', path: '/a', body: utf8('é'), revision, previous: null, by, lease: 0 }) as const;

test('the fan-out encoding decodes to the same values as the regular encoding', () => {
  const numbers = [1, 127, 128, 255, 65_536, 2 ** 32 - 1, 2 ** 32, 2 ** 53 - 1];
  for (const count of [1, 15, 16, 300]) {
    const replies = Array.from({ length: count }, (_, i) => {
      const event = eventAt(numbers[(i >> 2) % numbers.length]);
      const progress = numbers[(i + 3) % numbers.length];
      return {
        kind: 'events',
        tag: numbers[i % numbers.length],
        progress,
        events: [event],
      } as const;
    });
    for (const version of [4, 7, 10]) {
      // Adding any other kind of reply forces the regular encoding.
      const plain = unpack(encodeReplies([...replies, { kind: 'pong', tag: 1 }], version));
      const together = encodeReplies(replies, version);
      expect(unpack(together)).toEqual(plain.slice(0, -1));
      if (version === 10) expect(decodeReplies(together)).toEqual(replies);
    }
  }
});
