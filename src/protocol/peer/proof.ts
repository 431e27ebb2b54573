import { decode } from '../binary.ts';
import { encode } from '../writer.ts';

/** The length of a proof, and of the nonce in a hello that requests one. */
export const proofBytes = 32;

/*
 * If the nodes have a secret, each end's second message is "dzq1" followed by a 32-byte proof. The
 * transport computes it as an HMAC of both hellos, including their nonces, keyed by the secret.
 */
const magic = 'dzq1';

/** `proof` must be `proofBytes` long. */
export const encodePeerProof = (proof: Uint8Array): Uint8Array =>
  encode((to) => {
    to.ascii(magic);
    to.writeBytes(proof);
  });

/** @throws ERR_BAD_FRAME if `bytes` is not a proof. */
export const decodePeerProof = (bytes: Uint8Array): Uint8Array =>
  decode(bytes, 'a peer proof', (from) => {
    from.expectMagic(magic);
    return from.take(proofBytes);
  });
