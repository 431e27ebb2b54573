import { copyBytes, limits, noBytes, utf8 } from '../../base/index.ts';
import {
  ConnectionError,
  frameFlags,
  frameHeaderBytes,
  framePayloadBytesMax,
  frameTypes,
  http2Errors,
  protocolError,
  readUint16,
  readUint31,
} from './frames.ts';

/** Receives frames whose size and stream id are valid for their type, without padding. */
export type FrameHandler = {
  /** Once this is true, the reader ignores the rest of its input. */
  readonly isClosed: boolean;
  /** `frameBytes` includes the padding, which counts against the flow-control windows. */
  onData(
    id: number,
    bytes: Uint8Array,
    from: number,
    to: number,
    isLast: boolean,
    frameBytes: number,
  ): void;
  /** Receives a complete header block. */
  onHeaders(id: number, bytes: Uint8Array, from: number, to: number, isLast: boolean): void;
  onReset(id: number): void;
  onSettings(bytes: Uint8Array, from: number, to: number): void;
  onPing(bytes: Uint8Array, from: number, isAck: boolean): void;
  onWindowUpdate(id: number, increment: number): void;
};

const preface = utf8('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n');
const priorityBytes = 5;

/** A header block that is waiting for CONTINUATION frames. */
type OpenHeaderBlock = {
  readonly streamId: number;
  readonly endsStream: boolean;
  readonly bytes: Uint8Array;
  size: number;
};

/** Splits a client's bytes into frames, and checks the rules that need no stream state. */
export class FrameReader {
  readonly #handler: FrameHandler;
  #prefaceBytesRead = 0;
  #hasSettings = false;
  /** The incomplete frame, or only its header while that is incomplete. */
  #partialFrame: Uint8Array = noBytes;
  #partialSize = 0;
  #openHeaderBlock: OpenHeaderBlock | null = null;
  /** Frames that had no effect since the last one that carried headers or data. */
  #consecutiveNoOpFrames = 0;

  constructor(handler: FrameHandler) {
    this.#handler = handler;
  }

  get isEstablished(): boolean {
    return this.#hasSettings;
  }

  /** The memory allocated for an incomplete frame and header block. */
  get partialBytes(): number {
    return this.#partialFrame.length + (this.#openHeaderBlock?.bytes.length ?? 0);
  }

  /** Passes on the frames that `chunk` completes. Throws `ConnectionError`. */
  push(chunk: Uint8Array): void {
    let at = 0;
    while (this.#prefaceBytesRead < preface.length && at < chunk.length) {
      if (chunk[at++] !== preface[this.#prefaceBytesRead++]) {
        throw protocolError('the connection does not start with the HTTP/2 preface');
      }
    }
    while (at < chunk.length && !this.#handler.isClosed) {
      const hasHeader = this.#partialSize === 0 && chunk.length - at >= frameHeaderBytes;
      const end = hasHeader ? at + frameSize(chunk, at) : Infinity;
      if (end <= chunk.length) {
        this.#handleFrame(chunk, at, end);
        at = end;
      } else {
        at = this.#appendToPartial(chunk, at);
      }
    }
  }

  /** Adds to the incomplete frame, and returns the offset of the first byte that it did not use. */
  #appendToPartial(chunk: Uint8Array, at: number): number {
    if (this.#partialSize === 0) this.#partialFrame = new Uint8Array(frameHeaderBytes);
    const partial = this.#partialFrame;
    const end = Math.min(chunk.length, at + partial.length - this.#partialSize);
    copyBytes(chunk, at, end, partial, this.#partialSize);
    this.#partialSize += end - at;
    if (this.#partialSize < partial.length) return end;
    const size = frameSize(partial, 0);
    if (size > partial.length) {
      this.#partialFrame = new Uint8Array(size);
      this.#partialFrame.set(partial);
    } else {
      this.#partialFrame = noBytes;
      this.#partialSize = 0;
      this.#handleFrame(partial, 0, size);
    }
    return end;
  }

  #handleFrame(bytes: Uint8Array, at: number, to: number): void {
    const type = bytes[at + 3] ?? 0;
    const flags = bytes[at + 4] ?? 0;
    const id = readUint31(bytes, at + 5);
    const from = at + frameHeaderBytes;
    if (!this.#hasSettings && (type !== frameTypes.settings || flags & frameFlags.ack)) {
      throw protocolError('the first frame must be SETTINGS');
    }
    if (this.#openHeaderBlock !== null) {
      if (type !== frameTypes.continuation || id !== this.#openHeaderBlock.streamId) {
        throw protocolError(
          `the header block of stream ${this.#openHeaderBlock.streamId} was interrupted`,
        );
      }
      this.#continueBlock(this.#openHeaderBlock, flags, bytes, from, to);
    } else if (type === frameTypes.data || type === frameTypes.headers) {
      this.#handleContentFrame(type, flags, id, bytes, from, to);
    } else {
      this.#handleControlFrame(type, flags, id, bytes, from, to);
    }
  }

  #handleContentFrame(
    type: number,
    flags: number,
    streamId: number,
    bytes: Uint8Array,
    start: number,
    end: number,
  ): void {
    checkStream(type, streamId, streamId !== 0);
    const isPadded = (flags & frameFlags.padded) !== 0;
    const hasPriority = type === frameTypes.headers && (flags & frameFlags.priority) !== 0;
    const from = start + (isPadded ? 1 : 0) + (hasPriority ? priorityBytes : 0);
    checkSize(type, end - start, from <= end);
    const to = end - (isPadded ? (bytes[start] ?? 0) : 0);
    if (to < from)
      throw protocolError(`the padding on stream ${streamId} is longer than its frame`);
    if (hasPriority) checkDependency(streamId, bytes, from - priorityBytes);
    const endsStream = (flags & frameFlags.endStream) !== 0;
    if (from < to) this.#consecutiveNoOpFrames = 0;
    else if (!endsStream) this.#countEmptyFrame();
    if (type === frameTypes.data) {
      this.#handler.onData(streamId, bytes, from, to, endsStream, end - start);
    } else if (flags & frameFlags.endHeaders) {
      this.#handler.onHeaders(streamId, bytes, from, to, endsStream);
    } else {
      this.#openHeaderBlock = {
        streamId,
        endsStream,
        bytes: new Uint8Array(limits.http2HeaderBytesMax),
        size: 0,
      };
      this.#continueBlock(this.#openHeaderBlock, flags, bytes, from, to);
    }
  }

  #continueBlock(
    block: OpenHeaderBlock,
    flags: number,
    bytes: Uint8Array,
    from: number,
    to: number,
  ): void {
    if (block.size + to - from > block.bytes.length) {
      throw new ConnectionError(
        http2Errors.enhanceYourCalm,
        `the headers of stream ${block.streamId} exceed ${block.bytes.length} bytes`,
      );
    }
    if (from === to) this.#countEmptyFrame();
    copyBytes(bytes, from, to, block.bytes, block.size);
    block.size += to - from;
    if ((flags & frameFlags.endHeaders) === 0) return;
    this.#openHeaderBlock = null;
    this.#handler.onHeaders(block.streamId, block.bytes, 0, block.size, block.endsStream);
  }

