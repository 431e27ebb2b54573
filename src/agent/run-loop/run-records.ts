// Maintains the record of the last run, on this machine and in the cluster.
import { SerialQueue } from '../../io/async/index.ts';
import {
  type ClusterRecord,
  findLastRun,
  findRestore,
  isLatestCopy,
  type LastRun,
} from '../run-state/index.ts';
import { type KeptData, type SaveName, toAddress } from './kept-data.ts';
import type { PreviousOptions } from './previous-options.ts';

/** The run's files in the cluster at one moment. */
export type ClusterSnapshot = ClusterRecord & {
  readonly waiters: readonly string[];
  /** Sets `unkept`, unless the lock with `token` was lost. */
  readonly writeUnkept: (start: string, token: number) => Promise<unknown>;
  /**
   * Replaces the record. Fails if it has changed since the snapshot, or if the lock with `token`
   * was lost. A new `id` also changes the note, which outdates copies that have only a note.
   */
  readonly write: (run: LastRun, token: number | null) => Promise<void>;
};

export type RunRecordsDeps = {
  readonly readCluster: () => Promise<ClusterSnapshot>;
  /** This machine's copy of the latest record that it has seen. Writing it may fail silently. */
  readonly known: {
    readonly read: () => LastRun | null;
    readonly write: (run: LastRun | null) => void;
    readonly flush: () => Promise<void>;
  };
  readonly host: string;
  readonly boot: string;
  readonly nowMs: () => number;
  readonly createId: () => string;
};

type StartKind = {
  /** True if no data was loaded or checked against its store. */
  readonly isCurrent: boolean;
  /** True if local data continues under a new option, whose store may not have it yet. */
  readonly isChange?: boolean;
};

/** A write whose response was lost may take effect after later attempts have begun. */
const startIdsMax = 16;

export class RunRecords {
  readonly #deps: RunRecordsDeps;
  readonly #data: readonly KeptData[];
  readonly #previous: PreviousOptions;
  readonly #queue = new SerialQueue();
  #known: LastRun | null;
  #note: string | null = null;
  #lineage: { readonly id: string | null; readonly sinceMs: number } = { id: null, sinceMs: 0 };
  /** The results of this process since the program started, which the record must include. */
  #progress: Partial<Pick<LastRun, 'saves' | 'stores' | 'savedAtMs' | 'end'>> = {};
  /**
   * True if the id of the start does not identify the latest data: a disk image has the id but not
   * the unsaved changes, and a directory that has lost its metadata has the data but not the id.
   */
  #needsNewId = false;

  constructor(deps: RunRecordsDeps, data: readonly KeptData[], previous: PreviousOptions) {
    this.#deps = deps;
    this.#data = data;
    this.#previous = previous;
    this.#known = deps.known.read();
  }

  get known(): LastRun | null {
    return this.#known;
  }

  /** The note of the cluster at the latest read. It changes with every start. */
  get note(): string | null {
    return this.#note;
  }

  /** How long this process has known the cluster's current lineage. */
  get connectedMs(): number {
    return this.#deps.nowMs() - this.#lineage.sinceMs;
  }

