import { expect, test } from 'vitest';
import { isRecyclable } from '../../src/protocol/output-buffer.ts';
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

test('a recycled buffer serves one later message that nearly fills it', () => {
  const writer = new Writer();
  const write = (length: number, fill: number) => {
    writer.beginMessage().writeBytes(new Uint8Array(length).fill(fill));
    return writer.endMessage();
  };
  const recycled = write(200_000, 9);
  writer.recycle(recycled);
  const lengths = [10, 100_000, 300_000, 190_000, 190_000];
  const messages = lengths.map((length, i) => write(length, i));
  const reused = messages.map(({ buffer }) => buffer === recycled.buffer);
  expect(reused).toEqual([false, false, false, true, false]);
  expect(messages.map(({ length }) => length)).toEqual(lengths);
  expect(messages.map((bytes) => [...new Set(bytes)])).toEqual([[0], [1], [2], [3], [4]]);
  expect([...messages, write(600_000, 0)].map(isRecyclable)).toEqual([
    ...[false, true, true, true, true, false],
  ]);
});
