import { readdirSync } from 'node:fs';
import { CannotRun } from './cannot-run.ts';
import { hasExited, requireRoot, run } from './root.ts';

const prefix = 'doozer-drill-';
const namespaceDirectory = '/run/netns';
/** No interface has this MAC address, so packets sent to it are silently dropped. */
const blackholeMac = '02:00:00:00:ff:ff';
const port = 8046;

const defaultSubnet = '10.77.0';
const macAddress = (nodeIndex: number): string =>
  `02:00:00:00:00:${(nodeIndex + 1).toString(16).padStart(2, '0')}`;
/** The address of the clients' namespace. */
export const hubIp = `${defaultSubnet}.254`;
const hubMac = '02:00:00:00:00:fe';

/** Returns true if packets from `from` reach `to`. */
export type Reachability = (from: number, to: number) => boolean;

/**
 * One network namespace per node, plus one for the clients that holds the bridge between them all.
 * No other namespace has a link to these, so they are unreachable from outside.
 */
export class Network {
  readonly name: string;
  readonly places: number;
  readonly hub: string;
  readonly #subnet: string;
  readonly #macByLink = new Map<string, string>();

  constructor(name: string, nodeCount: number, subnet = defaultSubnet) {
    this.#subnet = subnet;
    this.name = name;
    this.places = nodeCount;
    this.hub = `${name}-hub`;
  }

  /**
   * @param index  distinguishes the networks of one process.
   * @param subnet  the first three numbers of the addresses.
   * @param usesArp  omits the static neighbour entries, so that addresses can move between nodes.
   * @throws CannotRun without root, iproute2 or kernel support.
   */
  static make(nodeCount: number, index?: number, subnet?: string, usesArp = false): Network {
    requireRoot('it creates network namespaces');
    try {
      run('ip', '-V');
    } catch {
      throw new CannotRun('needs "ip" of iproute2 (apt-get install iproute2)');
    }
    removeLeftovers();
    const suffix = index === undefined ? '' : `-${index}`;
    const network = new Network(`${prefix}${process.pid}${suffix}`, nodeCount, subnet);
    try {
      network.#build();
      if (!usesArp) network.set(() => true);
    } catch (error) {
      network.remove();
      const reason = error instanceof Error ? error.message : String(error);
      throw new CannotRun(`cannot create network namespaces: ${reason}`);
    }
    return network;
  }

  get hubIp(): string {
    return `${this.#subnet}.254`;
  }

  get hosts(): string[] {
    return Array.from({ length: this.places }, (_, nodeIndex) => this.#ipAddress(nodeIndex));
  }

  get addresses(): string[] {
    return this.hosts.map((host) => `${host}:${port}`);
  }

  /** Returns the command prefix that runs a program in a node's namespace. */
  via(nodeIndex: number): string[] {
    return ['ip', 'netns', 'exec', this.namespace(nodeIndex)];
  }

  /** The command prefix that runs a program in the clients' namespace. */
  get viaHub(): string[] {
    return ['ip', 'netns', 'exec', this.hub];
  }

  /**
   * Drops traffic between the nodes for which `reach` is false, and allows all other traffic.
   * Clients can always reach every node.
   */
  set(reach: Reachability): void {
    for (let from = 0; from < this.places; from++) {
      for (let to = 0; to < this.places; to++) {
        if (from !== to) this.#neighbour(from, to, reach(from, to) ? macAddress(to) : blackholeMac);
      }
    }
  }

  /**
   * Kills the drill's remaining processes in the namespaces, and deletes the namespaces and their
   * links.
   */
  remove(): void {
    for (const name of namespaces().filter((one) => one.startsWith(`${this.name}-`))) {
      killProcessesIn(name);
      run('ip', 'netns', 'delete', name);
    }
  }

  /** Kills every process in a node's namespace, as the loss of its machine would. */
  killProcesses(nodeIndex: number): void {
    killProcessesIn(this.namespace(nodeIndex));
  }

  /** Connects or disconnects a node's cable at the switch. */
  setCarrier(nodeIndex: number, isUp: boolean): void {
    run('ip', '-n', this.hub, 'link', 'set', `v${nodeIndex}`, isUp ? 'up' : 'down');
  }

  /** Replaces the last number of a node's address, or removes the address. */
  setHost(nodeIndex: number, host: number | null): void {
    const ip = ['ip', '-n', this.namespace(nodeIndex), 'address'] as const;
    run(...ip, 'flush', 'dev', 'eth0');
    if (host !== null) run(...ip, 'add', `${this.#subnet}.${host}/24`, 'dev', 'eth0');
  }

  /** Adds an interface with Docker's address, which leads to no other machine. */
  addContainerBridge(nodeIndex: number): void {
    const ip = ['ip', '-n', this.namespace(nodeIndex)] as const;
    run(...ip, 'link', 'add', 'docker0', 'type', 'veth', 'peer', 'name', 'container');
    run(...ip, 'address', 'add', '172.17.0.1/16', 'dev', 'docker0');
    for (const name of ['docker0', 'container']) run(...ip, 'link', 'set', name, 'up');
  }

  #ipAddress(nodeIndex: number): string {
    return `${this.#subnet}.${nodeIndex + 1}`;
  }

