import type { WebMessage } from '../server/api/web/page-types/index.ts';
import { RequestError, toSocketUrl } from './api.ts';
import { fetchTicket } from './session.ts';

/** The state of the connection to the node. */
export type Link =
  | { state: 'connecting' | 'open' }
  | {
      state: 'lost';
      sinceMs: number;
      tries: number;
      nextTryMs: number | null;
      /** True if the node issues tickets, but the WebSocket repeatedly fails to open. */
      isSocketBlocked: boolean;
    };

/** The node validates these in `parseWebRequest`. */
type StreamRequest =
  | { readonly kind: 'hello'; readonly from: number | null; readonly cluster: string | null }
  | { readonly kind: 'open'; readonly list: string; readonly pages: number }
  | { readonly kind: 'close'; readonly list: string }
  | { readonly kind: 'look'; readonly path: string }
  | { readonly kind: 'cluster'; readonly on: boolean };

type StreamListener = {
  readonly onOpened: () => void;
  readonly onMessage: (message: WebMessage) => void;
  readonly onLinkChanged: () => void;
};

const ticketMsMax = 4000;
/** The node sends its status four times per second, so this much silence means a dead connection. */
const silentMsMax = 2500;
const pauseMsMin = 300;
const pauseMsMax = 8000;
const pauseGrowth = 1.6;

/** How long an action waits for a lost stream to reconnect. */
const reconnectMsMax = 1000;

let pageStream: Stream | null = null;

/** Call before an action sends anything. @throws RequestError if the page has no connection, and cannot get one at once. */
export async function requireConnection(): Promise<void> {
  if (pageStream === null || (await pageStream.reconnect())) return;
  throw new RequestError('rejected', 'The page has no connection to its node, so nothing was sent');
}

/** The stream from the node. It reconnects with exponential backoff. */
export class Stream {
  link: Link = { state: 'connecting' };
  heardAtMs = 0;
  /** Rises with each loss and failed attempt, so that a reader can notice one during its read. */
  lossCount = 0;
  #unopenedCount = 0;
  #attempt = Promise.withResolvers<void>();
  #socket: WebSocket | null = null;
  #tries = 0;
  #pauseMs = pauseMsMin;
  #timer = 0;
  #busy = false;
  readonly #listener: StreamListener;

  constructor(listener: StreamListener) {
    this.#listener = listener;
    pageStream = this;
    setInterval(() => {
      const isSilent = performance.now() - this.heardAtMs > silentMsMax;
      if (this.link.state === 'open' && isSilent) this.#lose();
    }, 500);
    addEventListener('online', () => this.tryNow());
    document.addEventListener('visibilitychange', () => {
      if (!document.hidden) this.tryNow();
    });
  }

  /** Sends a request if connected. Subscriptions are sent again after a reconnect. */
  send(request: StreamRequest): void {
    if (this.#socket?.readyState === WebSocket.OPEN) this.#socket.send(JSON.stringify(request));
  }

  tryNow(): void {
    if (this.link.state === 'open' || this.#busy) return;
    clearTimeout(this.#timer);
    void this.connect();
  }

  /** Resolves with false if the stream is lost, and an immediate attempt does not open it. */
  async reconnect(): Promise<boolean> {
    if (this.link.state === 'lost') {
      this.tryNow();
      await Promise.race([
        this.#attempt.promise,
        new Promise((resolve) => setTimeout(resolve, reconnectMsMax)),
      ]);
    }
    return this.link.state !== 'lost';
  }

  async connect(): Promise<void> {
    this.#attempt = Promise.withResolvers();
    this.#busy = true;
    this.#tries += 1;
    if (this.link.state === 'lost')
      this.link = { ...this.link, tries: this.#tries, nextTryMs: null };
    this.#listener.onLinkChanged();
    try {
      this.#open(await fetchTicket(AbortSignal.timeout(ticketMsMax)));
    } catch {
      this.#busy = false;
      this.#unopenedCount = 0;
      this.#lose();
    }
  }

  #open(ticket: string): void {
    const socket = new WebSocket(toSocketUrl('/$live', ticket));
    this.#socket = socket;
    this.#unopenedCount += 1;
    const timeout = setTimeout(() => socket.close(), ticketMsMax);
    socket.onopen = () => {
      clearTimeout(timeout);
      this.#busy = false;
      this.#tries = 0;
      this.#unopenedCount = 0;
      this.#attempt.resolve();
      this.#pauseMs = pauseMsMin;
      this.heardAtMs = performance.now();
      this.link = { state: 'open' };
      this.#listener.onOpened();
    };
    socket.onmessage = ({ data }) => {
      if (socket !== this.#socket) return;
      this.heardAtMs = performance.now();
      for (const message of JSON.parse(data)) this.#listener.onMessage(message);
    };
    socket.onclose = () => {
      clearTimeout(timeout);
      this.#busy = false;
      if (socket === this.#socket) this.#lose();
    };
  }

  #lose(): void {
    const socket = this.#socket;
    this.#socket = null;
    socket?.close();
    this.lossCount += 1;
    this.#attempt.resolve();
    const sinceMs = this.link.state === 'lost' ? this.link.sinceMs : performance.now();
    const pauseMs = this.#pauseMs * (0.8 + Math.random() * 0.4);
    this.#pauseMs = Math.min(pauseMsMax, this.#pauseMs * pauseGrowth);
    this.link = {
      state: 'lost',
      sinceMs,
      tries: this.#tries,
      nextTryMs: performance.now() + pauseMs,
      // A node may stop between a ticket and its use.
      isSocketBlocked: this.#unopenedCount > 1,
    };
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => void this.connect(), pauseMs);
    this.#listener.onLinkChanged();
  }
}
