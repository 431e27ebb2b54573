import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { list, unpack } from '../../src/protocol/native/codecs.ts';
import { fileList } from '../../src/protocol/native/file-list.ts';
import { nativeProtocol } from '../../src/protocol/native/hello.ts';
import { packReplies } from '../../src/protocol/native/reply-writer.ts';
import { file as fileCodec } from '../../src/protocol/native/values.ts';
import { scale } from '../support/scale.ts';
import { hexOf, withByte } from './support.ts';

const plain = list(fileCodec);

const mostly = (usual, rare) => fc.oneof({ arbitrary: usual, weight: 12 }, rare);
const number = mostly(
  fc.constantFrom(0, 127, 128, 255, 256, 65_535, 65_536, 2 ** 31, 2 ** 32 - 1),
  fc.constantFrom(2 ** 32, 2 ** 53 - 1),
);
const text = mostly(
  fc.constantFrom('', 'a', 'b', 'xaaaaaaaa', 'aaaaxaaaa', 'aaaaaaaax', 'a'.repeat(32)),
  fc.constantFrom('é', 'Ā', ...[31, 128, 129, 256].map((length) => 'a'.repeat(length))),
);
const body = fc
  .constantFrom(0, 1, 255, 256)
  .map((length) => Uint8Array.from({ length }, (_, i) => i));
const author = fc.record({ name: text, address: text });
const files = fc.array(author, { minLength: 1, maxLength: 3 }).chain((authors) => {
  const by = fc
    .tuple(fc.constantFrom(...authors), number)
    .map(([each, seconds]) => ({ ...each, time: Math.min(seconds, 2 ** 33) * 1000 }));
  const file = fc.record({
    ...{ path: text, body, revision: number, created: number, lease: number },
    ...{ by: mostly(by, fc.constant(null)), etcdCreated: mostly(fc.constant(undefined), number) },
  });
  return fc.array(file, { maxLength: 8 });
});

const encode = (codec, values) =>
  packReplies(nativeProtocol.newest, (to) => codec.write(to, values));

/** Returns the files as a string, or the error message. */
function decode(codec, bytes) {
  try {
    const decoded = unpack(bytes, 'a page', codec.read);
    return JSON.stringify(decoded.map((file) => ({ ...file, body: hexOf(file.body) })));
  } catch (error) {
    return error.message;
  }
}

test('encodes and decodes like the plain codec', async () => {
  await fc.assert(
    fc.property(files, (values) => {
      const bytes = encode(plain, values);
      expect(hexOf(encode(fileList, values))).toBe(hexOf(bytes));
      expect(decode(fileList, bytes)).toBe(decode(plain, bytes));
    }),
    { numRuns: scale(2000, 200) },
  );
});

test('encodes and decodes files that outgrow the output buffer', () => {
  const values = [65_535, 65_536, 3].map((length) => ({
    ...{ path: '/a', body: new Uint8Array(length).fill(7), revision: 2, created: 1, lease: 0 },
    by: { name: 'a', address: 'b', time: 1000 },
  }));
  const bytes = encode(plain, values);
  expect(hexOf(encode(fileList, values))).toBe(hexOf(bytes));
  expect(decode(fileList, bytes)).toBe(decode(plain, bytes));
});

test('decodes a damaged or truncated page like the plain codec', async () => {
  const byte = fc.oneof(fc.nat(255), fc.constantFrom(0x93, 0x96, 0xbf, 0xc0, 0xc6, 0xce, 0xdb));
  const damages = fc.array(fc.tuple(fc.nat(), byte), { minLength: 10 });
  await fc.assert(
    fc.property(files, damages, (values, edits) => {
      const small = values.map((file) => ({ ...file, body: file.body.subarray(0, 3) }));
      const bytes = encode(plain, small);
      for (const [position, value] of edits) {
        const at = position % bytes.length;
        for (const damaged of [withByte(bytes, at, value), bytes.subarray(0, at)])
          expect(decode(fileList, damaged)).toBe(decode(plain, damaged));
      }
    }),
    { numRuns: scale(1000, 50) },
  );
});
