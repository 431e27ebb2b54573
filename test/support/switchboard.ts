// Fake links between nodes in one process. Frames are encoded to bytes, so that nodes never share
// objects.
import type { BootNumber, NodeId } from '../../src/base/index.ts';
import type { Clock, PeerEvents, PeerLinks } from '../../src/io/interfaces/index.ts';
import {
  decodePeerFrame,
  encodePeerFrame,
  type PeerFrame,
  peerProtocol,
} from '../../src/protocol/index.ts';

type Endpoint = { readonly boot: BootNumber; readonly events: PeerEvents };
/** How many copies of a frame are delivered, and after how many simulated event loop iterations. */
export type FrameDelivery = { readonly copies: number; readonly delayRounds: number };
export type Rule = (from: NodeId, to: NodeId, frame: PeerFrame) => FrameDelivery | null;

const normalDelivery: FrameDelivery = { copies: 1, delayRounds: 0 };

export class Switchboard {
  readonly #clock: Clock;
  readonly #endpoints = new Map<NodeId, Endpoint>();
  readonly #cut = new Set<string>();
  /** Delivery rules. The first that returns a non-null result applies. */
  readonly rules: Rule[] = [];
  /** If true, frames are recorded in `sent`. */
  recording = false;
  readonly sent: { readonly from: NodeId; readonly to: NodeId; readonly frame: PeerFrame }[] = [];

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  links(self: NodeId, boot: BootNumber): PeerLinks & { readonly peers: () => NodeId[] } {
    let peers: NodeId[] = [];
    return {
      start: (events) => {
        this.#endpoints.set(self, { boot, events });
      },
      setPeers: (addresses) => {
        peers = [...addresses.keys()];
      },
      peers: () => peers,
      send: (to, frame) => this.#send(self, boot, to, frame),
      getProtocolVersion: (to) => (this.#endpoints.has(to) ? peerProtocol.newest : null),
      unsentBytes: () => 0,
      stop: async () => this.unplug(self),
    };
  }

  /** Simulates a process exit by closing all of the node's links. */
  unplug(id: NodeId): void {
    if (!this.#endpoints.delete(id)) return;
    for (const { events } of this.#endpoints.values()) events.onLinkClosed(id);
  }

  /**
   * Reports a closed link to both nodes. Frames continue to flow, as after an immediate reconnect.
   */
  close(a: NodeId, b: NodeId): void {
    this.#endpoints.get(a)?.events.onLinkClosed(b);
    this.#endpoints.get(b)?.events.onLinkClosed(a);
  }

  /** Silently drops all frames between two nodes. */
  cut(a: NodeId, b: NodeId): void {
    this.#cut.add(`${a} ${b}`);
    this.#cut.add(`${b} ${a}`);
  }

  /** Silently drops all frames between a node and `others`. */
  isolate(id: NodeId, others: Iterable<NodeId>): void {
    for (const other of others) if (other !== id) this.cut(id, other);
  }

  heal(): void {
    this.#cut.clear();
  }

  #send(from: NodeId, boot: BootNumber, to: NodeId, frame: PeerFrame): void {
    if (this.#endpoints.get(from)?.boot !== boot) return;
    if (this.recording) this.sent.push({ from, to, frame });
    const bytes = encodePeerFrame(frame);
    let fate = normalDelivery;
    for (const rule of this.rules) {
      const ruled = rule(from, to, frame);
      if (ruled === null) continue;
      fate = ruled;
      break;
    }
    const { copies, delayRounds } = fate;
    for (let i = 0; i < copies; i++) this.#deliver(from, boot, to, bytes.slice(), delayRounds);
  }

  #deliver(from: NodeId, boot: BootNumber, to: NodeId, bytes: Uint8Array, rounds: number): void {
    this.#clock.soon(() => {
      if (rounds > 0) return this.#deliver(from, boot, to, bytes, rounds - 1);
      if (this.#cut.has(`${from} ${to}`)) return;
      this.#endpoints.get(to)?.events.onFrame(from, boot, decodePeerFrame(bytes));
    });
  }
}
