import type { Socket } from 'node:net';
import { limits, plainAddress } from '../../../base/index.ts';
import type { Alarms } from '../../../core/health/index.ts';

export type PlacesParts = {
  /** The process's open-file limit, or `null` if it is unlimited. */
  readonly openFilesMax?: number | null;
  readonly alarms?: Pick<Alarms, 'raise' | 'clear'>;
  /** Defaults to `limits.connectionsMax`. */
  readonly connectionsMax?: number;
  /** The maximum number of client connections per address. Defaults to the limit of the node. */
  readonly perAddressMax?: number | undefined;
};

/** Which connection limit was reached: that of the node or that of one address. */
export type Full = 'node' | 'address';

/**
 * Counts open connections. `others` do not count as clients: peers, connections in the reserve, and
 * rejected connections that are closing.
 */
type Tally = {
  all: number;
  others: number;
  /**
   * Connections in the reserve that are neither admitted clients nor peers, oldest first, keyed by
   * `connectionKey`.
   */
  readonly evictable: Map<string, Evictable>;
};

type Evictable = { readonly socket: Socket; readonly forget: () => void; isRefused: boolean };

const newTally = (): Tally => ({ all: 0, others: 0, evictable: new Map() });

/**
 * Identifies a connection by its endpoints, because with TLS the accepted socket and the served
 * socket are different objects.
 */
const endsOf = ({ localAddress, localPort, remoteAddress, remotePort }: Socket): string =>
  `${localAddress} ${localPort} ${remoteAddress} ${remotePort}`;

function markEvictable(socket: Socket, tallies: readonly Tally[]): void {
  const ends = endsOf(socket);
  const forget = (): void => {
    for (const { evictable } of tallies) evictable.delete(ends);
  };
  const entry = { socket, forget, isRefused: false };
  for (const { evictable } of tallies) evictable.set(ends, entry);
  socket.once('close', forget);
}

const clientsIn = ({ all, others }: Tally): number => all - others;

const nodeAlarm = 'connections-full';
const addressAlarm = 'address-full';

const addressOf = (socket: Socket): string => plainAddress(socket.remoteAddress ?? '');

/**
 * Limits the connections of a node across all its ports. Each connection uses a file descriptor, so
 * some of the process's open-file limit is reserved for the data directory, peers and operators.
 */
export class Places {
  /** The maximum number of client connections. */
  readonly clientsMax: number;
  /**
   * `clientsMax` plus the reserve for peers, health checks and connections that have not identified
   * themselves yet.
   */
  readonly allMax: number;
  readonly perAddressMax: number;
  /** Counts rejected connections. */
  readonly refused: Record<Full, number> = { node: 0, address: 0 };
  readonly #parts: PlacesParts;
  readonly #here = newTally();
  readonly #byAddress = new Map<string, Tally>();
  #operators = 0;
  /** Clears the `address-full` alarm. Set only while that alarm is active. */
  #addressAlarm: NodeJS.Timeout | null = null;

  constructor(parts: PlacesParts = {}) {
    this.#parts = parts;
    const open = parts.openFilesMax ?? Number.POSITIVE_INFINITY;
    const own = Math.min(limits.openFilesOwn, open / 2);
    const reserve = Math.floor(Math.min(limits.connectionsReserve, (open - own) / 2));
    const most = parts.connectionsMax ?? limits.connectionsMax;
    this.clientsMax = Math.min(most, Math.floor(open - own - reserve));
    this.allMax = this.clientsMax + reserve;
    this.perAddressMax = parts.perAddressMax ?? this.clientsMax;
  }

