import {
  decode,
  fields,
  flag,
  lineage,
  list,
  logIndex,
  longBytes,
  nested,
  position,
  record,
  shortBytes,
  text,
  whole,
} from './binary.ts';
import { decodeEntry, decodeSnapshotMeta, encodeSnapshotMeta } from './entry.ts';
import { digestPoint } from './peer/node-messages.ts';
import { encode } from './writer.ts';

/* The payloads of backup objects, before any encryption or checksum is applied. */

/** The cluster time and the wall-clock time at the same moment. */
const clockPair = record({ clusterMs: whole, wallMs: whole });
export type ClockPair = ReturnType<typeof clockPair.read>;

/** A contiguous range of committed entries. */
const increment = fields({
  /** The position and hash of the preceding entry. The hash is empty if unknown. */
  before: position,
  beforeHash: shortBytes,
  /** In increasing order. Times between two pairs are interpolated linearly. */
  clocks: list(clockPair),
  /**
   * State digests that a majority of voters agreed on, at indexes in or shortly before this range.
   */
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

/** The right to continue the stored log up to `last`. `hash` covers the entries, and is empty for a full copy. */
const continuation = fields({ last: position, hash: shortBytes });
export type Continuation = ReturnType<typeof continuation.read>;

export const encodeContinuation = (value: Continuation): Uint8Array =>
  encode((to) => continuation.write(to, value));
/** @throws ERR_BAD_FRAME */
export const decodeContinuation = (bytes: Uint8Array): Continuation =>
  decode(bytes, 'a continuation', continuation.read);

/**
 * The manifest of a full backup. It is stored after all chunks, and marks the backup as complete.
 */
const fullCopy = fields({
  meta: nested(encodeSnapshotMeta, decodeSnapshotMeta),
  /** The hash of the entry at `meta.index`, or empty if unknown. */
  entryHash: shortBytes,
  revision: whole,
  wallMs: whole,
  /** The state digest. */
  digest: text,
  pieces: whole,
  /**
   * True if this copy was rebuilt from the previous full copy and its increments, which verifies
   * them. False if it was taken from a node's state.
   */
  isRestored: flag,
});
export type FullCopy = ReturnType<typeof fullCopy.read>;

export const encodeFullCopy = (value: FullCopy): Uint8Array =>
  encode((to) => fullCopy.write(to, value));
/** @throws ERR_BAD_FRAME */
export const decodeFullCopy = (bytes: Uint8Array): FullCopy =>
  decode(bytes, 'a full copy', fullCopy.read);

/** A cluster's claim to an epoch, and the position after which the epoch starts. */
const epochClaim = fields({
  clusterName: text,
  lineage,
  /** All entries and revisions of this epoch are higher than these. */
  index: logIndex,
  revision: whole,
  /** The address of the node that starts the epoch, for display. */
  address: text,
  /**
   * True if an operator forced the new epoch. Members of the old epoch that are still running then
   * do not object to the claim.
   */
  isForced: flag,
});
export type EpochClaim = ReturnType<typeof epochClaim.read>;

export const encodeEpochClaim = (value: EpochClaim): Uint8Array =>
  encode((to) => epochClaim.write(to, value));
/** @throws ERR_BAD_FRAME */
export const decodeEpochClaim = (bytes: Uint8Array): EpochClaim =>
  decode(bytes, 'an epoch claim', epochClaim.read);

/**
 * The outcome of a claim: the epoch has started, or the claim was abandoned. The first outcome
 * written wins.
 */
const epochOutcome = fields({ hasBegun: flag });

export const encodeEpochOutcome = (hasStarted: boolean): Uint8Array =>
  encode((to) => epochOutcome.write(to, { hasBegun: hasStarted }));
/** @throws ERR_BAD_FRAME */
export const decodeEpochOutcome = (bytes: Uint8Array): boolean =>
  decode(bytes, 'an epoch outcome', epochOutcome.read).hasBegun;
