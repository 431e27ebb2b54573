import { limits } from '../../../base/index.ts';

/** The label for requests that matched no service, and for services beyond the label limit. */
export const unnamedService = '-';

/**
 * Counts finished requests by service and outcome: `2xx` to `5xx`, or `gone` if the client
 * disconnected first.
 */
export class ProxyRequestCounts {
  readonly #countsByService = new Map<string, Map<string, number>>();

  /**
   * Only a registered service (`isKnown`) gets its own label, so that clients cannot invent labels.
   */
  add(service: string, isKnown: boolean, status: number | null): void {
    const isNamed =
      this.#countsByService.has(service) ||
      (isKnown && this.#countsByService.size < limits.proxyNamesMax);
    const name = isNamed ? service : unnamedService;
    const counts = this.#countsByService.get(name) ?? new Map<string, number>();
    this.#countsByService.set(name, counts);
    const outcome = status === null ? 'gone' : `${Math.floor(status / 100)}xx`;
    counts.set(outcome, (counts.get(outcome) ?? 0) + 1);
  }

  *all(): Generator<readonly [service: string, status: string, count: number], void> {
    for (const [service, counts] of this.#countsByService) {
      for (const [status, count] of counts) yield [service, status, count];
    }
  }
}
