import { previousReleaseVersion } from '../../core/tree/index.ts';
import {
  type BinaryCodec,
  bootNumber,
  decode,
  fields,
  lineage,
  nodeId,
  orNull,
  shortBytes,
  text,
  u16,
} from '../binary.ts';
import { encode } from '../writer.ts';
import { proofBytes } from './proof.ts';

/**
 * Versions of the peer protocol. A link uses the newest version that both ends support. A node does
 * not offer versions that are too old for its cluster's behaviour version.
 */
export const peerProtocol = { newest: 13, oldest: 12 } as const;

/** Returns the oldest peer protocol version that implies support for `behaviourVersion`. */
export const peerVersionFor = (behaviourVersion: number): number =>
  behaviourVersion > previousReleaseVersion ? peerProtocol.newest : peerProtocol.oldest;

const nonce: BinaryCodec<Uint8Array> = {
  write: shortBytes.write,
  read(from) {
    const { offset } = from;
    const bytes = from.bytesWithU16Length();
    const fits = bytes.length === 0 || bytes.length === proofBytes;
    return fits ? bytes : from.fail(`a nonce must be ${proofBytes} bytes or empty`, offset);
  },
};

/**
 * Each end of a link first identifies itself with a hello. Later versions only append fields, so a
 * hello of any version can be decoded, and a rejection can name both versions.
 */
const magic = 'dzp1';
const hello = fields({
  /** The newest and oldest peer protocol versions that the sender supports. */
  version: u16,
  oldestVersion: u16,
  nodeId,
  boot: bootNumber,
  clusterName: text,
  /** The sender's advertised host:port. */
  address: text,
  /** Unused, and always empty. */
  secretHash: shortBytes,
  /** `null` if the sender is still joining and does not know its cluster yet. */
  lineage: orNull(lineage),
  /**
   * `proofBytes` random bytes that the other end's proof must cover. Empty if there is no secret.
   */
  nonce,
});
export type PeerHello = ReturnType<typeof hello.read>;

export const encodePeerHello = (value: PeerHello): Uint8Array =>
  encode((to) => hello.write(to, value, magic));

/** @throws ERR_BAD_FRAME if `bytes` is not a hello. */
export const decodePeerHello = (bytes: Uint8Array): PeerHello =>
  decode(bytes, 'a peer hello', (from) => {
    from.expectMagic(magic);
    const read = hello.read(from);
    if (read.version > peerProtocol.newest) from.rest();
    return read;
  });
