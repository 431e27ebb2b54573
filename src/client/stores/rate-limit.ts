import type { Namespace } from '../index.ts';
import { Counters, checkWindow, type Hits, type Rule } from './counters.ts';
import { openDirectory, report, toPath } from './directory.ts';

/** The options of `rateLimitStore`. */
export type RateLimitStoreOptions = {
  /**
   * Returns the limit of a key. Pass it if the `limit` of express-rate-limit is a function, whose result a store cannot
   * see. Otherwise each request over the limit costs a write. It must not return less than that function does.
   */
  readonly limit?: (key: string) => number;
};

type ExpressHits = { totalHits: number; resetTime: Date };
type HitsCallback = (error: Error | null, hits?: { current: number; ttl: number }) => void;

type FastifyStore = {
  incr(key: string, callback: HitsCallback, windowMs: number, max: number): void;
  read(key: string, callback: HitsCallback): void;
  decr(key: string, callback: HitsCallback): void;
  child(settings: object): FastifyStore;
};

/** The `store` of express-rate-limit, which calls its methods, and of @fastify/rate-limit, which constructs it. */
export type SharedRateLimitStore = {
  new (settings: object): FastifyStore;
  readonly prefix: string;
  init(settings: { readonly windowMs: number; readonly limit?: unknown }): void;
  increment(key: string): Promise<ExpressHits>;
  decrement(key: string): Promise<void>;
  get(key: string): Promise<ExpressHits | undefined>;
  resetKey(key: string): Promise<void>;
};

/**
 * Returns a store for express-rate-limit and @fastify/rate-limit, with a counter in `directory` for each key. A window
 * lasts from 1 s to 366 days. In Express, give each limiter its own store and directory.
 *
 * @example
 * app.use(rateLimit({ limit: 100, store: rateLimitStore(client, '/hits') }));
 *
 * @throws ERR_BAD_PATH
 */
export function rateLimitStore(
  client: Namespace,
  directory: string,
  options: RateLimitStoreOptions = {},
): SharedRateLimitStore {
  const { limit, ...others } = options;
  if (Object.keys(others).length > 0 || !['function', 'undefined'].includes(typeof limit))
    throw new TypeError(
      'The only option of rateLimitStore is the function "limit"; pass the others to the middleware',
    );
  const counters = new Counters(openDirectory(client, directory));
  class Store extends FastifyRateLimitStore {
    constructor(settings: FastifySettings) {
      super(counters, settings);
    }
  }
  return Object.assign(Store, createExpressStore(counters, directory, limit));
}

const toExpressHits = ({ current, ttl }: Hits): ExpressHits => ({
  totalHits: current,
  resetTime: new Date(Date.now() + ttl),
});

function createExpressStore(
  counters: Counters,
  directory: string,
  findLimit: RateLimitStoreOptions['limit'],
): Pick<SharedRateLimitStore, keyof SharedRateLimitStore> {
  let [windowMs, fixedLimit] = [60_000, Number.POSITIVE_INFINITY];
  const locate = (key: string): string => toPath(windowMs, String(key));
  return {
    prefix: `${directory}/`,
    init(settings) {
      ({ windowMs } = settings);
      if (typeof settings.limit === 'number') fixedLimit = settings.limit;
      checkWindow(windowMs);
    },
    async increment(key) {
      const limit = findLimit?.(key) ?? fixedLimit;
      return toExpressHits(await counters.add(locate(key), { windowMs, limit }));
    },
    async get(key) {
      const hits = await counters.read(locate(key));
      return hits.ttl === 0 ? undefined : toExpressHits(hits);
    },
    decrement: (key) => counters.refund(locate(key)),
    resetKey: (key) => counters.reset(locate(key)),
  };
}

type FastifySettings = {
  readonly max?: unknown;
  readonly timeWindow?: unknown;
  readonly groupId?: string;
  readonly continueExceeding?: boolean;
  readonly exponentialBackoff?: boolean;
  readonly routeInfo?: { readonly method?: unknown; readonly url?: string };
};

/** Returns what tells the counters of a limiter from those of others, in the same way in every process. */
function getScope({ groupId, max, routeInfo, timeWindow }: FastifySettings): unknown {
  if (routeInfo === undefined) return null;
  if (groupId) return groupId;
  return routeInfo.url === undefined ? [max, timeWindow] : [routeInfo.method, routeInfo.url];
}

class FastifyRateLimitStore implements FastifyStore {
  readonly #counters: Counters;
  readonly #settings: FastifySettings;
  readonly #scope: unknown;

  constructor(counters: Counters, settings: FastifySettings) {
    if (typeof settings.timeWindow === 'number') checkWindow(settings.timeWindow);
    this.#counters = counters;
    this.#settings = settings;
    this.#scope = getScope(settings);
  }

  incr(key: string, callback: HitsCallback, windowMs: number, limit: number): void {
    const { continueExceeding, exponentialBackoff } = this.#settings;
    let penalise: Rule['penalise'];
    if (continueExceeding) penalise = () => windowMs;
    else if (exponentialBackoff) penalise = (excess) => windowMs * 2 ** (excess - 1);
    report(this.#counters.add(this.#locate(key), { windowMs, limit, penalise }), callback);
  }

  read(key: string, callback: HitsCallback): void {
    report(this.#counters.read(this.#locate(key)), callback);
  }

  decr(key: string, callback: HitsCallback): void {
    const path = this.#locate(key);
    const refunded = this.#counters.refund(path).then(() => this.#counters.read(path));
    report(refunded, callback);
  }

  child(settings: FastifySettings): FastifyStore {
    return new FastifyRateLimitStore(this.#counters, settings);
  }

  #locate(key: string): string {
    return toPath(this.#scope, String(key));
  }
}
