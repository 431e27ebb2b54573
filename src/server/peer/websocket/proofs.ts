import { createHmac, randomBytes, scryptSync, timingSafeEqual } from 'node:crypto';
import { noBytes } from '../../../base/index.ts';
import { proofBytes } from '../../../protocol/index.ts';
import type { Hellos, SecretProver } from '../index.ts';

/**
 * The scrypt cost of each guess for an attacker who recorded a proof. It takes about 50 ms, once
 * per node instance.
 */
const scryptCost = 2 ** 14;

/**
 * Derives the HMAC key from the secret, or returns `null` without a secret. The same secret gives a
 * different key in each cluster.
 */
function deriveProofKey(secret: string, clusterName: string): Uint8Array | null {
  if (secret === '') return null;
  return scryptSync(secret, `doozer peer\n${clusterName}`, proofBytes, { N: scryptCost });
}

/** Creates a nonce for one link. It is empty if there is no secret. */
export const createNonce = (proofs: readonly SecretProver[]): Uint8Array =>
  proofs.length === 0 ? noBytes : new Uint8Array(randomBytes(proofBytes));

/** Creates the provers for the current and the old secret, skipping an empty one. */
export function createProvers(
  secret: string,
  oldSecret: string,
  clusterName: string,
): readonly SecretProver[] {
  const secrets = [...new Set([secret, oldSecret])];
  return secrets.flatMap((candidate, i) => {
    const key = deriveProofKey(candidate, clusterName);
    return key === null ? [] : [createProver(key, i > 0)];
  });
}

const createProver = (key: Uint8Array, isOld: boolean): SecretProver => ({
  isOld,
  make: (by, hellos) => computeProof(key, by, hellos),
  isSame: (a, b) => a.length === b.length && timingSafeEqual(a, b),
});

/**
 * Computes one end's proof that it knows the secret. The HMAC covers both hellos, including nonces
 * and versions, and the sender's role. So a hello cannot be modified in transit, and a proof cannot
 * be replayed on another link or reflected.
 */
function computeProof(key: Uint8Array, by: keyof Hellos, hellos: Hellos): Uint8Array {
  const lengths = `${by} ${hellos.dialler.length} ${hellos.listener.length}\n`;
  const hmac = createHmac('sha256', key).update(lengths);
  return new Uint8Array(hmac.update(hellos.dialler).update(hellos.listener).digest());
}
