import { Socket, type SocketConstructorOpts } from 'node:net';

type WriteCallback = (error?: Error | null) => void;
type Chunks = { chunk: unknown; encoding: BufferEncoding }[];

/**
 * A socket that can outlive a failed write. A server that rejects an upload responds and closes, which fails
 * the next write. Node would then close the socket without reading that response.
 */
export class InstanceSocket extends Socket {
  /** Returns true to go on reading after this error of a write. */
  readonly #tolerates: (error: Error) => boolean;

  constructor(options: SocketConstructorOpts, tolerates: (error: Error) => boolean) {
    super(options);
    this.#tolerates = tolerates;
  }

  override _write(chunk: unknown, encoding: BufferEncoding, callback: WriteCallback): void {
    super._write(chunk, encoding, this.#filter(callback));
  }

  override _writev(chunks: Chunks, callback: WriteCallback): void {
    super._writev?.(chunks, this.#filter(callback));
  }

  #filter(callback: WriteCallback): WriteCallback {
    return (error) => callback(error && this.#tolerates(error) ? null : error);
  }
}
