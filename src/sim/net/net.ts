import { limits } from '../../base/index.ts';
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
  readonly #listeners = new Map<string, PortListener>();
  readonly #addresses = new Map<SimProcess, string>();
  readonly #ends = new Map<SimProcess, Set<Endpoint>>();
  /** Machines without power, with the endpoints that they had when it was cut. */
  readonly #silent = new Map<string, readonly Endpoint[]>();
  /** Isolated processes, with the time at which the isolation ends. */
  readonly #cutOff = new Map<SimProcess, number>();
  #names = 0;

  /**
   * Binds a process to an address, which means that the machine is up. Connections from before a
   * power cut are reset.
   */
  bindAddress(process: SimProcess, address: string): void {
    this.#addresses.set(process, address);
    const before = this.#silent.get(address) ?? [];
    this.#silent.delete(address);
    for (const end of before) {
      end.suppressesReset = false;
      end.other?.deliverReset();
    }
  }

  /** Returns false if a live process already listens on the address. */
  listen(address: string, listener: PortListener): boolean {
    const { process } = this.#listeners.get(address) ?? {};
    if (process !== undefined && process.state !== 'ended') return false;
    this.bindAddress(listener.process, address);
    this.#listeners.set(address, listener);
    return true;
  }

  unlisten(address: string, listener: PortListener): void {
    if (this.#listeners.get(address) === listener) this.#listeners.delete(address);
  }

  /** Opens a connection. If the remote machine has no power, there is no response. */
  call(process: SimProcess, to: string, kind: WireKind): Endpoint {
    this.counts.dials++;
    const end = this.#end(process, kind, this.#addresses.get(process) ?? clientsAddress, to);
    const go = (): void => end.way.carry(() => this.#deliverDial(process, end));
    this.world.at(this.#cutOff.get(process) ?? 0, go);
    return end;
  }

  /**
   * Closes the connections of a process. With `reset`, it was killed: its kernel resets each
   * reachable peer and answers later data with resets. With `silence`, the machine lost power:
   * peers notice nothing until they time out or a process binds the address again.
   */
  processEnded(process: SimProcess, how: 'reset' | 'silence'): void {
    const address = this.#addresses.get(process);
    const ends = this.#endpointsOf(process);
    this.#addresses.delete(process);
    this.#ends.delete(process);
    for (const end of ends) end.die(how === 'silence');
    if (address !== undefined && this.#listeners.get(address)?.process === process) {
      this.#listeners.delete(address);
    }
    if (how === 'reset') return;
    if (address !== undefined) {
      this.#silent.set(address, [...(this.#silent.get(address) ?? []), ...ends]);
    }
    // The remote kernel drops an idle connection after two keep-alive probes.
    this.world.after(2 * limits.keepAliveMs, () => {
      for (const end of ends)
        if (end.kind !== 'peer') end.other?.cutFromOutside('keep-alive timeout');
    });
  }

  /**
   * Resets the connections between two nodes. With a single `side`, only that node notices, and the
   * other finds out when its next send triggers a reset. Sometimes even that reset is missing, as
   * behind a firewall that dropped the connection, and the node must wait for its heartbeats to
   * time out.
   */
  reset(a: string, b: string, side: 'both' | 'a' | 'b'): void {
    const [from, to] = side === 'b' ? [b, a] : [a, b];
    for (const end of this.#endpointsAt(from)) {
      if (end.kind !== 'peer' || end.way.to !== to) continue;
      if (side === 'both') {
        this.#cut(end);
        continue;
      }
      this.counts.resets++;
      end.cutFromOutside('connection reset');
      end.suppressesReset = this.prng.below(2) === 0;
    }
  }

  /** Resets all client connections of a node, at both ends. */
  resetClients(address: string): void {
    for (const end of this.#endpointsAt(address)) if (end.kind !== 'peer') this.#cut(end);
  }

  /** Resets the connections of a process at both ends, and delays its new ones for `forMs`. */
  cutOff(process: SimProcess, forMs: number): void {
    this.#cutOff.set(process, this.world.nowMs + forMs);
    for (const end of this.#endpointsOf(process)) this.#cut(end);
  }

  #cut(end: Endpoint): void {
    this.counts.resets++;
    end.cutFromOutside('connection reset');
    end.other?.cutFromOutside('connection reset');
  }

  #deliverDial(process: SimProcess, from: Endpoint): void {
    const isAbandoned = (): boolean => from.isClosed || process.state === 'ended';
    const { to } = from.way;
    const listener = this.#listeners.get(to);
    if (isAbandoned()) return;
    if (listener === undefined || listener.process.state === 'ended') {
      if (!this.#silent.has(to)) this.#refuse(from);
      return;
    }
    listener.process.run('accept', () => {
      if (isAbandoned()) return;
      const end = this.#end(listener.process, from.kind, to, from.way.from);
      from.join(end);
      end.join(from);
      if (this.#listeners.get(to) === listener && listener.accept(end)) return end.accept();
      this.#ends.get(listener.process)?.delete(end);
      this.#refuse(from);
    });
  }

  #refuse(end: Endpoint): void {
    this.counts.refusedDials++;
    const back = this.way(end.way.to, end.way.from);
    back.carry(() => end.cutFromOutside('connection refused'));
  }

  #end(process: SimProcess, kind: WireKind, from: string, to: string): Endpoint {
    const ends = this.#ends.get(process) ?? new Set();
    this.#ends.set(process, ends);
    const end = new Endpoint({
      network: this,
      way: this.way(from, to),
      process,
      kind,
      name: `wire ${this.#names++}`,
      gone: (gone) => ends.delete(gone),
    });
    ends.add(end);
    return end;
  }

  #endpointsOf(process: SimProcess): readonly Endpoint[] {
    return [...(this.#ends.get(process) ?? [])];
  }

  #endpointsAt(address: string): readonly Endpoint[] {
    const here = [...this.#addresses].filter(([, at]) => at === address);
    return here.flatMap(([process]) => this.#endpointsOf(process));
  }
}
