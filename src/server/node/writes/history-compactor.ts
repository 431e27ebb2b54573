import { limits } from '../../../base/index.ts';
import type { EtcdAction, EtcdState, TreeState } from '../../../core/tree/index.ts';
import type { CommonDeps } from '../common.ts';
import { historyFullness } from './cluster-quotas.ts';
import type { Quota } from './quota.ts';

type HistoryCompactorDeps = Pick<CommonDeps, 'owner' | 'raft'> & {
  readonly applier: { readonly state: TreeState };
  readonly diskSpace: { readonly isFull: boolean };
  readonly quota: Pick<Quota, 'clusterQuotas'>;
};

/** A compaction leaves this fraction of the limit, so that compactions are rare. */
const retainedFraction = 7 / 8;
/** A history that was compacted to its limit is at least this full. */
const limitedFractionMin = 3 / 4;
/** The oldest changes that are searched for a timestamp. Deletes have none. */
const datedChangesMax = 64;

/**
 * Compacts the etcd history on the leader when it outgrows a quota or the disk. `apply` enforces only
 * the replicated limit, because it must not depend on the size of a node.
 */
export class HistoryCompactor {
  readonly #deps: HistoryCompactorDeps;
  #isProposing = false;

  constructor(deps: HistoryCompactorDeps) {
    this.#deps = deps;
  }

  compactIfNeeded(): void {
    const { applier, raft } = this.#deps;
    const { etcd } = applier.state;
    if (etcd === null || this.#isProposing || raft.role !== 'leader') return;
    const fullness = this.#measureFullness();
    if (fullness <= 1) return;
    const { history } = etcd;
    // Changes differ in size, so drop at most a quarter of them, and then measure again.
    const fraction = Math.min(1 / 4, 1 - retainedFraction / fullness);
    const position =
      history.startPosition + Math.floor(fraction * (history.endPosition - history.startPosition));
    const [lastDropped] = history.slice(position, position + 1);
    const revision = Math.min((lastDropped?.kv.modRevision ?? 0) + 1, etcd.revision);
    if (revision > etcd.compactRevision) this.#propose({ kind: 'compact', revision });
    // A compaction retains the latest revision, and with it all values that a large delete removed.
    // A mirror must keep etcd's revision.
    else if (etcd.importId === 0 && this.#measureFullnessOfDisk(etcd) > 1)
      this.#propose({ kind: 'dropHistory', revision });
  }

  #propose(action: EtcdAction): void {
    const onEnded = (): void => {
      this.#isProposing = false;
    };
    this.#isProposing = true;
    this.#deps.owner.propose({
      command: { kind: 'etcd', action },
      waiter: { onApplied: onEnded, onFailed: onEnded },
    });
  }

  /** Returns the Unix time of the oldest change if a limit has cut the history, and otherwise `null`. */
  findCutoffMs(): number | null {
    const { etcd } = this.#deps.applier.state;
    if (etcd === null || etcd.compactRevision === 0) return null;
    const { history, historyBytesMax } = etcd;
    if (Math.max(this.#measureFullness(), history.bytes / historyBytesMax) < limitedFractionMin)
      return null;
    for (let at = history.startPosition; at < history.startPosition + datedChangesMax; at++) {
      const wallSeconds = history.slice(at, at + 1)[0]?.kv.file?.wallSeconds ?? 0;
      if (wallSeconds > 0) return wallSeconds * 1000;
    }
    return null;
  }

  #measureFullness(): number {
    const { applier, quota } = this.#deps;
    const { state } = applier;
    if (state.etcd === null) return 0;
    return Math.max(
      this.#measureFullnessOfDisk(state.etcd),
      historyFullness(state, quota.clusterQuotas),
    );
  }

  #measureFullnessOfDisk({ history }: EtcdState): number {
    return this.#deps.diskSpace.isFull ? history.bytes / limits.etcdHistoryBytesOnFullDisk : 0;
  }
}
