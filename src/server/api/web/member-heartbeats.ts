import { decodeUtf8, type NodeId, type Revision } from '../../../base/index.ts';
import { nodeFile } from '../../../core/paths/index.ts';
import { fileAt, type View } from '../../../core/tree/index.ts';

type HeartbeatRecord = {
  readonly revision: Revision;
  readonly atMs: number;
  /** Since when the member has had a committed change to report, or `null` if it is up to date. */
  readonly behindSinceMs: number | null;
  /** How long the member took to report the previous change, or `null` if unknown. */
  readonly usualMs: number | null;
};

/**
 * Tracks when each member last reported its progress in `/ctl/node/ID/applied`, which is all that a
 * follower knows about other followers. A member with nothing new to report does not write. Times
 * come from this node's clock and are only as precise as the polling interval.
 */
export class MemberHeartbeats {
  #records = new Map<NodeId, HeartbeatRecord>();

  /** @param workRevision The latest revision that is not itself a progress report. */
  poll(view: View, workRevision: Revision, ids: readonly NodeId[], nowMs: number): void {
    const next = new Map<NodeId, HeartbeatRecord>();
    for (const id of ids) {
      const file = fileAt(view, nodeFile(id, 'applied'));
      if (file === null) continue;
      const { body, changed: revision } = file;
      const before = this.#records.get(id);
      const isSame = before?.revision === revision;
      const owedSinceMs = before?.behindSinceMs ?? null;
      const isBehind = Number(decodeUtf8(body.subarray(0, 20))) < workRevision;
      next.set(id, {
        revision,
        atMs: isSame ? before.atMs : nowMs,
        behindSinceMs: isBehind ? ((isSame ? owedSinceMs : null) ?? nowMs) : null,
        usualMs: isSame || owedSinceMs === null ? (before?.usualMs ?? null) : nowMs - owedSinceMs,
      });
    }
    this.#records = next;
  }

  /**
   * Returns the time since the member's last report and how overdue the next one is, or `null` if
   * unknown.
   */
  get(id: NodeId, nowMs: number): { readonly sinceMs: number; readonly lateMs: number } | null {
    const record = this.#records.get(id);
    if (record === undefined) return null;
    const { atMs, behindSinceMs, usualMs } = record;
    const isKnown = behindSinceMs !== null && usualMs !== null;
    const lateMs = isKnown ? Math.max(0, nowMs - behindSinceMs - usualMs) : 0;
    return { sinceMs: nowMs - atMs, lateMs };
  }
}
