// Records which process uses each lease, so that a survey can name the holder of a lock. The record
// is local to the node, and a holder that moves to another node appears there at its next renewal.
import { type LeaseId, limits, noLease } from '../../../../base/index.ts';
import type { Path } from '../../../../core/paths/index.ts';
import { leaseKey } from '../../../../core/tree/index.ts';
import type { ConfigQuery, ConfigSurvey } from '../../../../protocol/native/index.ts';
import type { NodeHandle } from '../../../node/index.ts';

/** It outlives its connection, and so must not refer to it. */
export type LeaseHolder = {
  readonly name: string;
  readonly process: string;
  readonly address: string;
  isConnected: boolean;
};

/** The most that one record takes, with a holder of its own and the longest names. */
const recordBytesMax = 640;
/** More than one, so that the sweep outruns the additions. */
const sweptLiveLeases = 2;

export class LeaseHolders {
  readonly #node: Pick<NodeHandle, 'view'>;
  readonly #recordsMax: number;
  readonly #holderByLease = new Map<LeaseId, LeaseHolder>();
  #unswept = this.#holderByLease.keys();

  constructor(node: Pick<NodeHandle, 'view'>, budgetBytes: number) {
    this.#node = node;
    this.#recordsMax = Math.min(budgetBytes, limits.leaseHolderBytesMax) / recordBytesMax;
  }

  /** Records that `holder` has been granted a lease, or has renewed it. `null` is an unnamed process. */
  record(lease: LeaseId, holder: LeaseHolder | null): void {
    if (holder === null) {
      this.#holderByLease.delete(lease);
      return;
    }
    if (!this.#holderByLease.has(lease)) {
      this.#evictEnded();
      if (this.#holderByLease.size >= this.#recordsMax) return;
    }
    this.#holderByLease.set(lease, holder);
  }

  #evictEnded(): void {
    const { leases } = this.#node.view();
    let liveCount = 0;
    for (const lease of this.#unswept) {
      if (leases.get(leaseKey(lease)) === undefined) this.#holderByLease.delete(lease);
      else if (++liveCount === sweptLiveLeases) return;
    }
    this.#unswept = this.#holderByLease.keys();
  }

  /** Returns the known holders of the leases of `files`. `node` is this node's address. */
  survey({ files }: ConfigQuery, node: string): ConfigSurvey {
    const view = this.#node.view();
    const programs = files.flatMap(({ path }) => {
      const holder = this.#holderByLease.get(view.files.get(path as Path)?.lease ?? noLease);
      if (holder === undefined) return [];
      const { address, isConnected, name, process: id } = holder;
      const verdict = isConnected ? 'accepts' : 'silent';
      return {
        id,
        name,
        address,
        node,
        path,
        isDocument: true,
        revision: 0,
        verdict,
        problem: null,
      } as const;
    });
    return { programs, unchecked: [] };
  }
}
