import { type Lineage, must } from '../../base/index.ts';
import type { Event, TreeState } from '../../core/tree/index.ts';
import type { NodeStatus } from '../../server/node/index.ts';
import { type LifeName, Violation, type Witness } from '../witness.ts';
import type { Log } from './checkers.ts';
import { NodeLog } from './node-log.ts';
import { root } from './seen-entries.ts';
import { States } from './states.ts';

const nothing = (): void => {};

/** Maps the path of each client file to the revision of its last change. */
type Files = ReadonlyMap<string, number>;

/** The recorded history of a lost cluster. */
export type Past = {
  readonly lineage: Lineage;
  /** The highest revision that any client may have seen. */
  readonly revision: number;
  readonly revisionAt: (index: number) => number;
  /**
   * Returns the last revision at which the tree contained exactly these files, or `null` if it
   * never did.
   */
  readonly revisionOf: (files: Files) => number | null;
};

/** Excludes `/ctl`, which members write themselves. The former members no longer exist. */
const isOfClients = (path: string): boolean => !path.startsWith('/ctl/');

const filesIn = (files: Iterable<readonly [string, { readonly changed: number }]>): Files =>
  new Map(
    [...files].flatMap(([path, { changed }]) => (isOfClients(path) ? [[path, changed]] : [])),
  );

/** Builds the history of a cluster from its replayed log. */
export const pastOf = ({ tree, endOfRange, revisionAt }: Log, lineage: Lineage): Past => ({
  lineage,
  revision: tree.revision,
  revisionAt,
  revisionOf: (files) => {
    for (let revision = tree.revision; revision >= 0; revision--) {
      if (endOfRange(revision) !== revision) continue;
      const were = filesIn(tree.walk('/**', revision));
      if (were.size === files.size && [...were].every(([path, at]) => files.get(path) === at)) {
        return revision;
      }
    }
    return null;
  },
});

/**
 * Checks the rule `return`: a lost cluster is restored from backup exactly once, with the same
 * cluster id and a state that it really had, and its counters resume far beyond any value that a
 * client saw. The rules of `StateChecker` also apply to the restored nodes.
 */
export class Heirs implements Witness {
  readonly #states = new States();
  readonly #nodes = new Map<string, NodeLog>();
  readonly #events = new Map<number, Event>();
  /** The revision at each applied index. */
  readonly #revisions = new Map<number, number>();
  /** The initial state of the first restored node, or `null` if none has started. */
  first: TreeState | null = null;

  readonly started = ({ node }: LifeName, _: NodeStatus, view: TreeState): void => {
    const log = new NodeLog(node, 0, root);
    this.#nodes.set(node, log);
    this.#states.started(log, view);
    this.#begins(view);
  };

  readonly applied = ({ node }: LifeName, view: TreeState): void => {
    const log = this.#nodes.get(node);
    if (log !== undefined) this.#states.applied(log, view);
    this.#begins(view);
  };

  readonly event = (_: LifeName, event: Event): void => {
    this.#events.set(event.revision, event);
  };

  readonly ended = nothing;
  readonly saving = nothing;
  readonly saved = nothing;
  readonly sent = nothing;
  readonly met = nothing;
  readonly heard = nothing;
  readonly jumped = nothing;
  readonly status = nothing;
  readonly setsAside = nothing;

  #begins(view: TreeState): void {
    if (view.lineage === null) return;
    this.first ??= view;
    this.#revisions.set(view.appliedIndex, view.revision);
  }

  /** Returns the revision of the lost cluster that was restored. */
  check(past: Past): number {
    const { first } = this;
    const next = first?.lineage ?? null;
    if (first === null || next === null) throw new Violation('return', 'no node was restored');
    const { lineage } = past;
    if (next.clusterId !== lineage.clusterId || next.epoch <= lineage.epoch) {
      throw new Violation(
        'return',
        `cluster ${next.clusterId} in epoch ${next.epoch} replaces ${lineage.clusterId} in epoch ${lineage.epoch}`,
      );
    }
    if (first.revision <= past.revision) {
      throw new Violation(
        'return',
        `the restored cluster resumes at revision ${first.revision}, but clients saw ${past.revision}`,
      );
    }
    const files = filesIn(first.files.entries());
    const revision = past.revisionOf(files);
    if (revision !== null) return revision;
    throw new Violation(
      'return',
      `the ${files.size} restored files match no state of the lost cluster`,
    );
  }

  /** The history of the restored cluster, for when it is lost in turn. */
  get past(): Past {
    const first = must(this.first, 'the cluster was restored');
    return {
      lineage: must(first.lineage, 'the restored cluster has a lineage'),
      revision: Math.max(first.revision, ...this.#events.keys()),
      revisionAt: (index) =>
        Math.max(0, ...[...this.#revisions].flatMap(([at, is]) => (at <= index ? is : []))),
      revisionOf: (files) => this.#revisionOf(files, first),
    };
  }

  #revisionOf(files: Files, first: TreeState): number | null {
    const were = new Map(filesIn(first.files.entries()));
    const isOther = (path: string): boolean => were.get(path) !== files.get(path);
    const others = new Set([...were.keys(), ...files.keys()].filter(isOther));
    let found: number | null = others.size === 0 ? first.revision : null;
    for (const [revision, { kind, path }] of [...this.#events].sort(([a], [b]) => a - b)) {
      if (kind === 'set' && isOfClients(path)) were.set(path, revision);
      else if (kind === 'delete') were.delete(path);
      if (isOther(path)) others.add(path);
      else others.delete(path);
      if (others.size === 0) found = revision;
    }
    return found;
  }
}
