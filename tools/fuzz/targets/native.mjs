// The native protocol: its codecs, and whole sessions against a node.
import { codec, golden } from '../codec.mjs';
import { applyAll, entriesOf } from '../history.mjs';
import { serve } from '../live-node.mjs';
import { load } from '../load.mjs';
import { concat } from '../mutate.mjs';
import { generateCommand, generateRequests, requests } from '../requests.mjs';

const client = await load('protocol/native/index');
const { NativeConnection } = await load('server/api/rpc/index');
const { decodeReply, encodeReply } = await load('core/tree/index');

function generateSession(random) {
  const { newest, oldest } = client.nativeProtocol;
  const version = oldest + random.below(newest - oldest + 1);
  const hello = client.encodeClientHello({ version, clusterName: null, secret: '', client: '' });
  const messages = [concat([hello])];
  for (let tag = 1 + random.below(64); tag > 0; tag--) {
    const bytes = random.oneIn(5)
      ? concat([client.encodeRequests([{ kind: 'relay', tag, command: generateCommand(random) }])])
      : generateRequests(random);
    // An undecodable message closes the connection, so most are left out.
    if (isDecodable(bytes) || random.oneIn(20)) messages.push(bytes);
  }
  return { messages, size: messages.reduce((sum, { length }) => sum + length, 0) };
}

function isDecodable(bytes) {
  try {
    client.decodeRequests(bytes);
    return true;
  } catch {
    return false;
  }
}

const savedReplies = [...applyAll(entriesOf()).leases.entries()].flatMap(([, { session }]) =>
  [...(session?.replies ?? [])].map(({ reply }) => encodeReply(reply)),
);

/** Timestamps are sent in seconds and decoded to milliseconds, which is inexact beyond 2^53. */
const hasExactTimes = (replies) =>
  replies
    .flatMap((reply) => [reply, reply.event, ...(reply.events ?? reply.files ?? [])])
    .every((item) => Number.isSafeInteger(item?.by?.time ?? 0));

export const parsers = [
  codec({
    name: 'client hello',
    weight: 2,
    seeds: golden(/^client-hello$/),
    decode: client.decodeClientHello,
    encode: client.encodeClientHello,
  }),
  codec({
    name: 'server hello',
    weight: 2,
    seeds: golden(/^server-hello$/),
    decode: client.decodeServerHello,
    encode: client.encodeServerHello,
  }),
  codec({
    name: 'requests',
    weight: 10,
    ...requests,
    canEncode: (values) => values.every(({ kind }) => kind !== 'unknown'),
  }),
  codec({
    name: 'replies',
    weight: 15,
    seeds: golden(/replies$/),
    decode: client.decodeReplies,
    encode: client.encodeReplies,
    canEncode: hasExactTimes,
  }),
  codec({
    name: 'relayed reply',
    weight: 2,
    seeds: savedReplies,
    decode: decodeReply,
    encode: encodeReply,
  }),
  {
    name: 'session',
    weight: 2,
    generate: generateSession,
    async run({ messages }) {
      const { isClosed, sent } = await serve(NativeConnection, messages);
      // The client must be able to read whatever the node sends.
      for (const bytes of sent.slice(1)) client.decodeReplies(bytes);
      return !isClosed;
    },
  },
];
