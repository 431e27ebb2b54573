// Reads the part of the history that has gaps, for `doozer history`. Its records lack the written values.
import type { Client } from '../../client/index.ts';
import type { PastChange } from '../../protocol/native/index.ts';
import { type BusyGap, readHistory } from './retained-history.ts';

type OlderChanges = {
  /** The revision that they follow. */
  readonly after: number;
  readonly changes: readonly PastChange[];
  readonly busyGaps: readonly BusyGap[];
};

/** Returns the selected changes before revision `end`, or `null` if the history has no older part. */
export async function readOlderChanges(
  client: Client,
  glob: string,
  { end, includesBodies }: { readonly end: number; readonly includesBodies: boolean },
  isSelected: (change: PastChange) => boolean,
): Promise<OlderChanges | null> {
  const history = await readHistory(client, glob, null, includesBodies, { allowsGaps: true });
  if (history.getCompleteAfter() === history.after) return null;
  const changes: PastChange[] = [];
  for await (const change of history.changes) {
    if (change.revision >= end) break;
    if (isSelected(change)) changes.push(change);
  }
  return { after: history.after, changes, busyGaps: [...history.busyGaps.values()] };
}

/**
 * Returns the values that `changes` wrote, by revision. Each is either current, or known to the change that
 * replaced it. It is missing if the history has dropped that change.
 */
export async function findWrittenBodies(
  client: Client,
  glob: string,
  changes: readonly PastChange[],
): Promise<ReadonlyMap<number, Uint8Array>> {
  const wanted = new Set(changes.filter(({ kind }) => kind === 'set').map((one) => one.revision));
  const bodies = new Map<number, Uint8Array>();
  const offer = (revision: number, body: Uint8Array): void => {
    if (wanted.delete(revision)) bodies.set(revision, body);
  };
  if (wanted.size === 0) return bodies;
  for await (const { body, revision } of client.walk(glob)) offer(revision, body);
  if (wanted.size === 0) return bodies;
  const history = await readHistory(client, glob, null, true, { allowsGaps: true });
  for await (const { previous } of history.changes) {
    if (previous?.body) offer(previous.revision ?? 0, previous.body);
    if (wanted.size === 0) break;
  }
  return bodies;
}
