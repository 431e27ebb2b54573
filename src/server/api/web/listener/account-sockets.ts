import type { Socket } from 'node:net';
import type { ClusterError } from '../../../../base/index.ts';
import type { Clock } from '../../../../io/interfaces/index.ts';
import { getSocketMemory } from '../../http/index.ts';
import type { ClientPermissions, Server } from '../../rpc/index.ts';

type Hold = { readonly permissions: ClientPermissions; readonly release: () => void };

/** Counts each connection to the web view towards the account of its latest request. */
export class AccountSockets {
  readonly #server: Server;
  readonly #clock: Clock;
  readonly #holdBySocket = new WeakMap<Socket, Hold>();

  constructor(server: Server, clock: Clock) {
    this.#server = server;
    this.#clock = clock;
  }

  getAccountName(socket: Socket): string {
    return this.#holdBySocket.get(socket)?.permissions.name ?? '';
  }

  /** Returns the refusal if the account has too many connections, otherwise `null`. */
  admit(socket: Socket, permissions: ClientPermissions): ClusterError | null {
    const previous = this.#holdBySocket.get(socket);
    if (previous?.permissions === permissions) return null;
    previous?.release();
    const { account } = permissions;
    if (account === undefined || socket.destroyed) return null;
    const { shares } = getSocketMemory({ clock: this.#clock, memory: this.#server.memory }, socket);
    const refusal = account.checkConnection(shares);
    if (refusal !== null) return refusal;
    account.holdConnection(shares);
    const release = (): void => {
      socket.off('close', release);
      this.#holdBySocket.delete(socket);
      account.releaseConnection(shares);
    };
    socket.on('close', release);
    this.#holdBySocket.set(socket, { permissions, release });
    return null;
  }
}
