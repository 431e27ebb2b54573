import { isDiskFull, limits, type NodeId, noBytes } from '../../../base/index.ts';
import { diskValuesVersion, isLoaded, StoredFile } from '../../../core/tree/index.ts';
import { type NodeMessage, peerVersionFor } from '../../../protocol/index.ts';
import { batchByBytes, matchesLocation, type ValueFile, type Values } from '../../values/index.ts';
import type { Applier } from '../applier.ts';
import type { CommonDeps } from '../common.ts';
import type { BackgroundWork } from './background.ts';
import { findValue, listValues, type NamedFile } from './identities.ts';

type ValueRepairDeps = CommonDeps & {
  readonly applier: Applier;
  readonly quarantine: { readonly onValueLost: () => void };
  readonly snapshotWriter: { readonly rewrite: () => void };
  readonly values: Values;
  readonly valueWork: BackgroundWork;
};

type Wanted = Extract<NodeMessage, { kind: 'valuesWanted' }>;
type Found = Extract<NodeMessage, { kind: 'valuesFound' }>;
type StoredValue = NamedFile & { readonly file: StoredFile };

/** The values of a file that no peer could supply. */
type Loss = {
  readonly names: readonly string[];
  readonly count: number;
  readonly delayMs: number;
  readonly retryAtMs: number;
};

/** The delay before another attempt, which doubles because each one walks the whole tree. */
const retryMsMin = 1000;
const retryMsMax = 60_000;
const responseMsMax = 1000;
/** A batch ends at 1 MiB or with one larger value, so only a faulty peer asks for more. */
const responseBytesMax = limits.etcdRequestBytesCeiling + 1024 * 1024;
const reportedNamesMax = 3;

/**
 * Replaces damaged values with copies from other members, and supplies such copies. Damage rarely
 * hits one value alone, so every live value of the affected file is verified.
 */
export class ValueRepair {
  readonly #deps: ValueRepairDeps;
  /** The files that the next pass examines. */
  #suspects = new Set<ValueFile>();
  #isRunning = false;
  readonly #passWaiters = new Set<() => void>();
  readonly #unrepairedByFile = new Map<ValueFile, Loss>();
  #lastRequestNumber = 0;
  #pendingPeerFetch: { readonly n: number; readonly onFound: (found: Found) => void } | null = null;
  readonly #peersBeingServed = new Set<NodeId>();

  constructor(deps: ValueRepairDeps) {
    this.#deps = deps;
  }

  /** The values that are damaged and could not be repaired, with a few of their paths or keys. */
  get lostValues(): { readonly count: number; readonly names: readonly string[] } {
    const losses = [...this.#unrepairedByFile.values()];
    const count = losses.reduce((sum, loss) => sum + loss.count, 0);
    return { count, names: losses.flatMap(({ names }) => names).slice(0, reportedNamesMax) };
  }

  get isRunning(): boolean {
    return this.#isRunning;
  }

  /** Starts a repair. Resolves when it has ended, or after `limits.valueRepairWaitMs`. */
  readonly onDamage = async (file: ValueFile): Promise<void> => {
    const { valueWork } = this.#deps;
    if (file.deletedAtMs !== null || this.#unrepairedByFile.has(file)) return;
    this.#queueFileForRepair(file);
    let waiter = (): void => {};
    await valueWork.pause(limits.valueRepairWaitMs, (wake) => {
      waiter = wake;
      this.#passWaiters.add(wake);
    });
    this.#passWaiters.delete(waiter);
  };

  tick(nowMs: number): void {
    for (const [file, { retryAtMs }] of this.#unrepairedByFile) {
      if (nowMs >= retryAtMs && !this.#isRunning) this.#suspects.add(file);
    }
    for (const file of this.#suspects) this.#queueFileForRepair(file);
  }

  onRequest(from: NodeId, request: Wanted): void {
    if (this.#deps.applier.isFrozen || this.#peersBeingServed.has(from)) return;
    this.#peersBeingServed.add(from);
    this.#deps.valueWork.start(async () => {
      await this.#respond(from, request);
      this.#peersBeingServed.delete(from);
    });
  }

  onResponse(found: Found): void {
    if (this.#pendingPeerFetch?.n === found.n) this.#pendingPeerFetch.onFound(found);
  }

  #queueFileForRepair(file: ValueFile): void {
    this.#suspects.add(file);
    if (this.#isRunning) return;
    this.#isRunning = true;
    this.#deps.valueWork.start(async () => {
      while (this.#suspects.size > 0) {
        const suspects = this.#suspects;
        this.#suspects = new Set();
        const byFile = await this.#findValuesIn(suspects);
        if (byFile === null) return;
        for (const [suspect, stored] of byFile) await this.#repairFile(suspect, stored);
      }
      this.#isRunning = false;
      for (const wake of [...this.#passWaiters]) wake();
    });
  }

  /** Returns `null` if the node has stopped. */
  async #findValuesIn(suspects: Set<ValueFile>): Promise<Map<ValueFile, StoredValue[]> | null> {
    const { applier, valueWork } = this.#deps;
    const byFile = new Map([...suspects].map((file): [ValueFile, StoredValue[]] => [file, []]));
    const seen = new Set<StoredFile>();
    if (!(await valueWork.pause(0))) return null;
    for (const named of listValues(applier.state, applier.history)) {
      if (valueWork.isSliceOver && !(await valueWork.pause(0))) return null;
      const { file } = named;
      if (!(file instanceof StoredFile) || file.source === null) continue;
      const source = file.source as ValueFile;
      if (!byFile.has(source) || !source.hasWritten(file.offset) || seen.has(file)) continue;
      seen.add(file);
      byFile.get(source)?.push({ ...named, file });
    }
    return byFile;
  }

  async #repairFile(suspect: ValueFile, stored: readonly StoredValue[]): Promise<void> {
    const { values, valueWork } = this.#deps;
    const unrepaired: StoredValue[] = [];
    let repaired = 0;
    for (const batch of batchByBytes(stored, ({ file }) => file.length)) {
      const copies = await values.readCopies(batch.map(({ file }) => file));
      const damaged = batch.filter((_, i) => copies[i] === null);
      const missing = damaged.length === 0 ? [] : await this.#replaceDurably(damaged);
      repaired += damaged.length - missing.length;
      unrepaired.push(...missing);
      if (!(await valueWork.pause(0))) return;
    }
    this.#recordOutcome(suspect, repaired, unrepaired);
  }

  #recordOutcome(suspect: ValueFile, repaired: number, unrepaired: readonly StoredValue[]): void {
    const { clock, counters, logger, options, quarantine, snapshotWriter } = this.#deps;
    const lost = unrepaired.filter(({ isPast }) => isPast !== true);
    const before = this.#unrepairedByFile.get(suspect);
    const names = lost.slice(0, reportedNamesMax).map(({ name }) => name);
    if (repaired > 0 || lost.length !== (before?.count ?? 0))
      logger.error(
        { file: suspect.path, repaired, lost: lost.length, names },
        'values are damaged',
      );
    counters.valuesRepaired += repaired;
    const delayMs = Math.min(before === undefined ? retryMsMin : 2 * before.delayMs, retryMsMax);
    const loss = { names, count: lost.length, delayMs, retryAtMs: clock.now() + delayMs };
    if (unrepaired.length > 0 && suspect.deletedAtMs === null)
      this.#unrepairedByFile.set(suspect, loss);
    else this.#unrepairedByFile.delete(suspect);
    // The stored snapshot still refers to the damaged copies.
    if (repaired > 0) snapshotWriter.rewrite();
    // A replica has no peers to ask, so it loads a snapshot again.
    if (lost.length > 0 && options.isLogCommitted === true) quarantine.onValueLost();
  }

  async #replaceDurably(damaged: readonly StoredValue[]): Promise<readonly StoredValue[]> {
    const { values } = this.#deps;
    const verifyWrites = values.createLostWriteCheck();
    try {
      const missing = await this.#replace(damaged);
      await values.flush();
      verifyWrites();
      return missing;
    } catch (error) {
      if (isDiskFull(error)) return damaged;
      throw error;
    }
  }

