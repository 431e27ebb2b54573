import { describe, expect, test } from 'vitest';
import { bootNumber, limits, logIndex, nodeId, term, utf8 } from '../../src/base/index.ts';
import type { Message } from '../../src/core/raft/index.ts';
import type { NodeMessage, PeerFrame } from '../../src/protocol/index.ts';
import {
  decodePeerFrame,
  decodePeerHello,
  encodePeerFrame,
  encodePeerHello,
  peerProtocol,
  splitPeerFrame,
} from '../../src/protocol/index.ts';
import {
  captureError,
  cluster,
  commandEntry,
  entryOf,
  jointMembership,
  nodeA,
  withByte,
} from './support.ts';

const at = (index: number, ofTerm: number) => ({ index: logIndex(index), term: term(ofTerm) });
const three = term(3);
const meta = {
  index: logIndex(50),
  term: three,
  time: entryOf(50, 3, { kind: 'noop' }).time,
  membership: jointMembership,
  membershipAt: at(40, 2),
};

const appendRequest = (...entries: ReturnType<typeof commandEntry>[]): Message => ({
  kind: 'appendRequest',
  term: three,
  previous: at(10, 2),
  commit: logIndex(9),
  entries,
});

const chunk: NodeMessage = {
  kind: 'snapshotPiece',
  index: logIndex(50),
  term: three,
  meta,
  position: 0,
  size: 10,
  bytes: utf8('12345'),
};
const digestPoint = { index: logIndex(64), version: 1, digest: '00000001deadbeefffffffff12345678' };
const digest: Extract<NodeMessage, { kind: 'digest' }> = {
  kind: 'digest',
  term: three,
  reports: [
    {
      node: nodeId('AAAAAAAAAAAAAAAA'),
      boot: bootNumber(2),
      n: 7,
      points: [{ ...digestPoint, index: logIndex(2 ** 40) }, digestPoint],
    },
    { node: nodeId('BBBBBBBBBBBBBBBB'), boot: bootNumber(1), n: 0, points: [] },
  ],
};
/** Round-trips a frame, giving what the receiver would see. */
const received = (frame: PeerFrame) => decodePeerFrame(encodePeerFrame(frame));

describe('peer frames', () => {
  test('re-encodes a received frame to identical bytes', () => {
    const frame = received({
      messages: [appendRequest(commandEntry(11, 3, 'x'))],
      nodeMessages: [],
    });
    expect(encodePeerFrame(frame)).toEqual(
      encodePeerFrame({ messages: [appendRequest(commandEntry(11, 3, 'x'))], nodeMessages: [] }),
    );
  });

  test('rejects entries with a gap, a decreasing term or a future term', () => {
    const refused = (...entries: ReturnType<typeof commandEntry>[]) =>
      captureError(() => received({ messages: [appendRequest(...entries)], nodeMessages: [] }));
    expect(refused(commandEntry(12, 3, 'x'))).toContain('entry 12 follows 10');
    expect(refused(commandEntry(11, 3, 'x'), commandEntry(13, 3, 'y'))).toContain(
      'entry 13 follows 11',
    );
    expect(refused(commandEntry(11, 3, 'x'), commandEntry(12, 2, 'y'))).toContain(
      'entry term 2 is not between 3 and 3',
    );
    expect(refused(commandEntry(11, 4, 'x'))).toContain('entry term 4 is not between 2 and 3');
  });

  test('rejects impossible counts before allocating', () => {
    const bytes = encodePeerFrame({ messages: [], nodeMessages: [] });
    expect(captureError(() => decodePeerFrame(withByte(bytes, 3, 0xff)))).toContain(
      'items cannot fit',
    );
    expect(captureError(() => decodePeerFrame(withByte(bytes, 7, 0xff)))).toContain(
      'items cannot fit',
    );
  });

  test('rejects an oversized frame, and a chunk that is too large or out of range', () => {
    const large = new Uint8Array(limits.nodeFrameBytesMax + 1);
    expect(captureError(() => decodePeerFrame(large))).toContain('exceed the limit of 25165824');
    const bytes = new Uint8Array(limits.snapshotChunkBytesMax + 1);
    const tooLarge = { ...chunk, size: bytes.length, bytes };
    expect(captureError(() => received({ messages: [], nodeMessages: [tooLarge] }))).toContain(
      'snapshot chunk too large',
    );
    const many = {
      ...digest,
      reports: digest.reports.map((report) => ({
        ...report,
        points: Array.from({ length: limits.digestPointsMax + 1 }, () => digestPoint),
      })),
    };
    expect(captureError(() => received({ messages: [], nodeMessages: [many] }))).toContain(
      `exceed the limit of ${limits.digestPointsMax}`,
    );
    const tooFar = { ...chunk, position: 6 };
    expect(captureError(() => received({ messages: [], nodeMessages: [tooFar] }))).toContain(
      'chunk extends past the end of the snapshot',
    );
  });

  test('splits a frame between messages, in order', () => {
    const messages = [appendRequest(), appendRequest(commandEntry(11, 2, 'one'))];
    const frame = { messages, nodeMessages: [chunk, digest] };
    const parts = splitPeerFrame(frame);
    expect(parts.length).toBe(4);
    expect(parts.flatMap((part) => part.messages)).toEqual(frame.messages);
    expect(parts.flatMap((part) => part.nodeMessages)).toEqual(frame.nodeMessages);
  });
});

describe('peer hellos', () => {
  const hello = {
    version: 3,
    oldestVersion: 2,
    lineage: { clusterId: cluster, epoch: 2, epochId: 'ABC' },
    clusterName: 'pröd',
    nodeId: nodeA,
    boot: bootNumber(9),
    address: '10.0.0.1:8046',
    secretHash: new Uint8Array([1, 2, 3]),
    nonce: new Uint8Array(0),
  };

  test('rejects a nonce of the wrong length', () => {
    const short = encodePeerHello({ ...hello, nonce: new Uint8Array(31) });
    expect(captureError(() => decodePeerHello(short))).toContain(
      'a nonce must be 32 bytes or empty',
    );
  });

  test('decodes a newer hello, so that a rejection can name both versions', () => {
    const later = { ...hello, version: peerProtocol.newest + 1 };
    const bytes = new Uint8Array([...encodePeerHello(later), 1, 2, 3]);
    expect(decodePeerHello(bytes)).toEqual(later);
    const present = new Uint8Array([...encodePeerHello(hello), 1, 2, 3]);
    expect(captureError(() => decodePeerHello(present))).toContain('3 trailing bytes');
  });

  test('rejects input that is not a hello', () => {
    expect(captureError(() => decodePeerHello(utf8('GET / HTTP/1.1')))).toContain(
      'does not begin with "dzp1"',
    );
    expect(captureError(() => decodePeerHello(new Uint8Array(0)))).toContain('ERR_BAD_FRAME');
  });
});
