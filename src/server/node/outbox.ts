import type { NodeId } from '../../base/index.ts';
import type { Message } from '../../core/raft/index.ts';
import type { PeerLinks } from '../../io/interfaces/index.ts';
import type { NodeMessage } from '../../protocol/index.ts';

type Frame = { messages: Message[]; nodeMessages: NodeMessage[] };

/** Collects the messages of one loop iteration, so that each peer receives them in one frame. */
export class Outbox {
  readonly #links: PeerLinks;
  readonly #besides: (to: NodeId) => NodeMessage | null;
  #byPeer = new Map<NodeId, Frame>();

  /** @param piggyback  returns an extra message to attach to a frame that is being sent anyway. */
  constructor(links: PeerLinks, besides: (to: NodeId) => NodeMessage | null = () => null) {
    this.#links = links;
    this.#besides = besides;
  }

  add(to: NodeId, message: NodeMessage): void {
    this.#for(to).nodeMessages.push(message);
  }

  addCore(to: NodeId, message: Message): void {
    this.#for(to).messages.push(message);
  }

  flush(): void {
    if (this.#byPeer.size === 0) return;
    for (const [to, frame] of this.#byPeer) {
      const besides = this.#besides(to);
      if (besides !== null) frame.nodeMessages.push(besides);
      this.#links.send(to, frame);
    }
    // Avoid `clear()`: V8 allocates the new table of an old-generation map in the old generation
    // too. Every sent entry, with the network buffer it arrived in, would then stay alive until the
    // next full collection.
    this.#byPeer = new Map();
  }

  #for(to: NodeId): Frame {
    let frame = this.#byPeer.get(to);
    if (frame === undefined) {
      frame = { messages: [], nodeMessages: [] };
      this.#byPeer.set(to, frame);
    }
    return frame;
  }
}
