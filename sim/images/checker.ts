// Compares the store and the copiers' reports with what the sites really did.
import { ClusterError, type Lineage, must, sameLineage } from '../../src/base/index.ts';
import type { TreeState } from '../../src/core/tree/index.ts';
import { decodeContinuation } from '../../src/protocol/index.ts';
import {
  type CopyReport,
  continuationName,
  type RestoredState,
  type RestoreTarget,
  restoreCluster,
  unseal,
} from '../../src/server/backup/index.ts';
import { SimProcess } from '../process.ts';
import type { SimStore } from '../store.ts';
import { sleep } from '../until.ts';
import { Violation } from '../witness.ts';
import type { World } from '../world.ts';
import { type Site, writtenDirectory } from './site.ts';

/** A healthy backup contains every write that is older than this. */
export const storedWithinMs = 3000;
/** The times of writes from before a node's start are estimated. */
const timeErrorMsMax = 1500;

/** Returns the path and revision of each file that a client wrote, oldest first. */
const listWrites = ({ files }: TreeState): (readonly [string, number])[] =>
  Array.from(files.entries(), ([path, { changed }]) => [path as string, changed as number] as const)
    .filter(([path]) => path.startsWith(writtenDirectory))
    .sort(([, a], [, b]) => a - b);

const getLineage = ({ lineage }: TreeState): Lineage => must(lineage, 'a state must have an epoch');

/** Returns true if the original claimed entries from after the site's images, but their upload is lost. */
function hasContinuationOfOriginal({ imageIndex, state, store }: Site, stored: TreeState): boolean {
  const name = continuationName(getLineage(stored), stored.appliedIndex + 1);
  const object = store.memoryStore.objects.get(name);
  if (imageIndex === null || object === undefined) return false;
  const { last } = decodeContinuation(unseal(name, object.bytes, null));
  return last.index > imageIndex && last.term < state.appliedTerm;
}

export class HistoryChecker {
  readonly #world: World;
  readonly #sites: readonly Site[];
  /** When any node first applied each write. */
  readonly #writtenAtMsByPath = new Map<string, number>();

  constructor(world: World, sites: readonly Site[]) {
    this.#world = world;
    this.#sites = sites;
  }

  onState({ files }: TreeState): void {
    for (const [path] of files.entries())
      if (!this.#writtenAtMsByPath.has(path)) this.#writtenAtMsByPath.set(path, this.#world.nowMs);
  }

  async restore(store: SimStore, site: Site, target: RestoreTarget): Promise<RestoredState> {
    return (await this.restoreUnlessRefused(store, site, target, () => false)) as RestoredState;
  }

  /** Checks the rule `history`: the restore gives a state that one site had, or a refusal that is allowed. */
  async restoreUnlessRefused(
    store: SimStore,
    site: Site,
    target: RestoreTarget,
    isAllowed: (message: string) => boolean,
  ): Promise<RestoredState | null> {
    const deps = { store: store.memoryStore, key: null, clock: new SimProcess(this.#world) };
    const found = await restoreCluster(deps, site.clusterId, target).catch((error: unknown) => {
      if (!(error instanceof ClusterError)) throw error;
      if (isAllowed(error.message)) return null;
      throw new Violation('history', `cannot restore ${JSON.stringify(target)}: ${error.message}`);
    });
    await sleep(this.#world, 0);
    if (found === null) return null;
    const { restored } = found;
    if (this.#sites.some((it) => this.#findLaterWrites(it, restored.state) !== null))
      return restored;
    const paths = listWrites(restored.state).map(([path]) => path);
    throw new Violation('history', `no cluster ever had exactly these files: ${paths.join(' ')}`);
  }

  /** Returns `null` if a restored state is one that a site had at the simulated time `atMs`. */
  findTimeError({ state, isEndOfEpoch }: RestoredState, atMs: number): string | null {
    const what = `a restore to ${atMs.toFixed(0)} ms`;
    const [last = ''] = listWrites(state).at(-1) ?? [];
    // A leader dates a write on arrival, even if it then waits for a quorum.
    const [lastMs = 0] = this.#sites.flatMap((site) => site.requestedAtMsByPath.get(last) ?? []);
    if (lastMs > atMs + timeErrorMsMax) return `${what} has ${last} from ${lastMs} ms`;
    const isCurrent = (later: readonly string[] | null): boolean =>
      later?.every((path) => this.#getWrittenAtMs(path) > atMs - timeErrorMsMax) ?? false;
    if (isEndOfEpoch || this.#sites.some((site) => isCurrent(this.#findLaterWrites(site, state))))
      return null;
    return `${what} ends with ${last}, and lacks earlier writes`;
  }

  /** Returns what the site's status must be, apart from any note, if `stored` is the latest backup. */
  judge(site: Site, stored: TreeState): Status {
    const [own, other] = [getLineage(site.state), getLineage(stored)];
    if (other.epoch > own.epoch) return 'superseded';
    const later = this.#findLaterWrites(site, stored);
    if (later === null) return 'diverged';
    if (!sameLineage(own, other)) return site.imageIndex === null ? 'behind' : 'diverged';
    // The original's entries after the image need not include a write.
    const hasOwnWrite = listWrites(stored).some(([path]) => site.hasWritten(path));
    if (!hasOwnWrite && stored.appliedIndex > (site.imageIndex ?? Number.POSITIVE_INFINITY))
      return 'diverged';
    const sinceMs = this.#world.nowMs - storedWithinMs;
    if (later.every((path) => this.#getWrittenAtMs(path) > sinceMs)) return 'healthy';
    return !hasOwnWrite && hasContinuationOfOriginal(site, stored) ? 'diverged' : 'behind';
  }

  /** Returns the site's writes after `state`, or `null` if its history does not contain that state. */
  #findLaterWrites({ latestState }: Site, state: TreeState): string[] | null {
    if (latestState === null) return null;
    const [own, other] = [listWrites(latestState), listWrites(state)];
    const earlier = own.filter(([, revision]) => revision <= state.revision);
    return earlier.join() === other.join() ? own.slice(other.length).map(([path]) => path) : null;
  }

  #getWrittenAtMs(path: string): number {
    return must(this.#writtenAtMsByPath.get(path), 'every write must have been applied');
  }
}

export type Status = 'healthy' | 'behind' | 'stored' | 'diverged' | 'retired' | 'superseded';

/** Describes a copier whose report differs from the truth, or returns `null` if there is none. */
export function findFalseStatus(truths: ReadonlyMap<Site, Status>): string | null {
  for (const [{ machines, name, reports }, truth] of truths) {
    if (truth === 'behind') return `the writes of ${name} are not backed up`;
    for (const machine of machines) {
      const report = reports.get(machine);
      if (report === undefined || toStatus(report) !== truth)
        return `${machine.name} is ${truth}, but reports ${JSON.stringify(report)}`;
    }
  }
  return null;
}

/** Returns what a report tells the operator. */
function toStatus(report: CopyReport): Status {
  const { behindMs, conflict, state, successor, trouble } = report;
  if (successor !== null) return 'superseded';
  if (conflict !== null && conflict.kind !== 'stored') return conflict.kind;
  const isWorking = state === 'copying' || state === 'standby';
  if (!isWorking || trouble !== null || behindMs > 2 * storedWithinMs) return 'behind';
  return conflict?.kind ?? 'healthy';
}

/** A cluster remembers a successor or another history that a rollback of the store has since erased. */
export function findRememberedStatus({ reports }: Site): Status | null {
  const statuses = [...reports.values()].map(toStatus);
  return (['superseded', 'diverged'] as const).find((it) => statuses.includes(it)) ?? null;
}
