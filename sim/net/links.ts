import { assert, noBytes, utf8 } from '../../src/base/index.ts';
import { proofBytes } from '../../src/protocol/index.ts';
import type { LinkIdentity } from '../../src/server/lifecycle/index.ts';
import {
  closeCodes,
  createHello,
  Links,
  PeerLink,
  type PeerLinkDeps,
  type SecretProver,
} from '../../src/server/peer/index.ts';
import type { SimProcess } from '../process.ts';
import type { Endpoint } from './connection.ts';
import type { SimNet } from './net.ts';

/** The real peer links, running over simulated connections. */
export class SimLinks extends Links {
  readonly #identity: LinkIdentity & { readonly process: SimProcess };

  constructor(net: SimNet, options: LinkIdentity & { readonly process: SimProcess }) {
    super({
      ...options,
      clock: options.process,
      prng: net.prng,
      dial: (to, checkHello, events) =>
        linkOver(net.dial(options.process, to, 'peer'), options, {
          isOutbound: true,
          checkHello,
          events,
        }),
    });
    this.#identity = options;
  }

  /**
   * Accepts an inbound peer connection. If it returns false, the connection is closed immediately.
   */
  acceptInbound(end: Endpoint): boolean {
    if (!this.isRunning || this.isAtInboundLinkLimit) return false;
    const events = this.createInboundEvents('a peer');
    this.accept(
      linkOver(end, this.#identity, { isOutbound: false, checkHello: () => null, events }),
    );
    return true;
  }
}

const nonce = new Uint8Array(proofBytes);

/** The proof depends on the same inputs as the real one, but is cheap instead of secure. */
const createProver = (secret: string): SecretProver => ({
  isOldSecret: false,
  createProof: (by, { dialler, listener }) => {
    const proof = new Uint8Array(proofBytes);
    [...utf8(`${secret} ${by}`), ...dialler, ...listener].forEach((byte, index) => {
      proof[index % proofBytes] = 31 * (proof[index % proofBytes] ?? 0) + byte;
    });
    return proof;
  },
  areProofsEqual: (a, b) => a.every((byte, index) => byte === b[index]),
});

function linkOver(
  end: Endpoint,
  options: LinkIdentity & { readonly process: SimProcess },
  deps: Pick<PeerLinkDeps, 'isOutbound' | 'checkHello' | 'events'>,
): PeerLink {
  const link: PeerLink = new PeerLink({
    ...deps,
    clock: options.process,
    createHello: () => createHello(options, options.secret === '' ? noBytes : nonce),
    provers: options.secret === '' ? [] : [createProver(options.secret)],
    onWrongProof: () => 0,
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
        if (end.simulatePing()) link.onHeartbeat();
      },
      close: (code, reason) => {
        // The network never alters frames, so a decoding error indicates an encoder bug.
        assert(code !== closeCodes.badFrame, `every peer frame must decode: ${reason}`);
        end.close(code, reason);
      },
      destroy: (reason) => end.destroy(reason),
    },
  });
  end.events = {
    onOpened: () => link.onOpen(),
    onMessage: (bytes) => link.onMessage(bytes),
    onProgress: (direction) => link.onProgress(direction),
    onClosed: (code, reason) => link.onClose(code, reason),
  };
  return link;
}
