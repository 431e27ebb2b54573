import { limits } from '../../base/index.ts';
import type { Message } from '../../core/raft/index.ts';
import { decode } from '../binary.ts';
import { encode } from '../writer.ts';
import { message } from './messages.ts';
import { type NodeMessage, nodeMessage } from './node-messages.ts';

/** Everything one turn has for one peer. */
export type PeerFrame = {
  readonly messages: readonly Message[];
  readonly nodeMessages: readonly NodeMessage[];
};

/*
 * A peer frame: u32 count of messages, u32 count of node messages, then the messages, then the node messages. Which
 * versions both sides speak was settled by their hellos.
 */
export const encodePeerFrame = ({ messages, nodeMessages }: PeerFrame): Uint8Array =>
  encode((to) => {
    to.u32(messages.length);
    to.u32(nodeMessages.length);
    for (const it of messages) message.write(to, it);
    for (const it of nodeMessages) nodeMessage.write(to, it);
  });

/**
 * The frame that `bytes` are. Entries, commands and pieces inside are views of `bytes`: the buffer
 * belongs to the receiver from here on and may not be written to.
 *
 * @throws ERR_BAD_FRAME with the offset when they are not one.
 */
export const decodePeerFrame = (bytes: Uint8Array): PeerFrame =>
  decode(bytes, 'a peer frame', (from) => {
    if (bytes.length > limits.frameBytesMax) {
      from.fail(`${bytes.length} bytes, at most ${limits.frameBytesMax}`);
    }
    const messageCount = from.count(from.u32(), 9);
    const nodeMessageCount = from.count(from.u32(), 9);
    const messages: Message[] = [];
    for (let i = 0; i < messageCount; i++) messages.push(message.read(from));
    const nodeMessages: NodeMessage[] = [];
    for (let i = 0; i < nodeMessageCount; i++) nodeMessages.push(nodeMessage.read(from));
    return { messages, nodeMessages };
  });

/** `frame` as frames of one message each, in the same order. */
export const splitPeerFrame = ({ messages, nodeMessages }: PeerFrame): readonly PeerFrame[] => [
  ...messages.map((it) => ({ messages: [it], nodeMessages: [] })),
  ...nodeMessages.map((it) => ({ messages: [], nodeMessages: [it] })),
];
