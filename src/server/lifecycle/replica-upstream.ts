import type { Client } from '../../client/index.ts';
import type { Upstream } from '../node/index.ts';

export type ReplicaUpstreamParts = {
  /** The node that the replica reads from; `null`: none at the moment. */
  readonly source: () => string | null;
  /** A client that uses the source as long as it answers, then any member; without a source any member. */
  readonly connect: (source: string | null) => Promise<Client>;
};

type Way = { readonly source: string | null; readonly client: Promise<Client>; asked: number };

/**
 * Asks the cluster by way of the node that the replica reads from. That one does not read from this replica, so that
 * no question comes back, as it would from another one of the addresses that it was told: they may name this replica, or
 * others that were told to read from it.
 */
export class ReplicaUpstream implements Upstream {
  readonly #parts: ReplicaUpstreamParts;
  #way: Way | null = null;
  /** Also those that only wait for their last answers. */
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
