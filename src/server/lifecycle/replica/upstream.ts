import type { Client } from '../../../client/index.ts';
import type { Upstream } from '../../node/index.ts';

export type ReplicaUpstreamDeps = {
  /** The address of the node that the replica currently reads from, or `null`. */
  readonly source: () => string | null;
  /**
   * Creates a client that prefers `source` and fails over to any member. With a `null` source it
   * uses any member.
   */
  readonly connect: (source: string | null) => Promise<Client>;
};

type UpstreamConnection = {
  readonly source: string | null;
  readonly client: Promise<Client>;
  pendingRequestCount: number;
};

/**
 * Forwards requests to the cluster through the replica's current source. The source never reads
 * from this replica, so requests cannot loop. The other configured addresses give no such
 * guarantee: they may name this replica, or replicas that read from it.
 */
export class ReplicaUpstream implements Upstream {
  readonly #requests: UpstreamChannel;
  /** A busy source stops reading relayed writes, and keep-alives must not wait behind them. */
  readonly #keepAlives: UpstreamChannel;

  constructor(deps: ReplicaUpstreamDeps) {
    this.#requests = new UpstreamChannel(deps);
    this.#keepAlives = new UpstreamChannel(deps);
  }

  readonly forwardCommand: Upstream['forwardCommand'] = (command) =>
    this.#requests.request((client) => client.admin.relay(command));

  readonly fetchAppliedIndex: Upstream['fetchAppliedIndex'] = () =>
    this.#requests.request((client) => client.admin.barrier());

  readonly fetchLeaseRemainingMs: Upstream['fetchLeaseRemainingMs'] = (leases, renew) =>
    this.#keepAlives.request((client) => client.admin.leftOf(leases, renew));

  async close(): Promise<void> {
    await Promise.all([this.#requests.close(), this.#keepAlives.close()]);
  }
}

/** A connection to the current source, which is opened on first use. */
class UpstreamChannel {
  readonly #deps: ReplicaUpstreamDeps;
  #connection: UpstreamConnection | null = null;
  /** All open connections, including replaced ones that still await responses. */
  readonly #connections = new Set<UpstreamConnection>();

  constructor(deps: ReplicaUpstreamDeps) {
    this.#deps = deps;
  }

  async close(): Promise<void> {
    await Promise.all([...this.#connections].map(closeConnection));
  }

  async request<T>(send: (client: Client) => Promise<T>): Promise<T> {
    const connection = this.#getOrOpenConnection();
    connection.pendingRequestCount++;
    try {
      return await send(await connection.client);
    } finally {
      connection.pendingRequestCount--;
      this.#closeIfReplacedAndIdle(connection);
    }
  }

  #getOrOpenConnection(): UpstreamConnection {
    const before = this.#connection;
    const source = this.#deps.source();
    if (before !== null && before.source === source) return before;
    const connection: UpstreamConnection = {
      source,
      client: this.#deps.connect(source),
      pendingRequestCount: 0,
    };
    this.#connection = connection;
    this.#connections.add(connection);
    connection.client.catch(() => {
      this.#connections.delete(connection);
      if (this.#connection === connection) this.#connection = null;
    });
    if (before !== null) this.#closeIfReplacedAndIdle(before);
    return connection;
  }

  #closeIfReplacedAndIdle(connection: UpstreamConnection): void {
    if (
      connection === this.#connection ||
      connection.pendingRequestCount > 0 ||
      !this.#connections.delete(connection)
    )
      return;
    void closeConnection(connection);
  }
}

const closeConnection = ({ client }: UpstreamConnection): Promise<void> =>
  client.then(
    (each) => each.close(),
    () => {},
  );