  #handleControlFrame(
    type: number,
    flags: number,
    id: number,
    bytes: Uint8Array,
    from: number,
    to: number,
  ): void {
    const size = to - from;
    const isAck = (flags & frameFlags.ack) !== 0;
    switch (type) {
      case frameTypes.windowUpdate:
        checkSize(type, size, size === 4);
        this.#handler.onWindowUpdate(id, readUint31(bytes, from));
        break;
      case frameTypes.ping:
        checkStream(type, id, id === 0);
        checkSize(type, size, size === 8);
        this.#handler.onPing(bytes, from, isAck);
        break;
      case frameTypes.reset:
        checkStream(type, id, id !== 0);
        checkSize(type, size, size === 4);
        this.#handler.onReset(id);
        break;
      case frameTypes.settings:
        checkStream(type, id, id === 0);
        checkSize(type, size, isAck ? size === 0 : size % 6 === 0);
        this.#hasSettings = true;
        if (isAck) this.#countEmptyFrame();
        else this.#handler.onSettings(bytes, from, to);
        break;
      case frameTypes.priority:
        checkStream(type, id, id !== 0);
        checkSize(type, size, size === priorityBytes);
        checkDependency(id, bytes, from);
        this.#countEmptyFrame();
        break;
      case frameTypes.goAway:
        // It concerns only streams that the server opens. The client closes the socket itself.
        checkStream(type, id, id === 0);
        checkSize(type, size, size >= 8);
        this.#countEmptyFrame();
        break;
      case frameTypes.pushPromise:
        throw protocolError('a client must not send PUSH_PROMISE');
      case frameTypes.continuation:
        throw protocolError(`CONTINUATION on stream ${id} does not follow HEADERS`);
      default:
        this.#countEmptyFrame();
    }
  }

  #countEmptyFrame(): void {
    if (++this.#consecutiveNoOpFrames <= limits.http2EmptyFramesMax) return;
    throw new ConnectionError(
      http2Errors.enhanceYourCalm,
      `more than ${limits.http2EmptyFramesMax} consecutive frames had no content`,
    );
  }
}

/** Returns the size of the frame at `at`, including its header. */
function frameSize(bytes: Uint8Array, at: number): number {
  const size = (readUint16(bytes, at) << 8) | (bytes[at + 2] ?? 0);
  checkSize(bytes[at + 3] ?? 0, size, size <= framePayloadBytesMax);
  return frameHeaderBytes + size;
}

function checkSize(type: number, size: number, isValid: boolean): void {
  if (isValid) return;
  throw new ConnectionError(
    http2Errors.frameSize,
    `a frame of type ${type} cannot have ${size} bytes`,
  );
}

function checkStream(type: number, id: number, isValid: boolean): void {
  if (!isValid) throw protocolError(`a frame of type ${type} is not allowed on stream ${id}`);
}

function checkDependency(id: number, bytes: Uint8Array, at: number): void {
  if (readUint31(bytes, at) === id) throw protocolError(`stream ${id} depends on itself`);
}
