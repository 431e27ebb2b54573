// Reports replaced secrets that are still accepted, and the clients that use them.
import type { Health } from '../../client/index.ts';
import { parseTimestamp } from '../../protocol/index.ts';
import type { NamedClient } from '../access.ts';

export type SecretUser = {
  /** Empty if the client does not report a name. */
  readonly program: string;
  readonly address: string;
  readonly connections: number;
  readonly agoMs: number;
};

export type OldSecretStatus = {
  /** The environment variable that holds the secret, or the name of its client. */
  readonly secret: string;
  /** Most recently seen first. */
  readonly users: readonly SecretUser[];
  readonly next: string;
};

const variables = { rw: 'DOOZERD_OLD_SECRET', ro: 'DOOZERD_OLD_READ_ONLY_SECRET' } as const;

/**
 * Merges the nodes' reports on their old secrets. `nodes` lists the addresses of all members and
 * replicas.
 */
export function oldSecretsOfNodes(
  healths: readonly Health[],
  nodes: readonly string[],
): OldSecretStatus[] {
  const reports = healths.flatMap(({ oldSecrets }) => oldSecrets ?? []);
  return (['rw', 'ro'] as const).flatMap((which) => {
    const same = reports.filter(({ secret }) => secret === which);
    if (same.length === 0) return [];
    const users = mergeUsers(same.flatMap((one) => one.users));
    const secret = variables[which];
    const behind = users.map(({ address }) => address).filter((at) => nodes.includes(at));
    return [{ secret, users, next: nextRotationStep(secret, behind, users.length > 0) }];
  });
}

/**
 * Returns the next step of the rotation. `behind` lists the nodes that do not have the new secret
 * yet.
 */
function nextRotationStep(variable: string, behind: readonly string[], isUsed: boolean): string {
  if (behind.length > 0) {
    return `first restart ${behind.join(' and ')} with both secrets; until then, clients need the old one`;
  }
  const once = isUsed ? 'once all of them use the new one, ' : '';
  return `${once}restart the nodes without ${variable}, one at a time`;
}

/** Merges duplicates, since one program may connect to several nodes. */
function mergeUsers(all: readonly SecretUser[]): SecretUser[] {
  const users = new Map<string, SecretUser>();
  for (const user of all) {
    const key = `${user.address} ${user.program}`;
    const { connections = 0, agoMs = user.agoMs } = users.get(key) ?? {};
    users.set(key, {
      ...user,
      connections: connections + user.connections,
      agoMs: Math.min(agoMs, user.agoMs),
    });
  }
  return [...users.values()].sort((a, b) => a.agoMs - b.agoMs);
}

export const oldSecretsOfClients = (clients: readonly NamedClient[]): OldSecretStatus[] =>
  clients.filter(({ secretCount }) => secretCount > 1).map(clientSecretStatus);

function clientSecretStatus({ name, lastSeen }: NamedClient): OldSecretStatus {
  const old = lastSeen?.old ?? null;
  const agoMs = old === null ? 0 : Math.max(0, Date.now() - parseTimestamp(old.at));
  return {
    secret: name,
    users: old === null ? [] : [{ program: '', address: old.address, connections: 0, agoMs }],
    next: `once its clients use the new one, run \`doozer access drop-old ${name}\``,
  };
}
