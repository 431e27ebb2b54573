const fnvOffset = 0xcbf29ce484222325n;
const fnvPrime = 0x100000001b3n;

/**
 * Derives the id of a member or cluster in the etcd API from its doozer id (FNV-1a). The result is
 * never 0, which means "no leader", and has 63 bits, because some clients parse it as signed.
 */
export function toEtcdId(id: string): bigint {
  let hash = fnvOffset;
  for (let i = 0; i < id.length; i++) {
    hash = BigInt.asUintN(64, (hash ^ BigInt(id.charCodeAt(i))) * fnvPrime);
  }
  return BigInt.asUintN(63, hash) || 1n;
}
