import type { Socket } from 'node:net';
import { limits } from '../../../base/index.ts';
import type { Clock } from '../../../io/interfaces/index.ts';
import {
  type ClientMemory,
  type MemoryAccount,
  type Reservation,
  SendBufferMeter,
} from '../rpc/index.ts';
import { Problem } from './problem.ts';

export type SocketMemoryDeps = { readonly memory: MemoryAccount; readonly clock: Clock };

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

/** Connects a socket to the memory account until it closes. */
export class SocketMemory {
  readonly shares: ClientMemory;
  readonly sendBuffer: SendBufferMeter;
  /** True while the node waits for the rest of a request's body. */
  isReceivingBody = false;
  readonly #deps: SocketMemoryDeps;
  readonly #socket: Socket;

  constructor(deps: SocketMemoryDeps, socket: Socket) {
    this.#deps = deps;
    this.#socket = socket;
    this.shares = deps.memory.open({
      address: socket.remoteAddress,
      getReadProgress: () => getReadProgress(socket),
      getSendProgress: () => (this.isReceivingBody ? socket.bytesRead : null),
      onStalled: () => void socket.destroy(),
    });
    this.sendBuffer = new SendBufferMeter(
      new SocketState(socket),
      this.shares.responses,
      deps.clock,
    );
    const close = (): void => {
      this.sendBuffer.close();
      this.shares.close();
    };
    if (socket.destroyed) close();
    socket.on('drain', () => this.sendBuffer.update());
    socket.once('close', close);
  }

  /**
   * Waits until `reservation` has `bytes`.
   *
   * @throws Problem after `limits.httpMemoryWaitMs`, or when the connection closes.
   */
  waitFor(reservation: Reservation, bytes: number): Promise<void> {
    return new Promise((resolve, reject) => {
      const stopWaiting = (): void => {
        timer.cancel();
        this.#socket.off('close', giveUp);
      };
      const giveUp = (): void => {
        stopWaiting();
        reservation.release();
        const detail = `This node had no memory for the request within ${limits.httpMemoryWaitMs} ms: retry, or use another node`;
        reject(new Problem('ERR_OVERLOADED', detail));
      };
      const timer = this.#deps.clock.after(limits.httpMemoryWaitMs, giveUp);
      this.#socket.once('close', giveUp);
      reservation.wait(bytes, () => {
        stopWaiting();
        resolve();
      });
    });
  }

  /** Closes the connection of a client that has stopped reading, and logs its address. */
  disconnectUnread(): void {
    this.#deps.memory.logStalled(this.#socket.remoteAddress, this.shares.responses.usedBytes);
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
