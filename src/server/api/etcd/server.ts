import type { Obstacle } from '../../../core/health/index.ts';
import type { Method } from '../../../protocol/etcd/index.ts';
import type { Cancel } from '../../node/index.ts';
import type { Server } from '../rpc/index.ts';
import { authService } from './auth.ts';
import type { BacklogDeps } from './backlog.ts';
import type { Handler } from './call.ts';
import { clusterService } from './cluster.ts';
import { electionService, lockService } from './concurrency/services.ts';
import { EtcdConnection, type EtcdConnectionDeps } from './connection.ts';
import { ServiceContext } from './context.ts';
import { divergedError } from './errors.ts';
import type { Service } from './handler.ts';
import { kvService } from './kv/service.ts';
import { LeaderMonitor } from './leader-monitor.ts';
import { leaseService } from './lease/service.ts';
import { snapshotService } from './snapshot.ts';
import type { StartupGate } from './startup-gate.ts';
import type { EtcdPeer } from './transport.ts';
import { watchService } from './watch/service.ts';

const services: readonly Service[] = [
  kvService,
  watchService,
  leaseService,
  lockService,
  electionService,
  clusterService,
  authService,
  snapshotService,
];

/** Serves the etcd API of one node, over any transport. */
export class EtcdServer {
  /** The number of calls of each method so far. */
  readonly requests = new Map<Method, number>();
  readonly #connectionDeps: EtcdConnectionDeps;
  readonly #connections = new Set<EtcdConnection>();
  readonly #cancelDiverged: Cancel;

  constructor({ server, ...output }: BacklogDeps & { readonly server: Server }) {
    const context = new ServiceContext(server, output);
    const handlers = new Map<Method, Handler>(
      services.flatMap((service) => service(context)).map((handler) => [handler.method, handler]),
    );
    this.#connectionDeps = {
      context,
      leader: new LeaderMonitor(context),
      dispatch: ({ method }) => {
        this.requests.set(method, (this.requests.get(method) ?? 0) + 1);
        return handlers.get(method);
      },
      onClosed: (connection) => this.#connections.delete(connection),
    };
    this.#cancelDiverged = context.node.onDiverged(() => {
      for (const connection of this.#connections) connection.failAll(divergedError);
    });
  }

  get startup(): StartupGate {
    return this.#connectionDeps.context.startup;
  }

  connect(peer: EtcdPeer): EtcdConnection {
    const connection = new EtcdConnection(this.#connectionDeps, peer);
    this.#connections.add(connection);
    return connection;
  }

  obstacles(): readonly Obstacle[] {
    return this.#connectionDeps.context.obstacles();
  }

  /** Ends all calls and releases the node. */
  close(): void {
    this.#cancelDiverged();
    this.startup.stop();
    for (const connection of [...this.#connections]) {
      connection.end();
      connection.closed();
    }
    this.#connectionDeps.leader.stop();
  }
}
