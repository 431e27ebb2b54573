// The network in front of one real node. Clients and peers know only the relay's address.
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';

type Traffic = 'clients' | 'peers';

export class Relay {
  readonly #server = createServer({ noDelay: true }, (socket) => this.#accept(socket));
  readonly #sockets = new Set<Socket>();
  readonly #delayedSteps = new Map<Traffic, (() => void)[]>();
  readonly #host: string;
  readonly #nodeHost: string;
  #port = 0;

  /** No other test may use `host` or `nodeHost`, or it could take the port while the node is down. */
  constructor(host: string, nodeHost: string) {
    this.#host = host;
    this.#nodeHost = nodeHost;
  }

  get address(): string {
    return `${this.#host}:${this.#port}`;
  }

  get nodeAddress(): string {
    return `${this.#nodeHost}:${this.#port}`;
  }

  async listen(): Promise<void> {
    if (this.#server.listening) return;
    await once(this.#server.listen(this.#port, this.#host), 'listening');
    this.#port = (this.#server.address() as AddressInfo).port;
  }

  /** Closes all connections and refuses new ones, so that a stopping node sends no notice. */
  close(): void {
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  /** Delays the traffic until `release`, as TCP does when the network drops its packets. */
  hold(traffic: Traffic): void {
    if (!this.#delayedSteps.has(traffic)) this.#delayedSteps.set(traffic, []);
  }

  release(traffic: Traffic): void {
    const steps = this.#delayedSteps.get(traffic) ?? [];
    this.#delayedSteps.delete(traffic);
    for (const step of steps) step();
  }

  #accept(caller: Socket): void {
    this.#track(caller);
    caller.once('data', (hello: Buffer) => {
      const traffic = hello.subarray(0, 16).includes('dzp1') ? 'peers' : 'clients';
      const node = this.#track(connect({ host: this.#nodeHost, port: this.#port, noDelay: true }));
      const pass = (step: () => void) => this.#delayedSteps.get(traffic)?.push(step) ?? step();
      const forward = (from: Socket, to: Socket) => {
        from.on('data', (chunk: Buffer) => pass(() => to.write(chunk)));
        from.on('close', () => pass(() => to.end()));
      };
      pass(() => node.write(hello));
      forward(caller, node);
      forward(node, caller);
    });
  }

  #track(socket: Socket): Socket {
    this.#sockets.add(socket);
    return socket.on('error', () => {}).on('close', () => this.#sockets.delete(socket));
  }
}
