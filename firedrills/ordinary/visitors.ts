// The shop's visitors, behind a load balancer that polls the gateways' `/readyz`. They run in the drill's
// own process, at fixed rates, and never repeat a request that a gateway has accepted.
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { type IncomingMessage, request as requestHttp } from 'node:http';
import { request as requestHttps } from 'node:https';
import { text } from 'node:stream/consumers';
import type { TLSSocket } from 'node:tls';
import { WebSocket } from 'ws';
import { errorMessage } from '../../src/base/index.ts';
import { sharedMs } from '../combined/records.ts';
import { pause, poll } from '../support/wait.ts';

const timeoutMs = 30_000;
const readinessIntervalMs = 500;

/** A request that has ended. `body` is "SERVICE VERSION MACHINE" if it has succeeded. */
export type Visit = {
  readonly name: string;
  readonly startMs: number;
  readonly tookMs: number;
  readonly error: string | null;
  readonly body: string;
};

type Target = {
  /** The kind of request in the report. */
  readonly name: string;
  readonly host: string;
  /** The services that may respond. */
  readonly services: readonly string[];
  readonly everyMs: number;
  readonly method?: 'POST';
  readonly isTls?: true;
};

export class Visitors {
  readonly visits: Visit[] = [];
  /** The orders that the shop has acknowledged. */
  readonly orders: string[] = [];
  /** The serial number of the certificate that each gateway has last presented. */
  readonly serials = new Map<string, string>();
  readonly readyGateways = new Set<string>();
  readonly #ca: Buffer;
  readonly #stops: (() => Promise<unknown>)[] = [];
  readonly #open = new Set<{ readonly startMs: number }>();
  #count = 0;

  constructor(gateways: readonly string[], caFile: string) {
    this.#ca = readFileSync(caFile);
    for (const address of gateways)
      this.#repeat(readinessIntervalMs, async () => {
        const options = { agent: false, host: address, path: '/readyz', port: 8047 };
        const request = requestHttp({ ...options, signal: AbortSignal.timeout(2000) }).end();
        const status = await once(request, 'response').then(
          ([response]) => (response as IncomingMessage).resume().statusCode,
          () => null,
        );
        this.readyGateways[status === 200 ? 'add' : 'delete'](address);
      });
  }

  /** Sends requests until the returned function is called, which waits for the open ones. */
  call(target: Target): () => Promise<unknown> {
    return this.#repeat(target.everyMs, () =>
      this.#visit(target.name, async () => {
        const order = `order-${this.#count++}`;
        const body = await this.#balance((address) => this.#send(address, target, order));
        if (!target.services.includes(body.split(' ')[0] ?? ''))
          throw new Error(`the wrong program responded: ${body}`);
        if (target.name === 'order') this.orders.push(order);
        return body;
      }),
    );
  }

  /** Keeps a WebSocket open, and sends a message every second. */
  chat(host: string): void {
    let socket: WebSocket | null = null;
    let isBusy = false;
    const open = async (address: string): Promise<string> => {
      const options = { headers: { host }, handshakeTimeout: timeoutMs };
      const opened = new WebSocket(`ws://${address}/`, options).on('error', () => {});
      await once(opened, 'open');
      socket = opened;
      return '';
    };
    const echo = (opened: WebSocket): Promise<string> =>
      new Promise((resolve, reject) => {
        const fail = (reason: string) => {
          socket = null;
          opened.terminate();
          reject(new Error(reason));
        };
        const onClose = () => fail('closed');
        if (opened.readyState !== WebSocket.OPEN) return onClose();
        const timer = setTimeout(fail, timeoutMs, 'no response');
        opened.once('close', () => clearTimeout(timer)).once('close', onClose);
        opened.once('message', () => {
          clearTimeout(timer);
          opened.removeAllListeners('close');
          resolve('');
        });
        opened.send('hello');
      });
    this.#repeat(1000, async () => {
      if (isBusy) return;
      isBusy = true;
      const opened = socket;
      if (opened === null) await this.#visit('WebSocket open', () => this.#balance(open));
      else await this.#visit('WebSocket echo', () => echo(opened));
      isBusy = false;
    });
  }

  /** Returns the body of the first response to a later request that matches `pattern`. */
  async waitFor(pattern: RegExp): Promise<string> {
    const sinceMs = sharedMs();
    const find = () =>
      this.visits.find(({ body, startMs }) => startMs >= sinceMs && pattern.test(body))?.body;
    return await poll(`a response that matches ${pattern}`, () => find() ?? false);
  }

  async stop(): Promise<void> {
    await Promise.all(this.#stops.map((stop) => stop()));
  }

  #repeat(everyMs: number, run: () => Promise<void>): () => Promise<unknown> {
    const open = new Set<Promise<unknown>>();
    const timer = setInterval(() => {
      const running: Promise<unknown> = run().finally(() => open.delete(running));
      open.add(running);
    }, everyMs);
    const stop = () => {
      clearInterval(timer);
      return Promise.all(open);
    };
    this.#stops.push(stop);
    return stop;
  }

  async #visit(name: string, send: () => Promise<string>): Promise<void> {
    const startMs = sharedMs();
    const visit = { startMs };
    this.#open.add(visit);
    const result = await send().then(
      (body) => ({ body, error: null }),
      (error: unknown) => ({ body: '', error: errorMessage(error) }),
    );
    this.#open.delete(visit);
    this.visits.push({ name, startMs, tookMs: sharedMs() - startMs, ...result });
  }

  /** Picks a ready gateway at random, and another if that refuses the connection. */
  async #balance(send: (address: string) => Promise<string>): Promise<string> {
    for (const endMs = sharedMs() + timeoutMs; ; await pause(10)) {
      const ready = [...this.readyGateways];
      const address = ready[Math.floor(Math.random() * ready.length)];
      if (address === undefined) throw new Error('no gateway is ready');
      try {
        return await send(address);
      } catch (error) {
        if ((error as { code?: string }).code !== 'ECONNREFUSED' || sharedMs() > endMs) throw error;
      }
    }
  }

  async #send(address: string, { host, isTls, method }: Target, order: string): Promise<string> {
    const request = (isTls ? requestHttps : requestHttp)({
      agent: false,
      ca: this.#ca,
      checkServerIdentity: () => undefined,
      headers: { host },
      host: address,
      method,
      path: `/${order}`,
      signal: AbortSignal.timeout(timeoutMs),
    });
    request.on('error', () => {}).end(method && 'item=1');
    const [response] = (await once(request, 'response')) as [IncomingMessage];
    if (isTls)
      this.serials.set(address, (response.socket as TLSSocket).getPeerCertificate().serialNumber);
    const body = await text(response);
    if (response.statusCode !== 200) throw new Error(`${response.statusCode} ${body.trim()}`);
    return body;
  }
}
