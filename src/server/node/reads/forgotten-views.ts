import type { PathMap, Scan, TreeState, UnfilteredView } from '../../../core/tree/index.ts';
import type { CommonDeps } from '../common.ts';
import { type Lane, runScan, Scheduler } from './scheduler.ts';

export type ForgottenViewsDeps = Pick<CommonDeps, 'clock' | 'owner'>;

/** A map that retains fewer writes is not worth detaching. */
const laterWritesMin = 1024;
const stepWrites = 32;

type AnyMap = Pick<PathMap<unknown>, 'detachFromUndoLog' | 'laterWriteCount' | 'trackedAtRevision'>;

/**
 * Keeps a forgotten reference to an old view, such as a cache, from retaining every later write.
 * It finds the maps that have left the history and still survive a full garbage collection, and
 * detaches them from the undo log. They stay readable, so a slow reader needs no registration.
 *
 * It reads its weak references only after a collection, because reading one during a collection
 * keeps the target alive.
 */
export class ForgottenViews {
  readonly #deps: ForgottenViewsDeps;
  readonly #countCollections: () => number;
  readonly #lane: Lane;
  readonly #treeMaps = new TrackedMaps<AnyMap>();
  readonly #leaseMaps = new TrackedMaps<TreeState['leases']>();
  #collectionCountAtScan = 0;
  #oldestRevisionAtScan = 0;
  #isScanning = false;

  constructor(deps: ForgottenViewsDeps, countCollections: () => number) {
    this.#deps = deps;
    this.#countCollections = countCollections;
    this.#lane = new Scheduler(deps.clock).createLane();
  }

  trackView({ directories, files, revision }: UnfilteredView): void {
    this.#treeMaps.add(files.native, revision);
    this.#treeMaps.add(directories.shallowChildCounts, revision);
    this.#treeMaps.add(directories.deepChildCounts, revision);
  }

  trackState(state: TreeState): void {
    this.trackView(state);
    this.#leaseMaps.add(state.leases, state.revision);
  }

  /** Starts a scan if a full collection has run since the last one. */
  sweep(oldestRevision: number): void {
    if (this.#isScanning || this.#countCollections() === this.#collectionCountAtScan) return;
    this.#isScanning = true;
    // A view that left the history after the previous scan may only be uncollected garbage.
    const scan = this.#detachSurvivors(this.#oldestRevisionAtScan);
    this.#oldestRevisionAtScan = oldestRevision;
    const onDone = (): void => {
      this.#collectionCountAtScan = this.#countCollections();
      this.#isScanning = false;
    };
    runScan(this.#lane, scan, onDone, this.#deps.owner.onFatalError);
  }

  *#detachSurvivors(beforeRevision: number): Scan<void> {
    for (const map of yield* this.#treeMaps.findSurvivors(beforeRevision)) yield* detach(map);
    // Leases have no history.
    for (const leases of yield* this.#leaseMaps.findSurvivors(Number.POSITIVE_INFINITY)) {
      for (const lease of leases.scanReplacedValues()) {
        if (lease !== null) yield* detach(lease.files.native);
        yield 1;
      }
    }
  }
}

function* detach(map: AnyMap): Scan<void> {
  for (let left = map.laterWriteCount; left > 0; left -= stepWrites) {
    map.detachFromUndoLog(stepWrites);
    yield 1;
  }
}

/** Bounds the work of a scan, because each map processes the later writes separately. */
const survivorsMax = 64;

class TrackedMaps<Map extends AnyMap> {
  /** A detached map moves to the end, so that each gets its turn. */
  #earlier: WeakRef<Map>[] = [];
  #sinceScan: WeakRef<Map>[] = [];

  add(map: Map, revision: number): void {
    if (map.trackedAtRevision >= 0) return;
    map.trackedAtRevision = revision;
    this.#sinceScan.push(new WeakRef(map));
  }

  /** Drops the collected maps. Returns those that lag, and that the previous call has also seen. */
  *findSurvivors(beforeRevision: number): Scan<Map[]> {
    const [earlier, recent] = [this.#earlier, this.#sinceScan];
    [this.#earlier, this.#sinceScan] = [[], []];
    const survivors: Map[] = [];
    for (const references of [earlier, recent]) {
      for (const reference of references) {
        yield 1;
        const map = reference.deref();
        if (map === undefined) continue;
        const isOld = references === earlier && map.trackedAtRevision < beforeRevision;
        if (isOld && map.laterWriteCount >= laterWritesMin && survivors.length < survivorsMax)
          survivors.push(map);
        else this.#earlier.push(reference);
      }
    }
    for (const map of survivors) this.#earlier.push(new WeakRef(map));
    return survivors;
  }
}
