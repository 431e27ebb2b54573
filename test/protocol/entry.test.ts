import { describe, expect, test } from 'vitest';
import { emptyMembership, logIndex, noTime, term } from '../../src/base/index.ts';
import type { EntryPayload } from '../../src/core/raft/index.ts';
import {
  decodeEntry,
  decodeMembership,
  decodeSnapshotMeta,
  encodedEntryLength,
  encodeEntry,
  encodeMembership,
  encodeSnapshotMeta,
  entryHeaderBytes,
} from '../../src/protocol/index.ts';
import {
  addressesOf,
  captureError,
  commandEntry,
  entryOf,
  jointMembership,
  nodeA,
  nodeB,
  nodeC,
  withByte,
} from './support.ts';

const payloads: EntryPayload[] = [
  { kind: 'noop' },
  { kind: 'command', bytes: new Uint8Array([1, 2, 3]) },
  { kind: 'command', bytes: new Uint8Array(0) },
  { kind: 'membership', membership: jointMembership },
];

describe('entries', () => {
  test.each(payloads)('re-encodes a decoded $kind entry to identical bytes', (payload) => {
    const bytes = encodeEntry(entryOf(42, 3, payload));
    const read = decodeEntry(bytes);
    expect(encodeEntry(read)).toEqual(bytes);
    expect(encodedEntryLength(read)).toBe(bytes.length);
  });

  test('decodes a command as a view of the input', () => {
    const bytes = encodeEntry(commandEntry(1, 1, 'abc'));
    const read = decodeEntry(bytes);
    if (read.kind !== 'command') throw new Error('not a command');
    expect(read.bytes.buffer).toBe(bytes.buffer);
    expect(read.bytes.byteOffset).toBe(bytes.byteOffset + entryHeaderBytes);
  });

  test('accepts numbers up to 2^53 - 1 and rejects larger ones', () => {
    const most = Number.MAX_SAFE_INTEGER;
    const bytes = encodeEntry(entryOf(0, most, { kind: 'noop' }));
    expect(decodeEntry(bytes).term).toBe(most);
    expect(captureError(() => decodeEntry(withByte(bytes, 22, 0x20)))).toBe(
      'ERR_BAD_FRAME Cannot read an entry at byte 16: a number is above 2^53 - 1',
    );
  });

  test('decodes a view at an offset in its buffer', () => {
    const bytes = encodeEntry(commandEntry(9, 2, 'payload'));
    const room = new Uint8Array(bytes.length + 10).fill(0xff);
    room.set(bytes, 5);
    const read = decodeEntry(room.subarray(5, 5 + bytes.length));
    expect(read.index).toBe(9);
    expect(read).toEqual(commandEntry(9, 2, 'payload'));
  });

  test.each([
    ['an unknown format', 0, 2, 'at byte 0: unknown format 2'],
    ['an unknown kind', 1, 9, 'at byte 1: unknown kind 9'],
    ['nonzero reserved bytes', 2, 1, 'at byte 2: bytes 2 and 3 are not zero'],
    [
      'a wrong payload length',
      4,
      2,
      'at byte 4: the payload has 1 bytes, but the header declares 2',
    ],
  ])('rejects %s', (_, at, value, message) => {
    const bytes = encodeEntry(commandEntry(1, 1, 'x'));
    expect(captureError(() => decodeEntry(withByte(bytes, at, value)))).toContain(message);
  });

  test('rejects an entry with trailing bytes', () => {
    const longer = new Uint8Array([...encodeEntry(commandEntry(1, 1, 'x')), 0]);
    expect(captureError(() => decodeEntry(longer))).toContain(
      'has 2 bytes, but the header declares 1',
    );
  });

  test('rejects a no-op with a payload', () => {
    const bytes = withByte(encodeEntry(commandEntry(1, 1, 'x')), 1, 0);
    expect(captureError(() => decodeEntry(bytes))).toContain('1 trailing bytes');
  });
});

describe('memberships', () => {
  const final = { ...jointMembership, outgoing: null, learnersNext: [], learners: [nodeB] };

  test('round-trips an empty membership', () => {
    expect(decodeMembership(encodeMembership(emptyMembership))).toEqual(emptyMembership);
  });

  test('encodes equal memberships identically, regardless of map order', () => {
    const turned = {
      ...jointMembership,
      addresses: new Map([...jointMembership.addresses].reverse()),
    };
    expect(encodeMembership(turned)).toEqual(encodeMembership(jointMembership));
  });

  test('round-trips a non-ASCII address', () => {
    const addresses = new Map([[nodeA, 'höst.例:8046']]);
    const membership = { ...final, voters: [nodeA], learners: [], parked: [], addresses };
    expect(decodeMembership(encodeMembership(membership))).toEqual(membership);
  });

  test('asserts when encoding a member without an address', () => {
    const addresses = addressesOf(nodeA, nodeC);
    expect(() => encodeMembership({ ...jointMembership, addresses })).toThrow(
      'a membership must have one address per member',
    );
  });

  test.each([
    [1, 2, 'unknown flags 2'],
    [1, 0, 'a final membership cannot have outgoing voters'],
    [4, 0x61, 'a node id must be 16 characters of A-Z2-7'],
  ])('rejects byte %i set to %i', (at, value, message) => {
    const bytes = withByte(encodeMembership(jointMembership), at, value);
    expect(captureError(() => decodeMembership(bytes))).toContain(message);
  });

  test('rejects an out-of-range index, a duplicate member and an extra address', () => {
    const bytes = encodeMembership(jointMembership);
    const parkedAt = bytes.length - 1;
    expect(captureError(() => decodeMembership(withByte(bytes, parkedAt, 3)))).toContain(
      'member index 3 is out of range',
    );
    const outgoingSecond = bytes.length - 6;
    expect(captureError(() => decodeMembership(withByte(bytes, outgoingSecond, 0)))).toContain(
      'duplicate member in a list',
    );
    const learnersNextAt = bytes.length - 3;
    const stray = withByte(withByte(bytes, outgoingSecond, 1), learnersNextAt, 0);
    expect(captureError(() => decodeMembership(stray))).toContain('an address has no member');
  });
});

describe('snapshot metadata', () => {
  const meta = {
    index: logIndex(100),
    term: term(4),
    time: noTime,
    membership: jointMembership,
    membershipAt: { index: logIndex(97), term: term(3) },
  };

  test('rejects an unknown format', () => {
    const bytes = withByte(encodeSnapshotMeta(meta), 0, 7);
    expect(captureError(() => decodeSnapshotMeta(bytes))).toContain('unknown format 7');
  });
});
