import { onTestFinished } from 'vitest';
import { WebSocket } from 'ws';
import { WebListener } from '../../../../../src/server/api/web/listener/index.ts';
import { silentLogger } from '../../rpc/support/silent.ts';
import { realClock, ServedNode, type ServedNodeOptions } from './served.ts';

/** Starts a web listener for a fake node on a free port, and stops it when the test ends. */
export async function openWeb(
  options: ServedNodeOptions = {},
): Promise<{ served: ServedNode; web: WebListener; at: string }> {
  const nodeAddress = () => '127.0.0.1:8046';
  const served = new ServedNode({ ...options, nodeAddress });
  const web = new WebListener({
    address: '127.0.0.1:0',
    server: served.server,
    metrics: null,
    clock: realClock,
    logger: silentLogger,
    nodeAddress,
  });
  await web.start();
  onTestFinished(() => web.stop());
  return { served, web, at: `http://${web.address()}` };
}

export const basic = (password: string): { authorization: string } => ({
  authorization: `Basic ${Buffer.from(`me:${password}`).toString('base64')}`,
});

type Frame = Record<string, unknown>;

/** A WebSocket client that records the frames it receives. */
export class StreamClient {
  readonly frames: Frame[] = [];
  readonly socket: WebSocket;
  /** The HTTP status if the upgrade was rejected. */
  refused: number | null = null;
  closed = false;
  #changed: () => void = () => {};

  constructor(url: string, headers: Record<string, string> = {}) {
    this.socket = new WebSocket(url.replace('http', 'ws'), { headers });
    onTestFinished(() => this.socket.terminate());
    this.socket.on('message', (data: Buffer, isBinary) => {
      if (isBinary) throw new Error('unexpected binary frame');
      // Pages receive arrays of messages, and legacy dashboards one event per frame.
      const parsed = JSON.parse(data.toString('utf8')) as Frame | Frame[];
      this.frames.push(...(Array.isArray(parsed) ? parsed : [parsed]));
      this.#changed();
    });
    this.socket.on('unexpected-response', (_request, response) => {
      this.refused = response.statusCode ?? 0;
      this.socket.terminate();
      this.#changed();
    });
    this.socket.on('error', () => {});
    this.socket.on('open', () => this.#changed());
    this.socket.on('close', () => {
      this.closed = true;
      this.#changed();
    });
  }

  async until(reached: () => boolean): Promise<void> {
    while (!reached()) {
      await new Promise<void>((resolve) => {
        this.#changed = resolve;
      });
    }
  }

  /** Resolves with `open`, or with the status of the rejection. */
  async outcome(): Promise<number | 'open'> {
    await this.until(() => this.refused !== null || this.socket.readyState === WebSocket.OPEN);
    return this.refused ?? 'open';
  }

  ask(request: object): void {
    this.socket.send(JSON.stringify(request));
  }

  /** Waits for the first frame that matches. */
  async got(matches: (frame: Frame) => boolean): Promise<Frame | undefined> {
    await this.until(() => this.closed || this.frames.some(matches));
    return this.frames.find(matches);
  }
}
