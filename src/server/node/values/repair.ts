import { limits } from '../../../base/index.ts';
import {
  findIncompleteFiles,
  setDamageMarker,
  type ValueFile,
  type ValueFiles,
} from '../../values/index.ts';
import type { NodeDeps } from '../options.ts';
import type { ValueDamage } from '../types.ts';
import { CopySearch } from './copy-search.ts';
import type { StoredValue } from './identities.ts';
import { RepairPass, type RepairPassDeps, type Unrepaired } from './repair-pass.ts';

type ValueRepairDeps = RepairPassDeps & {
  readonly entryValues: { readonly isBlocked: boolean };
  readonly quarantine: { readonly onValueLost: () => void };
  readonly snapshotWriter: { readonly isRewriting: boolean; readonly rewrite: () => void };
};

/** Each pass walks the whole tree, so the next one waits this many times as long as that took. */
const retryDelayFactor = 20;
const retryMsMax = 60_000;
/** The time that peers get to connect, before the node searches the backup and reports a loss. */
const peerGraceMs = 5000;
const settlePollMs = 100;
const reportedNamesMax = 3;

/**
 * Repairs damaged values, and keeps the list of those without a copy. Damage rarely hits one value
 * alone, so every live value of the affected file is verified.
 */
export class ValueRepair {
  /** The values of the current state, including its etcd history, for which no copy was found. */
  lost: readonly StoredValue[] = [];
  readonly #deps: ValueRepairDeps;
  readonly #diskSearch: CopySearch | undefined;
  /** A member searches the backup, and a replica its source. */
  readonly #remoteSearch: CopySearch | undefined;
  /** The files that the next pass verifies. */
  #suspects = new Set<ValueFile>();
  #unrepaired: Unrepaired = new Map();
  #unrepairedFiles = new Set<ValueFile>();
  #pending: readonly string[] = [];
  #isRunning = false;
  /** Passes are numbered from 1. */
  #startedPass = 0;
  #finishedPass = 0;
  #requestedPass = 0;
  /** The pass that examines the latest report of new damage. */
  #examiningPass = 0;
  readonly #passWaiters = new Set<() => void>();
  #damagedSinceMs: number | null = null;
  #retryAtMs = Number.POSITIVE_INFINITY;
  #fileCheckAtMs = 0;
  /** Until the stored snapshot is replaced, a restart would undo the repair. */
  #snapshot: 'current' | 'outdated' | 'requested' = 'current';

  constructor(
    deps: ValueRepairDeps,
    {
      findOnDisk,
      findInBackup,
      findInSource,
    }: Pick<NodeDeps, 'findOnDisk' | 'findInBackup' | 'findInSource'>,
  ) {
    this.#deps = deps;
    this.#diskSearch = findOnDisk && new CopySearch(deps, 'the data directory', findOnDisk);
    this.#remoteSearch = findInSource
      ? new CopySearch(deps, "the replica's source", findInSource)
      : findInBackup && new CopySearch(deps, 'the backup', findInBackup);
  }

  /** True from a report of new damage until the peers have been asked once. */
  get isExamining(): boolean {
    return this.#finishedPass < this.#examiningPass;
  }

  get damage(): ValueDamage {
    const pending = this.#pending;
    const isReported = pending.length === 0 || this.#isGraceOver;
    const lost = isReported ? this.lost : [];
    const isSaving = this.#snapshot !== 'current';
    return {
      isRepairing: this.isExamining || pending.length > 0 || (isSaving && lost.length === 0),
      isBusy: this.#finishedPass < this.#requestedPass || this.#isSearching || !isReported,
      lostCount: lost.length,
      lostNames: lost.slice(0, reportedNamesMax).map(({ name }) => name),
      pending,
      blocksLog: this.#deps.entryValues.isBlocked,
    };
  }

  /** Call at startup and whenever the state is replaced. */
  onStateLoaded(): void {
    const { files } = this.#deps.values;
    for (const file of files?.list() ?? [])
      if (file.isIncomplete || files?.hasDamageMarker) this.#examine(file);
  }

