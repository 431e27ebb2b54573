import { limits } from '../../../base/index.ts';

/** Stands for requests that led to no service, and for the services beyond those that are named. */
export const noName = '-';

/** How many requests ended how, by service: `2xx` to `5xx`, `gone` where the client left before an answer. */
export class RequestCounts {
  readonly #services = new Map<string, Map<string, number>>();

  /** `isKnown`: somebody registered it, so that clients cannot make up names. */
  add(service: string, isKnown: boolean, status: number | null): void {
    const isNamed =
      this.#services.has(service) || (isKnown && this.#services.size < limits.proxyNamesMax);
    const name = isNamed ? service : noName;
    const counts = this.#services.get(name) ?? new Map<string, number>();
    this.#services.set(name, counts);
    const ending = status === null ? 'gone' : `${Math.floor(status / 100)}xx`;
    counts.set(ending, (counts.get(ending) ?? 0) + 1);
  }

  *all(): Generator<readonly [service: string, status: string, count: number], void> {
    for (const [service, counts] of this.#services) {
      for (const [status, count] of counts) yield [service, status, count];
    }
  }
}
