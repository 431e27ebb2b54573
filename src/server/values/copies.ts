// Recognises copies of damaged values.
import { differsByDigest, type File, StoredFile, type TreeState } from '../../core/tree/index.ts';
import { computeChecksum, matchesLocation } from './files.ts';

/** The state that a removed node had before it rejoined. */
export type AsideState = {
  readonly state: TreeState;
  /** Reads values of `state` without verifying them. */
  readonly readBodies: (files: readonly (File | null)[]) => Promise<(Uint8Array | undefined)[]>;
};

/** A replaced etcd value may have no digest, and is then verified by its checksum alone. */
export const isCopyOf = (file: StoredFile, body: Uint8Array): boolean =>
  matchesLocation(body, file) && !differsByDigest(file, body);

/** Lists the byte strings of a command: the values that it writes, and those that it compares. */
export function* listCommandValues(command: unknown): Generator<Uint8Array> {
  if (command instanceof Uint8Array) yield command;
  else if (typeof command === 'object' && command !== null)
    for (const part of Object.values(command)) yield* listCommandValues(part);
}

export type ValueSummary = { readonly length: number; readonly checksum: number };

/** Receives a candidate, with its position in the list of wanted values. */
export type OnValueFound = (position: number, body: Uint8Array) => Promise<void>;

/** Returns a function that gives the positions in `wanted` with the length and checksum of a body. */
export function createValueMatcher(
  wanted: readonly ValueSummary[],
): (body: Uint8Array) => readonly number[] {
  const byLength = new Map<number, Map<number, number[]>>();
  for (const [position, { length, checksum }] of wanted.entries()) {
    const byChecksum = byLength.get(length) ?? new Map<number, number[]>();
    const positions = byChecksum.get(checksum) ?? [];
    positions.push(position);
    byLength.set(length, byChecksum.set(checksum, positions));
  }
  return (body) => byLength.get(body.length)?.get(computeChecksum(body)) ?? [];
}

/** Returns the copies that a command contains of the evicted ones among `files`. */
export function findCopiesIn(
  command: unknown,
  files: readonly File[],
): Map<StoredFile, Uint8Array> {
  const evicted = files.filter(
    (file): file is StoredFile => file instanceof StoredFile && !file.isLoaded,
  );
  const match = createValueMatcher(evicted);
  const copies = new Map<StoredFile, Uint8Array>();
  for (const body of listCommandValues(command)) {
    for (const file of match(body).flatMap((position) => evicted[position] ?? []))
      if (isCopyOf(file, body)) copies.set(file, body);
  }
  return copies;
}
