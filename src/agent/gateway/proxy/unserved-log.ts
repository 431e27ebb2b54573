import { limits } from '../../../base/index.ts';
import { explainUnserved, type Route } from '../../../core/services/index.ts';
import type { Logger } from '../../../io/interfaces/index.ts';
import type { ServiceDirectory } from '../service-directory.ts';

type Target = Pick<Route, 'service' | 'tag'>;

/** Logs why requests find no instance, once until the reason changes. */
export class UnservedLog {
  readonly #directory: ServiceDirectory;
  readonly #logger: Logger;
  readonly #logged = new Map<string, Target & { readonly reason: string }>();

  constructor(directory: ServiceDirectory, logger: Logger) {
    this.#directory = directory;
    this.#logger = logger;
  }

  report(key: string, target: Target): void {
    if (this.#logged.has(key) || this.#logged.size >= limits.proxyNamesMax) return;
    const reason = this.#explain(target);
    if (reason === null) return;
    this.#logged.set(key, { ...target, reason });
    this.#logger.error({ ...target, reason }, 'requests get 503, because no instance is available');
  }

  /** Call after each change of the table. */
  refresh(): void {
    for (const [key, entry] of this.#logged)
      if (this.#explain(entry) !== entry.reason) this.#logged.delete(key);
  }

  #explain({ service, tag }: Target): string | null {
    const instances = this.#directory.instances(service);
    // Clients can invent any number of implicit names.
    const isKnown =
      this.#directory.isRouted(service, tag) || (tag === null && instances.length > 0);
    if (!isKnown) return null;
    return explainUnserved(instances, tag) ?? 'no instance accepts connections from this gateway';
  }
}