  /** Starts a repair. Resolves when the value is worth another read, or after `limits.valueRepairWaitMs`. */
  readonly onDamage = async (file: ValueFile): Promise<void> => {
    if (file.deletedAtMs !== null) return;
    if (!this.#unrepairedFiles.has(file)) this.#examine(file);
    this.#suspects.add(file);
    this.#requestPass();
    let waiter = (): void => {};
    await this.#deps.valueWork.pause(limits.valueRepairWaitMs, (wake) => {
      waiter = wake;
      this.#passWaiters.add(wake);
    });
    this.#passWaiters.delete(waiter);
  };

  /** Tries the lost values again at once. With `all`, it verifies every other value too. */
  recheck(scope: 'lost' | 'all'): void {
    const { values } = this.#deps;
    if (!values.hasValueFiles) return;
    if (scope === 'all') {
      for (const file of values.files?.list() ?? []) this.#suspects.add(file);
      this.#remoteSearch?.retryAtOnce();
    }
    this.#requestPass();
  }

  /** Call once a second. */
  tick(nowMs: number): void {
    const { snapshotWriter, values, valueWork } = this.#deps;
    const { files } = values;
    if (this.#snapshot === 'requested' && !snapshotWriter.isRewriting) this.#snapshot = 'current';
    if (nowMs >= this.#retryAtMs) this.#startPass();
    if (files === null || nowMs < this.#fileCheckAtMs) return;
    this.#fileCheckAtMs = Number.POSITIVE_INFINITY;
    valueWork.start(async () => {
      for (const file of await findIncompleteFiles(files)) this.#examine(file);
      await this.#updateMarker(files);
      this.#fileCheckAtMs = nowMs + limits.valueFileCheckMs;
    });
  }

  /** Returns false if values that only this process may be able to read are not saved in time. */
  async settle(): Promise<boolean> {
    const { clock, snapshotWriter, values, valueWork } = this.#deps;
    if (values.files === null || !values.hasValueFiles) return true;
    for (const file of await findIncompleteFiles(values.files)) this.#examine(file);
    const endMs = clock.now() + limits.stopRepairMs;
    while (this.isExamining || (this.#snapshot === 'requested' && snapshotWriter.isRewriting))
      if (clock.now() >= endMs || !(await valueWork.pause(settlePollMs))) return false;
    return true;
  }

  stop(): void {
    this.#diskSearch?.cancel();
    this.#remoteSearch?.cancel();
  }

  get #isSearching(): boolean {
    return this.#diskSearch?.isRunning === true || this.#remoteSearch?.isRunning === true;
  }

  get #isGraceOver(): boolean {
    const nowMs = this.#deps.clock.now();
    return nowMs - (this.#damagedSinceMs ?? nowMs) >= peerGraceMs;
  }

  async #updateMarker(files: ValueFiles): Promise<void> {
    const isDamaged = this.lost.length > 0 || this.damage.isRepairing;
    if (files.hasDamageMarker !== isDamaged && (await setDamageMarker(files.disk, isDamaged)))
      files.hasDamageMarker = isDamaged;
  }

  #examine(file: ValueFile): void {
    if (file.isIncomplete && !this.#suspects.has(file))
      this.#deps.logger.error(
        { file: file.path },
        'a value file is missing, replaced or too short',
      );
    this.#suspects.add(file);
    this.#examiningPass = this.#startedPass + 1;
    this.#requestPass();
  }

  readonly #requestPass = (): void => {
    this.#requestedPass = this.#startedPass + 1;
    this.#startPass();
  };

  #startPass(): void {
    if (this.#isRunning) return;
    this.#isRunning = true;
    const { clock, values, valueWork } = this.#deps;
    valueWork.start(async () => {
      do {
        // Reports that arrive together share a pass.
        if (!(await valueWork.pause(0))) return;
        const startMs = clock.now();
        const pass = new RepairPass(this.#deps, this.#suspects, this.#unrepaired);
        this.#suspects = new Set();
        this.#startedPass++;
        if (!(await pass.run())) return;
        this.#finishPass(pass, clock.now() - startMs - pass.waitedMs);
        if (values.files !== null) await this.#updateMarker(values.files);
      } while (this.#startedPass < this.#requestedPass);
      this.#isRunning = false;
      if (!this.#isSearching) for (const wake of [...this.#passWaiters]) wake();
    });
  }

  #finishPass(pass: RepairPass, durationMs: number): void {
    const { clock, counters, logger, options, quarantine, values } = this.#deps;
    const unrepaired = [...pass.unrepaired.values()];
    const withoutCopy = unrepaired.filter(({ file }) => !pass.unwritten.has(file));
    const lost = withoutCopy.filter(({ isPast }) => isPast !== true);
    const repaired = pass.repaired.size;
    const hasChanged = repaired > 0 || lost.length !== this.lost.length;
    const isFirstAttempt = this.isExamining;
    this.#finishedPass = this.#startedPass;
    this.#unrepaired = pass.unrepaired;
    this.#unrepairedFiles = new Set(unrepaired.map(({ file }) => file.source as ValueFile));
    this.lost = lost;
    counters.valuesRepaired += repaired;
    if (hasChanged) {
      const names = lost.slice(0, reportedNamesMax).map(({ name }) => name);
      if (repaired + lost.length === 0) logger.info({}, 'no damaged value is in use any more');
      else logger.error({ repaired, lost: lost.length, names }, 'values are damaged');
    }
    const isUrgent = lost.length + pass.unwritten.size > 0;
    this.#damagedSinceMs = isUrgent ? (this.#damagedSinceMs ?? clock.now()) : null;
    this.#searchFurther(pass, withoutCopy);
    const isSettled = (this.#pending.length === 0 && !this.#isSearching) || this.#isGraceOver;
    values.lost = new Map(isSettled ? withoutCopy.map((it) => [it.file, it]) : []);
    this.#saveRepairs(hasChanged || isFirstAttempt, repaired > 0);
    const delayMs = isFirstAttempt || repaired > 0 ? 0 : retryDelayFactor * durationMs;
    const retryMs = isUrgent || isFirstAttempt ? Math.min(delayMs, retryMsMax) : retryMsMax;
    this.#retryAtMs = unrepaired.length > 0 ? clock.now() + retryMs : Number.POSITIVE_INFINITY;
    // A replica gives up its data only after a complete search, which shows that it can reload.
    if (lost.length > 0 && this.#pending.length === 0 && options.isLogCommitted)
      quarantine.onValueLost();
  }

  #searchFurther({ silentPeers, unwritten }: RepairPass, withoutCopy: StoredValue[]): void {
    const { lost } = this;
    const { addresses } = this.#deps.raft.membership;
    this.#diskSearch?.update(withoutCopy, this.#requestPass);
    const isLastResort = !this.#isSearching && (silentPeers.size === 0 || this.#isGraceOver);
    if (isLastResort || lost.length === 0) this.#remoteSearch?.update(lost, this.#requestPass);
    const silent = lost.length === 0 ? [] : [...silentPeers];
    this.#pending = [
      ...(unwritten.size > 0
        ? [`the disk has no space for ${unwritten.size} repaired values`]
        : []),
      ...silent.map((peer) => `the member at ${addresses.get(peer) ?? peer} has not responded`),
      ...[this.#diskSearch, this.#remoteSearch].flatMap((it) => it?.explainPending(lost) ?? []),
    ];
  }

  /** The stored snapshot refers to the damaged copies, even of values that were replaced since. */
  #saveRepairs(isOutdated: boolean, hasNewCopies: boolean): void {
    if (isOutdated) this.#snapshot = 'outdated';
    // A snapshot lets the log drop the segments that are being searched.
    if (this.#snapshot !== 'outdated' || (this.#diskSearch?.isRunning && !hasNewCopies)) return;
    this.#snapshot = 'requested';
    this.#deps.snapshotWriter.rewrite();
  }
}
