import { ClusterError } from '../../base/index.ts';
import type { Dial, Socket } from '../../io/interfaces/index.ts';

/** The key is global, because `doozer/node` may get a client of another copy, such as `doozer-client`. */
const cableKey = Symbol.for('doozer.cable');

/** The network between one client and the nodes, which a test can cut. */
export class Cable {
  readonly #sockets = new Set<Socket>();
  #isCut = false;

  readonly wrapDial = (dial: Dial): Dial => ({
    connect: async (address, timeoutMs, signal) => {
      const socket = await dial.connect(address, timeoutMs, signal);
      if (this.#isCut) {
        socket.close();
        throw new ClusterError('ERR_UNREACHABLE', `Cannot reach ${address}: the client is cut off`);
      }
      this.#sockets.add(socket);
      return {
        ...socket,
        close: () => {
          this.#sockets.delete(socket);
          socket.close();
        },
        onClose: (handler) =>
          socket.onClose((reason) => {
            this.#sockets.delete(socket);
            handler(reason);
          }),
      };
    },
  });

  get isCut(): boolean {
    return this.#isCut;
  }

  /** Lets `getCable` find this cable. */
  attachTo(client: object): void {
    Object.defineProperty(client, cableKey, { value: this });
  }

  cut(): void {
    this.#isCut = true;
    for (const socket of [...this.#sockets]) socket.close();
  }

  reconnect(): void {
    this.#isCut = false;
  }
}

/** @throws TypeError unless the client comes from `connect`, in any copy of the library. */
export function getCable(client: object): Pick<Cable, 'cut' | 'reconnect'> {
  const cable = (client as { readonly [cableKey]?: Cable } | null)?.[cableKey];
  if (cable !== undefined) return cable;
  throw new TypeError(
    'Expected a client from connect() of the cluster, or of doozer or doozer-client 0.11.0 or later',
  );
}
