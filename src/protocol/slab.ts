import { copyBytes } from '../base/index.ts';
import { inlineBodyBytesMax } from '../core/tree/index.ts';

/** Values up to `sharedBytesMax` share a buffer, `sharedCount` at a time. */
const sharedBytesMax = 256;
const sharedCount = 4;
/** The largest buffer that a value may retain, relative to its own size. */
const retainedRatioMax = 17 / 16;

/** The buffer from which consecutive values are allocated. */
const shared = { buffer: new ArrayBuffer(0), at: 0, left: 0 };

/**
 * Copies `bytes` from `from` to `to` for a field of a message, which may outlive its frame. A buffer
 * costs as much time and memory as a small value (250 bytes, plus garbage collection work), so four
 * values share one. Sharing more would waste memory, because one live value retains the whole buffer.
 */
export function copyLongLived(bytes: Uint8Array, from: number, to: number): Uint8Array {
  const length = to - from;
  if (length > sharedBytesMax) return bytes.slice(from, to);
  if (shared.left === 0 || shared.at + length > shared.buffer.byteLength) {
    shared.buffer = new ArrayBuffer(sharedCount * length);
    shared.at = 0;
    shared.left = sharedCount;
  }
  const copy = new Uint8Array(shared.buffer, shared.at, length);
  copyBytes(bytes, from, to, copy, 0);
  shared.at += length;
  shared.left--;
  return copy;
}

/**
 * Returns a value of a command, whose bytes never change, in the form that the tree expects. The tree
 * copies a small value itself, and retains the buffer of any other. So that one is copied here, unless
 * it takes up nearly all of the command's buffer, which the log and the tree then share.
 */
export function retainValue(bytes: Uint8Array, from: number, to: number): Uint8Array {
  const length = to - from;
  const view = new Uint8Array(bytes.buffer, bytes.byteOffset + from, length);
  const isWasteful = bytes.buffer.byteLength > length * retainedRatioMax;
  return length > inlineBodyBytesMax && isWasteful ? view.slice() : view;
}
