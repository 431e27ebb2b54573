import { createServer, type Server, type Socket } from 'node:net';
import { getBoundAddress, listenOn, parseHostPort } from './address.ts';
import { isSocketPath } from './unix-socket.ts';

type PortHandler = {
  readonly onConnection: (socket: Socket) => void;
  readonly onAcceptError: (error: Error) => void;
};

export type OpenPort = {
  /** The numeric address. */
  readonly address: string;
  /** Stops passing connections to the handler. Idempotent. */
  readonly close: () => void;
};

type Binding = { readonly server: Server; readonly address: string; handler: PortHandler | null };

async function bind(address: string, handler: PortHandler | null): Promise<Binding> {
  const server = createServer({ noDelay: true });
  await listenOn(server, address);
  const binding: Binding = { server, address: getBoundAddress(server), handler };
  server.on('error', (error) => binding.handler?.onAcceptError(error));
  server.on('connection', (socket) => {
    if (binding.handler !== null) binding.handler.onConnection(socket);
    else if (isSocketPath(address)) socket.destroy();
    else socket.on('error', () => {}).resetAndDestroy();
  });
  return binding;
}

/**
 * Opens ports for listeners that succeed each other. A port that the system chose stays bound
 * between them, or the system could give it to another socket. A port that was given by number is
 * bound only while it is served, because scripts and load balancers take that as a sign of readiness.
 */
export class PortBinder {
  readonly #heldByAddress = new Map<string, Binding>();

  /**
   * Checks that `addresses` are free, and returns them in numeric form. Port 0 becomes a port that
   * is held until `release`, and that resets connections while it has no handler.
   *
   * @throws the errors of `listenOn`.
   */
  async reserve(addresses: readonly string[]): Promise<string[]> {
    const bindings: Binding[] = [];
    try {
      for (const address of addresses) {
        const binding = this.#heldByAddress.get(address) ?? (await bind(address, null));
        bindings.push(binding);
        if (!isSocketPath(address) && parseHostPort(address).port === 0)
          this.#heldByAddress.set(binding.address, binding);
      }
      return bindings.map(({ address }) => address);
    } finally {
      // Close only after all are bound, to detect an address that was given twice.
      for (const binding of bindings) this.#closeIfUnused(binding);
    }
  }

  /** @throws the errors of `listenOn`. */
  async open(address: string, handler: PortHandler): Promise<OpenPort> {
    const held = this.#heldByAddress.get(address);
    const binding = held?.handler === null ? held : await bind(address, handler);
    binding.handler = handler;
    const close = (): void => {
      if (binding.handler !== handler) return;
      binding.handler = null;
      this.#closeIfUnused(binding);
    };
    return { address: binding.address, close };
  }

  /** Frees the held ports, each as soon as it has no handler. Idempotent. */
  release(): void {
    const held = [...this.#heldByAddress.values()];
    this.#heldByAddress.clear();
    for (const binding of held) this.#closeIfUnused(binding);
  }

  #closeIfUnused({ server, address, handler }: Binding): void {
    if (handler === null && !this.#heldByAddress.has(address)) server.close();
  }
}
