import { ControlFrames } from './control-frames.ts';
import { FrameWriter } from './frame-writer.ts';
import {
  defaultWindowBytes,
  frameFlags,
  framePayloadBytesMax,
  frameTypes,
  http2Errors,
} from './frames.ts';
import { LinkedQueue } from './linked-queue.ts';
import { type EncodedStatus, responseHeaders } from './responses.ts';
import type { Stream } from './stream.ts';
import type { GrpcConnectionDeps } from './types.ts';

/** All connections share it. No callback runs between the first write and `take`. */
const writer = new FrameWriter();
/** The HPACK instruction that sets the size of the dynamic table to zero. */
const emptyTable = 0x20;

/**
 * Decides what one connection sends next: control frames, then trailers, then one DATA frame of
 * each stream in turn, as far as the client's flow-control windows allow.
 */
export class Sender {
  readonly controlFrames = new ControlFrames();
  /** The bytes that the client allows on the connection, and initially on each stream. */
  connectionWindow = defaultWindowBytes;
  initialStreamWindow = defaultWindowBytes;
  /** The size of the messages and trailers that all streams have queued. */
  queuedBytes = 0;
  queuedPartCount = 0;
  sentDataBytes = 0;
  readonly mayBufferOutput: () => boolean;
  /** Set when the client shrinks its HPACK table, which the next header block must confirm. */
  mustShrinkHpackTable = false;
  /** Streams with data and an open window. */
  readonly #streamsWithData = new LinkedQueue<Stream>();
  /** Streams with only their trailers left, which need no window. */
  readonly #streamsWithOnlyTrailers = new LinkedQueue<Stream>();
  readonly #scheduleFlush: () => void;
  #isFlushScheduled = false;

  constructor({ scheduleFlush, mayBufferOutput }: GrpcConnectionDeps) {
    this.mayBufferOutput = mayBufferOutput;
    this.#scheduleFlush = scheduleFlush;
  }

  get hasOutput(): boolean {
    return this.controlFrames.queuedBytes > 0 || this.#nextStream() !== null;
  }

  scheduleFlush(): void {
    if (this.#isFlushScheduled) return;
    this.#isFlushScheduled = true;
    this.#scheduleFlush();
  }

  /** Queues the stream for a turn if it can send something. */
  schedule(stream: Stream): void {
    this.#enqueue(stream);
    if (!this.#isFlushScheduled && this.hasOutput) this.scheduleFlush();
  }

  /** Returns about `bytesMax` of output, and then notifies the streams that have capacity again. */
  takeOutput(bytesMax: number, holdsPingAck: boolean): Uint8Array[] {
    let drained: Stream[] | null = null;
    this.#writeControl(holdsPingAck);
    while (writer.pendingBytes < bytesMax) {
      const stream = this.#nextStream();
      if (stream === null) break;
      stream.queue?.remove(stream);
      this.#writeData(stream);
      if (stream.output.unsentBytes === 0 && stream.pendingStatus !== null) {
        this.#writeStatus(stream, stream.pendingStatus);
        continue;
      }
      this.#enqueue(stream);
      if (stream.consumeDrainEvent()) {
        drained ??= [];
        drained.push(stream);
      }
    }
    this.#writeControl(holdsPingAck);
    const chunks = writer.take();
    this.#isFlushScheduled = false;
    if (drained !== null) for (const stream of drained) stream.notifyDrain();
    return chunks;
  }

  #writeControl(holdsPingAck: boolean): void {
    if (!holdsPingAck || !this.controlFrames.isSinglePing) this.controlFrames.writeTo(writer);
  }

  #nextStream(): Stream | null {
    return (
      this.#streamsWithOnlyTrailers.first ??
      (this.connectionWindow > 0 ? this.#streamsWithData.first : null)
    );
  }

  #enqueue(stream: Stream): void {
    if (stream.queue !== null || stream.holdsOutput) return;
    if (stream.output.unsentBytes > 0) {
      if (stream.sendWindow > 0) this.#streamsWithData.push(stream);
    } else if (stream.pendingStatus !== null) {
      this.#streamsWithOnlyTrailers.push(stream);
    }
  }

  #writeData(stream: Stream): void {
    // SETTINGS may have made the stream's window negative since it was queued.
    const size = Math.min(
      stream.output.unsentBytes,
      stream.sendWindow,
      this.connectionWindow,
      framePayloadBytesMax,
    );
    if (size <= 0) return;
    if (!stream.hasSentHeaders) this.#writeHeaders(stream, stream.httpHead ?? responseHeaders, 0);
    writer.writeHeader(size, frameTypes.data, 0, stream.id);
    stream.output.writeTo(writer, size);
    stream.sendWindowDelta -= size;
    this.connectionWindow -= size;
    this.sentDataBytes += size;
    stream.blockedCheckCount = 0;
  }

  #writeStatus(stream: Stream, status: EncodedStatus): void {
    const block = stream.hasSentHeaders ? status.trailers : status.trailersOnly;
    if (stream.httpHead !== null && stream.hasSentHeaders)
      writer.writeHeader(0, frameTypes.data, frameFlags.endStream, stream.id);
    else this.#writeHeaders(stream, stream.httpHead ?? block, frameFlags.endStream);
    // Tells a client that is still sending to stop, without invalidating the response.
    if (!stream.isHalfClosed) this.controlFrames.queueReset(stream.id, http2Errors.none);
    stream.close();
  }

  #writeHeaders(stream: Stream, block: Uint8Array, flags: number): void {
    const size = block.length + (this.mustShrinkHpackTable ? 1 : 0);
    writer.writeHeader(size, frameTypes.headers, flags | frameFlags.endHeaders, stream.id);
    if (this.mustShrinkHpackTable) writer.writeByte(emptyTable);
    writer.writeRange(block, 0, block.length);
    this.mustShrinkHpackTable = false;
    stream.hasSentHeaders = true;
  }
}
