// Recognises a failed connection whose cause is a secret or TLS setting. The reasons arrive as text,
// also from nodes of other releases.

/** The first match counts. */
const adviceByReason: readonly (readonly [RegExp, string])[] = [
  [
    /no response to the secret|may delay a wrong secret/,
    'check again, because this node may only be slow; if that persists, check that it has the same secret as the others and the URI (sk=)',
  ],
  [
    /permission denied|secret: peer|wrong secrets/,
    'check that this node has the same secret as the others, and that the URI has it too (sk=)',
  ],
  [
    /accepts only TLS/,
    'this node requires TLS, so use a doozers: URI, and check that all other nodes have TLS too',
  ],
  [
    /speak TLS|does not use TLS/,
    'this node seems to run without TLS, so restart it with the TLS settings of the others, or use a doozer: URI until then',
  ],
  [
    /wants a certificate|client certificate|presented none/,
    'this node requires a certificate from its CA, so check that the URI has one (tlscert=, tlskey=), as well as the other nodes',
  ],
  [
    /not signed by a trusted CA/,
    "check that this node's certificate is from the cluster's CA or tls-authority, and that the URI and all nodes trust that CA",
  ],
  [
    /its certificate is|peer certificate/,
    "check the addresses, dates and key usage of the nodes' certificates, and the machines' clocks",
  ],
];

/** Returns true if `reason` shows that a process runs at the address, but has other security settings. */
export const isMismatch = (reason: string | null | undefined): boolean =>
  adviseOnMismatch('', reason) !== null;

/** Returns the advice for a node that is unreachable for `reason`, or `null` unless that is a mismatch. */
export function adviseOnMismatch(
  address: string,
  reason: string | null | undefined,
): string | null {
  const row = adviceByReason.find(([pattern]) => pattern.test(reason ?? ''));
  return row === undefined ? null : `at ${address}: ${row[1]}`;
}