  /** Reads the cluster's record, after restoring it if this machine knows more. */
  read(): Promise<ClusterSnapshot> {
    return this.#queue.run(async () => {
      const cluster = await this.#read();
      const run = this.#known;
      const restore = run && findRestore(cluster, run, this.#isOwn(run));
      if (restore === null) return cluster;
      // This needs no lock, because it replaces only a record from before this cluster.
      await cluster.write(restore, null);
      return this.#read();
    });
  }

  /** Returns true if the cluster shows a start that did not use this machine's data. */
  async isSuperseded(): Promise<boolean> {
    const { damage, note } = await this.read();
    const last = this.#known;
    const copies = this.#data.map((data) => data.readCopy());
    if (last !== null)
      return (
        !copies.some((copy) => isLatestCopy(copy, last)) &&
        !(copies.length > 0 && this.#previous.hasLatest(last))
      );
    return note !== null && damage === undefined && !copies.some((copy) => copy?.note === note);
  }

  /**
   * Records a start, first beside the data and then in the cluster, so that the machine that the
   * cluster names always recognises its data. `planned` is the record that the start was planned with.
   */
  recordStart(planned: LastRun | null, kind: StartKind, token: number): Promise<void> {
    return this.#queue.run(async () => {
      const cluster = await this.#read();
      const last = this.#known;
      if (!kind.isCurrent && last?.end === 'unsaved' && planned?.end !== 'unsaved') {
        throw new Error(`${last.host} has reported changes that it could not save`);
      }
      this.#progress = {};
      await this.#begin(cluster, kind, token);
    });
  }

  recordSaves(saves: readonly SaveName[], savedAtMs: number, isFinal: boolean): void {
    const names = Object.fromEntries(saves.map(({ name, store }) => [store, name]));
    const before = this.#known;
    // An idle directory causes no writes in the cluster.
    const isSame =
      before !== null && saves.every(({ name, store }) => before.saves[store] === name);
    this.#update({
      saves: names,
      stores: this.#data.map(toAddress),
      savedAtMs: isSame ? (before.savedAtMs ?? savedAtMs) : savedAtMs,
      end: isFinal ? 'final' : 'open',
    });
    this.#needsNewId = this.#known !== null && !this.#isOwn(this.#known);
  }

  /**
   * Records that the stores have all data, because it equals these saves. Returns false if the
   * record has a later one.
   */
  recordUnchanged(saves: readonly SaveName[], wallMs: number): boolean {
    const run = this.#known;
    if (run === null || !this.#isOwn(run)) return false;
    if (saves.some(({ name, store }) => name < (run.saves[store] ?? ''))) return false;
    this.recordSaves(saves, wallMs, true);
    return true;
  }

  /**
   * Records that the program continues here without being saved, if `hasData` accepts the last start.
   * Its id stays, so that this machine can return to its earlier options.
   */
  recordNoStores(token: number, hasData: (last: LastRun) => boolean): Promise<void> {
    return this.#queue.run(async () => {
      const cluster = await this.#read();
      const last = this.#known;
      if (last === null || last.stores?.length === 0 || !hasData(last)) return;
      const { lineage } = cluster;
      const run = {
        ...last,
        lineage,
        version: last.version + 1,
        stores: [],
        end: 'unsaved',
      } as const;
      await cluster.write(run, token);
      this.#setKnown(run);
    });
  }

  /** Records a start without data options, so that no other machine is the first to add one. */
  async recordUnkept(cluster: ClusterSnapshot, token: number): Promise<void> {
    if (cluster.unkept === this.#previous.unkept) return;
    const start = `${this.#deps.host} ${this.#deps.createId()}`;
    await this.#previous.recordUnkept(start);
    await cluster.writeUnkept(start, token);
  }

  markEnd(end: LastRun['end']): void {
    if (this.#known?.end === 'final') return;
    this.#needsNewId = end === 'unsaved' && this.#known !== null && this.#isOwn(this.#known);
    this.#update({ end });
  }

  /** Brings the cluster's record up to date, unless another machine has started since. */
  publish(token: number, hasLock: () => boolean): Promise<void> {
    return this.#queue.run(async () => {
      const cluster = await this.#read();
      const run = this.#known;
      if (run === null) {
        // An earlier release started the program, or the operator has deleted the record.
        const hasCopies = this.#data.every((data) => data.readCopy() !== null);
        if (hasLock() && hasCopies) await this.#begin(cluster, { isCurrent: true }, token);
        return;
      }
      if (!this.#mayUpdate(run)) return;
      const { last, lineage } = cluster;
      if (!hasLock()) {
        if (last?.id === run.id && last.version < run.version) await cluster.write(run, null);
      } else if (this.#needsNewId) {
        await this.#begin(cluster, { isCurrent: true }, token);
      } else if (last?.id !== run.id || last.version < run.version || last.lineage !== lineage) {
        const current = {
          ...run,
          lineage,
          version: run.version + (run.lineage === lineage ? 0 : 1),
        };
        await cluster.write(current, token);
      }
    });
  }

  async #read(): Promise<ClusterSnapshot> {
    const cluster = await this.#deps.readCluster();
    const { lineage } = cluster;
    this.#note = cluster.note;
    if (lineage !== this.#lineage.id) this.#lineage = { id: lineage, sinceMs: this.#deps.nowMs() };
    const run = findLastRun(cluster, this.#known);
    // A user who starts over with a new cluster and new data may keep the state directory.
    const isVoid =
      cluster.last === null &&
      run?.boot === this.#deps.boot &&
      this.#data.every((data) => data.readCopy() === null);
    this.#setKnown(isVoid ? null : run);
    return cluster;
  }

  async #begin(
    cluster: ClusterSnapshot,
    { isChange = false, isCurrent }: StartKind,
    token: number,
  ): Promise<void> {
    const { boot, createId, host } = this.#deps;
    const last = this.#known;
    let id = createId();
    const isOwn = last !== null && this.#isOwn(last);
    if (isChange && !isOwn) await this.#previous.beginChange(id, last);
    try {
      for (const data of this.#data) {
        const earlier = data.readCopy()?.starts ?? [];
        const starts = new Set([...earlier, ...(isCurrent && last !== null ? [last.id] : []), id]);
        await data.writeStarts([...starts].slice(-startIdsMax), last);
      }
    } catch (error) {
      // A full disk must not keep the only copy of the data from being used, so the record that
      // names it stays valid.
      if (!isCurrent || (isChange && !isOwn)) throw error;
      if (last === null) return;
      id = last.id;
    }
    const run: LastRun = {
      format: 1,
      id,
      number: (last?.number ?? 0) + 1,
      version: id === last?.id ? last.version + 1 : 0,
      lineage: cluster.lineage,
      host,
      boot,
      saves: last?.saves ?? {},
      stores: this.#data.map(toAddress),
      savedAtMs: last?.savedAtMs ?? null,
      end: isChange || (isCurrent && last?.end === 'unsaved') ? 'unsaved' : 'open',
      ...this.#progress,
    };
    await cluster.write(run, token);
    this.#needsNewId = false;
    this.#setKnown(run);
    this.#update({});
    // After a power failure, this copy may be the only record that the data here is the latest.
    await this.#deps.known.flush();
  }

  #update(changes: Partial<Pick<LastRun, 'saves' | 'stores' | 'savedAtMs' | 'end'>>): void {
    this.#progress = { ...this.#progress, ...changes };
    const run = this.#known;
    if (run === null || !this.#mayUpdate(run)) return;
    const next = { ...run, ...this.#progress };
    if (!isSameRun(next, run)) this.#setKnown({ ...next, version: run.version + 1 });
  }

  /** The machine of a start must also be able to report that its directory has gone. */
  #mayUpdate(run: LastRun): boolean {
    // A disk image of this machine has continued that start, and its changes are not saved here.
    if (run.stores?.length === 0 && !this.#previous.ranWithout) return false;
    return run.boot === this.#deps.boot || this.#isOwn(run);
  }

  #isOwn(run: LastRun): boolean {
    try {
      return this.#data.some((data) => isLatestCopy(data.readCopy(), run));
    } catch {
      // The save or the load reports a directory that cannot be read.
      return false;
    }
  }

  #setKnown(run: LastRun | null): void {
    if (isSameRun(run, this.#known)) return;
    this.#known = run;
    this.#deps.known.write(run);
  }
}

const isSameRun = (one: LastRun | null, other: LastRun | null): boolean =>
  JSON.stringify(one) === JSON.stringify(other);
