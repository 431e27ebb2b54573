import { anyIndex, type Lineage, limits, noTerm, sameLineage } from '../../base/index.ts';
import type { Position } from '../../core/raft/index.ts';
import { snapshotDecoder, type TreeState } from '../../core/tree/index.ts';
import type { ClockPair } from '../../protocol/index.ts';
import { wallMsAt } from './clocks.ts';
import { bytesOf, type Place, placeOf } from './entries.ts';
import type { LogAnswer, NodeLog } from './types.ts';

/** What a node tells while it is in a cluster. */
export type NodeAnswer = LogAnswer & { readonly lineage: Lineage };

/** Beyond every log: who asks for what follows is only told how things are. */
const nowhere: Position = { index: anyIndex, term: noTerm };

/** The node beside which a copier works, as far as it is known. */
export class NodeView {
  readonly #node: NodeLog;
  #lineage: Lineage | null = null;
  #clocks: ClockPair[] = [];

  constructor(node: NodeLog) {
    this.#node = node;
  }

  /** How it is; `null`: it is in no cluster. */
  look(signal: AbortSignal): Promise<NodeAnswer | null> {
    return this.#ask(nowhere, 0, signal);
  }

  /** Entries after `place`, of which there may be none; `null`: the node is in another epoch than when it was last looked at. */
  async after(place: Position, waitMs: number, signal: AbortSignal): Promise<NodeAnswer | null> {
    const before = this.#lineage;
    const answer = await this.#ask(place, waitMs, signal);
    const isSame = before !== null && answer !== null && sameLineage(before, answer.lineage);
    return isSame ? answer : null;
  }

  /** `answer` with what else is committed by now, up to what one object holds. */
  async gathered(answer: NodeAnswer, signal: AbortSignal): Promise<NodeAnswer> {
    const entries = [...answer.entries];
    const digests = new Map(answer.digests.map((digest) => [digest.index, digest]));
    let bytes = bytesOf(entries);
    let { committed } = answer;
    while (bytes < limits.backupIncrementBytesMax) {
      const last: Place = placeOf(entries.at(-1) as Uint8Array);
      if (last.index >= committed.index) break;
      const more = await this.after(last, 0, signal);
      if (more === null || more.entries.length === 0) break;
      ({ committed } = more);
      for (const digest of more.digests) digests.set(digest.index, digest);
      bytes += bytesOf(more.entries);
      entries.push(...more.entries);
    }
    return { ...answer, entries, committed, digests: [...digests.values()] };
  }

  /** That of its newest snapshot. */
  async state(signal: AbortSignal): Promise<TreeState> {
    const decoder = snapshotDecoder();
    for await (const piece of (await this.#node.state({ signal })).pieces) decoder.push(piece);
    return decoder.finish();
  }

  /** What a clock on the wall showed at `time` of the cluster; `null`: not known. */
  wallMsAt(time: number): number | null {
    const wallMs = wallMsAt(this.clocksFrom(time), time);
    return wallMs === null ? null : Math.round(wallMs);
  }

  /** The pairs that say when entries from `time` on were committed. Earlier ones are forgotten. */
  clocksFrom(time: number): readonly ClockPair[] {
    const from = this.#clocks.findLastIndex(({ clusterMs }) => clusterMs <= time);
    if (from > 0) this.#clocks.splice(0, from);
    return [...this.#clocks];
  }

  async #ask({ index, term }: Position, waitMs: number, signal: AbortSignal) {
    const epochId = this.#lineage?.epochId ?? '';
    const answer = await this.#node.entries({ epochId, index, term }, { waitMs, signal });
    const { clock, lineage } = answer;
    this.#lineage = lineage;
    if (clock !== null && clock.clusterMs !== this.#clocks.at(-1)?.clusterMs) {
      this.#clocks.push(clock);
      if (this.#clocks.length > limits.backupClocksMax) this.#clocks.shift();
    }
    return lineage === null ? null : { ...answer, lineage };
  }
}
