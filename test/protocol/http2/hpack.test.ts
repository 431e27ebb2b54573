import { describe, expect, test } from 'vitest';
import { HpackDecoder } from '../../../src/protocol/http2/hpack.ts';
import { integer, join, literal } from './support.ts';

function createDecoder() {
  const decoder = new HpackDecoder();
  return (...parts) => {
    const bytes = join(0xff, ...parts, 0xff);
    return (
      decoder.decode(bytes, 1, bytes.length - 1)?.map(({ name, value }) => `${name}=${value}`) ??
      null
    );
  };
}
const indexed = (index) => integer(index, 127, 0x80);
const added = (name, value) => literal(name, value, 0x40);
const resize = (size) => integer(size, 31, 0x20);
/** A field named `x` whose value has these Huffman-coded bits. */
function huffman(bits) {
  const bytes = bits
    .replaceAll(' ', '')
    .match(/.{8}/g)
    .map((byte) => Number.parseInt(byte, 2));
  return join(0, 1, 'x', 0x80 | bytes.length, bytes);
}

describe('the HPACK decoder', () => {
  test('knows the static table', () => {
    expect(createDecoder()(...[1, 3, 7, 16, 31, 61].map(indexed))).toEqual([
      ':authority=',
      ':method=POST',
      ':scheme=https',
      'accept-encoding=gzip, deflate',
      'content-type=',
      'www-authenticate=',
    ]);
  });

  test('adds only literals with indexing to the table, newest first', () => {
    const decode = createDecoder();
    decode(added('a', '1'), literal('b', '2'), literal('c', '3', 0x10), 0x44, 2, '/p');
    expect(decode(indexed(62), indexed(63))).toEqual([':path=/p', 'a=1']);
    expect(() => decode(indexed(64))).toThrow('index 64');
  });

  test('evicts the oldest entry, even if the new entry takes its name from it', () => {
    const decode = createDecoder();
    decode(resize(68), added('a', '1'), added('b', '2'));
    expect(decode(integer(63, 63, 0x40), 1, '3', indexed(62), indexed(63))).toEqual([
      'a=3',
      'a=3',
      'b=2',
    ]);
    expect(() => decode(indexed(64))).toThrow('index 64');
  });

  test.each([
    ['an entry that is larger than the table', added('big', 'x'.repeat(4062))],
    ['a size of zero, followed by a larger one', join(resize(0), resize(4096))],
  ])('empties the table for %s', (_, bytes) => {
    const decode = createDecoder();
    decode(added('a', '1'));
    decode(bytes);
    expect(() => decode(indexed(62))).toThrow('index 62');
  });

  test('maintains the table while it skips headers that exceed the limit', () => {
    const decode = createDecoder();
    expect(
      decode(added('a', 'x'.repeat(4000)), Array(5000).fill(0x80 | 62), added('b', '2')),
    ).toBeNull();
    expect(decode(indexed(62))).toEqual(['b=2']);
  });

  test.each([
    ['a', '00011 111'],
    ['0 ', '00000 010100 11111'],
    ['&', '11111000'],
    ['\n', `${'1'.repeat(28)}00 11`],
    ['\xff', `${'1'.repeat(21)}01110 111111`],
  ])('decodes the Huffman code of %j', (text, bits) => {
    expect(createDecoder()(huffman(bits))).toEqual([`x=${text}`]);
  });

  test.each([
    ['index 0', [0x80], 'index 0'],
    ['an index beyond the table', indexed(62), 'index 62'],
    ['a name index beyond the table', [0x7e, 0], 'index 62'],
    ['a table size above the setting', resize(4097), 'table size 4097'],
    ['a size update after a field', [0x82, 0x20], 'follows a field'],
    ['an endless integer', [0xff, 0x80, 0x80, 0x80, 0x80, 0x80, 1], 'too long'],
    ['a truncated integer', [0xff, 0x80], 'ends inside'],
    ['a missing value', [0x44], 'ends inside'],
    ['a truncated string', [0x44, 2, 0x2f], 'ends inside'],
    ['padding with a zero bit', huffman('00011 110'), 'Huffman'],
    ['eight bits of padding', huffman('11111000 11111111'), 'Huffman'],
    ['the end-of-string symbol', huffman('1'.repeat(32)), 'Huffman'],
  ])('rejects %s', (_, bytes, reason) => {
    expect(() => createDecoder()(bytes)).toThrow(reason);
  });
});