  namespace(nodeIndex: number): string {
    return `${this.name}-n${nodeIndex}`;
  }

  #build(): void {
    const { hub } = this;
    run('ip', 'netns', 'add', hub);
    run('ip', '-n', hub, 'link', 'set', 'lo', 'up');
    run('ip', '-n', hub, 'link', 'add', 'br0', 'address', hubMac, 'type', 'bridge');
    run('ip', '-n', hub, 'address', 'add', `${this.hubIp}/24`, 'dev', 'br0');
    run('ip', '-n', hub, 'link', 'set', 'br0', 'up');
    for (let nodeIndex = 0; nodeIndex < this.places; nodeIndex++) {
      const own = this.namespace(nodeIndex);
      const wire = `v${nodeIndex}`;
      run('ip', 'netns', 'add', own);
      run('ip', '-n', own, 'link', 'set', 'lo', 'up');
      const peer = ['peer', 'name', 'eth0', 'address', macAddress(nodeIndex), 'netns', own];
      run('ip', '-n', hub, 'link', 'add', wire, 'type', 'veth', ...peer);
      run('ip', '-n', hub, 'link', 'set', wire, 'master', 'br0', 'up');
      run('ip', '-n', own, 'address', 'add', `${this.#ipAddress(nodeIndex)}/24`, 'dev', 'eth0');
      run('ip', '-n', own, 'link', 'set', 'eth0', 'up');
    }
  }

  /** Sets a static neighbour entry. A wrong MAC address cuts the link in one direction. */
  #neighbour(from: number, to: number, mac: string): void {
    if (this.#macByLink.get(`${from} ${to}`) === mac) return;
    const argv = ['replace', this.#ipAddress(to), 'lladdr', mac, 'nud', 'permanent', 'dev', 'eth0'];
    run('ip', '-n', this.namespace(from), 'neighbour', ...argv);
    this.#macByLink.set(`${from} ${to}`, mac);
  }
}

function killProcessesIn(namespace: string): void {
  for (const pid of run('ip', 'netns', 'pids', namespace).match(/\d+/g) ?? []) {
    try {
      process.kill(Number(pid), 'SIGKILL');
    } catch {
      // The process has just exited.
    }
  }
}

function namespaces(): string[] {
  try {
    return readdirSync(namespaceDirectory);
  } catch {
    return [];
  }
}

/** Removes the namespaces left behind by drills that were killed. */
function removeLeftovers(): void {
  const names = namespaces().filter((name) => name.startsWith(prefix));
  const pids = names.map((name) => Number(name.slice(prefix.length).split('-')[0]));
  for (const pid of new Set(pids)) {
    if (hasExited(pid)) new Network(`${prefix}${pid}`, 0).remove();
  }
}
