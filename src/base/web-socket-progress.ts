import { sameBytes, utf8 } from './bytes.ts';
import { type Direction, TransferMeter } from './transfer-meter.ts';

/** The parts of a `ws` WebSocket that are used here. */
type WebSocketLike = {
  on(event: 'message', listener: () => void): unknown;
  on(event: 'ping' | 'pong', listener: (payload: Uint8Array) => void): unknown;
  pong(payload: Uint8Array): void;
  readonly bufferedAmount: number;
};

type StreamLike = { on(event: 'data', listener: (chunk: Uint8Array) => void): unknown };

export type ProgressOptions = {
  readonly now: () => number;
  /** A slow message made progress. */
  readonly onProgress?: (direction: Direction) => void;
  /** Called after each chunk with the size of the incomplete message, 0 if there is none. */
  readonly onPendingBytes?: (bytes: number) => void;
};

/**
 * The sender of a large message cannot see it move, because kernels and proxies buffer megabytes.
 * So the receiver reports progress in an unsolicited pong, which other implementations ignore
 * (RFC 6455, 5.5.3).
 */
const progressPayload = utf8('receiving');

/** The header of a masked control frame. Unmasked frames have four bytes less. */
const controlHeaderBytes = 6;

/** Tells the other end that its messages are still being received. */
export function reportProgress(webSocket: WebSocketLike): void {
  // A report queued behind unsent data would arrive too late, and reports would pile up if the
  // peer never reads.
  if (webSocket.bufferedAmount === 0) webSocket.pong(progressPayload);
}

/**
 * Observes slow messages in both directions. Call it once the WebSocket is open: `ws` must parse
 * each chunk of `stream` before the listener added here sees it.
 */
export function observeProgress(
  webSocket: WebSocketLike,
  stream: StreamLike,
  { now, onProgress, onPendingBytes }: ProgressOptions,
): void {
  const meter = new TransferMeter(now);
  let endsMessage = false;
  let controlBytes = 0;
  webSocket.on('message', () => {
    endsMessage = true;
  });
  webSocket.on('ping', (payload) => {
    controlBytes += controlHeaderBytes + payload.length;
  });
  webSocket.on('pong', (payload) => {
    controlBytes += controlHeaderBytes + payload.length;
    if (sameBytes(payload, progressPayload)) onProgress?.('outbound');
  });
  stream.on('data', (chunk) => {
    const isProgress = meter.recordChunk(Math.max(0, chunk.length - controlBytes), endsMessage);
    endsMessage = false;
    controlBytes = 0;
    onPendingBytes?.(meter.pendingBytes);
    if (!isProgress) return;
    reportProgress(webSocket);
    onProgress?.('inbound');
  });
}
