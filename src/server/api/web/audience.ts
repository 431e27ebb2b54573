import {
  type ErrorBoundary,
  getLeftMs,
  type InternalErrors,
  isExpiry,
  limits,
  must,
  nextRevision,
  noLease,
  toBinaryString,
} from '../../../base/index.ts';
import { compileGlob, type Path, rootPath } from '../../../core/paths/index.ts';
import {
  bodyLength,
  fileAt,
  isLoaded,
  leaseKey,
  type Scan,
  type View,
} from '../../../core/tree/index.ts';
import { formatClient } from '../../../protocol/native/index.ts';
import {
  type Cancel,
  type ClientNode,
  type EventWatcher,
  type Lane,
  runScan,
} from '../../node/index.ts';
import { classifyLease } from '../rpc/index.ts';
import type { EtcdFacts, FileCard } from './messages.ts';
import { type ListTotals, type LiveList, OpenLists } from './open-lists.ts';
import type { ValueLoader } from './value-loader.ts';
import { encodeWebMessage, type Viewer } from './viewer.ts';

/**
 * The cost of building the details of one file, in scan steps (one step is about one examined
 * file).
 */
const cardSteps = 16;

/** The pages that have the same read permissions. They share lists and encoded messages. */
export class ViewerGroup {
  readonly node: ClientNode;
  readonly lists: OpenLists;

  readonly viewers = new Set<Viewer>();
  readonly #errors: InternalErrors;
  readonly #onTreeChanged: () => void;
  readonly #changedSelectedPaths = new Set<Path>();
  readonly #loadValues: ValueLoader;
  readonly #findEtcdFacts: (path: Path) => EtcdFacts | null;
  readonly #viewersAwaitingValue = new Set<Viewer>();
  readonly #lane: Lane;
  #cancelWatch: Cancel | null = null;
  #cancelUpdatePass: Cancel | null = null;
  /** The start time of the running update pass, or `null` if none is running. */
  #passStartedAtMs: number | null = null;
  #pausedUntilMs = 0;

  /** @param onTreeChanged Called when the tree changes. */
  constructor(
    node: ClientNode,
    listTotals: ListTotals,
    loadValues: ValueLoader,
    findEtcdFacts: (path: Path) => EtcdFacts | null,

    errors: InternalErrors,
    lane: Lane,
    onTreeChanged: () => void,
  ) {
    this.#lane = lane;
    this.node = node;
    this.lists = new OpenLists(listTotals);
    this.#loadValues = loadValues;
    this.#findEtcdFacts = findEtcdFacts;

    this.#errors = errors;
    this.#onTreeChanged = onTreeChanged;
  }

  /**
   * Starts an update pass, which reads the changed entries and queues messages for the pages that
   * show them.
   */
  startUpdatePass(nowMs: number): void {
    if (this.#passStartedAtMs !== null) {
      // If the update pass did not finish in one call, pause afterwards in proportion to its
      // duration.
      this.#pausedUntilMs = nowMs + (nowMs - this.#passStartedAtMs) * (limits.webTickShare - 1);
      return;
    }
    if (nowMs < this.#pausedUntilMs) return;
    this.#passStartedAtMs = nowMs;
    const done = (): void => {
      this.#passStartedAtMs = null;
    };
    this.#cancelUpdatePass = runScan(this.#lane, this.#runUpdatePass(), done, (error) =>
      this.#onError(error),
    );
  }

