import { type Lineage, must } from '../../src/base/index.ts';
import type { Event, TreeState } from '../../src/core/tree/index.ts';
import type { NodeStatus } from '../../src/server/node/index.ts';
import { type InstanceId, type NodeObserver, Violation } from '../witness.ts';
import type { ReplayedLog } from './checkers.ts';
import { parseQuotaPath } from './naive/quotas.ts';
import { NodeModel } from './node-log.ts';
import { recountQuotas } from './quotas.ts';
import { sentinelEntry } from './seen-entries.ts';
import { StateChecker } from './states.ts';

const noop = (): void => {};

/** Maps the path of each client file to the revision of its last change. */
type FileRevisions = ReadonlyMap<string, number>;

/** The recorded history of a lost cluster. */
export type LostCluster = {
  readonly lineage: Lineage;
  /** The highest revision that any client may have seen. */
  readonly highestSeenRevision: number;
  readonly etcdRevision: number;
  readonly revisionAt: (index: number) => number;
  /**
   * Returns the last revision at which the tree contained exactly these files, or `null` if it
   * never did.
   */
  readonly findRevisionWithFiles: (files: FileRevisions) => number | null;
};

/** Excludes `/ctl` except the quotas, because members write there themselves. The former members no longer exist. */
const isClientPath = (path: string): boolean =>
  !path.startsWith('/ctl/') || parseQuotaPath(path) !== null;

const getClientFiles = (
  files: Iterable<readonly [string, { readonly changed: number }]>,
): FileRevisions =>
  new Map(
    [...files].flatMap(([path, { changed }]) => (isClientPath(path) ? [[path, changed]] : [])),
  );

/** Builds the history of a cluster from its replayed log. */
export const toLostCluster = (
  { tree, getEntryEndRevision, revisionAt, etcdRevision }: ReplayedLog,
  lineage: Lineage,
): LostCluster => ({
  lineage,
  highestSeenRevision: tree.revision,
  etcdRevision,
  revisionAt,
  findRevisionWithFiles: (files) => {
    for (let revision = tree.revision; revision >= 0; revision--) {
      if (getEntryEndRevision(revision) !== revision) continue;
      const earlier = getClientFiles(tree.walk('/**', revision));
      if (
        earlier.size === files.size &&
        [...earlier].every(([path, at]) => files.get(path) === at)
      ) {
        return revision;
      }
    }
    return null;
  },
});

/**
 * Checks the rule `return`: a lost cluster is restored from backup exactly once, with the same
 * cluster id and a state that it really had, and its counters resume far beyond any value that a
 * client saw. The rules of `StateChecker` and `quota` also apply to the restored nodes.
 */
export class RestoreChecker implements NodeObserver {
  readonly #stateChecker = new StateChecker();
  readonly #nodes = new Map<string, NodeModel>();
  readonly #events = new Map<number, Event>();
  /** The revision at each applied index. */
  readonly #revisionByIndex = new Map<number, number>();
  #highestEtcdRevision = 0;
  /** The initial state of the first restored node, or `null` if none has started. */
  firstRestoredState: TreeState | null = null;
  /** The largest number of voters that the restored cluster has had. */
  peakVoterCount = 0;

  readonly onStarted = ({ node }: InstanceId, _: NodeStatus, view: TreeState): void => {
    const log = new NodeModel(node, 0, sentinelEntry);
    this.#nodes.set(node, log);
    this.#stateChecker.onStarted(log, view);
    recountQuotas(node, view);
    this.#recordView(view);
  };

  readonly onApplied = ({ node }: InstanceId, view: TreeState): void => {
    const log = this.#nodes.get(node);
    if (log !== undefined) this.#stateChecker.onApplied(log, view);
    if (view.quotas.size > 0 && !this.#revisionByIndex.has(view.appliedIndex))
      recountQuotas(node, view);
    this.#recordView(view);
  };

  readonly onEvent = (_: InstanceId, event: Event): void => {
    this.#events.set(event.revision, event);
  };

  readonly onEnded = noop;
  readonly onSaveStarted = noop;
  readonly onSaved = noop;
  readonly onSent = noop;
  readonly onPeerStartsReceived = noop;
  readonly onReceive = noop;
  readonly onSnapshotInstalled = noop;
  readonly onStatus = noop;
  readonly onDataSetAside = noop;

  #recordView(view: TreeState): void {
    if (view.lineage === null) return;
    this.firstRestoredState ??= view;
    this.peakVoterCount = Math.max(this.peakVoterCount, view.membership.voters.length);
    this.#highestEtcdRevision = Math.max(this.#highestEtcdRevision, view.etcd?.revision ?? 0);
    this.#revisionByIndex.set(view.appliedIndex, view.revision);
  }

  /** Returns the revision of the lost cluster that was restored. */
  check(past: LostCluster): number {
    const { firstRestoredState } = this;
    const next = firstRestoredState?.lineage ?? null;
    if (firstRestoredState === null || next === null)
      throw new Violation('return', 'no node was restored');
    const { lineage } = past;
    if (next.clusterId !== lineage.clusterId || next.epoch <= lineage.epoch) {
      throw new Violation(
        'return',
        `cluster ${next.clusterId} in epoch ${next.epoch} replaces ${lineage.clusterId} in epoch ${lineage.epoch}`,
      );
    }
    if (firstRestoredState.revision <= past.highestSeenRevision) {
      throw new Violation(
        'return',
        `the restored cluster resumes at revision ${firstRestoredState.revision}, but clients saw ${past.highestSeenRevision}`,
      );
    }
    if (
      firstRestoredState.etcd !== null &&
      firstRestoredState.etcd.compactRevision <= past.etcdRevision
    ) {
      throw new Violation(
        'return',
        `the restored cluster serves etcd revisions from ${firstRestoredState.etcd.compactRevision}, but clients saw ${past.etcdRevision}`,
      );
    }
    const files = getClientFiles(firstRestoredState.files.entries());
    const revision = past.findRevisionWithFiles(files);
    if (revision !== null) return revision;
    throw new Violation(
      'return',
      `the ${files.size} restored files match no state of the lost cluster`,
    );
  }

  /** The history of the restored cluster, used as the reference if that cluster is lost too. */
  get asLostCluster(): LostCluster {
    const first = must(this.firstRestoredState, 'the cluster must have been restored');
    return {
      lineage: must(first.lineage, 'the restored cluster must have a lineage'),
      highestSeenRevision: Math.max(first.revision, ...this.#events.keys()),
      etcdRevision: this.#highestEtcdRevision,
      revisionAt: (index) =>
        Math.max(0, ...[...this.#revisionByIndex].flatMap(([at, is]) => (at <= index ? is : []))),
      findRevisionWithFiles: (files) => this.#findRevision(files, first),
    };
  }

  #findRevision(files: FileRevisions, first: TreeState): number | null {
    const earlier = new Map(getClientFiles(first.files.entries()));
    const differs = (path: string): boolean => earlier.get(path) !== files.get(path);
    const differing = new Set([...earlier.keys(), ...files.keys()].filter(differs));
    let found: number | null = differing.size === 0 ? first.revision : null;
    for (const [revision, { kind, path }] of [...this.#events].sort(([a], [b]) => a - b)) {
      if (kind === 'set' && isClientPath(path)) earlier.set(path, revision);
      else if (kind === 'delete') earlier.delete(path);
      if (differs(path)) differing.add(path);
      else differing.delete(path);
      if (differing.size === 0) found = revision;
    }
    return found;
  }
}
