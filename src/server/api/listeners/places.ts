import type { Socket } from 'node:net';
import { limits, plainAddress } from '../../../base/index.ts';
import type { Alarms } from '../../../core/health/index.ts';

export type PlacesParts = {
  /** Files that this process may have open; `null`: as many as it likes. */
  readonly openFilesMax?: number | null;
  readonly alarms?: Pick<Alarms, 'raise' | 'clear'>;
  /** `limits.connectionsMax` unless given. */
  readonly connectionsMax?: number;
  /** Clients' connections from one address. Default: as many as there are places. */
  readonly perAddressMax?: number | undefined;
};

/** Whose places are all taken: the node's, or those that one address may have. */
export type Full = 'node' | 'address';

/** Connections that are open. `others` take no client's place: peers, and who is in the reserve or on the way out. */
type Tally = {
  all: number;
  others: number;
  /** Those in the reserve that are neither admitted clients nor peers, oldest first, by `endsOf`. */
  readonly evictable: Map<string, Evictable>;
};

type Evictable = { readonly socket: Socket; readonly forget: () => void; isRefused: boolean };

const newTally = (): Tally => ({ all: 0, others: 0, evictable: new Map() });

/** Identifies a connection: with TLS, the socket that is accepted is not the one that is served. */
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
 * How many connections a node takes, on all its ports together. Each is an open file, so the process' limit of those
 * counts: some are kept back for the data folder, for peers, and for whoever looks what is the matter.
 */
export class Places {
  /** Connections of clients. */
  readonly clientsMax: number;
  /** Those and the reserve: for peers, health questions, and whoever has not said yet what it is. */
  readonly allMax: number;
  readonly perAddressMax: number;
  /** Connections that were turned away. */
  readonly refused: Record<Full, number> = { node: 0, address: 0 };
  readonly #parts: PlacesParts;
  readonly #here = newTally();
  readonly #byAddress = new Map<string, Tally>();
  #operators = 0;
  /** Runs while the alarm of an address stands. */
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
   * Counts a connection until it closes. False: there is no place for it, whoever it is. If the reserve is full, its
   * oldest idle connection is closed instead, so that a peer still gets in and a client learns why it does not.
   */
  enter(socket: Socket): boolean {
    const address = addressOf(socket);
    const there = this.#byAddress.get(address) ?? newTally();
    const reserve = this.allMax - this.clientsMax;
    if (this.#here.all >= this.allMax && !this.#evictOldest(this.#here, 'node')) {
      this.refuse(socket, 'node');
      return false;
    }
    // Peers may be there, too, and those who are on the way out.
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

  /** This one takes no client's place: it is a peer's, say. */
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

  /** This connection is not evicted from now on. */
  #protect(socket: Socket): void {
    if (this.#here.evictable.size === 0) return;
    this.#here.evictable.get(endsOf(socket))?.forget();
  }

  #countAsOther(socket: Socket): void {
    const there = this.#byAddress.get(addressOf(socket));
    const tallies = there === undefined ? [this.#here] : [this.#here, there];
    for (const tally of tallies) tally.others += 1;
    // Before it is counted out, or there would be one client too few for a moment.
    socket.prependOnceListener('close', () => {
      for (const tally of tallies) tally.others -= 1;
    });
  }

  /** Whose places are taken, this connection included; `null`: there is one for it. */
  fullFor(socket: Socket): Full | null {
    if (clientsIn(this.#here) > this.clientsMax) return 'node';
    const there = this.#byAddress.get(addressOf(socket));
    return there !== undefined && clientsIn(there) > this.perAddressMax ? 'address' : null;
  }

  /**
   * Why this connection cannot stay as a client's; `null`: it can. When every place is taken a few more are there for
   * clients on this very machine, so that `doozer status` still says what is the matter.
   */
  refusal(socket: Socket): string | null {
    const full = this.fullFor(socket);
    if (full === null) {
      this.#protect(socket);
      return null;
    }
    // Or of many that come at once none could stay.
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

  /** Counts one that is turned away, and raises the alarm. */
  refuse(socket: Socket, full: Full): void {
    this.refused[full] += 1;
    if (full === 'node') this.#tellFull();
    else this.#tellAddressFull(addressOf(socket));
  }

  #tellFull(): void {
    const { openFilesMax = null, connectionsMax = limits.connectionsMax } = this.#parts;
    const isOfFiles = this.clientsMax < connectionsMax;
    const why = isOfFiles ? `, since this process may open ${openFilesMax} files` : '';
    const more = isOfFiles
      ? 'allow more open files (LimitNOFILE= of the unit, ulimit -n) and start the node again'
      : 'spread them over more nodes';
    this.#parts.alarms?.raise({
      name: nodeAlarm,
      cause: `all ${this.clientsMax} places for connections are taken${why}: others are turned away`,
      next: `see whose they are: \`doozer clients\`; end programs that leave connections open, or ${more}`,
    });
  }

  /** Stands until nobody was turned away for a while, so that no client fills the log. */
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
      cause: `${address} has all ${this.perAddressMax} connections that one address may have: more are turned away`,
      next: `see what they are: \`doozer clients ${address}\`; end programs that leave connections open, or start the nodes with a higher -clients-per-ip`,
    });
  }
}
