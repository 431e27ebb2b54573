// Reports what clients without a secret may do.
import { isLoopback } from '../../../base/index.ts';
import type { Health } from '../../../client/index.ts';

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

/**
 * The title differs from `not secure`, for whose disappearance scripts wait during a rollout. A
 * cluster that has no secret and is reachable only from its own machine needs no warning.
 */
export function formatOpenAccess(status: OpenAccessStatus | null): [string, string][] {
  if (status === null) return [];
  const readOnly = status.reads.filter((address) => !status.writes.includes(address));
  const writable = status.writes.filter((at) => !isLoopback(at.slice(0, at.lastIndexOf(':'))));
  const rows: [string, string][] = [];
  if (writable.length > 0) {
    rows.push([
      'open access',
      `reads and writes are open to clients without a secret at ${writable.join(', ')}; see docs/operations/secure-rollout.md`,
    ]);
  }
  if (readOnly.length > 0) {
    rows.push([
      'open access',
      `reads are open to clients without a secret at ${readOnly.join(', ')}; to close them, restart those nodes without --anonymous-read, or create a client secret with \`doozer access add NAME --read GLOB\``,
    ]);
  }
  return rows;
}
