import { limits } from '../../base/index.ts';
import type { Clock, Timer } from '../../io/interfaces/index.ts';
import type { NodeHandle } from '../node/index.ts';

/** How much of the etcd history to retain. */
export type EtcdRetention = { readonly ageMs: number } | { readonly revisionCount: number };

type RetentionCompactorDeps = {
  readonly node: Pick<NodeHandle, 'view' | 'status' | 'propose'>;
  readonly clock: Clock;
  readonly retention: EtcdRetention;
};

const samplesPerAge = 10;
const sampleIntervalMsMax = 86_400_000;

/**
 * Compacts the etcd history by age or by revisions while this node leads. Ages come from samples of
 * the monotonic clock, so a wrong date compacts nothing early. Followers take samples too, so that a
 * change of leader does not restart the wait.
 */
export class RetentionCompactor {
  readonly #deps: RetentionCompactorDeps;
  #revisionSamples: { readonly atMs: number; readonly revision: number }[] = [];
  #timer: Timer | null = null;
  #isStopped = false;

  constructor(deps: RetentionCompactorDeps) {
    this.#deps = deps;
  }

  start(): void {
    if (this.#isStopped) return;
    const { clock, retention } = this.#deps;
    const intervalMs =
      'ageMs' in retention
        ? Math.min(retention.ageMs / samplesPerAge, sampleIntervalMsMax)
        : limits.etcdRevisionCompactionMs;
    this.#timer = clock.after(intervalMs, () => {
      this.#compact();
      this.start();
    });
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  #compact(): void {
    const { node, retention } = this.#deps;
    const { etcd } = node.view();
    if (etcd === null) return;
    const revision =
      'ageMs' in retention
        ? this.#sampleAndLookBack(etcd.revision, retention.ageMs)
        : etcd.revision - retention.revisionCount;
    const { id, raft } = node.status();
    if (raft.leader !== id || revision <= Math.max(etcd.compactRevision, 0)) return;
    // The next interval makes up for a failure.
    const ignore = (): void => {};
    node.propose({
      command: { kind: 'etcd', action: { kind: 'compact', revision } },
      waiter: { onApplied: ignore, onFailed: ignore },
    });
  }

  /** Returns the latest revision that is known to be `ageMs` old, or 0. */
  #sampleAndLookBack(revision: number, ageMs: number): number {
    const nowMs = this.#deps.clock.now();
    const old = this.#revisionSamples.filter(({ atMs }) => nowMs - atMs >= ageMs);
    this.#revisionSamples = [...this.#revisionSamples.slice(old.length), { atMs: nowMs, revision }];
    return old.at(-1)?.revision ?? 0;
  }
}