  *#runUpdatePass(): Scan<void> {
    if (!this.node.isServing() || this.node.checkLocalRead(rootPath) !== null) return;
    this.#ensureTreeWatch();
    const lists = new Set(this.lists.all);
    yield* this.lists.forwardChangesToFilterLists();
    yield* this.#sendLists(lists);
    yield* this.#sendSelectedFileCards();
  }

  /** Changes may have been missed, so these pages reconnect and load their lists again. */
  #onError(error: unknown): void {
    this.#errors.report('web', error, 'stream');
    this.unwatch();
    for (const viewer of this.viewers) viewer.closeStream('internal error');
  }

  unwatch(): void {
    this.#cancelWatch?.();
    this.#cancelWatch = null;
    this.#cancelUpdatePass?.();
    this.#passStartedAtMs = null;
  }

  *#sendLists(lists: ReadonlySet<LiveList>): Scan<void> {
    for (const list of lists) {
      try {
        if (list.isDirty) yield* this.#sendList(list);
      } catch (error) {
        this.#errors.report('web', error, 'list');
        for (const viewer of this.viewers) viewer.failList(list);
      }
    }
    const view = this.node.view();
    for (const viewer of this.#viewersNotAheadOf(view))
      yield* viewer.queueListings(lists, view.revision);
  }

  *#sendList(list: LiveList): Scan<void> {
    // Use the latest view, because the list has recorded changes up to now.
    const view = this.node.view();
    const update = yield* list.update(view);
    if (update === null || !this.node.isServing()) return;
    const message = encodeWebMessage(update);
    for (const viewer of this.#viewersNotAheadOf(view)) viewer.sendChange(list, message);
    yield 1;
  }

  *#sendSelectedFileCards(): Scan<void> {
    const changed = new Set(this.#changedSelectedPaths);
    this.#changedSelectedPaths.clear();
    for (const viewer of this.#viewersNotAheadOf(this.node.view())) {
      const { selectedPath, needsSelectedFileSent: needsFile } = viewer;
      if (selectedPath === null || !(needsFile || changed.has(selectedPath))) continue;
      viewer.needsSelectedFileSent = true;
      this.#sendFile(viewer);
      yield cardSteps;
    }
  }

  /** Sends the selected file, unless that has to wait for its value or for a later pass. */
  #sendFile(viewer: Viewer): void {
    const { selectedPath: path } = viewer;
    if (path === null || !this.node.isServing() || this.#viewersAwaitingValue.has(viewer)) return;
    const view = this.node.view();
    const file = fileAt(view, path);
    if (!viewer.canSend(Math.min(bodyLength(file), limits.webBodyBytesMax))) return;
    if (file === null || isLoaded(file)) {
      viewer.needsSelectedFileSent = false;
      return viewer.queueMessage(
        createFileCard(this.node, view, path, file && this.#findEtcdFacts(path)),
      );
    }
    this.#viewersAwaitingValue.add(viewer);
    this.#loadValues([file], (error) => {
      this.#viewersAwaitingValue.delete(viewer);
      if (viewer.selectedPath !== path || !this.viewers.has(viewer)) return;
      if (error === null) return this.#sendFile(viewer);
      viewer.needsSelectedFileSent = fileAt(this.node.view(), path) !== file;
      viewer.refuse(`Cannot show ${path}: ${error.message}`);
    });
  }

  /** Yields the viewers that have not already seen a revision newer than `view`. */
  *#viewersNotAheadOf(view: View): Generator<Viewer, void> {
    for (const viewer of this.viewers) if (viewer.resumeRevision <= view.revision) yield viewer;
  }

  #ensureTreeWatch(): void {
    if (this.#cancelWatch !== null) return;
    // Changes were not recorded while there was no watch.
    this.lists.invalidate();
    this.#changedSelectedPaths.clear();
    for (const viewer of this.viewers) viewer.needsSelectedFileSent = viewer.selectedPath !== null;
    let isOver = false;
    const watcher: EventWatcher & ErrorBoundary = {
      onEvent: (event) => {
        const { path, revision } = event;
        try {
          this.lists.recordChange(path, revision);
          this.#recordFileChange(path);
          this.#onTreeChanged();
        } catch (error) {
          this.#onError(error);
        }
      },
      onCompacted: () => {
        isOver = true;
        this.#cancelWatch = null;
      },
      onException: (error) => this.#onError(error),
    };
    const all = must(compileGlob('/**'), '/** is a valid glob');
    const cancel = this.node.watch(all, nextRevision(this.node.view().revision), watcher);
    if (!isOver) this.#cancelWatch = cancel;
  }

  #recordFileChange(path: Path): void {
    for (const viewer of this.viewers) {
      if (viewer.selectedPath === path) this.#changedSelectedPaths.add(path);
    }
  }
}

/** Builds the details that a page shows for one file. */
function createFileCard(
  node: ClientNode,
  view: View,
  path: Path,
  etcd: EtcdFacts | null,
): FileCard {
  const { revision } = view;
  const file = fileAt(view, path);
  if (file === null) return { kind: 'file', path, revision, file: null };
  const { body, by, created, changed, wallSeconds } = file;
  const isExpiring = isExpiry(file.lease);
  const lease = isExpiring ? undefined : view.leases.get(leaseKey(file.lease));
  return {
    kind: 'file',
    path,
    revision,
    file: {
      body: toBinaryString(body.subarray(0, limits.webBodyBytesMax)),
      bytes: body.length,
      created,
      changed,
      by: by && { client: formatClient(by), timeMs: wallSeconds * 1000 },
      etcd,
      hasForeignLease: file.lease !== noLease && !isExpiring && lease === undefined,
      ...(isExpiring && { leftMs: getLeftMs(file.lease, node.estimateExpiryTime()) }),
      lease:
        lease === undefined
          ? null
          : {
              id: lease.id,
              lengthMs: lease.lengthMs,
              files: lease.files.size,
              isSession: classifyLease(view, lease).kind === 'session',
            },
    },
  };
}
