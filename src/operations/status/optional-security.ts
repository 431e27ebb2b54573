// Reports the nodes that accept plaintext or anonymous connections while TLS or a secret is introduced.
import type { Health } from '../../client/index.ts';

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
