// Fuzzes the peer protocol. Decoded Raft messages are also passed to a follower.
import { unlessRejected } from '../check.mjs';
import { codec, golden } from '../codec.mjs';
import { load } from '../load.mjs';

const { firstMembership, createPrng } = await load('base/index');
const { defaultTiming } = await load('server/node/index');
const { createRaftOptions } = await load('server/node/components');
const protocol = await load('protocol/index');
const { Raft } = await load('core/raft/index');

const [self, ...peers] = ['A', 'B', 'C'].map((letter) => `NODE${letter.repeat(12)}`);
const origin = { index: 0, term: 0 };
const recovered = {
  hardState: { term: 1, votedFor: null },
  bootNumber: 1,
  snapshot: {
    ...origin,
    time: 0,
    membership: firstMembership(new Map([self, ...peers].map((id) => [id, `${id}:8046`]))),
    membershipAt: origin,
  },
  entries: [1, 2, 3].map((index) => ({ index, term: 1, time: 0, kind: 'noop' })),
  suspect: null,
};

/**
 * Passes the messages to a follower. Members trust each other (SECURITY.md), so an impossible
 * message may fail an invariant assertion, but must cause no other error.
 */
function step({ messages }, random) {
  const raft = new Raft(createRaftOptions({ id: self }, createPrng(1), recovered, defaultTiming));
  unlessRejected(['AssertionError'], () => {
    for (const message of messages) {
      raft.step({ kind: 'message', from: random.pick(peers), boot: 1, message });
      const persist = raft.takeOutput()?.persist;
      if (persist) raft.step({ kind: 'persisted', through: persist.lastPosition });
    }
  });
}

const peerCodec = (name, Name, more) =>
  codec({
    name,
    seeds: golden(new RegExp(`^${name}$`)),
    decode: protocol[`decode${Name}`],
    encode: protocol[`encode${Name}`],
    ...more,
  });

export const parsers = [
  peerCodec('peer-hello', 'PeerHello', { weight: 2 }),
  peerCodec('peer-proof', 'PeerProof'),
  peerCodec('starts', 'StartsReport', { weight: 2 }),
  peerCodec('known-starts', 'KnownStarts'),
  peerCodec('revert-record', 'RevertRecord'),
  peerCodec('entry', 'Entry', { weight: 2 }),
  peerCodec('snapshot-meta', 'SnapshotMeta', { weight: 2 }),
  peerCodec('peer-frame', 'PeerFrame', { weight: 20, use: step }),
];
