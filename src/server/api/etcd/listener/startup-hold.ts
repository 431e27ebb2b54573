import type { Socket } from 'node:net';
import { type InternalErrors, limits } from '../../../../base/index.ts';
import type { Clock } from '../../../../io/interfaces/index.ts';
import { GrpcConnection } from '../../../../protocol/http2/index.ts';
import type { EtcdServer } from '../index.ts';

export type StartupHoldDeps = {
  readonly clock: Clock;
  readonly errors: InternalErrors;
  readonly startupGate: EtcdServer['startupGate'];
};

/** The most reads of a socket that are searched for its first request. */
const searchedReadsMax = 16;

function startsWithPlainHttp(received: Uint8Array): boolean {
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
  return isPlain === true;
}

/**
 * Delays the HTTP/2 handshake of a starting node, so that gRPC clients use other nodes or wait. An
 * error instead would end the watches that they are resuming, and Kubernetes would drop its caches.
 * Probes must not wait. Their clients send the request without waiting for the handshake.
 */
export function holdUntilStarted(
  { clock, errors, startupGate }: StartupHoldDeps,
  socket: Socket,
  first: Buffer,
  serve: (received: Buffer) => void,
): void {
  const chunks: Buffer[] = [];
  const destroy = (): void => void socket.destroy();
  const runGuarded = (task: () => void) => errors.runCatching('etcd', 'connection', task, destroy);
  const stopHolding = (): void => {
    timeout.cancel();
    cancelWait();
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
      if (startsWithPlainHttp(received)) release();
      else if (chunks.length >= searchedReadsMax || received.length > limits.http2HeaderBytesMax)
        socket.pause();
    });
  // A paused socket does not notice that the client has gone.
  const timeout = clock.after(limits.httpIdleTimeoutMs, destroy);
  const cancelWait = startupGate.onOpen(() => runGuarded(release));
  socket.on('data', onData).on('close', stopHolding);
  onData(first);
}
