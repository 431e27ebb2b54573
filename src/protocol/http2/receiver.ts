import { limits, noBytes, sameBytes, utf8 } from '../../base/index.ts';
import { settingIds } from './control-frames.ts';
import type { FrameHandler } from './frame-reader.ts';
import {
  ConnectionError,
  frameFlags,
  framePayloadBytesMax,
  http2Errors,
  protocolError,
  readUint16,
  readUint32,
  uint31Max,
} from './frames.ts';
import type { HeaderField } from './header-field.ts';
import { HpackDecoder, tableBytesMax } from './hpack.ts';
import { headersTooLarge, isPseudoHeader, RequestHead } from './request.ts';
import type { Sender } from './sender.ts';
import { Stream, type StreamTable } from './stream.ts';
import type { GrpcConnectionDeps } from './types.ts';

const shutdownPing = utf8('shutdown');
const frameSizeSettingMax = 0xff_ffff;

const windowOverflow = (): ConnectionError =>
  new ConnectionError(http2Errors.flowControl, `a flow-control window exceeds ${uint31Max} bytes`);

/** Applies the client's frames to the streams and settings of one connection. */
export class Receiver implements FrameHandler {
  /** `announced`: the first GOAWAY is queued. `draining`: so is the second, and no call starts. */
  phase: 'serving' | 'announced' | 'draining' | 'closed' = 'serving';
  /** The highest stream that may have started a call. */
  lastAcceptedStreamId = 0;
  readonly #onCall: GrpcConnectionDeps['onCall'];
  readonly #onHttpRequest: GrpcConnectionDeps['onHttpRequest'];
  readonly #streamsMax: number;
  readonly #streams: StreamTable;
  readonly #sender: Sender;
  readonly #hpack = new HpackDecoder();
  #highestStreamId = 0;
  #hasInitialSendWindowGrown = false;

