import { Packr } from 'msgpackr';
import type { Membership, NodeId } from '../../src/base/index.ts';
import {
  bootNumber,
  ClusterError,
  clusterId,
  clusterTime,
  logIndex,
  nodeId,
  noSession,
  term,
  utf8,
} from '../../src/base/index.ts';
import type { Entry, EntryPayload } from '../../src/core/raft/index.ts';
import type { Command, CommandEnvelope } from '../../src/core/tree/index.ts';

// Encodes plain msgpack, as a third-party client would.
const packr = new Packr({ useRecords: false });
export const packed = (value: unknown) => new Uint8Array(packr.pack(value));

export const nodeA = nodeId('NODEAAAAAAAAAAAA');
export const nodeB = nodeId('NODEBBBBBBBBBBBB');
export const nodeC = nodeId('NODECCCCCCCCCCCC');
export const cluster = clusterId('CLUSTERAAAAAAAAA');

export const addressesOf = (...ids: NodeId[]) =>
  new Map(ids.map((id, i) => [id, `10.0.0.${i + 1}:8046`]));

export const jointMembership: Membership = {
  voters: [nodeA, nodeC],
  outgoing: [nodeA, nodeB],
  learners: [],
  learnersNext: [nodeB],
  parked: [nodeB],
  addresses: addressesOf(nodeA, nodeC, nodeB),
};

export const entryOf = (index: number, ofTerm: number, payload: EntryPayload): Entry => ({
  index: logIndex(index),
  term: term(ofTerm),
  time: clusterTime(index * 10),
  ...payload,
});

export const commandEntry = (index: number, ofTerm: number, text: string): Entry =>
  entryOf(index, ofTerm, { kind: 'command', bytes: utf8(text) });

export const envelopeOf = (command: Command, n = 7): CommandEnvelope => ({
  origin: { node: nodeA, boot: bootNumber(3), n },
  session: noSession,
  seq: 0,
  ackedBelow: 0,
  by: null,
  wallSeconds: 0,
  command,
});

export const hexOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex');
export const fromHex = (hex: string): Uint8Array =>
  new Uint8Array(Buffer.from(hex.replaceAll(/\s/g, ''), 'hex'));

/** Returns the code and message of the error that `act` throws. */
export function captureError(act: () => unknown): string {
  try {
    act();
  } catch (error) {
    if (error instanceof ClusterError) return `${error.code} ${error.message}`;
    throw error;
  }
  return 'nothing was thrown';
}

/** Returns a copy of `bytes` with the byte at `at` replaced. */
export function withByte(bytes: Uint8Array, at: number, value: number): Uint8Array {
  const copy = bytes.slice();
  copy[at] = value;
  return copy;
}
