import { isDiskFull, must, type NodeId } from '../../../base/index.ts';
import { StoredFile } from '../../../core/tree/index.ts';
import {
  isBatchFull,
  isCopyOf,
  readByName,
  toRead,
  type ValueFile,
  type Values,
} from '../../values/index.ts';
import type { Applier } from '../applier.ts';
import type { CommonDeps } from '../common.ts';
import type { BackgroundWork } from './background.ts';
import { findInEvents, listValues, type StoredValue } from './identities.ts';
import type { PeerCopies } from './peer-copies.ts';

export type RepairPassDeps = CommonDeps & {
  readonly applier: Applier;
  readonly peerCopies: PeerCopies;
  readonly values: Values;
  readonly valueWork: BackgroundWork;
};

export type Unrepaired = ReadonlyMap<StoredFile, StoredValue>;

/** Verifies the values of some files, and replaces the damaged ones from memory or from peers. */
export class RepairPass {
  /** The damaged values that are still in use, in the order of `listValues`. */
  readonly unrepaired = new Map<StoredFile, StoredValue>();
  /** Those of them that have a copy, for which the disk has no space. */
  readonly unwritten = new Set<StoredFile>();
  readonly silentPeers = new Set<NodeId>();
  readonly repaired = new Set<StoredFile>();
  /** The time spent waiting for `silentPeers`. */
  waitedMs = 0;
  readonly #deps: RepairPassDeps;
  readonly #suspects: ReadonlySet<ValueFile>;
  readonly #earlier: Unrepaired;

  /** @param earlier  the result of the previous pass, which this one tries again. */
  constructor(deps: RepairPassDeps, suspects: ReadonlySet<ValueFile>, earlier: Unrepaired) {
    this.#deps = deps;
    this.#suspects = suspects;
    this.#earlier = earlier;
  }

  /** Returns false if the node has stopped. */
  async run(): Promise<boolean> {
    const { applier, values, valueWork } = this.#deps;
    if ([...this.#suspects].some(({ isIncomplete, isSealed }) => isIncomplete && !isSealed))
      await this.#writeDurably(() => values.sealFiles());
    let [batch, bytes] = [new Map<StoredFile, StoredValue>(), 0];
    for (const named of listValues(applier.state, applier.history)) {
      if (valueWork.isSliceOver && !(await valueWork.pause(0))) return false;
      const { file } = named;
      if (!(file instanceof StoredFile) || !this.#isSuspect(file) || batch.has(file)) continue;
      batch.set(file, { ...named, file });
      bytes += file.length;
      if (!isBatchFull(batch.size, bytes)) continue;
      await this.#repair([...batch.values()]);
      if (!(await valueWork.pause(0))) return false;
      [batch, bytes] = [new Map(), 0];
    }
    if (batch.size > 0) await this.#repair([...batch.values()]);
    return valueWork.pause(0);
  }

  #isSuspect(file: StoredFile): boolean {
    const source = file.source as ValueFile | null;
    if (source === null || !(this.#suspects.has(source) || this.#earlier.has(file))) return false;
    return source.hasWritten(file.offset) && !this.unrepaired.has(file);
  }

  async #repair(batch: readonly StoredValue[]): Promise<void> {
    const { values } = this.#deps;
    const sources = batch.map(({ file }) => file.source as ValueFile);
    const copies = await values.readCopies(batch.map(({ file }) => file));
    const bodies = new Map<StoredFile, Uint8Array>();
    const damaged = batch.filter(({ file }, i) => {
      const { deletedAtMs, isIncomplete } = must(sources[i], 'every value must have a file');
      // The value has been replaced and cleaned up since the pass started.
      if (deletedAtMs !== null) return false;
      if (copies[i] !== null && !isIncomplete) {
        if (this.#earlier.has(file)) this.repaired.add(file);
        return false;
      }
      const body = copies[i] ?? (file.isLoaded ? file.body : null);
      if (body !== null) bodies.set(file, body);
      return true;
    });
    await this.#collectCopies(damaged, bodies);
    const moveAll = (): Promise<void> => {
      for (const [file, body] of bodies) values.move(file, body);
      return values.flush();
    };
    const isWritten = bodies.size > 0 && (await this.#writeDurably(moveAll));
    for (const value of damaged) {
      if (bodies.has(value.file)) (isWritten ? this.repaired : this.unwritten).add(value.file);
      if (!this.repaired.has(value.file)) this.unrepaired.set(value.file, value);
    }
  }

  async #collectCopies(
    damaged: readonly StoredValue[],
    bodies: Map<StoredFile, Uint8Array>,
  ): Promise<void> {
    const { applier, clock, id, options, peerCopies, raft, values } = this.#deps;
    let missing = damaged.filter(({ file }) => !bodies.has(file));
    const accept = (candidates: readonly (Uint8Array | undefined)[]): void => {
      missing = missing.filter(({ file }, i) => {
        const body = candidates[i];
        if (body !== undefined && isCopyOf(file, body)) bodies.set(file, body);
        return !bodies.has(file);
      });
    };
    accept(missing.map(({ file }) => findInEvents(applier.history, file)));
    // A replica has no links to the members.
    for (const peer of options.isLogCommitted ? [] : raft.membership.addresses.keys()) {
      if (missing.length === 0 || peer === id || this.silentPeers.has(peer)) continue;
      const startMs = clock.now();
      const found = await peerCopies.fetch(peer, missing);
      accept(found ?? []);
      if (found !== null) continue;
      this.silentPeers.add(peer);
      this.waitedMs += clock.now() - startMs;
    }
    const { disk } = must(values.files, 'values need a data directory');
    accept(
      await readByName(
        disk,
        missing.map(({ file }) => toRead(file)),
      ),
    );
  }

  /** Returns false if the disk is full. */
  async #writeDurably(write: () => Promise<void>): Promise<boolean> {
    const verifyWrites = this.#deps.values.createLostWriteCheck();
    try {
      await write();
      verifyWrites();
      return true;
    } catch (error) {
      if (isDiskFull(error)) return false;
      throw error;
    }
  }
}
