import { appended, findFirst, must, type Revision, Ring } from '../../base/index.ts';
import {
  type Directories,
  type EtcdFile,
  FileMap,
  isEtcdFile,
  StoredEvent,
  type TreeState,
  type UnfilteredView,
  type View,
} from '../tree/index.ts';

export type PastView = UnfilteredView & Pick<View, 'leases'>;

/** The number of requested views to cache. Each may keep all later writes in memory. */
const cachedViewsMax = 64;

/** A stored view serves as the base for at most this many later revisions. */
const derivedRevisionsMax = 64;
/** A stored view may outlive the revisions that it lists, so it lists no larger values. */
const listedValueBytesMax = 16 * 1024;

/** The nodes of the etcd index that one write copies, and the size of all nodes for each key. */
const copiedNodeBytes = 600;
const nodeBytesPerKey = 16;

/** Estimates the nodes of an etcd index that another one, `writeCount` writes away, does not share. */
export const estimateCopiedNodes = ({ etcdFiles }: FileMap, writeCount: number): number =>
  Math.min(writeCount * copiedNodeBytes, etcdFiles.size * nodeBytesPerKey);

/** One version of the directories, and one write to them, which may retain the path of a deleted one. */
const directoriesBytes = 96;
const directoryWriteBytes = 96;

/** Estimates what `earlier` retains of the directories that have changed since. */
function estimateDirectoryChanges(earlier: Directories, later: Directories): number {
  const writeCount =
    later.shallowChildCounts.countWritesSince(earlier.shallowChildCounts) +
    later.deepChildCounts.countWritesSince(earlier.deepChildCounts);
  return writeCount === 0 ? 0 : directoriesBytes + writeCount * directoryWriteBytes;
}

type StoredView = {
  /** The first revision that this view serves. The revisions of one change share a view. */
  readonly firstRevision: number;
  /** Has a private file map, which no reader iterates. */
  readonly view: UnfilteredView;
  /** The following revisions, if each of them put one etcd key. */
  etcdPuts: EtcdPut[] | null;
  readonly bytes: number;
};

type EtcdPut = Pick<UnfilteredView, 'directories'> & { readonly file: EtcdFile };

/**
 * The views of past revisions. Most revisions only overwrite one file or put one etcd key, so their
 * view can be derived on demand from an older view. Only the first view in a run of such
 * revisions is stored.
 */
export class PastViews {
  readonly #storedViews: Ring<StoredView>;
  #bytes = 0;
  /**
   * Caches requested views, so that a client that pages through a directory gets the same view each
   * time.
   */
  readonly #cache = new Map<number, PastView>();
  readonly #leases: View['leases'];

  /**
   * @param leases shared by all views. Old lease maps would retain every response sent to a session
   * since.
   */
  constructor(view: UnfilteredView, leases: View['leases']) {
    this.#leases = leases;
    this.#storedViews = new Ring(0, {
      firstRevision: view.revision,
      view: privateCopy(view),
      etcdPuts: null,
      bytes: 0,
    });
  }

  /** The estimated size of the directories and the nodes of the etcd index that only the stored views retain. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Adds the next view, which serves the revisions from `firstRevision` up to its own. */
  push(firstRevision: number, view: TreeState): void {
    const last = this.#storedViews.at(this.#storedViews.endIndex - 1);
    if (last !== null && firstRevision === view.revision && extend(last, view)) return;
    const sharesKeys = last?.view.files.etcdFiles === view.files.etcdFiles;
    const writeCount = sharesKeys ? 0 : view.revision - firstRevision + 1;
    const bytes =
      estimateCopiedNodes(view.files, writeCount) +
      estimateDirectoryChanges((last?.view ?? view).directories, view.directories);
    this.#bytes += bytes;
    this.#storedViews.push({
      firstRevision,
      view: privateCopy(view),
      etcdPuts: null,
      bytes,
    });
  }

  /** Returns the view at a revision that has been pushed and not evicted. */
  at(revision: number): PastView {
    const stored = this.#storedAt(this.#findPosition(revision));
    const { view, etcdPuts } = stored;
    const later = Math.max(0, revision - view.revision);
    const at = (view.revision + later) as Revision;
    const cached = this.#cache.get(at) ?? {
      revision: at,
      files: deriveFiles(stored, later),
      directories: (etcdPuts?.[later - 1] ?? view).directories.copyForReader(),
      leases: this.#leases,
    };
    // Reinsert the view to maintain LRU order.
    this.#cache.delete(at);
    this.#cache.set(at, cached);
    if (this.#cache.size > cachedViewsMax) this.#cache.delete([...this.#cache.keys()][0] ?? at);
    return cached;
  }

  /**
   * Converts the newest view to a `PastView`, which stays valid after later writes. It shares the
   * same maps, so cached cursors still apply.
   */
  toPastView({ revision, files, directories }: UnfilteredView): PastView {
    return { revision, files, directories, leases: this.#leases };
  }

  /** Evicts `revision`, which must be the oldest. */
  evict(revision: number): void {
    this.#cache.delete(revision);
    while (this.#storedViews.firstIndex + 1 < this.#storedViews.endIndex) {
      if (this.#storedAt(this.#storedViews.firstIndex + 1).firstRevision > revision + 1) return;
      this.#bytes -= this.#storedAt(this.#storedViews.firstIndex).bytes;
      this.#storedViews.shift();
    }
  }

  /**
   * Releases all views once they will not be read again. Otherwise the last view would retain every
   * value that was replaced after it.
   */
  clear(): void {
    while (this.#storedViews.firstIndex < this.#storedViews.endIndex) this.#storedViews.shift();
    this.#bytes = 0;
  }

  /** Returns the position of the last stored view that starts at or before `revision`. */
  #findPosition(revision: number): number {
    const { firstIndex, endIndex } = this.#storedViews;
    return (
      findFirst(firstIndex + 1, endIndex, (i) => this.#storedAt(i).firstRevision > revision) - 1
    );
  }

  #storedAt(nth: number): StoredView {
    return must(this.#storedViews.at(nth), 'every retained revision must have a view');
  }
}

const copyFiles = ({ native, etcdFiles }: FileMap, writes: number): FileMap =>
  new FileMap(native.versionAfterWrites(writes) ?? native, etcdFiles);

const privateCopy = ({ revision, files, directories }: UnfilteredView): UnfilteredView => ({
  revision,
  files: copyFiles(files, 0),
  directories,
});

function deriveFiles({ view: { files }, etcdPuts }: StoredView, later: number): FileMap {
  if (etcdPuts === null) return copyFiles(files, later);
  let keys = files.etcdFiles;
  for (const { file } of etcdPuts.slice(0, later)) keys = keys.with(file);
  return copyFiles(new FileMap(files.native, keys), 0);
}

/** Makes `stored` serve the revision of `state` too, if it can. That must be the only one of its change. */
function extend(
  stored: StoredView,
  { revision, files, directories, lastEvent }: TreeState,
): boolean {
  const { view } = stored;
  const later = revision - view.revision;
  if (later > derivedRevisionsMax) return false;
  if (files.etcdFiles === view.files.etcdFiles)
    return (
      directories === view.directories && files.native.isDerivableFrom(view.files.native, later)
    );
  const file = lastEvent instanceof StoredEvent ? lastEvent.file : null;
  const isNext = later === (stored.etcdPuts?.length ?? 0) + 1;
  if (!isNext || !isEtcdFile(file) || file.length > listedValueBytesMax) return false;
  stored.etcdPuts = appended(stored.etcdPuts, { file, directories });
  return true;
}
