import { expect, test } from 'vitest';
import { copyLongLived, retainValue } from '../../src/protocol/slab.ts';

const some = (length: number, first: number): Uint8Array =>
  new Uint8Array(length).map((_, i) => first + i);

test('long-lived values are independent copies', () => {
  const lengths = [100, 0, 7, 256, 1, 64, 65, 257, 5000, 3, 256, 256, 256, 256, 256, 200];
  const source = lengths.map((length, i) => some(length + 2, i));
  const copies = source.map((bytes) => copyLongLived(bytes, 1, bytes.length - 1));
  const expected = source.map((bytes) => bytes.slice(1, -1));
  for (const bytes of source) bytes.fill(255);
  expect(copies).toEqual(expected);
});

test('four small values share a buffer, and none retains more than 1 KiB', () => {
  const values = Array.from({ length: 4000 }, (_, i) =>
    copyLongLived(some(256, i), 0, (i * 7) % 257),
  );
  const buffers = new Set(values.map(({ buffer }) => buffer));
  expect(Math.max(...[...buffers].map(({ byteLength }) => byteLength))).toBeLessThanOrEqual(1024);
  const sameSized = Array.from({ length: 4000 }, (_, i) => copyLongLived(some(100, i), 0, 100));
  expect(new Set(sameSized.map(({ buffer }) => buffer)).size).toBeLessThanOrEqual(1001);
  expect(copyLongLived(some(300, 0), 0, 300).buffer.byteLength).toBe(300);
});

test("a value shares its command's buffer only if it nearly fills it", () => {
  const command = some(8192, 0);
  const shared = retainValue(command, 100, 8192);
  expect(shared.buffer).toBe(command.buffer);
  expect(shared).toEqual(command.slice(100));
  const copied = retainValue(command.subarray(4096), 100, 4096);
  expect(copied.buffer.byteLength).toBe(3996);
  expect(copied).toEqual(command.slice(4196));
});

test('a small value is not copied, because the tree copies it', () => {
  const command = some(8192, 0);
  expect(retainValue(command, 100, 356).buffer).toBe(command.buffer);
  expect(retainValue(command, 100, 357).buffer.byteLength).toBe(257);
});
