import { connect, type Socket } from 'node:net';
import {
  DoozerFramer,
  type DoozerRequest,
  type DoozerResponse,
  decodeDoozerResponse,
  encodeDoozerRequest,
} from '../../src/protocol/legacy/index.ts';
import { pause } from './wait.ts';

export const verbs = {
  get: 1,
  set: 2,
  delete: 3,
  rev: 5,
  wait: 6,
  nop: 7,
  walk: 9,
  self: 20,
} as const;

type PendingRequest = {
  readonly resolve: (response: DoozerResponse) => void;
  readonly reject: (error: Error) => void;
};

export type DrillRequest = Partial<Omit<DoozerRequest, 'tag'>> & { readonly verb: number };

/** A minimal client of the legacy protocol: one TCP connection, tagged requests and no failover. */
export class DoozerClient {
  readonly #socket: Socket;
  readonly #pending = new Map<number, PendingRequest>();
  readonly #framer = new DoozerFramer();
  #tag = 0;
  #closed: Error | null = null;

  constructor(socket: Socket) {
    this.#socket = socket;
    socket.setNoDelay(true);
    socket.on('data', (chunk: Buffer) => {
      for (const frame of this.#framer.push(chunk)) this.#onFrame(frame);
    });
    socket.on('error', () => {});
    socket.on('close', () => this.#end(new Error('connection closed')));
  }

  static connect(address: string, timeoutMs = 500): Promise<DoozerClient> {
    const [host = '', port = ''] = address.split(':');
    return new Promise((resolve, reject) => {
      const socket = connect({ host, port: Number(port) });
      const timer = setTimeout(() => {
        socket.destroy();
        reject(new Error(`no connection to ${address} within ${timeoutMs} ms`));
      }, timeoutMs);
      socket.once('error', (error) => {
        clearTimeout(timer);
        reject(error);
      });
      socket.once('connect', () => {
        clearTimeout(timer);
        resolve(new DoozerClient(socket));
      });
    });
  }

  /**
   * Sends a request. Rejects if the connection closes or the request times out, in which case the
   * outcome is unknown.
   */
  request(request: DrillRequest, requestTimeoutMs = 5000): Promise<DoozerResponse> {
    const closed = this.#closed;
    // Reject on the next loop iteration, so that a caller who retries in a loop cannot starve
    // timers and signals.
    if (closed !== null) return new Promise((_, reject) => setImmediate(reject, closed));
    this.#tag = (this.#tag + 1) & 0x7fffffff;
    const tag = this.#tag;
    const { verb, path = null, value = null, rev = null, offset = null } = request;
    this.#socket.write(encodeDoozerRequest({ tag, verb, path, value, rev, offset }));
    return new Promise((resolve, reject) => {
      const timer = setTimeout(() => {
        this.#pending.delete(tag);
        reject(new Error(`no response within ${requestTimeoutMs} ms`));
      }, requestTimeoutMs);
      const settle =
        <T>(then: (value: T) => void) =>
        (value: T) => {
          clearTimeout(timer);
          then(value);
        };
      this.#pending.set(tag, { resolve: settle(resolve), reject: settle(reject) });
    });
  }

  close(): void {
    this.#socket.destroy();
  }

  #onFrame(frame: Uint8Array): void {
    const response = decodeDoozerResponse(frame);
    if (response === null || response.tag === null) return;
    const pending = this.#pending.get(response.tag);
    this.#pending.delete(response.tag);
    pending?.resolve(response);
  }

  #end(error: Error): void {
    this.#closed = error;
    for (const { reject } of this.#pending.values()) reject(error);
    this.#pending.clear();
  }
}

export type AcknowledgedWrite = {
  readonly path: string;
  readonly value: string;
  readonly rev: number;
};

/**
 * Clients that write continuously until stopped, and move to the next address after a failure.
 * Records the acknowledged writes and their times.
 */
export class WriteLoad {
  readonly acknowledged: AcknowledgedWrite[] = [];
  readonly successMs: number[] = [];
  unknown = 0;
  #stopped = false;
  readonly #running: Promise<void>[];

  constructor(addresses: readonly string[], clients: number, requestTimeoutMs = 300) {
    this.#running = Array.from({ length: clients }, (_, i) =>
      this.#client(addresses, i, requestTimeoutMs),
    );
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await Promise.all(this.#running);
  }

  /**
   * Returns the time from `fromMs` to the next successful write, or `null` if there has been none.
   */
  firstSuccessAfter(fromMs: number): number | null {
    for (let i = this.successMs.length - 1; i >= 0; i--) {
      const at = this.successMs[i] ?? 0;
      if (at < fromMs) {
        const next = this.successMs[i + 1];
        return next === undefined ? null : next - fromMs;
      }
    }
    return null;
  }

  /** Returns the longest period without a successful write between `fromMs` and `toMs`. */
  longestGap(fromMs: number, toMs: number): number {
    let last = fromMs;
    let longest = 0;
    for (const at of this.successMs) {
      if (at < fromMs || at > toMs) continue;
      longest = Math.max(longest, at - last);
      last = at;
    }
    return Math.max(longest, toMs - last);
  }

  async #client(addresses: readonly string[], i: number, requestTimeoutMs: number): Promise<void> {
    let client: DoozerClient | null = null;
    let at = i;
    for (let n = 0; !this.#stopped; n++) {
      try {
        client ??= await DoozerClient.connect(addresses[at % addresses.length] ?? '');
        const path = `/load/c${i}/n${n}`;
        const value = `${i}.${n}`;
        const response = await client.request(
          { verb: verbs.set, path, value: Buffer.from(value), rev: -1 },
          requestTimeoutMs,
        );
        if (response.errCode === null) {
          this.acknowledged.push({ path, value, rev: response.rev ?? 0 });
          this.successMs.push(performance.now());
        } else this.unknown++;
      } catch {
        this.unknown++;
        client?.close();
        client = null;
        at++;
        await pause(10);
      }
    }
    client?.close();
  }
}
