import type { Socket } from 'node:net';
import { closeGracefully } from '../../listeners/index.ts';
import type { GrpcWire } from '../grpc/index.ts';

export class SocketWire implements GrpcWire {
  readonly address: string | undefined;
  readonly #socket: Socket;

  constructor(socket: Socket) {
    this.address = socket.remoteAddress;
    this.#socket = socket;
  }

  get unsentBytes(): number {
    return this.#socket.writableLength;
  }

  get isFull(): boolean {
    return this.#socket.writableNeedDrain;
  }

  write(chunks: readonly Uint8Array[]): void {
    const socket = this.#socket;
    if (!socket.writable) return;
    if (chunks.length === 1) return void socket.write(chunks[0] as Uint8Array);
    socket.cork();
    for (const chunk of chunks) socket.write(chunk);
    socket.uncork();
  }

  readonly pause = (): void => void this.#socket.pause();
  readonly resume = (): void => void this.#socket.resume();
  readonly close = (): void => closeGracefully(this.#socket);
  readonly cut = (): void => void this.#socket.destroy();
}
