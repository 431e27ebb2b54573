// Benchmarks the codecs of the legacy protocol, the native protocol and log entries.
import { loadModule } from '../../load-module.mjs';
import { entryOf } from '../entries.mjs';

const protocol = await loadModule('protocol');
const nativeCodecs = await loadModule('protocol/native');
const legacyCodecs = await loadModule('protocol/legacy');

const value = new Uint8Array(256).map((_, i) => (i * 31) & 255);
const path = '/bench/k0001234';
const batchSize = 64;

export function codecs(measure) {
  doozerFrames(measure);
  nativeFrames(measure);
  entries(measure);
}

function doozerFrames(measure) {
  const { DoozerFramer, decodeDoozerRequest, encodeDoozerRequest, encodeDoozerResponse } =
    legacyCodecs;
  const { doozerVerbs, emptyDoozerRequest, emptyDoozerResponse } = legacyCodecs;
  const set = { ...emptyDoozerRequest, tag: 7, verb: doozerVerbs.SET, path, value, rev: -1 };
  const frame = encodeDoozerRequest(set);
  // Use the framer to detect whether this build's encoder includes the length prefix.
  const stream = new DoozerFramer().push(frame).length === 1 ? frame : withLength(frame);
  const chunk = Buffer.concat(Array.from({ length: batchSize }, () => stream));
  const framer = new DoozerFramer();
  measure('doozerRequestDecode', batchSize, () => framer.push(chunk).map(decodeDoozerRequest));
  const answer = { ...emptyDoozerResponse, tag: 7, rev: 123_456 };
  measure('doozerResponseEncode', 1, () => encodeDoozerResponse(answer));
}

function withLength(frame) {
  const head = Buffer.alloc(4);
  head.writeUInt32BE(frame.length);
  return Buffer.concat([head, frame]);
}

function nativeFrames(measure) {
  const { decodeReplies, decodeRequests, encodeReplies, encodeRequests } = nativeCodecs;
  const inSession = { session: 0, seq: 0, ackedBelow: 0, lease: 0 };
  const sets = Array.from({ length: batchSize }, (_, tag) => {
    return { kind: 'set', tag, path, body: value, rev: -1, ...inSession };
  });
  const requests = encodeRequests(sets);
  measure('nativeRequestEncode', batchSize, () => encodeRequests(sets));
  measure('nativeRequestDecode', batchSize, () => decodeRequests(requests));
  const revisions = sets.map(({ tag }) => ({ kind: 'revision', tag, revision: 123_456 }));
  const replies = encodeReplies(revisions);
  measure('nativeReplyEncode', batchSize, () => encodeReplies(revisions));
  measure('nativeReplyDecode', batchSize, () => decodeReplies(replies));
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
