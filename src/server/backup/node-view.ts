import {
  anyIndex,
  ClusterError,
  type Lineage,
  type LogIndex,
  limits,
  logIndex,
  noTerm,
  sameLineage,
} from '../../base/index.ts';
import type { Position, SnapshotMeta } from '../../core/raft/index.ts';
import { type ClockPair, decodeEntry } from '../../protocol/index.ts';
import { estimateClockPairs, wallMsAt } from './clocks.ts';
import { type EntryIdentity, identifyEntry, totalBytes } from './entries.ts';
import type { LogResponse, NodeLog } from './types.ts';

/** A log response from a node that belongs to a cluster. */
export type NodeResponse = LogResponse & { readonly lineage: Lineage };

/** A position beyond every log. Reading from it returns the node's status and no entries. */
const beyondLog: Position = { index: anyIndex, term: noTerm };

/**
 * A copier's view of its node. Caches the node's epoch and its recent clock pairs, which map
 * cluster time to wall time.
 */
export class NodeView {
  readonly #node: NodeLog;
  readonly #wallMs: () => number;
  #lineage: Lineage | null = null;
  #clockPairs: ClockPair[] = [];

  constructor({ node, wallMs }: { readonly node: NodeLog; readonly wallMs: () => number }) {
    this.#wallMs = wallMs;
    this.#node = node;
  }

  /** Returns the node's status, or `null` if it is not in a cluster. */
  readStatus(signal: AbortSignal): Promise<NodeResponse | null> {
    return this.#request(beyondLog, 0, signal);
  }

  /** Like `readStatus`, but up to date. Returns `null` without a majority, or if the epoch has changed. */
  async readCurrentStatus(signal: AbortSignal): Promise<NodeResponse | null> {
    try {
      await this.#node.catchUp({ signal });
    } catch (error) {
      if (!(error instanceof ClusterError) || signal.aborted) throw error;
      return null;
    }
    return this.readEntriesAfter(beyondLog, 0, signal);
  }

  /**
   * Reads the entries after a position, if there are any. Returns `null` if the node's epoch
   * changed since the last request.
   */
  async readEntriesAfter(
    position: Position,
    waitMs: number,
    signal: AbortSignal,
  ): Promise<NodeResponse | null> {
    const before = this.#lineage;
    const response = await this.#request(position, waitMs, signal);
    const isSame = before !== null && response !== null && sameLineage(before, response.lineage);
    return isSame ? response : null;
  }

  /** Extends `response` with further committed entries, up to the size limit of an increment. */
  async readMoreEntries(
    response: NodeResponse,
    signal: AbortSignal,
    bytesMax: number = limits.backupIncrementBytesMax,
  ): Promise<NodeResponse> {
    const entries = [...response.entries];
    const digests = new Map(response.digests.map((digest) => [digest.index, digest]));
    let bytes = totalBytes(entries);
    let { committed } = response;
    while (bytes < bytesMax) {
      const last: EntryIdentity = identifyEntry(entries.at(-1) as Uint8Array);
      if (last.index >= committed.index) break;
      const more = await this.readEntriesAfter(last, 0, signal);
      if (more === null || more.entries.length === 0) break;
      ({ committed } = more);
      for (const digest of more.digests) digests.set(digest.index, digest);
      bytes += totalBytes(more.entries);
      entries.push(...more.entries);
    }
    return { ...response, entries, committed, digests: [...digests.values()] };
  }

  /** Extends or shortens `response` so that it ends at `index`. Returns `null` if that is not possible. */
  async readEntriesThrough(
    response: NodeResponse,
    index: LogIndex,
    signal: AbortSignal,
  ): Promise<NodeResponse | null> {
    const count = index - identifyEntry(response.entries[0] as Uint8Array).index + 1;
    const committed = { ...response.committed, index };
    // Another copier's increment exceeds the limit by less than one response.
    const bytesMax = 2 * limits.backupIncrementBytesMax;
    const { entries, digests } = await this.readMoreEntries(
      { ...response, committed },
      signal,
      bytesMax,
    );
    if (entries.length < count) return null;
    return {
      ...response,
      entries: entries.slice(0, count),
      digests: digests.filter((digest) => digest.index <= index),
    };
  }

  openSnapshot(signal: AbortSignal): ReturnType<NodeLog['state']> {
    return this.#node.state({ signal });
  }

  /**
   * Returns a time at which the state after the given entry was current. A stored snapshot can be
   * much older than its download, so the time comes from the entries that follow it.
   */
  async dateState(
    last: Pick<SnapshotMeta, 'index' | 'term' | 'time'>,
    signal: AbortSignal,
  ): Promise<number> {
    // Earlier pairs may predate a pause of the cluster time.
    this.#clockPairs = [];
    let after: Position = last;
    let latestTime = last.time;
    let hasSkippedToEnd = false;
    while (this.#clockPairs.length === 0) {
      const response = await this.readEntriesAfter(after, 0, signal);
      const bytes = response?.entries.at(-1);
      if (bytes !== undefined) {
        const entry = decodeEntry(bytes);
        [after, latestTime] = [entry, entry.time];
        if (entry.index === response?.committed.index) break;
      } else if (response === null || hasSkippedToEnd) break;
      else {
        // No entry follows, or the node has dropped it. Its last entry still gives the offset.
        after = { ...response.committed, index: logIndex(response.committed.index - 1) };
        hasSkippedToEnd = true;
      }
    }
    return Math.round(
      wallMsAt(this.#clockPairs.slice(0, 1), last.time) ??
        this.#wallMs() - (latestTime - last.time),
    );
  }

  /** Returns the clock pairs that date the entries of a response, and discards earlier pairs. */
  takeClockPairs({ committed, entries }: NodeResponse): readonly ClockPair[] {
    const { time } = decodeEntry(entries[0] as Uint8Array);
    const last = decodeEntry(entries.at(-1) as Uint8Array);
    const from = this.#clockPairs.findLastIndex(({ clusterMs }) => clusterMs < time);
    if (from > 0) this.#clockPairs.splice(0, from);
    // The next term starts at the time of the last entry, which its pair must not date.
    const untilMs = committed.term > last.term ? last.time : Number.POSITIVE_INFINITY;
    return this.#clockPairs.filter(({ clusterMs }) => clusterMs < untilMs);
  }

  #recordClockPairs({ clock, entries }: LogResponse): void {
    const pairs = this.#clockPairs;
    const last = pairs.at(-1);
    if (clock === null) {
      // The node does not know when the entries from before its start were committed.
      const decoded = entries.map((bytes) => decodeEntry(bytes));
      pairs.push(...estimateClockPairs(decoded, pairs, this.#wallMs()));
    } else if (clock.clusterMs !== last?.clusterMs || clock.wallMs !== last.wallMs)
      pairs.push(clock);
    pairs.splice(0, pairs.length - limits.backupClocksMax);
  }

  async #request({ index, term }: Position, waitMs: number, signal: AbortSignal) {
    const epochId = this.#lineage?.epochId ?? '';
    const response = await this.#node.entries({ epochId, index, term }, { waitMs, signal });
    const { lineage } = response;
    this.#lineage = lineage;
    this.#recordClockPairs(response);
    return lineage === null ? null : { ...response, lineage };
  }
}
