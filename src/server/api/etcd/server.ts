import type { Obstacle } from '../../../core/health/index.ts';
import type { Method } from '../../../protocol/etcd/index.ts';
import type { Cancel } from '../../node/index.ts';
import type { ClientMemory, Server } from '../rpc/index.ts';
import { authChangeService } from './auth/changes.ts';
import { authQueryService } from './auth/queries.ts';
import type { MethodHandler } from './call.ts';
import { hashService } from './cluster/hash.ts';
import { memberService } from './cluster/members.ts';
import { statusService } from './cluster/status.ts';
import { electionService, lockService } from './concurrency/services.ts';
import { ServiceContext } from './context.ts';
import { CallDispatcher, type CallDispatcherDeps } from './dispatcher.ts';
import { divergedError } from './errors.ts';
import type { ServiceFactory } from './handler.ts';
import { healthService } from './health.ts';
import { kvService } from './kv/service.ts';
import { LeaderMonitor } from './leader-monitor.ts';
import { leaseService } from './lease/service.ts';
import type { EtcdPeer } from './message-stream.ts';
import { snapshotService } from './snapshot.ts';
import type { StartupGate } from './startup-gate.ts';
import type { EtcdStats } from './stats.ts';
import { watchService } from './watch/service.ts';

const services: readonly ServiceFactory[] = [
  kvService,
  watchService,
  leaseService,
  lockService,
  electionService,
  memberService,
  statusService,
  hashService,
  authQueryService,
  authChangeService,
  snapshotService,
  healthService,
];

/** Serves the etcd API of one node, over any transport. */
export class EtcdServer {
  readonly #dispatcherDeps: CallDispatcherDeps;
  readonly #dispatchers = new Set<CallDispatcher>();
  readonly #unsubscribeFromDivergence: Cancel;

  constructor(server: Server) {
    const context = new ServiceContext(server);
    const handlers = new Map<Method, MethodHandler>(
      services.flatMap((service) => service(context)).map((handler) => [handler.method, handler]),
    );
    this.#dispatcherDeps = {
      context,
      leaderMonitor: new LeaderMonitor(context),
      handlers,
      onClosed: (dispatcher) => this.#dispatchers.delete(dispatcher),
    };
    this.#unsubscribeFromDivergence = context.node.onDiverged(() => {
      for (const dispatcher of this.#dispatchers) dispatcher.failAllCalls(divergedError);
    });
  }

  get stats(): EtcdStats {
    return this.#dispatcherDeps.context.stats;
  }

  get startupGate(): StartupGate {
    return this.#dispatcherDeps.context.startupGate;
  }

  /** Creates the dispatcher of a new connection. Its transport must close it, and then `memory`. */
  createDispatcher(peer: EtcdPeer, memory: ClientMemory): CallDispatcher {
    const dispatcher = new CallDispatcher(this.#dispatcherDeps, peer, memory);
    this.#dispatchers.add(dispatcher);
    return dispatcher;
  }

  obstacles(): readonly Obstacle[] {
    return this.#dispatcherDeps.context.obstacles();
  }

  /** Ends all calls and releases the node. */
  close(): void {
    this.#unsubscribeFromDivergence();
    this.startupGate.stop();
    for (const dispatcher of [...this.#dispatchers]) {
      dispatcher.endAllCalls();
      dispatcher.close();
    }
    this.#dispatcherDeps.leaderMonitor.stop();
  }
}
