import { copyBytes, limits, noBytes, utf8 } from '../../base/index.ts';
import type { FrameWriter } from './frame-writer.ts';
import {
  frameFlags,
  frameHeaderBytes,
  frameTypes,
  writeFrameHeader,
  writeUint32,
} from './frames.ts';

export const settingIds = {
  headerTableSize: 1,
  enablePush: 2,
  maxConcurrentStreams: 3,
  initialWindowSize: 4,
  maxFrameSize: 5,
  maxHeaderListSize: 6,
} as const;

/** V8 allocates a typed array of up to this size on its own heap, which is much cheaper. */
const initialBytes = 64;

/** The queued frames that are exempt from flow control and are sent before any response. */
export class ControlFrames {
  queuedBytes = 0;
  #bytes: Uint8Array = noBytes;

  get isSinglePing(): boolean {
    return this.queuedBytes === frameHeaderBytes + 8 && this.#bytes[3] === frameTypes.ping;
  }

  queueSettings(streamsMax: number): void {
    this.#queueSettings([
      [settingIds.maxConcurrentStreams, streamsMax],
      [settingIds.initialWindowSize, limits.http2StreamWindowBytes],
      [settingIds.maxHeaderListSize, limits.http2HeaderBytesMax],
    ]);
  }

  queueInitialWindow(bytes: number): void {
    this.#queueSettings([[settingIds.initialWindowSize, bytes]]);
  }

  #queueSettings(settings: readonly (readonly [id: number, value: number])[]): void {
    let at = this.#add(6 * settings.length, frameTypes.settings, 0, 0);
    for (const [id, value] of settings) {
      this.#bytes[at + 1] = id;
      writeUint32(this.#bytes, at + 2, value);
      at += 6;
    }
  }

  queueSettingsAck(): void {
    this.#add(0, frameTypes.settings, frameFlags.ack, 0);
  }

  queuePing(payload: Uint8Array, from: number, flags: number): void {
    const at = this.#add(8, frameTypes.ping, flags, 0);
    copyBytes(payload, from, from + 8, this.#bytes, at);
  }

  queueWindowUpdate(streamId: number, increment: number): void {
    const at = this.#add(4, frameTypes.windowUpdate, 0, streamId);
    writeUint32(this.#bytes, at, increment);
  }

  queueReset(streamId: number, code: number): void {
    const at = this.#add(4, frameTypes.reset, 0, streamId);
    writeUint32(this.#bytes, at, code);
  }

  queueGoAway(lastStreamId: number, code: number, reason: string): void {
    const text = utf8(reason);
    const at = this.#add(8 + text.length, frameTypes.goAway, 0, 0);
    writeUint32(this.#bytes, at, lastStreamId);
    writeUint32(this.#bytes, at + 4, code);
    this.#bytes.set(text, at + 8);
  }

  writeTo(writer: FrameWriter): void {
    if (this.queuedBytes === 0) return;
    writer.writeRange(this.#bytes, 0, this.queuedBytes);
    this.clear();
  }

  clear(): void {
    this.#bytes = noBytes;
    this.queuedBytes = 0;
  }

  /** Appends a frame with a zeroed payload, and returns the payload's offset. */
  #add(length: number, type: number, flags: number, streamId: number): number {
    const at = this.queuedBytes;
    this.queuedBytes += frameHeaderBytes + length;
    if (this.queuedBytes > this.#bytes.length) {
      const bytes = new Uint8Array(Math.max(initialBytes, 2 * this.queuedBytes));
      bytes.set(this.#bytes);
      this.#bytes = bytes;
    }
    writeFrameHeader(this.#bytes, at, length, type, flags, streamId);
    return at + frameHeaderBytes;
  }
}
