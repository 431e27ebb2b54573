// Counts hits in fixed windows. A visitor who has reached the limit costs a read for each hit, and no write.
import { limits, must } from '../../base/index.ts';
import { type Batcher, count, type Namespace, put, when } from '../index.ts';
import { createBatcher } from './directory.ts';

/** The hits of a window, and its remaining milliseconds, as @fastify/rate-limit names them. */
export type Hits = { readonly current: number; readonly ttl: number };

export type Rule = {
  readonly windowMs: number;
  readonly limit: number;
  /** Returns the new length of a window after `excess` hits over the limit. */
  readonly penalise?: ((excess: number) => number) | undefined;
};

/** A window that this process has seen full. */
type FullWindow = {
  /** A revision at which the counter existed. */
  readonly revision: number;
  endMs: number;
  /** The hits over the limit that only this process knows. */
  unwrittenCount: number;
  nextPenaltyMs: number;
};

const penaltyIntervalMs = 1000;

/** @throws RangeError. Another length would silently change the limit. */
export function checkWindow(windowMs: number): number {
  if (windowMs >= limits.ttlMsMin && windowMs <= limits.ttlMsMax) return Math.ceil(windowMs);
  throw new RangeError(
    `The window of a rate limit must be from 1 s to 366 days, not ${windowMs} ms`,
  );
}

export class Counters {
  readonly #files: Namespace;
  readonly #batcher: Batcher;
  readonly #fullByPath = new Map<string, FullWindow>();

  constructor(files: Namespace) {
    this.#files = files;
    this.#batcher = createBatcher(files);
  }

  async add(path: string, rule: Rule): Promise<Hits> {
    const ttlMs = checkWindow(rule.windowMs);
    const rejected = this.#fullByPath.has(path) ? await this.#addIfFull(path, rule) : null;
    if (rejected !== null) return rejected;
    const results = await this.#batcher.write({
      compares: [],
      ifTrue: [count(path, 1, { ttlMs })],
    });
    const [{ leftMs = ttlMs, revision, value }] = must(results, 'a count has no compares');
    const hits = { current: value, ttl: leftMs };
    if (value < rule.limit) return hits;
    const full = this.#fullByPath.get(path) ?? this.#recordFull(path, revision, leftMs);
    return value > rule.limit ? this.#penalise(path, full, rule, value, hits) : hits;
  }

  /** Reads the counter each time, so that a reset or a refund in any process applies at once. */
  async #addIfFull(path: string, rule: Rule): Promise<Hits | null> {
    const file = await this.#files.get(path);
    const full = this.#fullByPath.get(path);
    const written = Number(file?.text());
    if (
      !file?.leftMs ||
      !full ||
      file.created > full.revision ||
      !(written + full.unwrittenCount >= rule.limit)
    ) {
      this.#fullByPath.delete(path);
      return null;
    }
    const hits = { current: written + ++full.unwrittenCount, ttl: file.leftMs };
    return this.#penalise(path, full, rule, written, hits);
  }

  async #penalise(
    path: string,
    full: FullWindow,
    rule: Rule,
    written: number,
    hits: Hits,
  ): Promise<Hits> {
    const nowMs = performance.now();
    if (rule.penalise === undefined || nowMs < full.nextPenaltyMs) return hits;
    full.nextPenaltyMs = nowMs + penaltyIntervalMs;
    // The added interval covers the hits until the next write.
    const lengthMs = Math.ceil(rule.penalise(hits.current - rule.limit)) + penaltyIntervalMs;
    const ttlMs = Math.min(Math.max(lengthMs, hits.ttl), limits.ttlMsMax);
    const { succeeded } = await this.#files.transact({
      compares: [when.value(path, '=', String(written))],
      ifTrue: [put(path, String(written), { ttlMs })],
    });
    if (!succeeded) return hits;
    full.endMs = nowMs + ttlMs;
    return { ...hits, ttl: ttlMs };
  }

  #recordFull(path: string, revision: number, leftMs: number): FullWindow {
    const nowMs = performance.now();
    for (const [oldest, { endMs }] of this.#fullByPath) {
      if (endMs > nowMs && this.#fullByPath.size < limits.storeFullWindowsMax) break;
      this.#fullByPath.delete(oldest);
    }
    const full = { revision, endMs: nowMs + leftMs, unwrittenCount: 0, nextPenaltyMs: 0 };
    this.#fullByPath.set(path, full);
    return full;
  }

  async read(path: string): Promise<Hits> {
    const file = await this.#files.get(path);
    if (file === null) return { current: 0, ttl: 0 };
    const full = this.#fullByPath.get(path);
    const unwrittenCount = full && file.created <= full.revision ? full.unwrittenCount : 0;
    return { current: Number(file.text()) + unwrittenCount, ttl: file.leftMs ?? 0 };
  }

  /** Takes back one hit. An unwritten one goes first, or the refunds of rejected requests would empty the counter. */
  async refund(path: string): Promise<void> {
    const full = this.#fullByPath.get(path);
    if (full?.unwrittenCount) full.unwrittenCount--;
    else
      await this.#files.transact({
        compares: [when.value(path, '>', '0')],
        ifTrue: [count(path, -1)],
      });
  }

  async reset(path: string): Promise<void> {
    await this.#files.delete(path);
  }
}
