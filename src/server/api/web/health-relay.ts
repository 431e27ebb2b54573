import { limits } from '../../../base/index.ts';
import type { Clock } from '../../../io/interfaces/index.ts';
import type { MemberReport } from '../rpc/index.ts';

type RelayDeps = {
  readonly clock: Clock;
  readonly wallClockMs: () => number | null;
  /** Returns the addresses of the members and replicas that this node knows. */
  readonly listAddresses: () => readonly string[];
  readonly queryHealth: (address: string) => Promise<MemberReport | null>;
};

/** The report of another node. Its clock is compared with that of the node that relays it. */
export type RelayedHealth = {
  readonly health: MemberReport;
  readonly clockOffset: { readonly aheadMs: number; readonly uncertaintyMs: number } | null;
};

type Query = {
  readonly result: Promise<RelayedHealth | null>;
  dueMs: number;
  replicas: readonly string[];
};

/** Asks other nodes for their health on behalf of the pages, which dial only their own URL and share the responses. */
export class HealthRelay {
  readonly #deps: RelayDeps;
  readonly #queryByAddress = new Map<string, Query>();

  constructor(deps: RelayDeps) {
    this.#deps = deps;
  }

  /** Resolves with `null` if the node does not respond. It dials only members and replicas. */
  async query(address: string, isOperator: boolean): Promise<RelayedHealth | null> {
    const known = new Set(this.#deps.listAddresses());
    for (const each of known)
      for (const replica of this.#queryByAddress.get(each)?.replicas ?? []) known.add(replica);
    for (const each of this.#queryByAddress.keys())
      if (!known.has(each)) this.#queryByAddress.delete(each);
    if (!known.has(address)) return null;
    const earlier = this.#queryByAddress.get(address);
    const isFresh = earlier !== undefined && this.#deps.clock.now() < earlier.dueMs;
    const relayed = await (isFresh ? earlier : this.#start(address, earlier)).result;
    return relayed === null || isOperator
      ? relayed
      : { ...relayed, health: redact(relayed.health) };
  }

  #start(address: string, earlier: Query | undefined): Query {
    const { clock, queryHealth, wallClockMs } = this.#deps;
    const [startMs, startWallMs] = [clock.now(), wallClockMs()];
    const toResult = (health: MemberReport | null): RelayedHealth | null => {
      query.replicas = health?.replicas?.map((replica) => replica.address) ?? [];
      if (health === null) return null;
      if (health.clockMs === null || startWallMs === null) return { health, clockOffset: null };
      const uncertaintyMs = (clock.now() - startMs) / 2;
      return {
        health,
        clockOffset: { aheadMs: health.clockMs - startWallMs - uncertaintyMs, uncertaintyMs },
      };
    };
    const result = queryHealth(address)
      .then(toResult)
      .finally(() => {
        query.dueMs = clock.now() + limits.webSurveyMs;
      });
    const query: Query = {
      result,
      dueMs: Number.POSITIVE_INFINITY,
      replicas: earlier?.replicas ?? [],
    };
    this.#queryByAddress.set(address, query);
    return query;
  }
}

/** Other nodes report to this one as to an operator, so their alarms may name files and clients. */
const redact = (health: MemberReport): MemberReport => ({
  ...health,
  oldSecrets: null,
  alarms: health.alarms.map(({ name }) => ({
    name,
    cause: `it has the alarm ${name}`,
    next: 'run `doozer status`',
  })),
});
