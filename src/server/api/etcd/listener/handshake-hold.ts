import type { Socket } from 'node:net';
import { type InternalErrors, limits } from '../../../../base/index.ts';
import type { Clock } from '../../../../io/interfaces/index.ts';
import { GrpcConnection } from '../../../../protocol/http2/index.ts';
import type { EtcdServer } from '../index.ts';

export type HandshakeHoldDeps = {
  readonly clock: Clock;
  readonly errors: InternalErrors;
  /** `null` if the connection may serve only probes. It then closes unless one arrives soon. */
  readonly startupGate: EtcdServer['startupGate'] | null;
};

/** The most reads of a socket that are searched for its first request. */
const searchedReadsMax = 16;

/** Returns `undefined` until the first request has arrived. */
function startsWithPlainHttp(received: Uint8Array): boolean | undefined {
  let isPlain: boolean | undefined;
  const record = (value: boolean) => () => {
    isPlain ??= value;
    return null;
  };
  new GrpcConnection({
    onCall: record(false),
    onHttpRequest: record(true),
    scheduleFlush: () => {},
    mayBufferOutput: () => false,
    streamsMax: 1,
  }).receive(received);
  return isPlain;
}

/**
 * Delays the HTTP/2 handshake, so that gRPC clients use other nodes or wait. An
 * error instead would end the watches that they are resuming, and Kubernetes would drop its caches.
 * Probes must not wait. Their clients send the request without waiting for the handshake.
 */
export function holdHandshake(
  { clock, errors, startupGate }: HandshakeHoldDeps,
  socket: Socket,
  first: Buffer,
  serve: (received: Buffer) => void,
): void {
  const chunks: Buffer[] = [];
  const destroy = (): void => void socket.destroy();
  const runGuarded = (task: () => void) => errors.runCatching('etcd', 'connection', task, destroy);
  const stopHolding = (): void => {
    timeout.cancel();
    cancelWait?.();
    socket.off('data', onData).off('close', stopHolding);
  };
  const release = (): void => {
    stopHolding();
    socket.resume();
    if (!socket.destroyed) serve(Buffer.concat(chunks));
  };
  const onData = (chunk: Buffer): void =>
    runGuarded(() => {
      chunks.push(chunk);
      const received = Buffer.concat(chunks);
      const isPlain = startsWithPlainHttp(received);
      if (isPlain) release();
      else if (isPlain === false && startupGate === null) destroy();
      else if (chunks.length >= searchedReadsMax || received.length > limits.http2HeaderBytesMax)
        socket.pause();
    });
  // A paused socket does not notice that the client has gone.
  const timeout = clock.after(
    startupGate === null ? limits.closeGraceMs : limits.httpIdleTimeoutMs,
    destroy,
  );
  const cancelWait = startupGate?.onOpen(() => runGuarded(release));
  socket.on('data', onData).on('close', stopHolding);
  onData(first);
}
