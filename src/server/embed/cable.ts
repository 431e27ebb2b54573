import { ClusterError } from '../../base/index.ts';
import type { Dial, Socket } from '../../io/interfaces/index.ts';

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
        onClose: (handler) =>
          socket.onClose((reason) => {
            this.#sockets.delete(socket);
            handler(reason);
          }),
      };
    },
  });

  cut(): void {
    this.#isCut = true;
    for (const socket of [...this.#sockets]) socket.close();
  }

  reconnect(): void {
    this.#isCut = false;
  }
}