  /** Writes new copies, from memory or from a peer. Returns the values that remain damaged. */
  async #replace(damaged: readonly StoredValue[]): Promise<StoredValue[]> {
    const { id, links, raft, values } = this.#deps;
    let missing = damaged.filter(({ file }) => !file.isLoaded);
    for (const { file } of damaged) if (file.isLoaded) values.move(file, file.body);
    for (const peer of raft.membership.addresses.keys()) {
      const isAble = (links.getProtocolVersion(peer) ?? 0) >= peerVersionFor(diskValuesVersion);
      if (missing.length === 0 || peer === id || !isAble) continue;
      const bodies = await this.#fetch(peer, missing);
      missing = missing.filter(({ file }, i) => {
        const body = bodies[i];
        if (body === undefined || !matchesLocation(body, file)) return true;
        values.move(file, body);
        return false;
      });
    }
    return missing;
  }

  async #fetch(peer: NodeId, wanted: readonly StoredValue[]): Promise<readonly Uint8Array[]> {
    const { outbox, raft, valueWork } = this.#deps;
    const n = ++this.#lastRequestNumber;
    const identities = wanted.map(({ file, ...named }) => ({ ...named, length: file.length }));
    let bodies: readonly Uint8Array[] = [];
    await valueWork.pause(responseMsMax, (wake) => {
      const onFound = (found: Found): void => {
        bodies = found.bodies;
        wake();
      };
      this.#pendingPeerFetch = { n, onFound };
      outbox.add(peer, { kind: 'valuesWanted', term: raft.term, n, identities });
      outbox.flush();
    });
    this.#pendingPeerFetch = null;
    return bodies;
  }

  async #respond(to: NodeId, { n, identities }: Wanted): Promise<void> {
    const { applier, outbox, raft, values } = this.#deps;
    let bytesLeft = responseBytesMax;
    const files = identities.map((identity) => {
      bytesLeft -= identity.length;
      return bytesLeft < 0 ? null : findValue(applier.state, applier.history, identity);
    });
    const inMemory = files.map((file) => (isLoaded(file) ? (file?.body ?? noBytes) : null));
    const onDisk = files.filter((_, i) => inMemory[i] === null) as StoredFile[];
    const copies = onDisk.length === 0 ? [] : await values.readCopies(onDisk);
    let next = 0;
    const bodies = inMemory.map((body) => body ?? copies[next++] ?? noBytes);
    outbox.add(to, { kind: 'valuesFound', term: raft.term, n, bodies });
    outbox.flush();
  }
}
