// Compares the store and the copiers' reports with what the sites really did.
import { ClusterError, type Lineage, must, sameLineage } from '../../base/index.ts';
import type { TreeState } from '../../core/tree/index.ts';
import {
  type CopyReport,
  type RestoredState,
  type RestoreTarget,
  restoreCluster,
} from '../../server/backup/index.ts';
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

  /** Checks the rule `history`: the restore succeeds, with a state that one site had. */
  async restore(store: SimStore, site: Site, target: RestoreTarget): Promise<RestoredState> {
    const deps = { store: store.memoryStore, key: null, clock: new SimProcess(this.#world) };
    const { restored } = await restoreCluster(deps, getLineage(site.state).clusterId, target).catch(
      (error: unknown) => {
        if (!(error instanceof ClusterError)) throw error;
        throw new Violation('history', `cannot restore ${JSON.stringify(target)}: ${error.message}`);
      },
    );
    await sleep(this.#world, 0);
    if (this.#sites.some((it) => this.#findLaterWrites(it, restored.state) !== null))
      return restored;
    const paths = listWrites(restored.state).map(([path]) => path);
    throw new Violation('history', `no cluster ever had exactly these files: ${paths.join(' ')}`);
  }

  /** Checks that `restored` is the state that one site had at the simulated time `atMs`. */
  checkTime({ state, isEndOfEpoch }: RestoredState, atMs: number): void {
    const what = `a restore to ${atMs.toFixed(0)} ms`;
    const [last] = listWrites(state).at(-1) ?? [];
    if (last !== undefined && this.#getWrittenAtMs(last) > atMs + timeErrorMsMax)
      throw new Violation('history', `${what} has ${last} from ${this.#getWrittenAtMs(last)} ms`);
    const isCurrent = (later: readonly string[] | null): boolean =>
      later?.every((path) => this.#getWrittenAtMs(path) > atMs - timeErrorMsMax) ?? false;
    if (isEndOfEpoch || this.#sites.some((site) => isCurrent(this.#findLaterWrites(site, state))))
      return;
    throw new Violation('history', `${what} ends with ${last}, and lacks earlier writes`);
  }

  /** Returns true if `stored` is a state of this site, or precedes its start in the same epoch. */
  isHistoryOf(site: Site, stored: TreeState): boolean {
    return (
      sameLineage(getLineage(site.state), getLineage(stored)) &&
      this.#findLaterWrites(site, stored) !== null
    );
  }

  /** Returns true if `stored` is the site's state, apart from recent writes. */
  isBackedUp(site: Site, stored: TreeState): boolean {
    const sinceMs = this.#world.nowMs - storedWithinMs;
    const later = this.#findLaterWrites(site, stored) ?? [];
    return (
      this.isHistoryOf(site, stored) && later.every((path) => this.#getWrittenAtMs(path) > sinceMs)
    );
  }

  /** Returns `healthy` or `stored` if the store has the site's history, or else the reason why not. */
  async judge(site: Site, isForkOpen: boolean): Promise<Status | 'behind'> {
    const { state } = await this.restore(site.store, site, { kind: 'newest' });
    if (getLineage(state).epoch > getLineage(site.state).epoch) return 'superseded';
    if (this.isBackedUp(site, state)) return isForkOpen ? 'stored' : 'healthy';
    return this.isHistoryOf(site, state) ? 'behind' : 'diverged';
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

export type Status = 'healthy' | 'stored' | 'diverged' | 'retired' | 'superseded';

/** Returns what a report tells the operator. */
export function toStatus(report: CopyReport): Status | 'behind' {
  const { behindMs, conflict, state, successor, trouble } = report;
  if (successor !== null) return 'superseded';
  if (conflict !== null && conflict.kind !== 'stored') return conflict.kind;
  const isWorking = state === 'copying' || state === 'standby';
  if (!isWorking || trouble !== null || behindMs > 2 * storedWithinMs) return 'behind';
  return conflict?.kind ?? 'healthy';
}