  /**
   * Counts a new connection until it closes, or returns false if there is no capacity for any kind
   * of connection. If the reserve is full, its oldest idle connection is evicted instead, so that
   * peers can still connect and clients get an error message.
   */
  enter(socket: Socket): boolean {
    const address = addressOf(socket);
    const there = this.#byAddress.get(address) ?? newTally();
    const reserve = this.allMax - this.clientsMax;
    if (this.#here.all >= this.allMax && !this.#evictOldest(this.#here, 'node')) {
      this.refuse(socket, 'node');
      return false;
    }
    // An address also gets a reserve, for its peers and for rejected connections that are closing.
    if (there.all >= this.perAddressMax + reserve && !this.#evictOldest(there, 'address')) {
      this.refuse(socket, 'address');
      return false;
    }
    this.#byAddress.set(address, there);
    for (const tally of [this.#here, there]) tally.all += 1;
    if (this.fullFor(socket) !== null) markEvictable(socket, [this.#here, there]);
    socket.once('close', () => {
      for (const tally of [this.#here, there]) tally.all -= 1;
      if (there.all === 0) this.#byAddress.delete(address);
      if (clientsIn(this.#here) < 0.9 * this.clientsMax) this.#parts.alarms?.clear(nodeAlarm);
    });
    return true;
  }

  /** Stops counting a connection as a client, for example because it belongs to a peer. */
  release(socket: Socket): void {
    this.#protect(socket);
    this.#countAsOther(socket);
  }

  #evictOldest({ evictable }: Tally, full: Full): boolean {
    const [oldest] = evictable.values();
    if (oldest === undefined) return false;
    oldest.forget();
    if (!oldest.isRefused) this.refuse(oldest.socket, full);
    oldest.socket.destroy();
    return true;
  }

  /** Exempts a connection from eviction. */
  #protect(socket: Socket): void {
    if (this.#here.evictable.size === 0) return;
    this.#here.evictable.get(endsOf(socket))?.forget();
  }

  #countAsOther(socket: Socket): void {
    const there = this.#byAddress.get(addressOf(socket));
    const tallies = there === undefined ? [this.#here] : [this.#here, there];
    for (const tally of tallies) tally.others += 1;
    // Run before `all` is decremented, or the client count would briefly be one too low.
    socket.prependOnceListener('close', () => {
      for (const tally of tallies) tally.others -= 1;
    });
  }

  /** Returns the limit that is exceeded when this connection is counted, or `null`. */
  fullFor(socket: Socket): Full | null {
    if (clientsIn(this.#here) > this.clientsMax) return 'node';
    const there = this.#byAddress.get(addressOf(socket));
    return there !== undefined && clientsIn(there) > this.perAddressMax ? 'address' : null;
  }

  /**
   * Admits a connection as a client and returns `null`, or returns the reason to reject it. A few
   * local clients may exceed the limit, so that `doozer status` still works on a full node.
   */
  refusal(socket: Socket): string | null {
    const full = this.fullFor(socket);
    if (full === null) {
      this.#protect(socket);
      return null;
    }
    // Stop counting it now, or a burst of connections would all be rejected.
    this.#countAsOther(socket);
    const isLocal = socket.remoteAddress === socket.localAddress;
    if (isLocal && this.#operators < limits.connectionsOperators) {
      this.#protect(socket);
      this.#operators += 1;
      socket.once('close', () => {
        this.#operators -= 1;
      });
      return null;
    }
    this.refuse(socket, full);
    const evictable = this.#here.evictable.get(endsOf(socket));
    if (evictable !== undefined) evictable.isRefused = true;
    if (full === 'node') return `This node has ${this.clientsMax} connections and takes no more`;
    return `This node has ${this.perAddressMax} connections from ${addressOf(socket)} and takes no more from there`;
  }

  /** Counts a rejected connection and raises the alarm. */
  refuse(socket: Socket, full: Full): void {
    this.refused[full] += 1;
    if (full === 'node') this.#tellFull();
    else this.#tellAddressFull(addressOf(socket));
  }

  #tellFull(): void {
    const { openFilesMax = null, connectionsMax = limits.connectionsMax } = this.#parts;
    const isOfFiles = this.clientsMax < connectionsMax;
    const why = isOfFiles ? ` because this process may open only ${openFilesMax} files` : '';
    const more = isOfFiles
      ? 'raise the open-file limit (LimitNOFILE= in the unit, or ulimit -n) and restart the node'
      : 'spread the clients over more nodes';
    this.#parts.alarms?.raise({
      name: nodeAlarm,
      cause: `the limit of ${this.clientsMax} connections is reached${why}: new connections are rejected`,
      next: `list the connections with \`doozer clients\`; stop programs that leak connections, or ${more}`,
    });
  }

  /**
   * The alarm stays active until no connection has been rejected for a while, so that a client
   * cannot flood the log.
   */
  #tellAddressFull(address: string): void {
    const { alarms } = this.#parts;
    if (alarms === undefined) return;
    if (this.#addressAlarm !== null) return void this.#addressAlarm.refresh();
    this.#addressAlarm = setTimeout(() => {
      this.#addressAlarm = null;
      alarms.clear(addressAlarm);
    }, limits.addressFullMs).unref();
    alarms.raise({
      name: addressAlarm,
      cause: `${address} has reached the per-address limit of ${this.perAddressMax} connections: new connections are rejected`,
      next: `list the connections with \`doozer clients ${address}\`; stop programs that leak connections, or start the nodes with a higher -clients-per-ip`,
    });
  }
}
