import type { PeerLinks } from '../io/interfaces/index.ts';
import type { SimProcess } from './process.ts';
import type { InstanceId, Witness } from './witness.ts';

/**
 * Wraps a node's peer links so that the checkers observe every frame that the node sends or
 * receives.
 */
export function observedLinks(
  links: PeerLinks,
  name: InstanceId,
  witness: Witness,
  process: SimProcess,
): PeerLinks {
  return {
    start: (events) =>
      links.start({
        ...events,
        frame: (from, boot, frame) => {
          witness.onReceive(name, from, process.cameMs);
          events.frame(from, boot, frame);
        },
        reported: (peer, ...what) => {
          witness.met(name, peer);
          return events.reported(peer, ...what);
        },
      }),
    setPeers: (addresses) => links.setPeers(addresses),
    versionOf: (peer) => links.versionOf(peer),
    unsentBytes: (to) => links.unsentBytes(to),
    stop: () => links.stop(),
    send: (to, frame) => {
      // Without a link the frame is dropped.
      if (links.versionOf(to) !== null) witness.sent(name, to, frame);
      links.send(to, frame);
    },
  };
}
