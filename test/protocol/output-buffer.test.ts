import { expect, test } from 'vitest';
import { Writer } from '../../src/protocol/writer.ts';

test('an oversized message gets a buffer that fits it, and the shared buffer stays in use', () => {
  const writer = new Writer();
  const write = (length: number, fill: number) => {
    writer.beginMessage().u8(fill);
    writer.writeBytes(new Uint8Array(length).fill(fill));
    writer.writeBytes(new Uint8Array(99).fill(fill));
    return writer.endMessage();
  };
  const lengths = [10, 100_000, 10, 65_000, 1_000_000, 10];
  const messages = lengths.map((length, i) => write(length, i + 1));
  expect(messages[2].buffer).toBe(messages[0].buffer);
  expect(messages[1].buffer.byteLength).toBeLessThan(101_000);
  expect(messages.map(({ length }) => length - 100)).toEqual(lengths);
  expect(messages.map((bytes) => [...new Set(bytes)])).toEqual([[1], [2], [3], [4], [5], [6]]);
});
