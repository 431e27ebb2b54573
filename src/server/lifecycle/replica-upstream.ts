import type { Client } from '../../client/index.ts';
import type { Upstream } from '../node/index.ts';

export type ReplicaUpstreamParts = {
  /** The address of the node that the replica currently reads from, or `null`. */
  readonly source: () => string | null;
  /**
   * Creates a client that prefers `source` and fails over to any member. With a `null` source it
   * uses any member.
   */
  readonly connect: (source: string | null) => Promise<Client>;
};

type Way = { readonly source: string | null; readonly client: Promise<Client>; asked: number };

/**
 * Forwards requests to the cluster through the replica's current source. The source never reads
 * from this replica, so requests cannot loop. The other configured addresses give no such
 * guarantee: they may name this replica, or replicas that read from it.
 */
export class ReplicaUpstream implements Upstream {
  readonly #parts: ReplicaUpstreamParts;
  #way: Way | null = null;
  /** All open connections, including replaced ones that still await responses. */
  readonly #ways = new Set<Way>();

  constructor(parts: ReplicaUpstreamParts) {
    this.#parts = parts;
  }

  readonly relay: Upstream['relay'] = (command) =>
    this.#ask((client) => client.admin.relay(command));

  readonly revision: Upstream['revision'] = () => this.#ask((client) => client.rev());

  readonly leftOf: Upstream['leftOf'] = (leases, renew) =>
    this.#ask((client) => client.admin.leftOf(leases, renew));

  async close(): Promise<void> {
    await Promise.all([...this.#ways].map(closed));
  }

  async #ask<T>(question: (client: Client) => Promise<T>): Promise<T> {
    const way = this.#current();
    way.asked++;
    try {
      return await question(await way.client);
    } finally {
      way.asked--;
      this.#closeUnused(way);
    }
  }

  #current(): Way {
    const before = this.#way;
    const source = this.#parts.source();
    if (before !== null && before.source === source) return before;
    const way: Way = { source, client: this.#parts.connect(source), asked: 0 };
    this.#way = way;
    this.#ways.add(way);
    way.client.catch(() => {
      this.#ways.delete(way);
      if (this.#way === way) this.#way = null;
    });
    if (before !== null) this.#closeUnused(before);
    return way;
  }

  #closeUnused(way: Way): void {
    if (way === this.#way || way.asked > 0 || !this.#ways.delete(way)) return;
    void closed(way);
  }
}

const closed = ({ client }: Way): Promise<void> =>
  client.then(
    (each) => each.close(),
    () => {},
  );
