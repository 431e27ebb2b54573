// Reports the nodes that accept plaintext or anonymous connections while TLS or a secret is introduced.
import type { Health } from '../../../client/index.ts';

/** Each list has the addresses of nodes. */
export type OptionalSecurityStatus = {
  readonly acceptPlaintext: readonly string[];
  readonly acceptAnonymous: readonly string[];
  /** These are still linked without TLS or the secret. */
  readonly peers: readonly string[];
};

export function summariseOptionalSecurity(
  healths: readonly Health[],
): OptionalSecurityStatus | null {
  const reports = healths.flatMap(({ address, optionalSecurity }) =>
    optionalSecurity ? [{ ...optionalSecurity, address }] : [],
  );
  if (reports.length === 0) return null;
  const list = (select: (report: (typeof reports)[number]) => readonly string[]): string[] =>
    [...new Set(reports.flatMap(select))].sort();
  return {
    acceptPlaintext: list((it) => (it.acceptsPlaintext ? [it.address] : [])),
    acceptAnonymous: list((it) => (it.acceptsAnonymous ? [it.address] : [])),
    peers: list((it) => it.peers),
  };
}

export function formatOptionalSecurity(status: OptionalSecurityStatus | null): [string, string][] {
  if (status === null) return [];
  const { acceptAnonymous, acceptPlaintext, peers } = status;
  const kinds = [
    { what: 'plaintext', nodes: acceptPlaintext, flag: '--tls-optional' },
    { what: 'no secret', nodes: acceptAnonymous, flag: '--secret-optional' },
  ].filter(({ nodes }) => nodes.length > 0);
  const accepted = kinds.map(
    ({ what, nodes }) => `peers and clients with ${what} are accepted by ${nodes.join(', ')}`,
  );
  const next =
    peers.length > 0
      ? `still linked that way: ${peers.join(', ')}; restart those with the new settings, or check their certificates and secrets`
      : `once all nodes respond to the new URI and all clients use it, restart the nodes without ${kinds.map(({ flag }) => flag).join(' and ')}, one at a time, replicas first`;
  return [['not secure', [...accepted, next].join('; ')]];
}
