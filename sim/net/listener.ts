import { ClusterError, concatBytes, limits } from '../../src/base/index.ts';
import type { Logger } from '../../src/io/interfaces/index.ts';
import { GrpcTransport, type GrpcWire } from '../../src/server/api/etcd/grpc/index.ts';
import { EtcdServer } from '../../src/server/api/etcd/index.ts';
import {
  type Connection,
  drainAndClose,
  LegacyConnection,
  NativeConnection,
  type Server,
} from '../../src/server/api/rpc/index.ts';
import type { Listener } from '../../src/server/lifecycle/index.ts';
import type { SimProcess } from '../process.ts';
import type { Endpoint } from './connection.ts';
import type { SimNet } from './net.ts';
import type { NativeTap } from './network.ts';

export type SimListenerDeps = {
  readonly net: SimNet;
  readonly server: Server;
  /** The host:port to listen on. */
  readonly address: string;
  readonly process: SimProcess;
  readonly logger: Logger;
  /**
   * Accepts an inbound peer connection. If it returns false, the connection is closed immediately.
   */
  readonly acceptPeer: (end: Endpoint) => boolean;
  /** Called when it starts to accept connections. */
  readonly onListening?: () => void;
};

/** Serves all protocols on a simulated node's address. */
export class SimListener implements Listener {
  readonly #deps: SimListenerDeps;
  readonly #connections = new Map<Connection, Endpoint>();
  /** Created for the first etcd client, so that other runs are not affected. */
  #etcdServer: EtcdServer | null = null;
  #stopped: Promise<void> | null = null;

  constructor(deps: SimListenerDeps) {
    this.#deps = deps;
  }

  get process(): SimProcess {
    return this.#deps.process;
  }

  async start(): Promise<void> {
    const { address, net, process } = this.#deps;
    if (process.state === 'ended') return;
    if (net.listen(address, this)) return this.#deps.onListening?.();
    const message = `Cannot listen on "${address}": the address is in use`;
    throw new ClusterError('ERR_ADDRESS_IN_USE', message);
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
    const { address, net, process } = this.#deps;
    net.unlisten(address, this);
    const isDrained = () => this.#connections.size === 0;
    await drainAndClose(() => this.#connections.keys(), process, isDrained);
    for (const end of this.#connections.values()) end.destroy('the node stops');
    this.#etcdServer?.close();
  }

  accept(end: Endpoint): boolean {
    if (end.kind === 'peer') return this.#deps.acceptPeer(end);
    if (this.#stopped !== null || this.#connections.size >= limits.connectionsMax) return false;
    const connection = this.#createConnection(end);
    this.#connections.set(connection, end);
    end.events = {
      onMessage: (bytes) => connection.onData(bytes),
      onClosed: () => {
        this.#connections.delete(connection);
        connection.onClosed();
      },
      onDrained: () => connection.onDrained(),
    };
    return true;
  }

  #createConnection(end: Endpoint): NativeConnection | LegacyConnection | GrpcTransport {
    const { logger, net, process, server } = this.#deps;
    const deps = { logger, clock: process };
    if (end.kind === 'native') {
      return new NativeConnection({ ...deps, server: tapped(server, net.tap) }, end);
    }
    if (end.kind === 'doozer') return new LegacyConnection({ ...deps, server }, end);
    this.#etcdServer ??= new EtcdServer(server);
    const etcd = this.#etcdServer;
    return new GrpcTransport(
      { ...deps, errors: server.errors, account: server.memory },
      toGrpcWire(end),
      (memory) => etcd.createDispatcher({ address: '', commonName: null }, memory),
    );
  }
}

const toGrpcWire = (end: Endpoint): GrpcWire => ({
  address: end.address,
  get unsentBytes() {
    return end.unsentBytes;
  },
  get isSendBufferFull() {
    return end.isSendBufferFull;
  },
  pause: () => end.pause(),
  resume: () => end.resume(),
  destroy: () => end.destroy(),
  write: (chunks) => end.send(concatBytes(chunks)),
  close: () => end.close(1000, 'the node is done'),
});

/** Wraps the server so that `tap` sees every native request and reply. */
function tapped(
  server: Server,
  tap: NativeTap | null,
): Pick<Server, 'openNativeSession' | 'errors' | 'memory' | 'notReadyReason'> {
  if (tap === null) return server;
  return {
    errors: server.errors,
    memory: server.memory,
    notReadyReason: (excluded) => server.notReadyReason(excluded),
    openNativeSession: (hello, sink, ...rest) => {
      const answer: typeof sink.sendReply = (reply) => {
        tap.onReply(sink, reply);
        sink.sendReply(reply);
      };
      const opened = server.openNativeSession(hello, { ...sink, sendReply: answer }, ...rest);
      const { session } = opened;
      if (session === null) return opened;
      const handle = session.handle.bind(session);
      session.handle = (request) => {
        tap.onRequest(sink, request);
        handle(request);
      };
      const close = session.close.bind(session);
      session.close = () => {
        tap.onClosed(sink);
        close();
      };
      return opened;
    },
  };
}
