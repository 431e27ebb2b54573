import { type Lineage, sameLineage } from '../../src/base/index.ts';
import { formatStateDigest, type TreeState } from '../../src/core/tree/index.ts';
import type { NodeHandle } from '../../src/server/node/index.ts';
import { Violation } from '../witness.ts';
import type { NodeModel } from './node-log.ts';
import { QuotaChecker } from './quotas.ts';
import { sameMembership } from './same-membership.ts';

type RecordedState = { readonly view: TreeState; readonly node: string };

/**
 * Checks these rules:
 *
 * - `lineage`: no node bootstraps a second cluster.
 * - `digest`: nodes with the same applied index have the same state (T2).
 * - `stateMachine`: the applied index and the revision never decrease within one instance.
 */
export class StateChecker {
  readonly quotaChecker = new QuotaChecker();
  readonly #byIndex = new Map<number, RecordedState>();
  #lineage: Lineage | null = null;

  onStarted(node: NodeModel, view: TreeState): void {
    node.appliedIndex = view.appliedIndex;
    node.appliedRevision = view.revision;
    this.#compare(node, view);
  }

  onApplied(node: NodeModel, view: TreeState): void {
    const { appliedIndex, revision } = view;
    if (appliedIndex < node.appliedIndex || revision < node.appliedRevision) {
      throw new Violation(
        'stateMachine',
        `${node.id} goes back from index ${node.appliedIndex}, revision ${node.appliedRevision} to index ${appliedIndex}, revision ${revision}`,
      );
    }
    node.appliedIndex = appliedIndex;
    node.appliedRevision = revision;
    this.#compare(node, view);
  }

  #compare(node: NodeModel, view: TreeState): void {
    node.view = view;
    this.#checkLineage(node, view);
    const recorded = this.#byIndex.get(view.appliedIndex);
    if (recorded === undefined) {
      this.#byIndex.set(view.appliedIndex, { view, node: node.id });
    }
    if (recorded === undefined || sameState(recorded.view, view))
      return this.quotaChecker.onState(node.id, view);
    throw new Violation(
      'digest',
      `at index ${view.appliedIndex} ${node.id} has revision ${view.revision}, ${view.files.size} files, digest ${formatStateDigest(view)}; ${recorded.node} revision ${recorded.view.revision}, ${recorded.view.files.size} files, digest ${formatStateDigest(recorded.view)}`,
    );
  }

  #checkLineage({ id }: NodeModel, { lineage }: TreeState): void {
    if (lineage === null || lineage === this.#lineage) return;
    this.#lineage ??= lineage;
    if (sameLineage(lineage, this.#lineage)) return;
    throw new Violation(
      'lineage',
      `${id} belongs to cluster ${lineage.clusterId} in epoch ${lineage.epoch}, but other nodes to ${this.#lineage.clusterId} in epoch ${this.#lineage.epoch}`,
    );
  }
}

/** Compares everything that the digest covers, without computing it. */
function sameState(a: TreeState, b: TreeState): boolean {
  if (a === b) return true;
  const x = a.filesDigest;
  const y = b.filesDigest;
  return (
    x.a === y.a &&
    x.b === y.b &&
    x.c === y.c &&
    x.d === y.d &&
    a.revision === b.revision &&
    a.appliedTerm === b.appliedTerm &&
    a.clusterTime === b.clusterTime &&
    a.files.size === b.files.size &&
    a.behaviourVersion === b.behaviourVersion &&
    a.lastEvent?.kind === b.lastEvent?.kind &&
    a.lastEvent?.path === b.lastEvent?.path &&
    a.leases.size === b.leases.size &&
    (a.etcd === b.etcd || summariseEtcd(a) === summariseEtcd(b)) &&
    a.lineage?.clusterId === b.lineage?.clusterId &&
    a.lineage?.epoch === b.lineage?.epoch &&
    (a.membership === b.membership || sameMembership(a.membership, b.membership)) &&
    (a.membershipInForce === b.membershipInForce ||
      sameMembership(a.membershipInForce, b.membershipInForce))
  );
}

const summariseEtcd = ({ etcd }: TreeState): string =>
  `${etcd?.revision} ${etcd?.compactRevision} ${etcd?.history.bytes} ${etcd?.digest.a}`;

/** Returns true if all these nodes have the same state. */
export function haveSameState(nodes: readonly NodeHandle[]): boolean {
  const [first, ...others] = nodes.map((node) => node.view());
  return others.every((view) => first !== undefined && sameState(view, first));
}
