import type { Membership } from '../../src/base/index.ts';

export function sameMembership(a: Membership, b: Membership): boolean {
  const list = (x: readonly string[] | null, y: readonly string[] | null) =>
    x === y || (x !== null && y !== null && x.join() === y.join());
  return (
    list(a.voters, b.voters) &&
    list(a.outgoing, b.outgoing) &&
    list(a.learners, b.learners) &&
    list(a.learnersNext, b.learnersNext) &&
    list(a.parked, b.parked) &&
    a.addresses.size === b.addresses.size &&
    [...a.addresses].every(([id, address]) => b.addresses.get(id) === address)
  );
}
