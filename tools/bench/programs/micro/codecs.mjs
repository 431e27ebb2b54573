// Benchmarks the codecs of the legacy protocol, the native protocol and log entries.
import { room } from '../../dist.mjs';
import { entryOf } from '../entries.mjs';

const protocol = await room('protocol');
const ofClients = await room('protocol/native');
const ofDoozer = await room('protocol/legacy');

const value = new Uint8Array(256).map((_, i) => (i * 31) & 255);
const path = '/bench/k0001234';
const together = 64;

export function codecs(measure) {
  doozerFrames(measure);
  nativeFrames(measure);
  entries(measure);
}

function doozerFrames(measure) {
  const { DoozerFramer, decodeDoozerRequest, encodeDoozerRequest, encodeDoozerResponse } = ofDoozer;
  const { doozerVerbs, emptyDoozerRequest, emptyDoozerResponse } = ofDoozer;
  const set = { ...emptyDoozerRequest, tag: 7, verb: doozerVerbs.SET, path, value, rev: -1 };
  const frame = encodeDoozerRequest(set);
  // Use the framer to detect whether this build's encoder includes the length prefix.
  const stream = new DoozerFramer().push(frame).length === 1 ? frame : withLength(frame);
  const chunk = Buffer.concat(Array.from({ length: together }, () => stream));
  const framer = new DoozerFramer();
  measure('doozerRequestDecode', together, () => framer.push(chunk).map(decodeDoozerRequest));
  const answer = { ...emptyDoozerResponse, tag: 7, rev: 123_456 };
  measure('doozerResponseEncode', 1, () => encodeDoozerResponse(answer));
}

function withLength(frame) {
  const head = Buffer.alloc(4);
  head.writeUInt32BE(frame.length);
  return Buffer.concat([head, frame]);
}

function nativeFrames(measure) {
  const { decodeReplies, decodeRequests, encodeReplies, encodeRequests } = ofClients;
  const inSession = { session: 0, seq: 0, ackedBelow: 0, lease: 0 };
  const sets = Array.from({ length: together }, (_, tag) => {
    return { kind: 'set', tag, path, body: value, rev: -1, ...inSession };
  });
  const requests = encodeRequests(sets);
  measure('nativeRequestEncode', together, () => encodeRequests(sets));
  measure('nativeRequestDecode', together, () => decodeRequests(requests));
  const revisions = sets.map(({ tag }) => ({ kind: 'revision', tag, revision: 123_456 }));
  const replies = encodeReplies(revisions);
  measure('nativeReplyEncode', together, () => encodeReplies(revisions));
  measure('nativeReplyDecode', together, () => decodeReplies(replies));
}

function entries(measure) {
  const { decodeEntry, decodeEnvelope, encodeEntry } = protocol;
  const set = { kind: 'set', path, body: value, guard: -1 };
  measure('entryEncode', 1, () => encodeEntry(entryOf(7, set).entry));
  const bytes = encodeEntry(entryOf(7, set).entry);
  measure('entryDecode', 1, () => {
    const entry = decodeEntry(bytes);
    return decodeEnvelope((entry.payload ?? entry).bytes);
  });
}
