import { readdirSync, readFileSync } from 'node:fs';
import { type CommandEnvelope, noAuthorship } from '../../src/core/tree/index.ts';
import {
  decodeEntry,
  decodeEnvelope,
  decodeKnownStarts,
  decodePeerFrame,
  decodePeerHello,
  decodePeerProof,
  decodeRevertRecord,
  decodeSnapshotMeta,
  decodeStartsReport,
  encodeEntry,
  encodeEnvelope,
  encodeKnownStarts,
  encodePeerFrame,
  encodePeerHello,
  encodePeerProof,
  encodeRevertRecord,
  encodeSnapshotMeta,
  encodeStartsReport,
} from '../../src/protocol/index.ts';
import type { DoozerRequest, DoozerResponse } from '../../src/protocol/legacy/index.ts';
import {
  decodeDoozerRequest,
  decodeDoozerResponse,
  emptyDoozerRequest,
  emptyDoozerResponse,
  encodeDoozerRequest,
  encodeDoozerResponse,
} from '../../src/protocol/legacy/index.ts';
import {
  decodeClientHello,
  decodeReplies,
  decodeRequests,
  decodeServerHello,
  encodeClientHello,
  encodeReplies,
  encodeRequests,
  encodeServerHello,
} from '../../src/protocol/native/index.ts';
import { fromHex } from './support.ts';

export type Codec = {
  readonly encode: (value: never) => Uint8Array;
  readonly decode: (bytes: Uint8Array) => unknown;
};

const codec = <T>(
  encode: (value: T) => Uint8Array,
  decode: (bytes: Uint8Array) => unknown,
): Codec => ({ encode, decode });

/** Defaults for optional request fields. */
const defaults = { least: null, lease: 0, previous: false, replica: null };
const body = (frame: Uint8Array) => frame.subarray(4);
export const codecs: Record<string, Codec> = {
  entry: codec(encodeEntry, decodeEntry),
  'snapshot-meta': codec(encodeSnapshotMeta, decodeSnapshotMeta),
  command: codec(
    (envelope: CommandEnvelope) => encodeEnvelope({ ...noAuthorship, ...envelope }),
    decodeEnvelope,
  ),
  'peer-hello': codec(encodePeerHello, decodePeerHello),
  'peer-proof': codec(encodePeerProof, decodePeerProof),
  'peer-frame': codec(encodePeerFrame, decodePeerFrame),
  starts: codec(encodeStartsReport, decodeStartsReport),
  'known-starts': codec(encodeKnownStarts, decodeKnownStarts),
  'revert-record': codec(encodeRevertRecord, decodeRevertRecord),
  'client-hello': codec(encodeClientHello, decodeClientHello),
  'server-hello': codec(encodeServerHello, decodeServerHello),
  requests: codec(
    (requests: object[]) => encodeRequests(requests.map((it) => ({ ...defaults, ...it })) as never),
    decodeRequests,
  ),
  replies: codec(encodeReplies, decodeReplies),
  'doozer-request': codec(
    (request: Partial<DoozerRequest>) => encodeDoozerRequest({ ...emptyDoozerRequest, ...request }),
    (frame) => present(decodeDoozerRequest(body(frame))),
  ),
  'doozer-response': codec(
    (response: Partial<DoozerResponse>) =>
      encodeDoozerResponse({ ...emptyDoozerResponse, ...response }),
    (frame) => present(decodeDoozerResponse(body(frame))),
  ),
};

/** Returns the message without its `null` fields. */
export const present = (message: object | null) =>
  message === null
    ? null
    : Object.fromEntries(Object.entries(message).filter(([, value]) => value !== null));

const directory = new URL('../scenarios/protocol/', import.meta.url);

/** The codec name and bytes of every message in the golden scenarios. */
export const goldenMessages: [string, Uint8Array][] = readdirSync(directory).flatMap((file) =>
  [
    ...readFileSync(new URL(file, directory), 'utf8').matchAll(
      /^([a-z-]+)\n.+\n----\n([0-9a-f \n]+)/gm,
    ),
  ]
    .filter(([, name]) => name in codecs)
    .map(([, name, hex]): [string, Uint8Array] => [name, fromHex(hex)]),
);
