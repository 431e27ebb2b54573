import { type LeaseId, limits } from '../../../../base/index.ts';
import type { File } from '../../../../core/tree/index.ts';

/** Resolves with the program behind each leased file, as far as its node names it. */
export type DescribeHolders = (paths: readonly string[]) => Promise<ReadonlyMap<string, string>>;

/** The programs behind leases, for a search. Only a program's own node knows it, so they arrive later. */
export class HolderNames {
  readonly #describe: DescribeHolders;
  #textByLease = new Map<LeaseId, string>();
  /** What the scans have asked for. */
  #pathByLease = new Map<LeaseId, string>();
  #isLoading = false;

  constructor(describe: DescribeHolders) {
    this.#describe = describe;
  }

  readonly get = (path: string, { lease }: File): string => {
    if (this.#pathByLease.size < limits.webHolderNamesMax) this.#pathByLease.set(lease, path);
    return this.#textByLease.get(lease) ?? '';
  };

  /** Loads the names that the scans since the last call lacked. */
  async loadMissing(): Promise<void> {
    if (this.#isLoading) return;
    const wanted = this.#pathByLease;
    this.#pathByLease = new Map();
    if (this.#textByLease.size >= limits.webHolderNamesMax)
      this.#textByLease = new Map([...this.#textByLease].filter(([lease]) => wanted.has(lease)));
    const missing = [...wanted].filter(([lease]) => !this.#textByLease.has(lease));
    this.#isLoading = true;
    try {
      for (let at = 0; at < missing.length; at += limits.transactionOperationsMax) {
        const batch = missing.slice(at, at + limits.transactionOperationsMax);
        const textByPath = await this.#describe(batch.map(([, path]) => path));
        for (const [lease, path] of batch) this.#textByLease.set(lease, textByPath.get(path) ?? '');
      }
    } finally {
      this.#isLoading = false;
    }
  }
}
