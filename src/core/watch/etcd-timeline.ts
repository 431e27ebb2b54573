import { type ChangeLabel, findFirst, must, Ring } from '../../base/index.ts';
import {
  type Author,
  type Authorship,
  type Event,
  isEtcdLoading,
  noAuthorship,
  type TreeState,
} from '../tree/index.ts';

/** The sender and time of an etcd revision, and the tree's revision after it. */
export type EtcdCommit = Authorship & {
  readonly treeRevision: number;
  readonly tag?: ChangeLabel | undefined;
};

export type SavedEtcdTimeline = {
  /** Latest first. */
  readonly commits: readonly EtcdCommit[];
  readonly lastMixedRevision: number;
};

/**
 * Relates recent etcd revisions to the tree's revisions and to the time. The etcd history records
 * neither for a deletion.
 */
export class EtcdTimeline {
  readonly #lengthMax: number;
  // Indexed by etcd revision. One ring of objects would cost an allocation per write.
  #treeRevisions = new Ring<number>(0);
  #authors = new Ring<Author>(0);
  #wallSeconds = new Ring<number>(0);
  #tags = new Ring<ChangeLabel>(0);
  /** No client wrote `oldestRevision` or an earlier one after this Unix time. 0 if unknown. */
  startSeconds = 0;
  /** The last etcd revision whose entry had other events too, so that its changes cannot be numbered. */
  lastMixedRevision = 0;

  constructor(lengthMax: number) {
    this.#lengthMax = lengthMax;
  }

  get oldestRevision(): number {
    return this.#treeRevisions.firstIndex;
  }

  at(etcdRevision: number): EtcdCommit | null {
    const treeRevision = this.#treeRevisions.at(etcdRevision);
    if (treeRevision === null) return null;
    const wallSeconds = this.#wallSeconds.at(etcdRevision) ?? 0;
    const tag = this.#tags.at(etcdRevision) ?? undefined;
    return { treeRevision, by: this.#authors.at(etcdRevision), wallSeconds, tag };
  }

  /** Returns the tree's revision after `etcdRevision`. Before the timeline, it only preserves their order. */
  estimateTreeRevision(etcdRevision: number): number {
    const known = Math.max(etcdRevision, this.oldestRevision);
    return Math.max(0, (this.#treeRevisions.at(known) ?? 0) - (known - etcdRevision));
  }

  /** Returns the first etcd revision that ends after `treeRevision`. It may be the next future one. */
  findFirstAfter(treeRevision: number): number {
    const revisions = this.#treeRevisions;
    return findFirst(
      revisions.firstIndex,
      revisions.endIndex,
      (i) => must(revisions.at(i), 'the timeline must have no gaps') > treeRevision,
    );
  }

  /** `saved` must end at the etcd revision of `state`. */
  resetTo({ etcd, revision }: TreeState, saved?: SavedEtcdTimeline): void {
    const commits: readonly EtcdCommit[] = saved?.commits.length
      ? saved.commits
      : [{ ...noAuthorship, treeRevision: revision }];
    const oldest = (etcd?.revision ?? 0) - commits.length + 1;
    this.#treeRevisions = new Ring(oldest);
    this.#authors = new Ring(oldest);
    this.#wallSeconds = new Ring(oldest);
    this.#tags = new Ring(oldest);
    this.startSeconds = 0;
    this.lastMixedRevision = saved?.lastMixedRevision ?? 0;
    if (etcd === null) return;
    for (const commit of commits.toReversed())
      this.#append(commit.treeRevision, commit, commit.tag);
  }

  /** Call with the result of every entry. */
  record(state: TreeState, events: readonly Event[], tag?: ChangeLabel): void {
    const { etcd } = state;
    if (etcd === null) return;
    const step = etcd.revision - (this.#treeRevisions.endIndex - 1);
    if (step === 0 && !isEtcdLoading(state)) return;
    const first = events[0];
    // The API was enabled, or an import is replacing the keys.
    const { history, revision } = etcd;
    if (step !== 1 || first === undefined || history.endPosition === history.startPosition)
      return this.resetTo(state);
    if (events.length > 1 && events.length !== history.endPosition - history.findPosition(revision))
      this.lastMixedRevision = revision;
    this.#append(state.revision, first, tag);
  }

  #append(treeRevision: number, { by, wallSeconds }: Authorship, tag?: ChangeLabel): void {
    this.#treeRevisions.push(treeRevision);
    this.#authors.push(by);
    this.#wallSeconds.push(wallSeconds);
    this.#tags.push(tag === undefined ? null : withoutMessage(tag));
    if (this.#treeRevisions.endIndex - this.oldestRevision <= this.#lengthMax) return;
    this.#treeRevisions.shift();
    this.#authors.shift();
    this.#wallSeconds.shift();
    this.#tags.shift();
    this.startSeconds = this.#wallSeconds.at(this.oldestRevision) || this.startSeconds;
  }
}

/** The timeline is limited by its length, not by bytes, so messages could multiply its size. */
const withoutMessage = (label: ChangeLabel): ChangeLabel =>
  typeof label === 'object' && label.purpose.message !== ''
    ? { tag: label.tag, purpose: { ...label.purpose, message: '' } }
    : label;
