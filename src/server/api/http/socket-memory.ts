import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import { limits, must } from '../../../base/index.ts';
import type { Clock } from '../../../io/interfaces/index.ts';
import {
  type ClientMemory,
  type MemoryAccount,
  MessageTimeout,
  Reservation,
  SendBufferMeter,
} from '../rpc/index.ts';

export type SocketMemoryDeps = {
  readonly memory: MemoryAccount;
  readonly clock: Clock;
  /** Overrides the default limit in tests. */
  readonly partialMessageTimeoutMs?: number | undefined;
};

/**
 * Returns a number that changes whenever the other side reads, or `null` if nothing is unsent. Only
 * the handle's queue shows progress within one large write; Node's own idle timeout uses it too.
 */
export function getReadProgress(socket: Socket): number | null {
  if (socket.writableLength === 0) return null;
  const { _handle: handle } = socket as { _handle?: { writeQueueSize?: number } | null };
  return socket.bytesWritten - socket.writableLength + 1 / (2 + (handle?.writeQueueSize ?? 0));
}

const memoryBySocket = new WeakMap<Socket, SocketMemory>();

/** Returns the memory of an HTTP connection, which all routes of its port share. */
export function getSocketMemory(deps: SocketMemoryDeps, socket: Socket): SocketMemory {
  const memory = memoryBySocket.get(socket) ?? new SocketMemory(deps, socket);
  memoryBySocket.set(socket, memory);
  return memory;
}

/** Returns the memory of the connection of a request that a `RequestPipeline` has started. */
export const getRequestMemory = ({ socket }: IncomingMessage): SocketMemory =>
  must(memoryBySocket.get(socket), 'a request must pass through a pipeline');

/** Calls `onGranted` once `reservation` has `bytes`, or never if the connection closes first. */
export function reserve(reservation: Reservation, bytes: number, onGranted: () => void): void {
  if (reservation.tryGrowTo(bytes)) onGranted();
  else reservation.wait(bytes, onGranted);
}

/**
 * Connects a socket to the memory account until it closes. The reservations belong to the request
 * that is running, and end with its response.
 */
export class SocketMemory {
  readonly shares: ClientMemory;
  readonly sendBuffer: SendBufferMeter;
  readonly admittedBody: Reservation;
  readonly result: Reservation;
  /** Covers output until the next write, which moves it to the send buffer. */
  readonly unwrittenOutput: Reservation;
  readonly #arrivingBody: Reservation;
  readonly #bodyTimeout: MessageTimeout;
  readonly #account: MemoryAccount;
  readonly #socket: Socket;

  constructor({ clock, memory, partialMessageTimeoutMs }: SocketMemoryDeps, socket: Socket) {
    const destroy = (): void => void socket.destroy();
    const shares = memory.open({
      address: socket.remoteAddress,
      getReadProgress: () => getReadProgress(socket),
      getSendProgress: () => this.#bodyTimeout.awaitedMessageReceivedBytes,
      onStalled: destroy,
    });
    this.#account = memory;
    this.#socket = socket;
    this.shares = shares;
    this.sendBuffer = new SendBufferMeter(new SocketState(socket), shares.responses, clock);
    this.#arrivingBody = new Reservation(shares.input);
    this.admittedBody = new Reservation(shares.requests);
    this.result = new Reservation(shares.results);
    this.unwrittenOutput = new Reservation(shares.responses);
    this.#bodyTimeout = new MessageTimeout({
      clock,
      timeoutMs: partialMessageTimeoutMs,
      isPaused: () => this.isWaitingForMemory || socket.isPaused(),
      dropConnection: destroy,
    });
    const close = (): void => {
      this.#bodyTimeout.close();
      this.sendBuffer.close();
      shares.close();
    };
    if (socket.destroyed) close();
    // The other listeners continue to write, and must see the free space.
    socket.prependListener('drain', () => this.sendBuffer.update());
    socket.on('close', close);
  }

  get isWaitingForMemory(): boolean {
    const { input, requests, results, responses } = this.shares;
    return input.isWaiting || requests.isWaiting || results.isWaiting || responses.isWaiting;
  }

  /**
   * Records that a message of up to `bytesMax` has begun to arrive. Returns false if the caller
   * must stop reading until `onGranted`. The whole message is reserved at once, because uploads
   * that each held a part could wait for each other forever.
   */
  tryReserveArrivingBody(receivedBytes: number, bytesMax: number, onGranted: () => void): boolean {
    this.#bodyTimeout.setBufferedBytes(receivedBytes, false);
    if (receivedBytes <= limits.httpSmallBodyBytes) return true;
    if (this.#arrivingBody.tryGrowTo(bytesMax)) return true;
    this.#arrivingBody.wait(bytesMax, onGranted);
    return false;
  }

  /** Counts a message that has arrived, until `releaseBody`. */
  chargeArrivedBody(bytes: number): void {
    this.releaseBody();
    this.#arrivingBody.setBytes(bytes);
  }

  releaseBody(): void {
    this.#bodyTimeout.setBufferedBytes(0, false);
    this.#arrivingBody.release();
  }

  /** Waits until about `bytes` may be encoded and written. */
  reserveOutput(bytes: number): Promise<void> {
    return new Promise((resolve) => reserve(this.unwrittenOutput, bytes, resolve));
  }

  onWrite(): void {
    this.unwrittenOutput.setBytes(0);
    this.sendBuffer.onWrite();
  }

  onResponseEnded(): void {
    this.releaseBody();
    this.admittedBody.release();
    this.result.release();
    this.onWrite();
  }

  /** Closes the connection of a client that has stopped reading, and logs its address. */
  disconnectUnread(reason?: string): void {
    this.#account.logStalled(this.#socket.remoteAddress, this.shares.responses.usedBytes, reason);
    this.#socket.destroy();
  }
}

/** The write state of a socket, independent of the protocol. */
export class SocketState {
  readonly #socket: Socket;

  constructor(socket: Socket) {
    this.#socket = socket;
  }

  get unsentBytes(): number {
    return this.#socket.writableLength;
  }

  get isSendBufferFull(): boolean {
    return this.#socket.writableNeedDrain;
  }

  get isClosed(): boolean {
    return this.#socket.destroyed;
  }

  get readProgress(): number | null {
    return getReadProgress(this.#socket);
  }
}