  constructor(deps: GrpcConnectionDeps, streams: StreamTable, sender: Sender) {
    this.#onCall = deps.onCall;
    this.#onHttpRequest = deps.onHttpRequest;
    this.#streamsMax = deps.streamsMax ?? limits.http2StreamsMax;
    this.#streams = streams;
    this.#sender = sender;
    sender.controlFrames.queueSettings(this.#streamsMax);
    streams.receiveWindows.openConnectionWindow(0);
  }

  get isClosed(): boolean {
    return this.phase === 'closed';
  }

  /**
   * Sends a GOAWAY that excludes no stream, and a PING. Calls that are already in transit arrive
   * before the PING's acknowledgement, and only then does a second GOAWAY name the last stream.
   */
  announceShutdown(): void {
    if (this.phase !== 'serving') return;
    this.phase = 'announced';
    this.#sender.controlFrames.queueGoAway(uint31Max, http2Errors.none, '');
    this.#sender.controlFrames.queuePing(shutdownPing, 0, 0);
  }

  /** Applies changes of the initial windows once per chunk, which can hold thousands of frames. */
  applyInitialWindows(): void {
    const { openById, receiveWindows, unadmittedInputBytes: waitingBytes } = this.#streams;
    if (receiveWindows.adapt(waitingBytes)) {
      for (const stream of openById.values()) stream.openReceiveWindow();
    }
    if (!this.#hasInitialSendWindowGrown) return;
    this.#hasInitialSendWindowGrown = false;
    for (const stream of openById.values()) {
      if (stream.sendWindow > uint31Max) throw windowOverflow();
      this.#sender.schedule(stream);
    }
  }

  onData(
    id: number,
    bytes: Uint8Array,
    from: number,
    to: number,
    isLast: boolean,
    frameBytes: number,
  ): void {
    const stream = this.#findStream(id);
    this.#streams.receiveWindows.onData(frameBytes);
    stream?.receive(bytes, from, to, isLast, frameBytes);
  }

  onHeaders(id: number, bytes: Uint8Array, from: number, to: number, isLast: boolean): void {
    if (id % 2 === 0) throw protocolError(`a client cannot open the even stream ${id}`);
    const fields = this.#hpack.decode(bytes, from, to);
    this.#streams.completedMessageAndHeaderCount++;
    if (id <= this.#highestStreamId) {
      this.#handleTrailers(id, fields, isLast);
      return;
    }
    this.#highestStreamId = id;
    const { openById, closedWithActiveCallCount } = this.#streams;
    if (
      this.phase === 'draining' ||
      openById.size + closedWithActiveCallCount >= this.#streamsMax
    ) {
      this.#sender.controlFrames.queueReset(id, http2Errors.refusedStream);
      return;
    }
    this.lastAcceptedStreamId = id;
    this.#handleRequest(id, fields === null ? null : new RequestHead(fields), isLast);
  }

  onReset(id: number): void {
    this.#findStream(id)?.close();
  }

  onSettings(bytes: Uint8Array, from: number, to: number): void {
    for (let at = from; at < to; at += 6)
      this.#applySetting(readUint16(bytes, at), readUint32(bytes, at + 2));
    this.#sender.controlFrames.queueSettingsAck();
  }

  onPing(bytes: Uint8Array, from: number, isAck: boolean): void {
    if (!isAck) {
      this.#sender.controlFrames.queuePing(bytes, from, frameFlags.ack);
    } else if (
      this.phase === 'announced' &&
      sameBytes(bytes.subarray(from, from + 8), shutdownPing)
    ) {
      this.phase = 'draining';
      this.#sender.controlFrames.queueGoAway(this.lastAcceptedStreamId, http2Errors.none, '');
    }
  }

  onWindowUpdate(id: number, increment: number): void {
    if (id !== 0) {
      this.#findStream(id)?.addSendCredit(increment);
      return;
    }
    if (increment === 0) throw protocolError('WINDOW_UPDATE must not have an increment of 0');
    this.#sender.connectionWindow += increment;
    if (this.#sender.connectionWindow > uint31Max) throw windowOverflow();
  }

  /** Returns `undefined` for a closed stream, whose frames may still have been in transit. */
  #findStream(id: number): Stream | undefined {
    if (id > this.#highestStreamId || id % 2 === 0)
      throw protocolError(`stream ${id} has not been opened`);
    return this.#streams.openById.get(id);
  }

  /** `head` is `null` if the headers exceed their limit. */
  #handleRequest(id: number, head: RequestHead | null, isLast: boolean): void {
    if (head?.isMalformed) {
      this.#sender.controlFrames.queueReset(id, http2Errors.protocol);
      return;
    }
    const stream = new Stream(id, this.#streams, this.#sender, head?.contentLength ?? -1);
    if (head === null) stream.endWith(headersTooLarge);
    else if (head.rejection === null) stream.attachHandler(this.#onCall(stream, head));
    else if (this.#onHttpRequest && head.isPlainHttp)
      stream.attachHandler(this.#onHttpRequest(stream, head));
    else stream.endWith(head.rejection);
    if (isLast) stream.receive(noBytes, 0, 0, true, 0);
  }

  #handleTrailers(id: number, fields: readonly HeaderField[] | null, isLast: boolean): void {
    const stream = this.#streams.openById.get(id);
    if (stream === undefined) {
      if (fields?.some(({ name }) => isPseudoHeader(name))) {
        throw protocolError(`stream ${id} cannot be opened after stream ${this.#highestStreamId}`);
      }
      return;
    }
    const isValid =
      isLast && fields?.every((field) => field.isValid && !isPseudoHeader(field.name));
    if (isValid || stream.isHalfClosed) stream.receive(noBytes, 0, 0, true, 0);
    else stream.reset(http2Errors.protocol);
  }

  #applySetting(id: number, value: number): void {
    const sender = this.#sender;
    if (id === settingIds.initialWindowSize) {
      if (value > uint31Max) throw windowOverflow();
      if (value > sender.initialStreamWindow) this.#hasInitialSendWindowGrown = true;
      sender.initialStreamWindow = value;
    } else if (id === settingIds.headerTableSize) {
      if (value < tableBytesMax) sender.mustShrinkHpackTable = true;
    } else if (
      (id === settingIds.enablePush && value > 1) ||
      (id === settingIds.maxFrameSize &&
        (value < framePayloadBytesMax || value > frameSizeSettingMax))
    ) {
      throw protocolError(`setting ${id} cannot have the value ${value}`);
    }
  }
}
