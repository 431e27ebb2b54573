import {
  decode,
  fields,
  flag,
  lineage,
  list,
  logIndex,
  longBytes,
  position,
  record,
  shortBytes,
  text,
  whole,
  within,
} from './binary.ts';
import { decodeEntry, decodeSnapshotMeta, encodeSnapshotMeta } from './entry.ts';
import { digestPoint } from './peer/node-messages.ts';
import { encode } from './writer.ts';

/* What a backup holds, inside of what protects it. */

/** Cluster time and what a clock on the wall showed, at one moment. */
const clockPair = record({ clusterMs: whole, wallMs: whole });
export type ClockPair = ReturnType<typeof clockPair.read>;

/** Committed entries without a gap. */
const increment = fields({
  /** The entry before the first one, and its hash; an empty one: not known. */
  before: position,
  beforeHash: shortBytes,
  /** Rising. Between two of them time went evenly. */
  clocks: list(clockPair),
  /** What a majority of the voters held, at indexes here or soon before. */
  digests: list(digestPoint),
  entries: list(longBytes),
});
export type Increment = ReturnType<typeof increment.read>;

export const encodeIncrement = (value: Increment): Uint8Array =>
  encode((to) => increment.write(to, value));
/** @throws ERR_BAD_FRAME */
export const decodeIncrement = (bytes: Uint8Array): Increment =>
  decode(bytes, 'an increment', (from) => {
    const value = increment.read(from);
    let expected: number = value.before.index;
    for (const entry of value.entries) {
      const { index } = decodeEntry(entry);
      if (index !== ++expected) from.fail(`entry ${index} follows entry ${expected - 1}`);
    }
    return value;
  });

/** Stored last, it makes the pieces before it a full copy. */
const fullCopy = fields({
  meta: within(encodeSnapshotMeta, decodeSnapshotMeta),
  /** Of the entry at `meta.index`; empty: not known. */
  entryHash: shortBytes,
  revision: whole,
  wallMs: whole,
  /** Of the state. */
  digest: text,
  pieces: whole,
  /** Made of the full copy and the increments before it, which is their proof. `false`: a node's state. */
  isRestored: flag,
});
export type FullCopy = ReturnType<typeof fullCopy.read>;

export const encodeFullCopy = (value: FullCopy): Uint8Array =>
  encode((to) => fullCopy.write(to, value));
/** @throws ERR_BAD_FRAME */
export const decodeFullCopy = (bytes: Uint8Array): FullCopy =>
  decode(bytes, 'a full copy', fullCopy.read);

/** Who claims an epoch, and what is before it. */
const epochClaim = fields({
  clusterName: text,
  lineage,
  /** Everything of this epoch is after these. */
  index: logIndex,
  revision: whole,
  /** Where the node is that begins it, for people. */
  address: text,
  /** Somebody decided it, whoever may live: the members of before do not object. */
  isForced: flag,
});
export type EpochClaim = ReturnType<typeof epochClaim.read>;

export const encodeEpochClaim = (value: EpochClaim): Uint8Array =>
  encode((to) => epochClaim.write(to, value));
/** @throws ERR_BAD_FRAME */
export const decodeEpochClaim = (bytes: Uint8Array): EpochClaim =>
  decode(bytes, 'the claim of an epoch', epochClaim.read);

/** What became of a claim: the epoch has begun, or whoever claimed it was given up. The first to say so decides. */
const epochOutcome = fields({ hasBegun: flag });

export const encodeEpochOutcome = (hasBegun: boolean): Uint8Array =>
  encode((to) => epochOutcome.write(to, { hasBegun }));
/** @throws ERR_BAD_FRAME */
export const decodeEpochOutcome = (bytes: Uint8Array): boolean =>
  decode(bytes, 'what became of an epoch', epochOutcome.read).hasBegun;
