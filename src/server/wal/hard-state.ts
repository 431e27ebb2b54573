import {
  assert,
  type BootNumber,
  bootNumber,
  concatBytes,
  logIndex,
  type NodeId,
  parseNodeId,
  term,
} from '../../base/index.ts';
import type { HardState, Position } from '../../core/raft/index.ts';
import { SerialQueue } from '../../io/async/index.ts';
import type { Disk, DiskFile } from '../../io/interfaces/index.ts';
import { Reader } from '../../protocol/index.ts';
import { createFile, findDifference, openExisting, withFile, writeAtomically } from './files.ts';
import { unwrapEnvelope, wrapInEnvelope } from './format/envelope.ts';
import { encodeFlag, encodePosition, encodeText, encodeU64 } from './format/fields.ts';
import { dataDirNames } from './format/layout.ts';
import type { ReportDamage } from './monitor/file-monitor.ts';
import { type Damage, dataLostError, decodeVerified } from './recovery/corrupt.ts';
import { tryRead, unreadable } from './recovery/unreadable.ts';

/** The durable state of a node apart from its log. */
export type SavedState = HardState & {
  readonly boot: BootNumber;
  /**
   * A position that the node may have acknowledged but can no longer read. Retained until the log
   * reaches it.
   */
  readonly suspect: Position | null;
};

/**
 * Version 1: generation, node id, term, vote (empty for none), boot number, and a flag followed by
 * the suspect index and term if set. Stored in two slots, one page apart.
 */
const format = { magic: 'dzr-vows', version: 1 };
export const slotBytes = 4096;

type HardStateSlot = { readonly generation: number; readonly state: SavedState };

type LoadedHardState = {
  readonly latestSlot: HardStateSlot;
  /** Which of the file's two slots contains `latestSlot`. */
  readonly latestSlotIndex: 0 | 1;
  /** The corruption in the other slot, if any. */
  readonly otherSlotDamage: Damage | null;
};

/**
 * Stores the term, vote and boot number twice, in two slots of one file. The slots are written and
 * synced one after the other, before any message that depends on them is sent, so a single corrupt
 * slot loses nothing.
 */
export class HardStateFile {
  #file: DiskFile;
  readonly #queue = new SerialQueue();
  readonly #nodeId: NodeId;
  readonly #latestSlotIndex: 0 | 1;
  #generation: number;
  #state: SavedState;

  constructor(file: DiskFile, nodeId: NodeId, { latestSlot, latestSlotIndex }: LoadedHardState) {
    this.#file = file;
    this.#nodeId = nodeId;
    this.#latestSlotIndex = latestSlotIndex;
    this.#generation = latestSlot.generation;
    this.#state = latestSlot.state;
  }

  get state(): SavedState {
    return this.#state;
  }

  save(state: SavedState): Promise<void> {
    return this.#queue.run(() => this.#save(state));
  }

