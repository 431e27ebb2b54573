import { assert, noBytes } from '../../base/index.ts';
import type { LinksOf } from '../../life/index.ts';
import { closeCodes, helloOf, Links, PeerLink, type PeerLinkParts } from '../../links/index.ts';
import type { Process } from '../process.ts';
import type { End } from './connection.ts';
import type { SimNet } from './net.ts';

/** The links of a made-up node: the real ones, over made-up connections. No secret is ever set. */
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

  /** Takes a connection that a peer opened; false: it is closed at once. */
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
      // What comes before the link is up must not be lost.
      send: (bytes) => (link.peer === null ? end.send(bytes) : end.sendFrame(bytes)),
      // Not sent: whether the answer would come is looked up, which costs nothing.
      ping: () => {
        if (end.answersSigns()) link.sign();
      },
      close: (code, reason) => {
        // Nothing alters frames on the way: what does not decode was encoded wrongly.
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
