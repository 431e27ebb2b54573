import { authorsVersion, deadlinesVersion } from '../../core/tree/index.ts';
import {
  bootNumber,
  decode,
  fields,
  lineage,
  nodeId,
  orNull,
  type Part,
  shortBytes,
  text,
  u16,
} from '../binary.ts';
import { encode } from '../writer.ts';
import { proofBytes } from './proof.ts';

/**
 * The peer protocol's versions. A link speaks the newest that both ends know. A node says that it speaks none before the
 * one whose speakers know the rules of its cluster.
 *
 * 2: the first that was released.
 * 3: after hellos and proofs each end says what it knows of starts (`starts.ts`), and from time to time that it runs.
 * 4: as 3; who speaks it knows behaviour version 3.
 * 5: adds the message `backup`; a node that speaks it knows behaviour version 4.
 */
export const peerProtocol = { newest: 5, oldest: 2 } as const;

/** Who speaks this version, or a later one, knows the rules of `behaviourVersion`. */
export const peerVersionFor = (behaviourVersion: number): number => {
  if (behaviourVersion >= deadlinesVersion) return 5;
  return behaviourVersion >= authorsVersion ? 4 : peerProtocol.oldest;
};

const nonce: Part<Uint8Array> = {
  write: shortBytes.write,
  read(from) {
    const { at } = from;
    const bytes = from.short();
    const fits = bytes.length === 0 || bytes.length === proofBytes;
    return fits ? bytes : from.fail(`a nonce is ${proofBytes} bytes, or none`, at);
  },
};

/**
 * The first message of either end of a link: who I am, before anything else is said. Later versions only append, so a
 * hello of any version can be read, and refused with both versions in the reason.
 */
const magic = 'dzp1';
const hello = fields({
  /** The newest and the oldest version of the peer protocol the sender speaks. */
  version: u16,
  oldestVersion: u16,
  nodeId,
  boot: bootNumber,
  clusterName: text,
  /** host:port where the sender can be dialled. */
  address: text,
  /** Empty; version 1 had a hash of the peers' secret here. */
  secretHash: shortBytes,
  /** `null` on a node that is still joining and has not heard of its cluster. */
  lineage: orNull(lineage),
  /** Fresh random bytes, `proofBytes` of them, that the other end's proof must cover; empty without a secret. */
  nonce,
});
export type PeerHello = ReturnType<typeof hello.read>;

export const encodePeerHello = (it: PeerHello): Uint8Array =>
  encode((to) => hello.write(to, it, magic));

/** @throws ERR_BAD_FRAME when `bytes` are not a hello. */
export const decodePeerHello = (bytes: Uint8Array): PeerHello =>
  decode(bytes, 'a peer hello', (from) => {
    from.magic(magic);
    const read = hello.read(from);
    if (read.version > peerProtocol.newest) from.rest();
    return read;
  });