  /** Replaces the file if it differs from what the last `save` wrote. */
  check(disk: Disk, report: ReportDamage): Promise<void> {
    return this.#queue.run(async () => {
      const slot = encodeSlot(this.#generation, this.#nodeId, this.#state);
      const bytes = concatBytes([slot, slot]);
      const damage = await findDifference(disk, dataDirNames.hardState, bytes);
      if (damage === null) return;
      report(damage);
      await writeAtomically(disk, dataDirNames.hardState, bytes);
      const reopened = await disk.open(dataDirNames.hardState, 'write');
      // The next check finds a file that was removed again.
      if (reopened === null) return;
      const replaced = this.#file;
      this.#file = reopened;
      await replaced.close();
    });
  }

  async #save(state: SavedState): Promise<void> {
    assert(state.term >= this.#state.term, 'R3: the current term must not decrease');
    const bytes = encodeSlot(this.#generation + 1, this.#nodeId, state);
    // Write the slot with the newest state last. It may be the only intact slot, and a torn write
    // to it would then leave no valid copy.
    for (const slot of [1 - this.#latestSlotIndex, this.#latestSlotIndex]) {
      await this.#file.write(slot * slotBytes, [bytes]);
      await this.#file.sync();
    }
    this.#generation++;
    this.#state = state;
  }

  close(): Promise<void> {
    return this.#file.close();
  }
}

/** Creates the file. The caller must sync the directory to make its name durable. */
export async function createHardState(disk: Disk, nodeId: NodeId): Promise<void> {
  const state = { term: term(0), votedFor: null, boot: bootNumber(0), suspect: null };
  const slot = encodeSlot(1, nodeId, state);
  await withFile(await createFile(disk, dataDirNames.hardState), async (file) => {
    await file.write(0, [slot, slot]);
    await file.sync();
  });
}

/** Durably replaces a file that may be missing or damaged. */
export function replaceHardState(disk: Disk, nodeId: NodeId, state: SavedState): Promise<void> {
  const slot = encodeSlot(1, nodeId, state);
  return writeAtomically(disk, dataDirNames.hardState, concatBytes([slot, slot]));
}

export async function openHardState(disk: Disk, nodeId: NodeId): Promise<HardStateFile> {
  const found = await readHardState(disk, nodeId);
  return new HardStateFile(
    await openExisting(disk, dataDirNames.hardState, 'write'),
    nodeId,
    found,
  );
}

/**
 * @throws ERR_DISK_CORRUPT if neither slot is readable, in which case the term and vote are lost.
 */
export async function readHardState(disk: Disk, nodeId: NodeId): Promise<LoadedHardState> {
  const [a, b] = (await readSlots(disk, nodeId)) ?? ['no file', 'no file'];
  if (typeof a === 'string') {
    if (typeof b !== 'string')
      return { latestSlot: b, latestSlotIndex: 1, otherSlotDamage: damageAt(0, a) };
    const found = a === 'no file' ? a : `${a}; and in the second slot ${b}`;
    throw dataLostError(damageAt(0, found), 'the term and vote of this node are lost');
  }
  if (typeof b === 'string')
    return { latestSlot: a, latestSlotIndex: 0, otherSlotDamage: damageAt(slotBytes, b) };
  return a.generation > b.generation
    ? { latestSlot: a, latestSlotIndex: 0, otherSlotDamage: null }
    : { latestSlot: b, latestSlotIndex: 1, otherSlotDamage: null };
}

const damageAt = (offset: number, found: string): Damage => ({
  file: dataDirNames.hardState,
  offset,
  expected: 'the term and vote of this node',
  found,
});

/** Returns `null` if a slot is damaged and the other records no start. */
export async function wasEverStarted(disk: Disk): Promise<boolean | null> {
  const slots = (await readSlots(disk, null)) ?? [];
  if (slots.some((slot) => typeof slot !== 'string' && slot.state.boot > 0)) return true;
  return slots.some((slot) => typeof slot === 'string') ? null : false;
}

/**
 * Returns each slot or a description of its corruption, or `null` if the file does not exist.
 * `nodeId` is the expected owner.
 */
async function readSlots(
  disk: Disk,
  nodeId: NodeId | null,
): Promise<readonly [HardStateSlot | string, HardStateSlot | string] | null> {
  const file = await disk.open(dataDirNames.hardState, 'read');
  if (file === null) return null;
  const slotAt = async (at: number) => {
    const bytes = await tryRead(() => file.read(at, slotBytes));
    return bytes === unreadable
      ? bytes
      : decodeVerified(dataDirNames.hardState, () => decodeSlot(bytes, nodeId));
  };
  return withFile(file, async () => [await slotAt(0), await slotAt(slotBytes)]);
}

function encodeSlot(generation: number, nodeId: NodeId, state: SavedState): Uint8Array {
  const { suspect } = state;
  const fields = [
    encodeU64(generation),
    encodeText(nodeId),
    encodeU64(state.term),
    encodeText(state.votedFor ?? ''),
    encodeU64(state.boot),
    encodeFlag(suspect !== null),
    ...(suspect === null ? [] : [encodePosition(suspect)]),
  ];
  const slot = new Uint8Array(slotBytes);
  slot.set(wrapInEnvelope(format, concatBytes(fields)));
  return slot;
}

function decodeSlot(bytes: Uint8Array, nodeId: NodeId | null): HardStateSlot | string {
  const unwrapped = unwrapEnvelope(format, bytes);
  if (typeof unwrapped === 'string') return unwrapped;
  const reader = new Reader(unwrapped.body, dataDirNames.hardState);
  const generation = reader.u64();
  const owner = reader.text();
  if (nodeId !== null && owner !== nodeId) return `the state of node ${owner}`;
  const state = {
    term: term(reader.u64()),
    votedFor: parseNodeId(reader.text()),
    boot: bootNumber(reader.u64()),
    suspect: reader.flag() ? { index: logIndex(reader.u64()), term: term(reader.u64()) } : null,
  };
  return { generation, state };
}
