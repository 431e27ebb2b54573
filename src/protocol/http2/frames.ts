export const frameTypes = {
  data: 0,
  headers: 1,
  priority: 2,
  reset: 3,
  settings: 4,
  pushPromise: 5,
  ping: 6,
  goAway: 7,
  windowUpdate: 8,
  continuation: 9,
} as const;

export const frameFlags = { endStream: 1, ack: 1, endHeaders: 4, padded: 8, priority: 32 } as const;

export const http2Errors = {
  none: 0,
  protocol: 1,
  internal: 2,
  flowControl: 3,
  streamClosed: 5,
  frameSize: 6,
  refusedStream: 7,
  cancel: 8,
  compression: 9,
  enhanceYourCalm: 11,
} as const;

export const frameHeaderBytes = 9;
/** The protocol's default, which we use in both directions. */
export const framePayloadBytesMax = 16_384;
export const defaultWindowBytes = 65_535;
/** The largest stream id, and the largest flow-control window. */
export const uint31Max = 0x7fff_ffff;
/** A gRPC message starts with a compression flag and a 4-byte length. */
export const messagePrefixBytes = 5;

/** A violation that ends the connection. `GrpcConnection.receive` turns it into GOAWAY. */
export class ConnectionError extends Error {
  readonly code: number;

  constructor(code: number, message: string) {
    super(message);
    this.code = code;
  }
}

export const protocolError = (message: string): ConnectionError =>
  new ConnectionError(http2Errors.protocol, message);

export const readUint16 = (bytes: Uint8Array, at: number): number =>
  ((bytes[at] ?? 0) << 8) | (bytes[at + 1] ?? 0);

export const readUint32 = (bytes: Uint8Array, at: number): number =>
  ((readUint16(bytes, at) << 16) | readUint16(bytes, at + 2)) >>> 0;

/** Reads a stream id or a window increment, whose highest bit is reserved. */
export const readUint31 = (bytes: Uint8Array, at: number): number =>
  ((readUint16(bytes, at) & 0x7fff) << 16) | readUint16(bytes, at + 2);

export function writeUint32(bytes: Uint8Array, at: number, value: number): void {
  bytes[at] = value >>> 24;
  bytes[at + 1] = value >>> 16;
  bytes[at + 2] = value >>> 8;
  bytes[at + 3] = value;
}

export function writeFrameHeader(
  bytes: Uint8Array,
  at: number,
  length: number,
  type: number,
  flags: number,
  streamId: number,
): void {
  writeUint32(bytes, at, (length << 8) | type);
  bytes[at + 4] = flags;
  writeUint32(bytes, at + 5, streamId);
}
