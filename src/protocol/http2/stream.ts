import { limits } from '../../base/index.ts';
import type { ControlFrames } from './control-frames.ts';
import type { FrameWriter } from './frame-writer.ts';
import { http2Errors, messagePrefixBytes, uint31Max } from './frames.ts';
import type { Linked, LinkedQueue } from './linked-queue.ts';
import { MessageReader } from './message-reader.ts';
import { type EncodedStatus, encodeStatus, grpcCodes, toStatus } from './responses.ts';
import type { GrpcStream, StreamHandler } from './types.ts';

/** The part of the connection's `Sender` that a stream uses. */
type StreamSender = {
  readonly controlFrames: ControlFrames;
  readonly initialStreamWindow: number;
  queuedBytes: number;
  schedule(stream: Stream): void;
  scheduleFlush(): void;
};

/** The streams of one connection, and their totals. */
export class StreamTable {
  /** The streams that are open on the wire. */
  readonly openById = new Map<number, Stream>();
  /** Streams that are closed on the wire, but whose calls have not been ended yet. */
  closedAwaitingEndCount = 0;
  pausedCount = 0;
  bufferedInputBytes = 0;
  completedMessageAndHeaderCount = 0;
}

const truncated = encodeStatus(grpcCodes.internal, 'the request ended inside a message');

/** One call: its input, its unsent output and both of its flow-control windows. */
export class Stream implements GrpcStream, Linked<Stream> {
  readonly id: number;
  readonly output = new MessageQueue();
  /** The status to send after `output`. */
  status: EncodedStatus | null = null;
  hasSentHeaders = false;
  /** True once the client has sent END_STREAM. */
  isHalfClosed = false;
  /** The send window relative to the initial one, so that SETTINGS need not change every stream. */
  sendWindowDelta = 0;
  queue: LinkedQueue<Stream> | null = null;
  previous: Stream | null = null;
  next: Stream | null = null;
  readonly #table: StreamTable;
  readonly #sender: StreamSender;
  readonly #input = new MessageReader();
  #handler: StreamHandler | null = null;
  /** The bytes that `content-length` still announces, or -1 without that header. */
  #contentLengthRemaining: number;
  /** Received bytes that no WINDOW_UPDATE has returned to the client yet. */
  #unreturnedWindowBytes = 0;
  /** This stream's share of `StreamTable.bufferedBytes`. */
  #bufferedBytes = 0;
  /** True while the call may send and receive. */
  #isActive = true;
  #isEnded = false;
  #isClosed = false;
  #isPaused = false;
  #isDelivering = false;
  #hasDeliveredEnd = false;
  #needsDrain = false;

  constructor(id: number, table: StreamTable, sender: StreamSender, contentLength: number) {
    this.id = id;
    this.#table = table;
    this.#sender = sender;
    this.#contentLengthRemaining = contentLength;
    table.openById.set(id, this);
  }

  get sendWindow(): number {
    return this.#sender.initialStreamWindow + this.sendWindowDelta;
  }

  get hasCapacity(): boolean {
    const { unsentBytes } = this.output;
    // A stream with nothing queued always has capacity, so that stalled streams cannot block it.
    if (unsentBytes === 0) return true;
    if (
      unsentBytes < limits.http2StreamUnsentBytes &&
      this.#sender.queuedBytes < limits.unsentBytesMax
    ) {
      return true;
    }
    this.#needsDrain = true;
    return false;
  }

