import { limits } from '../../src/base/index.ts';
import type { SimProcess } from '../process.ts';
import { Endpoint, type WireKind } from './connection.ts';
import { clientsAddress, type NativeTap, Network } from './network.ts';

export type PortListener = {
  readonly process: SimProcess;
  /** Sets the event handlers and accepts the connection, or returns false to refuse it. */
  readonly accept: (end: Endpoint) => boolean;
};

/** All connections and listeners of the simulated machines. */
export class SimNet extends Network {
  /** An optional observer of native client requests and replies. */
  tap: NativeTap | null = null;
  /** Returns the machine that a connection reaches, if `to` is a name or an alias. */
  findDestination: (from: string, to: string) => string = (_, to) => to;
  readonly #listenersByAddress = new Map<string, PortListener>();
  readonly #addressByProcess = new Map<SimProcess, string>();
  readonly #endpointsByProcess = new Map<SimProcess, Set<Endpoint>>();
  /** Machines without power, with the endpoints that they had when it was cut. */
  readonly #unpoweredEndpointsByAddress = new Map<string, readonly Endpoint[]>();
  /** Isolated processes, with the time at which the isolation ends. */
  readonly #isolatedUntilMsByProcess = new Map<SimProcess, number>();
  #endpointCount = 0;

  /**
   * Binds a process to an address, which means that the machine is up. Connections from before a
   * power cut are reset.
   */
  bindAddress(process: SimProcess, address: string): void {
    this.#addressByProcess.set(process, address);
    const before = this.#unpoweredEndpointsByAddress.get(address) ?? [];
    this.#unpoweredEndpointsByAddress.delete(address);
    for (const end of before) {
      end.suppressesReset = false;
      end.remoteEnd?.deliverReset();
    }
  }

  /** Returns false if a live process already listens on the address. */
  listen(address: string, listener: PortListener): boolean {
    const { process } = this.#listenersByAddress.get(address) ?? {};
    if (process !== undefined && process.state !== 'ended') return false;
    this.bindAddress(listener.process, address);
    this.#listenersByAddress.set(address, listener);
    return true;
  }

  unlisten(address: string, listener: PortListener): void {
    if (this.#listenersByAddress.get(address) === listener)
      this.#listenersByAddress.delete(address);
  }

  /** Opens a connection. If the remote machine has no power, there is no response. */
  dial(process: SimProcess, to: string, kind: WireKind): Endpoint {
    this.counts.dials++;
    const from = this.#addressByProcess.get(process) ?? clientsAddress;
    const end = this.#createEndpoint(process, kind, from, this.findDestination(from, to));
    const go = (): void => end.route.deliverAfterDelay(() => this.#deliverDial(process, end));
    this.world.at(this.#isolatedUntilMsByProcess.get(process) ?? 0, go);
    return end;
  }

  /**
   * Closes the connections of a process. With `reset`, it was killed: its kernel resets each
   * reachable peer and answers later data with resets. With `silence`, the machine lost power:
   * peers notice nothing until they time out or a process binds the address again.
   */
  onProcessEnded(process: SimProcess, how: 'reset' | 'silence'): void {
    const address = this.#addressByProcess.get(process);
    const ends = this.#endpointsOf(process);
    this.#addressByProcess.delete(process);
    this.#endpointsByProcess.delete(process);
    for (const end of ends) end.onProcessEnded(how === 'silence');
    if (address !== undefined && this.#listenersByAddress.get(address)?.process === process) {
      this.#listenersByAddress.delete(address);
    }
    if (how === 'reset') return;
    if (address !== undefined) {
      this.#unpoweredEndpointsByAddress.set(address, [
        ...(this.#unpoweredEndpointsByAddress.get(address) ?? []),
        ...ends,
      ]);
    }
    // The remote kernel drops an idle connection after two keep-alive probes.
    this.world.after(2 * limits.keepAliveMs, () => {
      for (const end of ends)
        if (end.kind !== 'peer') end.remoteEnd?.closeByNetwork('keep-alive timeout');
    });
  }

  /**
   * Resets the connections between two nodes. With a single `side`, only that node notices, and the
   * other finds out when its next send triggers a reset. Sometimes even that reset is missing, as
   * behind a firewall that dropped the connection, and the node must wait for its heartbeats to
   * time out.
   */
  resetPeerConnections(a: string, b: string, side: 'both' | 'a' | 'b'): void {
    const [from, to] = side === 'b' ? [b, a] : [a, b];
    for (const end of this.#endpointsAt(from)) {
      if (end.kind !== 'peer' || end.route.to !== to) continue;
      if (side === 'both') {
        this.#cutEndpoint(end);
        continue;
      }
      this.counts.resets++;
      end.closeByNetwork('connection reset');
      end.suppressesReset = this.prng.below(2) === 0;
    }
  }

  /** Resets all client connections of a node, at both ends. */
  resetClients(address: string): void {
    for (const end of this.#endpointsAt(address)) if (end.kind !== 'peer') this.#cutEndpoint(end);
  }

  /** Resets the connections of a process at both ends, and delays its new ones for `forMs`. */
  isolateProcess(process: SimProcess, forMs: number): void {
    this.#isolatedUntilMsByProcess.set(process, this.world.nowMs + forMs);
    for (const end of this.#endpointsOf(process)) this.#cutEndpoint(end);
  }

  #cutEndpoint(end: Endpoint): void {
    this.counts.resets++;
    end.closeByNetwork('connection reset');
    end.remoteEnd?.closeByNetwork('connection reset');
  }

  #deliverDial(process: SimProcess, from: Endpoint): void {
    const isAbandoned = (): boolean => from.isClosed || process.state === 'ended';
    const { to } = from.route;
    const listener = this.#listenersByAddress.get(to);
    if (isAbandoned()) return;
    if (listener === undefined || listener.process.state === 'ended') {
      if (!this.#unpoweredEndpointsByAddress.has(to)) this.#refuse(from);
      return;
    }
    listener.process.run('accept', () => {
      if (isAbandoned()) return;
      const end = this.#createEndpoint(listener.process, from.kind, to, from.route.from);
      from.pairWith(end);
      end.pairWith(from);
      if (this.#listenersByAddress.get(to) === listener && listener.accept(end))
        return end.accept();
      this.#endpointsByProcess.get(listener.process)?.delete(end);
      this.#refuse(from);
    });
  }

  #refuse(end: Endpoint): void {
    this.counts.refusedDials++;
    const back = this.getRoute(end.route.to, end.route.from);
    back.deliverAfterDelay(() => end.closeByNetwork('connection refused'));
  }

  #createEndpoint(process: SimProcess, kind: WireKind, from: string, to: string): Endpoint {
    const ends = this.#endpointsByProcess.getOrInsert(process, new Set());
    const end = new Endpoint({
      network: this,
      route: this.getRoute(from, to),
      process,
      kind,
      queueName: `wire ${this.#endpointCount++}`,
      onGone: (gone) => ends.delete(gone),
    });
    ends.add(end);
    return end;
  }

  #endpointsOf(process: SimProcess): readonly Endpoint[] {
    return [...(this.#endpointsByProcess.get(process) ?? [])];
  }

  #endpointsAt(address: string): readonly Endpoint[] {
    const here = [...this.#addressByProcess].filter(([, at]) => at === address);
    return here.flatMap(([process]) => this.#endpointsOf(process));
  }
}
