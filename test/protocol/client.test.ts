import { describe, expect, test } from 'vitest';
import { noLease, noSession, utf8 } from '../../src/base/index.ts';
import type { NativeRequest } from '../../src/protocol/native/index.ts';
import {
  decodeReplies,
  decodeRequests,
  encodeReplies,
  encodeRequests,
} from '../../src/protocol/native/index.ts';
import { captureError, fromHex, nodeA, nodeB, packed } from './support.ts';

const set: NativeRequest = {
  kind: 'set',
  tag: 1,
  path: '/a',
  body: utf8('body'),
  rev: -1,
  session: noSession,
  seq: 0,
  ackedBelow: 0,
  lease: noLease,
};

describe('the native protocol', () => {
  test('decodes bodies as plain Uint8Array views of the message', () => {
    const message = Buffer.from(encodeRequests([set]));
    const [request] = decodeRequests(message);
    expect(request.body.constructor).toBe(Uint8Array);
    expect(request.body.buffer).toBe(message.buffer);
  });

  test('encoding a message does not overwrite earlier ones', () => {
    const first = encodeReplies([{ kind: 'pong', tag: 1 }]);
    const copy = first.slice();
    for (let tag = 0; tag < 10_000; tag++) encodeReplies([{ kind: 'pong', tag }]);
    expect(first).toEqual(copy);
  });

  test('decodes an unknown verb with its tag, and still decodes the other requests', () => {
    const message = packed([
      [77, 5, 'what', ['ever', 1]],
      [18, 6],
    ]);
    expect(decodeRequests(message)).toEqual([
      { kind: 'unknown', tag: 5, verb: 77 },
      { kind: 'ping', tag: 6 },
    ]);
    expect(() => encodeRequests([{ kind: 'unknown', tag: 5, verb: 77 }])).toThrow('cannot encode');
  });

  test('maps an unknown error code to one with the same effect', () => {
    const error = (effect: number) => packed([[0, 1, 'ERR_NEW', 'why', effect, null, null, null]]);
    expect(decodeReplies(error(0))).toMatchObject([
      { code: 'ERR_BAD_ARGUMENT', effect: 'none', detail: 'ERR_NEW: why' },
    ]);
    expect(decodeReplies(error(1))).toMatchObject([
      { code: 'ERR_OUTCOME_UNKNOWN', effect: 'unknown', detail: 'ERR_NEW: why' },
    ]);
  });

  test('accepts small integers encoded in eight bytes', () => {
    const ping = new Uint8Array([
      0x91, 0x92, 0xcf, 0, 0, 0, 0, 0, 0, 0, 18, 0xd3, 0, 0, 0, 0, 0, 0, 0, 6,
    ]);
    expect(decodeRequests(ping)).toEqual([{ kind: 'ping', tag: 6 }]);
  });

  test.each<[string, unknown, string]>([
    ['a message that is not a list', 5, 'expected a list, not type 0x5'],
    ['an item that is not a list', [5], 'expected a list, not type 0x5'],
    ['no verb', [[]], 'a list has too few values'],
    ['a missing field', [[1, 1, '/a']], 'a list has too few values'],
    ['an extra field', [[18, 1, 1]], 'a list has 1 extra values'],
    ['a negative tag', [[18, -1]], 'expected a non-negative number, not -1'],
    ['a fractional tag', [[18, 0.5]], 'expected an integer'],
    ['a tag above 2^53', [[18, 2 ** 53]], 'expected an integer within 2^53 - 1'],
    ['a binary path', [[1, 1, utf8('/a'), null]], 'expected a string, not type 0xc4'],
    ['a string body', [[2, 1, '/a', 'x', 0, 0, 0, 0]], 'expected bytes, not type 0xa1'],
    ['an invalid node id', [[16, 1, 'x', 'a:1', 'local', null, null]], 'invalid node id'],
    ['string lease ids', [[24, 1, ['x'], true]], 'expected an integer, not type 0xa1'],
    ['a non-boolean flag', [[24, 1, [], 1]], 'expected true or false, not type 0x1'],
    ['an unknown compare', [[21, 1, [[9, '/a']], [], [], 0, 0, 0]], 'unknown kind 9'],
    [
      'an unknown relation',
      [[21, 1, [[1, '/a', 4, 0]], [], [], 0, 0, 0]],
      'expected one of equal, unequal',
    ],
    [
      'an extra field in an operation',
      [[21, 1, [], [], [[5, '/a', 1]], 0, 0, 0]],
      '1 extra values',
    ],
    [
      'operations that are not a list',
      [[21, 1, [], 5, [], 0, 0, 0]],
      'expected a list, not type 0x5',
    ],
    ['an extra field in a get', [[1, 1, '/a', null, 5, 5]], 'a list has 1 extra values'],
    ['a negative least', [[1, 1, '/a', null, -5]], 'expected a non-negative number, not -5'],
  ])('rejects requests with %s', (_, value, message) => {
    expect(captureError(() => decodeRequests(packed(value)))).toContain(message);
  });

  test.each<[string, string, string]>([
    ['a map', '81 a1 61 01', 'at byte 0: expected a list, not type 0x81'],
    ['a date', '91 94 01 01 a1 61 d6ff 00000000', 'at byte 6: expected an integer, not type 0xd6'],
    ['a msgpackr record', 'd47240 91 a1 61 01', 'at byte 0: expected a list, not type 0xd4'],
    [
      'a map in an unknown verb',
      '91 93 4d 01 81 01 01',
      'at byte 4: expected an integer, not type 0x81',
    ],
    ['undefined', '91 92 12 d40000', 'at byte 3: expected an integer, not type 0xd4'],
    ['a truncated string', '91 94 01 01 a5 61', 'at byte 5: needed 5 bytes, only 1 left'],
    ['a truncated list', '91 dd ffffffff', 'at byte 6: needed 1 bytes, only 0 left'],
    ['trailing bytes', '91 92 12 01 00', 'at byte 4: 1 trailing bytes'],
    ['nothing', '', 'at byte 0: needed 1 bytes, only 0 left'],
  ])('rejects %s in a request message and reports the byte offset', (_, hex, message) => {
    expect(captureError(() => decodeRequests(fromHex(hex)))).toBe(
      `ERR_BAD_FRAME Cannot read a request ${message}`,
    );
  });

  test('rejects a message with more requests than may be in flight', () => {
    const many = Array.from({ length: 4097 }, (_, tag): NativeRequest => ({ kind: 'ping', tag }));
    expect(captureError(() => decodeRequests(encodeRequests(many)))).toContain(
      'exceeds the limit of 4096',
    );
  });

  test('rejects a membership with an extra or missing address', () => {
    const message = (addresses: unknown) =>
      packed([[10, 1, 'local', null, [[nodeA], null, [], [], [], addresses], [1, 1]]]);
    expect(decodeReplies(message([[nodeA, 'a:1']]))).toHaveLength(1);
    for (const wrong of [
      [],
      [[nodeB, 'b:1']],
      [
        [nodeA, 'a:1'],
        [nodeB, 'b:1'],
      ],
    ]) {
      expect(captureError(() => decodeReplies(message(wrong)))).toContain('one address');
    }
  });
});

test('a cancel is quiet only with the extra field', () => {
  const cancel: NativeRequest = { kind: 'cancel', tag: 7, isQuiet: true };
  expect(decodeRequests(packed([[13, 7]]))).toEqual([{ ...cancel, isQuiet: false }]);
  expect(decodeRequests(encodeRequests([cancel]))).toEqual([cancel]);
});
