import { isLoopback } from '../../../base/index.ts';
import type { OldSecretStatus, SecretUser } from '../../../operations/status/old-secrets.ts';
import type { OpenAccessStatus } from '../../../operations/status/open-access.ts';
import type { OptionalSecurityStatus } from '../../../operations/status/optional-security.ts';
import { formatElapsed } from '../../kit/output/table.ts';

const shownMax = 5;

export function formatOldSecret({ secret, users, next }: OldSecretStatus): string {
  const shown = users.slice(0, shownMax).map(formatUser);
  const more = users.length > shownMax ? [`${users.length - shownMax} more (--json)`] : [];
  const usage =
    users.length === 0 ? 'not used so far' : `used by ${[...shown, ...more].join(', ')}`;
  return `${secret}, ${usage}; ${next}`;
}

function formatUser({ program, address, connections, agoMs }: SecretUser): string {
  const when = connections > 0 ? 'now' : `${formatElapsed(agoMs)} ago`;
  return `${program === '' ? 'a client' : program} at ${address} ${when}`;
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
