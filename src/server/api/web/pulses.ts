import { type NodeId, type Revision, textOf } from '../../../base/index.ts';
import { nodeFile } from '../../../core/paths/index.ts';
import { fileAt, type View } from '../../../core/tree/index.ts';

type Heard = {
  readonly revision: Revision;
  readonly atMs: number;
  /** Since when something is committed that it has not spoken of; `null`: there is nothing. */
  readonly owesSinceMs: number | null;
  /** How long it took to do so the time before; `null`: not known. */
  readonly usualMs: number | null;
};

/**
 * When each member last said how far it is, in `/ctl/node/ID/applied`: all that a follower knows of other
 * followers. Who has nothing new to say is silent. By this node's own clock, as often as it looks.
 */
export class Pulses {
  #heard = new Map<NodeId, Heard>();

  /** @param workRevision  the newest that is more than such a word. */
  look(view: View, workRevision: Revision, ids: readonly NodeId[], nowMs: number): void {
    const next = new Map<NodeId, Heard>();
    for (const id of ids) {
      const file = fileAt(view, nodeFile(id, 'applied'));
      if (file === null) continue;
      const { body, changed: revision } = file;
      const before = this.#heard.get(id);
      const isSame = before?.revision === revision;
      const owedSinceMs = before?.owesSinceMs ?? null;
      const owes = Number(textOf(body.subarray(0, 20))) < workRevision;
      next.set(id, {
        revision,
        atMs: isSame ? before.atMs : nowMs,
        owesSinceMs: owes ? ((isSame ? owedSinceMs : null) ?? nowMs) : null,
        usualMs: isSame || owedSinceMs === null ? (before?.usualMs ?? null) : nowMs - owedSinceMs,
      });
    }
    this.#heard = next;
  }

  /** Since its last word was seen, and for how long the next one is late; `null`: not known. */
  of(id: NodeId, nowMs: number): { readonly sinceMs: number; readonly lateMs: number } | null {
    const heard = this.#heard.get(id);
    if (heard === undefined) return null;
    const { atMs, owesSinceMs, usualMs } = heard;
    const isKnown = owesSinceMs !== null && usualMs !== null;
    const lateMs = isKnown ? Math.max(0, nowMs - owesSinceMs - usualMs) : 0;
    return { sinceMs: nowMs - atMs, lateMs };
  }
}
