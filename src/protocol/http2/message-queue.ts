import type { FrameWriter } from './frame-writer.ts';
import { messagePrefixBytes } from './frames.ts';

/** The unsent messages of one stream. It refers to their bytes instead of copying them. */
export class MessageQueue {
  /** The unsent bytes, including length prefixes. */
  size = 0;
  /** A number stands for the prefix of a message of that length. Sent items are replaced by 0. */
  #items: (Uint8Array | number)[] | null = null;
  #first = 0;
  /** The bytes of the first item that have been sent. */
  #offset = 0;

  /** Adds a message, and returns its size with the prefix. */
  push(message: Uint8Array | readonly Uint8Array[]): number {
    let length = 0;
    if (ArrayBuffer.isView(message)) {
      length = message.length;
      if (this.#items === null) this.#items = [length, message];
      else this.#items.push(length, message);
    } else {
      for (const part of message) length += part.length;
      this.#items ??= [];
      this.#items.push(length);
      for (const part of message) this.#items.push(part);
    }
    this.size += messagePrefixBytes + length;
    return messagePrefixBytes + length;
  }

  /** Removes and writes the first `count` bytes, which must not exceed `size`. */
  writeTo(writer: FrameWriter, count: number): void {
    const items = this.#items ?? [];
    for (let left = count; left > 0; ) {
      const item = items[this.#first] ?? 0;
      const length = typeof item === 'number' ? messagePrefixBytes : item.length;
      const from = this.#offset;
      const to = Math.min(length, from + left);
      if (typeof item !== 'number') writer.range(item, from, to);
      else for (let i = from; i < to; i++) writer.byte(i === 0 ? 0 : item >>> (8 * (4 - i)));
      left -= to - from;
      this.#offset = to === length ? 0 : to;
      if (to === length) items[this.#first++] = 0;
    }
    this.size -= count;
    if (this.size === 0) {
      this.clear();
    } else if (2 * this.#first > items.length) {
      this.#items = items.slice(this.#first);
      this.#first = 0;
    }
  }

  clear(): void {
    this.size = 0;
    this.#items = null;
    this.#first = 0;
    this.#offset = 0;
  }
}
