import { anyIndex, type Lineage, limits, noTerm, sameLineage } from '../../base/index.ts';
import type { Position } from '../../core/raft/index.ts';
import type { ClockPair } from '../../protocol/index.ts';
import { wallMsAt } from './clocks.ts';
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
  #lineage: Lineage | null = null;
  #clockPairs: ClockPair[] = [];

  constructor(node: NodeLog) {
    this.#node = node;
  }

  /** Returns the node's status, or `null` if it is not in a cluster. */
  readStatus(signal: AbortSignal): Promise<NodeResponse | null> {
    return this.#request(beyondLog, 0, signal);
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
  async readMoreEntries(response: NodeResponse, signal: AbortSignal): Promise<NodeResponse> {
    const entries = [...response.entries];
    const digests = new Map(response.digests.map((digest) => [digest.index, digest]));
    let bytes = totalBytes(entries);
    let { committed } = response;
    while (bytes < limits.backupIncrementBytesMax) {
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

  openSnapshot(signal: AbortSignal): ReturnType<NodeLog['state']> {
    return this.#node.state({ signal });
  }

  /** Converts a cluster time to wall time. Returns `null` if no clock pair is known. */
  wallMsAt(time: number): number | null {
    const wallMs = wallMsAt(this.trimAndGetClockPairsFrom(time), time);
    return wallMs === null ? null : Math.round(wallMs);
  }

  /**
   * Returns the clock pairs needed to compute the wall time of entries from `time` on, and discards
   * earlier pairs.
   */
  trimAndGetClockPairsFrom(time: number): readonly ClockPair[] {
    const from = this.#clockPairs.findLastIndex(({ clusterMs }) => clusterMs <= time);
    if (from > 0) this.#clockPairs.splice(0, from);
    return [...this.#clockPairs];
  }

  async #request({ index, term }: Position, waitMs: number, signal: AbortSignal) {
    const epochId = this.#lineage?.epochId ?? '';
    const response = await this.#node.entries({ epochId, index, term }, { waitMs, signal });
    const { clock, lineage } = response;
    this.#lineage = lineage;
    if (clock !== null && clock.clusterMs !== this.#clockPairs.at(-1)?.clusterMs) {
      this.#clockPairs.push(clock);
      if (this.#clockPairs.length > limits.backupClocksMax) this.#clockPairs.shift();
    }
    return lineage === null ? null : { ...response, lineage };
  }
}
