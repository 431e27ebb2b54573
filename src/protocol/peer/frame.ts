import { limits } from '../../base/index.ts';
import type { Message } from '../../core/raft/index.ts';
import { decode } from '../binary.ts';
import { encode } from '../writer.ts';
import { message } from './messages.ts';
import { type NodeMessage, nodeMessage } from './node-messages.ts';

/** All messages for one peer from one loop iteration. */
export type PeerFrame = {
  readonly messages: readonly Message[];
  readonly nodeMessages: readonly NodeMessage[];
};

/*
 * A peer frame is a u32 count of Raft messages and a u32 count of node messages, followed by the
 * messages in that order. The protocol version was negotiated in the hellos.
 */
export const encodePeerFrame = ({ messages, nodeMessages }: PeerFrame): Uint8Array =>
  encode((to) => {
    to.u32(messages.length);
    to.u32(nodeMessages.length);
    for (const item of messages) message.write(to, item);
    for (const item of nodeMessages) nodeMessage.write(to, item);
  });

/**
 * Decodes a peer frame. Entries, commands and snapshot chunks are views of `bytes`, so the caller
 * must not modify or reuse its buffer.
 *
 * @throws ERR_BAD_FRAME with the byte offset if the frame is malformed.
 */
export const decodePeerFrame = (bytes: Uint8Array): PeerFrame =>
  decode(bytes, 'a peer frame', (from) => {
    if (bytes.length > limits.nodeFrameBytesMax) {
      from.fail(`${bytes.length} bytes exceed the limit of ${limits.nodeFrameBytesMax}`);
    }
    const messageCount = from.checkItemCount(from.u32(), 9);
    const nodeMessageCount = from.checkItemCount(from.u32(), 9);
    const messages: Message[] = [];
    for (let i = 0; i < messageCount; i++) messages.push(message.read(from));
    const nodeMessages: NodeMessage[] = [];
    for (let i = 0; i < nodeMessageCount; i++) nodeMessages.push(nodeMessage.read(from));
    return { messages, nodeMessages };
  });

/** Splits a frame into one frame per message, in the same order. */
export const splitPeerFrame = ({ messages, nodeMessages }: PeerFrame): readonly PeerFrame[] => [
  ...messages.map((item) => ({ messages: [item], nodeMessages: [] })),
  ...nodeMessages.map((item) => ({ messages: [], nodeMessages: [item] })),
];

/** Returns the size of the commands in a frame, which is a lower bound for its encoded length. */
export function countCommandBytes({ messages, nodeMessages }: PeerFrame): number {
  let bytes = 0;
  for (const item of messages) {
    if (item.kind !== 'appendRequest') continue;
    for (const entry of item.entries) if (entry.kind === 'command') bytes += entry.bytes.length;
  }
  for (const item of nodeMessages) {
    if (item.kind === 'forward') for (const command of item.commands) bytes += command.length;
  }
  return bytes;
}
