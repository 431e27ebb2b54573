import { assert, noBytes } from '../../base/index.ts';
import type { LinksOf } from '../../server/lifecycle/index.ts';
import {
  closeCodes,
  helloOf,
  Links,
  PeerLink,
  type PeerLinkParts,
} from '../../server/peer/index.ts';
import type { Process } from '../process.ts';
import type { End } from './connection.ts';
import type { SimNet } from './net.ts';

/** The real peer links, running over simulated connections. They never use a secret. */
export class SimLinks extends Links {
  readonly #of: LinksOf & { readonly process: Process };

  constructor(net: SimNet, of: LinksOf & { readonly process: Process }) {
    super({
      ...of,
      clock: of.process,
      prng: net.chance,
      dial: (to, expect, events) =>
        linkOver(net.call(of.process, to, 'peer'), of, { dialled: true, expect, events }),
    });
    this.#of = of;
  }

  /**
   * Accepts an inbound peer connection. If it returns false, the connection is closed immediately.
   */
  open(end: End): boolean {
    if (!this.isRunning || this.isFull) return false;
    const events = this.inboundEvents('a peer');
    this.accept(linkOver(end, this.#of, { dialled: false, expect: () => null, events }));
    return true;
  }
}

function linkOver(
  end: End,
  of: LinksOf & { readonly process: Process },
  parts: Pick<PeerLinkParts, 'dialled' | 'expect' | 'events'>,
): PeerLink {
  const link: PeerLink = new PeerLink({
    ...parts,
    clock: of.process,
    hello: () => helloOf(of, noBytes),
    proofs: [],
    wrongProof: () => 0,
    wire: {
      get isOpen() {
        return end.isOpen;
      },
      get unsentBytes() {
        return end.unsentBytes;
      },
      // Handshake messages must not be lost.
      send: (bytes) => (link.peer === null ? end.send(bytes) : end.sendFrame(bytes)),
      // To save work, check whether a pong would arrive instead of sending a ping.
      ping: () => {
        if (end.answersSigns()) link.sign();
      },
      close: (code, reason) => {
        // The network never alters frames, so a decoding error indicates an encoder bug.
        assert(code !== closeCodes.badFrame, `frames decode: ${reason}`);
        end.close(code, reason);
      },
      cut: (reason) => end.cut(reason),
    },
  });
  end.events = {
    opened: () => link.opened(),
    message: (bytes) => link.received(bytes),
    progress: (direction) => link.progressed(direction),
    closed: (code, reason) => link.closed(code, reason),
  };
  return link;
}
