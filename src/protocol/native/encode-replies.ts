import { encodeFanOut } from './fan-out.ts';
import { nativeProtocol } from './hello.ts';
import { eventsKindNumber, type NativeReply, replyList } from './replies.ts';
import { packReplies } from './reply-writer.ts';
import { sizeHint } from './sizes.ts';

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
  reply.kind === 'events' && reply.events.length === 1;
