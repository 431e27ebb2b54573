import type { Socket } from 'node:net';
import { getAdvice, limits, type ServerProgram, unmapIpv4Address } from '../../../base/index.ts';
import type { Alarms } from '../../../core/health/index.ts';
import type { ConnectionPurpose } from '../../../protocol/native/index.ts';

export type ConnectionLimiterDeps = {
  /** The process's open-file limit, or `null` if it is unlimited. */
  readonly openFilesMax?: number | null;
  readonly alarms?: Pick<Alarms, 'raise' | 'clear'>;
  readonly program?: ServerProgram | undefined;
  /** Defaults to `limits.connectionsMax`. */
  readonly connectionsMax?: number;
  /**
   * The maximum number of client connections per IP address. Defaults to the limit for the whole
   * node.
   */
  readonly perAddressMax?: number | undefined;
};

/** Which connection limit was reached: that of the node or that of one address. */
export type LimitScope = 'node' | 'address';

/** A group of clients of which a few may exceed the limits. */
type Reserve = ConnectionPurpose | 'local';

/**
 * Counts open connections. `nonClientCount` counts those that are not clients: peers, unidentified
 * connections above the client limit, and rejected connections that are closing.
 */
type ConnectionTally = {
  totalCount: number;
  nonClientCount: number;
  /**
   * The connections above the client limit that are neither admitted clients nor peers, oldest
   * first, keyed by `connectionKey`.
   */
  readonly evictable: Map<string, EvictableConnection>;
};

type EvictableConnection = {
  readonly socket: Socket;
  readonly addressTally: ConnectionTally;
  readonly unmarkEvictable: () => void;
  isRefused: boolean;
};

const createTally = (): ConnectionTally => ({
  totalCount: 0,
  nonClientCount: 0,
  evictable: new Map(),
});

/**
 * Identifies a connection by its endpoints, because with TLS the accepted socket and the served
 * socket are different objects.
 */
const connectionKey = ({ localAddress, localPort, remoteAddress, remotePort }: Socket): string =>
  `${localAddress} ${localPort} ${remoteAddress} ${remotePort}`;

function markEvictable(
  socket: Socket,
  nodeTally: ConnectionTally,
  addressTally: ConnectionTally,
): void {
  const tallies = [nodeTally, addressTally];
  const key = connectionKey(socket);
  const unmarkEvictable = (): void => {
    for (const { evictable } of tallies) evictable.delete(key);
  };
  const entry = { socket, addressTally, unmarkEvictable, isRefused: false };
  for (const { evictable } of tallies) evictable.set(key, entry);
  socket.once('close', unmarkEvictable);
}

const countClients = ({ totalCount, nonClientCount }: ConnectionTally): number =>
  totalCount - nonClientCount;

const nodeAlarm = 'connections-full';
const addressAlarm = 'address-full';

const getRemoteAddress = (socket: Socket): string => unmapIpv4Address(socket.remoteAddress ?? '');

/**
 * Limits the connections of a node across all its ports. Each connection uses a file descriptor, so
 * some of the process's open-file limit is reserved for the data directory, peers and operators.
 */
export class ConnectionLimiter {
  /** The maximum number of client connections. */
  readonly clientsMax: number;
  /**
   * `clientsMax` plus the reserve for peers, health checks and connections that have not identified
   * themselves yet.
   */
  readonly totalConnectionsMax: number;
  readonly perAddressMax: number;
  /** Counts rejected connections. */
  readonly rejectedCountByLimit: Record<LimitScope, number> = { node: 0, address: 0 };
  readonly #deps: ConnectionLimiterDeps;
  readonly #nodeTally = createTally();
  readonly #tallyByAddress = new Map<string, ConnectionTally>();
  readonly #freeCountByReserve: Record<Reserve, number>;
  /** Clears the `address-full` alarm. Set only while that alarm is active. */
  #addressAlarmTimer: NodeJS.Timeout | null = null;

