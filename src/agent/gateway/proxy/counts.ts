import { limits } from '../../../base/index.ts';

/** The label for requests that matched no service, and for services beyond the label limit. */
export const unnamedService = '-';

type ServiceCounts = { readonly byOutcome: Map<string, number>; usedAtMs: number };

/**
 * Counts finished requests by service and outcome: `2xx` to `5xx`, or `gone` if the client
 * disconnected first.
 */
export class ProxyRequestCounts {
  readonly #countsByService = new Map<string, ServiceCounts>();

  /**
   * Only a registered service (`isKnown`) gets its own label, so that clients cannot invent labels.
   */
  add(service: string, isKnown: boolean, status: number | null, nowMs: number): void {
    const isNamed =
      this.#countsByService.has(service) ||
      (isKnown && this.#countsByService.size < limits.proxyNamesMax);
    const name = isNamed ? service : unnamedService;
    const counts = this.#countsByService.get(name) ?? {
      byOutcome: new Map<string, number>(),
      usedAtMs: 0,
    };
    counts.usedAtMs = nowMs;
    this.#countsByService.set(name, counts);
    const outcome = status === null ? 'gone' : `${Math.floor(status / 100)}xx`;
    counts.byOutcome.set(outcome, (counts.byOutcome.get(outcome) ?? 0) + 1);
  }

  /** Frees the labels of removed services. Below the limit, their last counts can be scraped first. */
  evictRemoved(isRegistered: (service: string) => boolean, nowMs: number): void {
    const isFull = this.#countsByService.size >= limits.proxyNamesMax;
    for (const [service, { usedAtMs }] of this.#countsByService) {
      const isDue = isFull || nowMs - usedAtMs >= limits.proxyNameIdleMs;
      if (isDue && service !== unnamedService && !isRegistered(service))
        this.#countsByService.delete(service);
    }
  }

  *all(): Generator<readonly [service: string, status: string, count: number], void> {
    for (const [service, counts] of this.#countsByService) {
      for (const [status, count] of counts.byOutcome) yield [service, status, count];
    }
  }
}
