import { createHmac, randomBytes, scryptSync, timingSafeEqual } from 'node:crypto';
import { noBytes } from '../../../base/index.ts';
import { proofBytes } from '../../../protocol/index.ts';
import type { Hellos, Proofs } from '../index.ts';

/** Work that scrypt does for each guess of who recorded a proof; some 50 ms, once a life of a node. */
const scryptCost = 2 ** 14;

/** What proofs are made with; `null` without a secret. One secret makes another key in another cluster. */
function proofKeyOf(secret: string, clusterName: string): Uint8Array | null {
  if (secret === '') return null;
  return scryptSync(secret, `doozer peer\n${clusterName}`, proofBytes, { N: scryptCost });
}

/** Fresh for each link; empty without a secret. */
export const nonceFor = (proofs: readonly Proofs[]): Uint8Array =>
  proofs.length === 0 ? noBytes : new Uint8Array(randomBytes(proofBytes));

/** Of the secret in use, and of the one that it replaces. An empty one is not set. */
export function proofsOf(
  secret: string,
  oldSecret: string,
  clusterName: string,
): readonly Proofs[] {
  const secrets = [...new Set([secret, oldSecret])];
  return secrets.flatMap((one, i) => {
    const key = proofKeyOf(one, clusterName);
    return key === null ? [] : [proofsWith(key, i > 0)];
  });
}

const proofsWith = (key: Uint8Array, isOld: boolean): Proofs => ({
  isOld,
  make: (by, hellos) => proofOf(key, by, hellos),
  isSame: (a, b) => a.length === b.length && timingSafeEqual(a, b),
});

/**
 * What one end says to show that it knows the secret. It covers all that both said, nonces and versions too, and
 * which end says it: nothing can be changed on the way, shown again on another link, or sent back.
 */
function proofOf(key: Uint8Array, by: keyof Hellos, hellos: Hellos): Uint8Array {
  const lengths = `${by} ${hellos.dialler.length} ${hellos.listener.length}\n`;
  const hmac = createHmac('sha256', key).update(lengths);
  return new Uint8Array(hmac.update(hellos.dialler).update(hellos.listener).digest());
}