  send(message: Uint8Array | readonly Uint8Array[]): void {
    if (!this.#isActive) return;
    this.#sender.queuedBytes += this.output.push(message);
    if (!this.hasCapacity) this.#needsDrain = true;
    this.#sender.schedule(this);
  }

  end(code: number, message = ''): void {
    if (!this.#isEnded) this.endWith(toStatus(code, message));
  }

  endWith(status: EncodedStatus): void {
    this.#isEnded = true;
    this.#handler = null;
    if (this.#isClosed) this.#table.closedAwaitingEndCount--;
    else this.#queueStatusAndDeactivate(status);
  }

  pause(): void {
    if (this.#isActive) this.#setPaused(true);
  }

  resume(): void {
    if (!this.#isPaused) return;
    this.#setPaused(false);
    if (this.#handler !== null) this.#deliverInput();
  }

  /** Sets the handler that `openById` returned. */
  attachHandler(handler: StreamHandler | null): void {
    if (this.#isActive) this.#handler = handler;
    else if (!this.#isEnded) handler?.onCancel();
  }

  /** Handles DATA, or the END_STREAM flag of HEADERS. `frameBytes` includes padding. */
  receive(bytes: Uint8Array, from: number, to: number, isLast: boolean, frameBytes: number): void {
    this.#unreturnedWindowBytes += frameBytes;
    if (this.isHalfClosed) {
      this.reset(http2Errors.streamClosed);
    } else if (this.#unreturnedWindowBytes > limits.http2StreamWindowBytes) {
      this.reset(http2Errors.flowControl);
    } else if (!this.#checkContentLength(to - from, isLast)) {
      this.reset(http2Errors.protocol);
    } else {
      this.isHalfClosed = isLast;
      if (!this.#isActive) return;
      this.#input.push(bytes, from, to);
      this.#deliverInput();
    }
  }

  addSendCredit(increment: number): void {
    this.sendWindowDelta += increment;
    if (increment === 0) this.reset(http2Errors.protocol);
    else if (this.sendWindow > uint31Max) this.reset(http2Errors.flowControl);
    else this.#sender.schedule(this);
  }

  /** Returns true, once, if the stream was full and has capacity again. */
  consumeDrainEvent(): boolean {
    if (!this.#needsDrain || !this.hasCapacity) return false;
    this.#needsDrain = false;
    return true;
  }

  notifyDrain(): void {
    this.#handler?.onDrain();
  }

  /** Sends RST_STREAM and closes the stream. */
  reset(code: number): void {
    this.#sender.controlFrames.queueReset(this.id, code);
    this.close();
  }

  /** Discards unsent output, and cancels the call if it is still active. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#table.openById.delete(this.id);
    if (!this.#isEnded) this.#table.closedAwaitingEndCount++;
    this.queue?.remove(this);
    this.#sender.queuedBytes -= this.output.unsentBytes + (this.status?.trailers.length ?? 0);
    this.output.clear();
    this.status = null;
    this.#deactivate();
  }

  /** Returns false if the data contradicts `content-length`. */
  #checkContentLength(size: number, isLast: boolean): boolean {
    if (this.#contentLengthRemaining < 0) return true;
    this.#contentLengthRemaining -= size;
    return isLast ? this.#contentLengthRemaining === 0 : this.#contentLengthRemaining >= 0;
  }

  #deliverInput(): void {
    // A handler may call `resume` from inside `message`.
    if (this.#isDelivering) return;
    this.#isDelivering = true;
    const input = this.#input;
    while (!this.#isPaused) {
      const message = input.next();
      if (message === null) break;
      this.#table.completedMessageAndHeaderCount++;
      this.#handler?.onMessage(message);
    }
    this.#isDelivering = false;
    input.detachFromCallerBuffer();
    this.#updateBufferedBytes();
    if (!this.#isActive || this.#isPaused) return;
    if (input.error !== null) this.#queueStatusAndDeactivate(input.error);
    else if (!this.isHalfClosed) this.#sendWindowUpdateIfDue();
    else if (!input.isEmpty) this.#queueStatusAndDeactivate(truncated);
    else if (!this.#hasDeliveredEnd) {
      this.#hasDeliveredEnd = true;
      this.#handler?.onHalfClose();
    }
  }

  #sendWindowUpdateIfDue(): void {
    if (this.#unreturnedWindowBytes < limits.http2StreamWindowBytes / 2) return;
    this.#sender.controlFrames.queueWindowUpdate(this.id, this.#unreturnedWindowBytes);
    this.#unreturnedWindowBytes = 0;
    this.#sender.scheduleFlush();
  }

  #queueStatusAndDeactivate(status: EncodedStatus): void {
    if (!this.#isActive) return;
    this.status = status;
    this.#sender.queuedBytes += status.trailers.length;
    this.#sender.schedule(this);
    this.#deactivate();
  }

  #deactivate(): void {
    if (!this.#isActive) return;
    this.#isActive = false;
    this.#input.clear();
    this.#updateBufferedBytes();
    this.#setPaused(false);
    const handler = this.#handler;
    this.#handler = null;
    handler?.onCancel();
  }

  #setPaused(isPaused: boolean): void {
    if (isPaused !== this.#isPaused) this.#table.pausedCount += isPaused ? 1 : -1;
    this.#isPaused = isPaused;
  }

  #updateBufferedBytes(): void {
    const bytes = this.#input.allocatedBytes;
    this.#table.bufferedInputBytes += bytes - this.#bufferedBytes;
    this.#bufferedBytes = bytes;
  }
}

/** The unsent messages of one stream. It refers to their bytes instead of copying them. */
class MessageQueue {
  /** The unsent bytes, including length prefixes. */
  unsentBytes = 0;
  /** A number stands for the prefix of a message of that length. Sent items are replaced by 0. */
  #items: (Uint8Array | number)[] | null = null;
  #firstItemIndex = 0;
  /** The bytes of the first item that have been sent. */
  #firstItemSentBytes = 0;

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
    this.unsentBytes += messagePrefixBytes + length;
    return messagePrefixBytes + length;
  }

  /** Removes and writes the first `count` bytes, which must not exceed `size`. */
  writeTo(writer: FrameWriter, count: number): void {
    const items = this.#items ?? [];
    for (let left = count; left > 0; ) {
      const item = items[this.#firstItemIndex] ?? 0;
      const length = typeof item === 'number' ? messagePrefixBytes : item.length;
      const from = this.#firstItemSentBytes;
      const to = Math.min(length, from + left);
      if (typeof item !== 'number') writer.writeRange(item, from, to);
      else for (let i = from; i < to; i++) writer.writeByte(i === 0 ? 0 : item >>> (8 * (4 - i)));
      left -= to - from;
      this.#firstItemSentBytes = to === length ? 0 : to;
      if (to === length) items[this.#firstItemIndex++] = 0;
    }
    this.unsentBytes -= count;
    if (this.unsentBytes === 0) {
      this.clear();
    } else if (2 * this.#firstItemIndex > items.length) {
      this.#items = items.slice(this.#firstItemIndex);
      this.#firstItemIndex = 0;
    }
  }

  clear(): void {
    this.unsentBytes = 0;
    this.#items = null;
    this.#firstItemIndex = 0;
    this.#firstItemSentBytes = 0;
  }
}
