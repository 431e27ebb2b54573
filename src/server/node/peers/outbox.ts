import type { NodeId } from '../../../base/index.ts';
import type { Message } from '../../../core/raft/index.ts';
import type { PeerLinks } from '../../../io/interfaces/index.ts';
import type { NodeMessage } from '../../../protocol/index.ts';

type PendingFrame = { messages: Message[]; nodeMessages: NodeMessage[] };

/** Collects the messages of one loop iteration, so that each peer receives them in one frame. */
export class Outbox {
  readonly #links: PeerLinks;
  readonly #getPiggybackMessage: (to: NodeId) => NodeMessage | null;
  #framesByPeer = new Map<NodeId, PendingFrame>();

  /** @param getPiggybackMessage returns an extra message for a frame that is being sent anyway. */
  constructor(
    links: PeerLinks,
    getPiggybackMessage: (to: NodeId) => NodeMessage | null = () => null,
  ) {
    this.#links = links;
    this.#getPiggybackMessage = getPiggybackMessage;
  }

  add(to: NodeId, message: NodeMessage): void {
    this.#frameFor(to).nodeMessages.push(message);
  }

  addRaftMessage(to: NodeId, message: Message): void {
    this.#frameFor(to).messages.push(message);
  }

  flush(): void {
    if (this.#framesByPeer.size === 0) return;
    for (const [to, frame] of this.#framesByPeer) {
      const piggyback = this.#getPiggybackMessage(to);
      if (piggyback !== null) frame.nodeMessages.push(piggyback);
      this.#links.send(to, frame);
    }
    // Avoid `clear()`: V8 allocates the new table of an old-generation map in the old generation
    // too. Every sent entry, with the network buffer it arrived in, would then stay alive until the
    // next full collection.
    this.#framesByPeer = new Map();
  }

  #frameFor(to: NodeId): PendingFrame {
    let frame = this.#framesByPeer.get(to);
    if (frame === undefined) {
      frame = { messages: [], nodeMessages: [] };
      this.#framesByPeer.set(to, frame);
    }
    return frame;
  }
}
