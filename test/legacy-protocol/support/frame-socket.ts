// A TCP connection that splits the stream into frames without decoding them.
import { connect, type Socket } from 'node:net';

/** A generous timeout, which is the only way to detect a frame that never arrives. */
const timeoutMs = 90_000;

export class FrameSocket {
  readonly #socket: Socket;
  #bytes: Buffer = Buffer.alloc(0);
  #closed = false;
  #changed: () => void = () => {};

  constructor(socket: Socket) {
    this.#socket = socket;
    socket.on('data', (chunk: Buffer) => {
      this.#bytes = Buffer.concat([this.#bytes, chunk]);
      this.#changed();
    });
    socket.on('close', () => {
      this.#closed = true;
      this.#changed();
    });
    socket.on('error', () => {});
  }

  static async open(address: string): Promise<FrameSocket> {
    const [host = '', port = ''] = address.split(':');
    const socket = connect({ host, port: Number(port), noDelay: true });
    await new Promise<void>((resolve, reject) => {
      socket.once('connect', resolve);
      socket.once('error', reject);
    });
    return new FrameSocket(socket);
  }

  write(bytes: Uint8Array): void {
    this.#socket.write(bytes);
  }

  /**
   * Returns the next complete frame, including its length prefix. Throws if the connection closes
   * first.
   */
  async frame(): Promise<Uint8Array> {
    await this.#until('a frame', () => this.#frameLength() !== null || this.#closed);
    const length = this.#frameLength();
    if (length === null) throw new Error('the connection was closed');
    const frame = this.#bytes.subarray(0, length);
    this.#bytes = this.#bytes.subarray(length);
    return frame;
  }

  /** Waits for the node to close the connection, and returns the unread bytes. */
  async end(): Promise<Uint8Array> {
    await this.#until('the end of the connection', () => this.#closed);
    return this.#bytes;
  }

  close(): void {
    this.#socket.destroy();
  }

  #frameLength(): number | null {
    if (this.#bytes.length < 4) return null;
    const length = 4 + this.#bytes.readInt32BE(0);
    return this.#bytes.length < length ? null : length;
  }

  async #until(what: string, reached: () => boolean): Promise<void> {
    let isTimedOut = false;
    const timer = setTimeout(() => {
      isTimedOut = true;
      this.#changed();
    }, timeoutMs);
    while (!reached() && !isTimedOut) {
      await new Promise<void>((resolve) => {
        this.#changed = resolve;
      });
    }
    clearTimeout(timer);
    if (!reached()) throw new Error(`timed out waiting for ${what}`);
  }
}
