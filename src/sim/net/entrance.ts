import { ClusterError, limits } from '../../base/index.ts';
import type { Logger } from '../../io/interfaces/index.ts';
import {
  type Connection,
  DoozerConnection,
  endAll,
  NativeConnection,
  type Server,
  Unfinished,
  Unsent,
} from '../../server/api/rpc/index.ts';
import type { Entrance } from '../../server/lifecycle/index.ts';
import type { Process } from '../process.ts';
import type { End } from './connection.ts';
import type { SimNet } from './net.ts';
import type { NativeTap } from './network.ts';

export type EntranceParts = {
  readonly net: SimNet;
  readonly server: Server;
  /** The host:port to listen on. */
  readonly address: string;
  readonly process: Process;
  readonly logger: Logger;
  /**
   * Accepts an inbound peer connection. If it returns false, the connection is closed immediately.
   */
  readonly peer: (end: End) => boolean;
  /** Called when it starts to accept connections. */
  readonly listening?: () => void;
};

/** Serves all protocols on a simulated node's address. */
export class SimListener implements Entrance {
  readonly #parts: EntranceParts;
  readonly #connections = new Map<Connection, End>();
  readonly #unsent = new Unsent();
  readonly #unfinished: Unfinished;
  #stopped: Promise<void> | null = null;

  constructor(parts: EntranceParts) {
    this.#parts = parts;
    this.#unfinished = new Unfinished({ clock: parts.process });
  }

  get process(): Process {
    return this.#parts.process;
  }

  async start(): Promise<void> {
    const { address, net, process } = this.#parts;
    if (process.state === 'ended') return;
    if (net.listen(address, this)) return this.#parts.listening?.();
    const words = `Cannot listen on "${address}": the address is in use`;
    throw new ClusterError('ERR_ADDRESS_IN_USE', words);
  }

  /**
   * Stops like the real listener: rejects new connections and requests, drains within
   * `limits.drainMs`, then closes.
   */
  stop(): Promise<void> {
    this.#stopped ??= this.#stop();
    return this.#stopped;
  }

  async #stop(): Promise<void> {
    const { address, net, process } = this.#parts;
    net.unlisten(address, this);
    const isOver = () => this.#connections.size === 0;
    await endAll(() => this.#connections.keys(), process, isOver);
    for (const end of this.#connections.values()) end.cut('the node stops');
  }

  accept(end: End): boolean {
    const { logger, net, peer, process, server } = this.#parts;
    if (end.kind === 'peer') return peer(end);
    if (this.#stopped !== null || this.#connections.size >= limits.connectionsMax) return false;
    const parts = { logger, clock: process, unsent: this.#unsent };
    const connection =
      end.kind === 'native'
        ? new NativeConnection({ ...parts, server: tapped(server, net.tap) }, end)
        : new DoozerConnection({ ...parts, server, unfinished: this.#unfinished }, end);
    this.#connections.set(connection, end);
    end.events = {
      message: (bytes) => connection.received(bytes),
      closed: () => {
        this.#connections.delete(connection);
        connection.closed();
      },
      drained: () => connection.drained(),
    };
    return true;
  }
}

/** Wraps the server so that `tap` sees every native request and reply. */
function tapped(server: Server, tap: NativeTap | null): Pick<Server, 'openNative' | 'errors'> {
  if (tap === null) return server;
  return {
    errors: server.errors,
    openNative: (hello, sink, room, address) => {
      const answer: typeof sink.answer = (reply, pinBytes) => {
        tap.reply(sink, reply);
        sink.answer(reply, pinBytes);
      };
      const opened = server.openNative(hello, { ...sink, answer }, room, address);
      const { session } = opened;
      if (session === null) return opened;
      const handle = session.handle.bind(session);
      session.handle = (request) => {
        tap.request(sink, request);
        handle(request);
      };
      const close = session.close.bind(session);
      session.close = () => {
        tap.closed(sink);
        close();
      };
      return opened;
    },
  };
}
