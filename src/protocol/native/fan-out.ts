// Encodes an event once for many watches. msgpackr would re-encode it for each watch, which would
// dominate the cost of delivery.
import { must } from '../../base/index.ts';
import { pack } from './codecs.ts';
import type { NativeEvent } from './types.ts';
import { event as eventPart } from './values.ts';

export type EventsReply = {
  readonly tag: number;
  readonly progress: number;
  readonly events: readonly NativeEvent[];
};

/** Maximum bytes before an event: two list headers, the kind, the tag and the progress. */
const replyHeaderBytesMax = 1 + 1 + 9 + 9 + 1;
/** Maximum size of the message's list header. */
const messageHeaderBytesMax = 5;

/** Caches each event's encoding for the most recently used protocol version. */
const encodedEvents = new WeakMap<
  NativeEvent,
  { readonly version: number; readonly bytes: Uint8Array }
>();

function encodeEvent(event: NativeEvent, version: number): Uint8Array {
  const cached = encodedEvents.get(event);
  if (cached?.version === version) return cached.bytes;
  const bytes = pack(version, (to) => eventPart.write(to, event));
  encodedEvents.set(event, { version, bytes });
  return bytes;
}

/** Encodes a message of replies of the given kind, each with exactly one event. */
export function encodeFanOut(
  kind: number,
  replies: readonly EventsReply[],
  version: number,
): Uint8Array {
  const events = replies.map(({ events: [event] }) =>
    encodeEvent(must(event, 'each reply must have an event'), version),
  );
  const size = events.reduce(
    (sum, { length }) => sum + replyHeaderBytesMax + length,
    messageHeaderBytesMax,
  );
  const to = new HeaderWriter(size);
  to.list(replies.length);
  replies.forEach(({ tag, progress }, i) => {
    to.list(4);
    to.whole(kind);
    to.whole(tag);
    to.whole(progress);
    to.list(1);
    to.raw(events[i] as Uint8Array);
  });
  return to.end();
}

/** Writes the small subset of msgpack that surrounds an event. */
class HeaderWriter {
  readonly #bytes: Uint8Array;
  readonly #view: DataView;
  #at = 0;

  constructor(size: number) {
    this.#bytes = new Uint8Array(size);
    this.#view = new DataView(this.#bytes.buffer);
  }

  list(length: number): void {
    if (length < 0x10) return this.#byte(0x90 + length);
    this.#byte(0xdd);
    this.#view.setUint32(this.#at, length);
    this.#at += 4;
  }

  /** Like msgpackr, encodes values from 2^32 upwards as floats. */
  whole(value: number): void {
    if (value < 0x80) return this.#byte(value);
    if (value < 2 ** 32) {
      this.#byte(0xce);
      this.#view.setUint32(this.#at, value);
      this.#at += 4;
    } else {
      this.#byte(0xcb);
      this.#view.setFloat64(this.#at, value);
      this.#at += 8;
    }
  }

  raw(bytes: Uint8Array): void {
    this.#bytes.set(bytes, this.#at);
    this.#at += bytes.length;
  }

  end(): Uint8Array {
    return this.#bytes.subarray(0, this.#at);
  }

  #byte(value: number): void {
    this.#bytes[this.#at++] = value;
  }
}
