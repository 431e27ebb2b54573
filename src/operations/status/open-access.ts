// Reports what clients without a secret may do.
import type { Health } from '../../client/index.ts';

/** Each list has the addresses of nodes. A node that allows writes is in both. */
export type OpenAccessStatus = {
  readonly reads: readonly string[];
  readonly writes: readonly string[];
};

export function summariseOpenAccess(healths: readonly Health[]): OpenAccessStatus | null {
  const list = (selected: readonly Health[]): string[] =>
    [...new Set(selected.map(({ address }) => address))].sort();
  // Without a secret, doozer-etcd admits clients by certificates and addresses, as etcd does.
  const writable = healths.filter(
    ({ anonymousAccess, program }) => anonymousAccess === 'write' && program !== 'doozer-etcd',
  );
  const readable = healths.filter(({ anonymousAccess }) => anonymousAccess === 'read');
  const reads = list([...readable, ...writable]);
  return reads.length === 0 ? null : { reads, writes: list(writable) };
}
