import { must } from '../../base/index.ts';
import { nativeProtocol } from './hello.ts';
import { eventsKindNumber, type NativeReply, replyList } from './replies.ts';
import { packReplies } from './reply-writer.ts';
import { sizeHint } from './sizes.ts';
import type { NativeEvent } from './types.ts';
import { event as eventPart } from './values.ts';

/**
 * Encodes replies as one message for the protocol `version` that was sent in the welcome. The
 * caller must keep a batch within `limits.batchBytesMax`. A single reply always fits in a frame.
 */
export const encodeReplies = (
  replies: readonly NativeReply[],
  version: number = nativeProtocol.newest,
): Uint8Array =>
  replies.length > 0 && replies.every(hasSingleEvent)
    ? encodeFanOut(eventsKindNumber, replies, version)
    : packReplies(version, (to) => {
        to.reserve(replies.reduce((sum, reply) => sum + sizeHint(reply), 0));
        replyList.write(to, replies);
      });

const hasSingleEvent = (reply: NativeReply): reply is Extract<NativeReply, { kind: 'events' }> =>
  reply.kind === 'events' && reply.events.length === 1 && reply.entryEnds === undefined;

// Encodes an event once for many watches. Encoding it for each watch would
// dominate the cost of delivery.

export type EventsReply = {
  readonly tag: number;
  readonly progress: number;
  readonly events: readonly NativeEvent[];
};

/** Caches each event's encoding for the most recently used protocol version. */
const encodedEvents = new WeakMap<
  NativeEvent,
  { readonly version: number; readonly bytes: Uint8Array }
>();

function encodeEvent(event: NativeEvent, version: number): Uint8Array {
  const cached = encodedEvents.get(event);
  if (cached?.version === version) return cached.bytes;
  const bytes = packReplies(version, (to) => eventPart.write(to, event));
  encodedEvents.set(event, { version, bytes });
  return bytes;
}

/** Encodes a message of replies of the given kind, each with exactly one event. */
function encodeFanOut(kind: number, replies: readonly EventsReply[], version: number): Uint8Array {
  const events = replies.map(({ events: [event] }) =>
    encodeEvent(must(event, 'each reply must have an event'), version),
  );
  return packReplies(version, (to) => {
    to.beginList(replies.length);
    replies.forEach(({ tag, progress }, i) => {
      to.beginList(4);
      to.number(kind);
      to.number(tag);
      to.number(progress);
      to.beginList(1);
      to.writeBytes(events[i] as Uint8Array);
    });
  });
}
