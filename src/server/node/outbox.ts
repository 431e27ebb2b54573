import type { NodeId } from '../../base/index.ts';
import type { Message } from '../../core/raft/index.ts';
import type { PeerLinks } from '../../io/interfaces/index.ts';
import type { NodeMessage } from '../../protocol/index.ts';

type Frame = { messages: Message[]; nodeMessages: NodeMessage[] };

/** Collects what one turn has for each peer, so that it leaves as one frame. */
export class Outbox {
  readonly #links: PeerLinks;
  readonly #besides: (to: NodeId) => NodeMessage | null;
  #byPeer = new Map<NodeId, Frame>();

  /** @param besides  what goes along when a frame leaves anyway. */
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
    // Not `clear()`: V8 gives an old map an old table each time, and every entry that was sent would count as alive
    // until the next full collection, with the network buffer that it came in.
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