  constructor(deps: ConnectionLimiterDeps = {}) {
    this.#deps = deps;
    const open = deps.openFilesMax ?? Number.POSITIVE_INFINITY;
    const own = Math.min(limits.openFilesReserve, open / 2);
    const reserve = Math.floor(Math.min(limits.connectionsReserve, (open - own) / 2));
    const configuredMax = deps.connectionsMax ?? limits.connectionsMax;
    this.clientsMax = Math.min(configuredMax, Math.floor(open - own - reserve));
    this.totalConnectionsMax = this.clientsMax + reserve;
    this.perAddressMax = deps.perAddressMax ?? this.clientsMax;
    // A low open-file limit shrinks every part of the reserve, so that some is left for peers.
    const scale = (count: number): number =>
      Math.ceil((count * reserve) / limits.connectionsReserve);
    const each = scale(limits.purposeConnectionsReserve);
    const local = scale(limits.localConnectionsReserve);
    this.#freeCountByReserve = { member: each, replica: each, operator: each, local };
  }

  /**
   * Counts a new connection until it closes, or returns false if there is no capacity for any kind
   * of connection. If the spare capacity above the client limit is used up, an idle
   * connection there is evicted, so that peers can still connect and clients get an error message.
   */
  tryRegister(socket: Socket): boolean {
    const address = getRemoteAddress(socket);
    const addressTally = this.#tallyByAddress.get(address) ?? createTally();
    const reserve = this.totalConnectionsMax - this.clientsMax;
    if (
      this.#nodeTally.totalCount >= this.totalConnectionsMax &&
      !this.#evictOldest(this.#nodeTally, 'node')
    ) {
      this.recordRejectionAndRaiseAlarm(socket, 'node');
      return false;
    }
    // Each address may also exceed its limit by a margin, for peers and for rejected connections
    // that are closing.
    if (
      this.perAddressMax < this.clientsMax &&
      addressTally.totalCount >= this.perAddressMax + reserve &&
      !this.#evictOldest(addressTally, 'address')
    ) {
      this.recordRejectionAndRaiseAlarm(socket, 'address');
      return false;
    }
    this.#tallyByAddress.set(address, addressTally);
    for (const tally of [this.#nodeTally, addressTally]) tally.totalCount += 1;
    if (this.exceededLimit(socket) !== null) markEvictable(socket, this.#nodeTally, addressTally);
    socket.once('close', () => {
      for (const tally of [this.#nodeTally, addressTally]) tally.totalCount -= 1;
      if (addressTally.totalCount === 0) this.#tallyByAddress.delete(address);
      if (countClients(this.#nodeTally) < 0.9 * this.clientsMax)
        this.#deps.alarms?.clear(nodeAlarm);
    });
    return true;
  }

  /** Stops counting a connection as a client, for example because it belongs to a peer. */
  markAsNonClient(socket: Socket): void {
    this.#exemptFromEviction(socket);
    this.#countAsNonClientUntilClose(socket);
  }

  /**
   * Evicts from the address with the most evictable connections, so that a fast leak does not cut
   * off the handshakes of other machines.
   */
  #evictOldest({ evictable }: ConnectionTally, full: LimitScope): boolean {
    let oldest: EvictableConnection | undefined;
    for (const each of evictable.values())
      if (each.addressTally.evictable.size > (oldest?.addressTally.evictable.size ?? 0))
        oldest = each;
    if (oldest === undefined) return false;
    oldest.unmarkEvictable();
    if (!oldest.isRefused) this.recordRejectionAndRaiseAlarm(oldest.socket, full);
    oldest.socket.destroy();
    return true;
  }

  /** Exempts a connection from eviction. */
  #exemptFromEviction(socket: Socket): void {
    if (this.#nodeTally.evictable.size === 0) return;
    this.#nodeTally.evictable.get(connectionKey(socket))?.unmarkEvictable();
  }

  #countAsNonClientUntilClose(socket: Socket): void {
    const addressTally = this.#tallyByAddress.get(getRemoteAddress(socket));
    const tallies =
      addressTally === undefined ? [this.#nodeTally] : [this.#nodeTally, addressTally];
    for (const tally of tallies) tally.nonClientCount += 1;
    // Run before `totalCount` is decremented, or the client count would briefly be one too low.
    socket.prependOnceListener('close', () => {
      for (const tally of tallies) tally.nonClientCount -= 1;
    });
  }

  /** Returns the limit that is exceeded when this connection is counted, or `null`. */
  exceededLimit(socket: Socket): LimitScope | null {
    if (countClients(this.#nodeTally) > this.clientsMax) return 'node';
    const addressTally = this.#tallyByAddress.get(getRemoteAddress(socket));
    return addressTally !== undefined && countClients(addressTally) > this.perAddressMax
      ? 'address'
      : null;
  }

  /**
   * Admits a connection as a client and returns `null`, or returns the reason to reject it. A few
   * clients with a purpose, and a few local ones, may exceed the limit, so that nodes can join a full
   * node and operators can inspect it.
   */
  admitClient(socket: Socket, purpose: ConnectionPurpose | null = null): string | null {
    const full = this.exceededLimit(socket);
    if (full === null) {
      this.#exemptFromEviction(socket);
      return null;
    }
    // Stop counting the rejected connection as a client now. Otherwise every connection in a burst
    // would be rejected.
    this.#countAsNonClientUntilClose(socket);
    if (purpose !== null && this.#tryAdmitToReserve(socket, purpose)) return null;
    const isLocal = socket.remoteAddress === socket.localAddress;
    if (isLocal && this.#tryAdmitToReserve(socket, 'local')) return null;
    this.recordRejectionAndRaiseAlarm(socket, full);
    const evictable = this.#nodeTally.evictable.get(connectionKey(socket));
    if (evictable !== undefined) evictable.isRefused = true;
    if (full === 'node') {
      const setting = this.#isLimitedByFiles
        ? 'its open-file limit'
        : this.#formatOption('max-connections');
      return `This node has ${this.clientsMax} connections and takes no more; raise ${setting}`;
    }
    return `This node has ${this.perAddressMax} connections from ${getRemoteAddress(socket)} and takes no more from there`;
  }

  #tryAdmitToReserve(socket: Socket, reserve: Reserve): boolean {
    if (this.#freeCountByReserve[reserve] === 0) return false;
    this.#exemptFromEviction(socket);
    this.#freeCountByReserve[reserve] -= 1;
    socket.once('close', () => {
      this.#freeCountByReserve[reserve] += 1;
    });
    return true;
  }

  /** Counts a rejected connection and raises the alarm. */
  recordRejectionAndRaiseAlarm(socket: Socket, full: LimitScope): void {
    this.rejectedCountByLimit[full] += 1;
    if (full === 'node') this.#raiseNodeAlarm();
    else this.#raiseAddressAlarm(getRemoteAddress(socket));
  }

  get #isLimitedByFiles(): boolean {
    return this.clientsMax < (this.#deps.connectionsMax ?? limits.connectionsMax);
  }

  #formatOption(name: string): string {
    return getAdvice(this.#deps.program).option(name);
  }

  #raiseNodeAlarm(): void {
    const { openFilesMax = null } = this.#deps;
    const isLimitedByFiles = this.#isLimitedByFiles;
    const reason = isLimitedByFiles
      ? ` because this process may open only ${openFilesMax} files`
      : '';
    const remedy = isLimitedByFiles
      ? 'raise the open-file limit (LimitNOFILE= in the unit, or ulimit -n) and restart the node'
      : `spread the clients over more nodes, or raise ${this.#formatOption('max-connections')}`;
    this.#deps.alarms?.raise({
      name: nodeAlarm,
      cause: `the limit of ${this.clientsMax} connections is reached${reason}: new connections are rejected`,
      next: `list the connections with \`doozer clients\`; stop programs that leak connections, or ${remedy}`,
    });
  }

  /**
   * The alarm stays active until no connection has been rejected for a while, so that a client
   * cannot flood the log.
   */
  #raiseAddressAlarm(address: string): void {
    const { alarms } = this.#deps;
    if (alarms === undefined) return;
    if (this.#addressAlarmTimer !== null) return void this.#addressAlarmTimer.refresh();
    this.#addressAlarmTimer = setTimeout(() => {
      this.#addressAlarmTimer = null;
      alarms.clear(addressAlarm);
    }, limits.addressFullMs).unref();
    alarms.raise({
      name: addressAlarm,
      cause: `${address} has reached the per-address limit of ${this.perAddressMax} connections: new connections are rejected`,
      next: `list the connections with \`doozer clients ${address}\`; stop programs that leak connections, or start the nodes with a higher ${this.#formatOption('clients-per-ip')}`,
    });
  }
}
