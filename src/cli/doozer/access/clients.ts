// Reads and formats the named clients, each of which has its own secret and permissions.
import { editDistance } from '../../../base/index.ts';
import type { Client } from '../../../client/index.ts';
import { accessDirectory, seenDirectory } from '../../../core/paths/index.ts';
import {
  type AccessEntry,
  type AccountLimits,
  isAccessName,
  type LastSeen,
  parseSeen,
  readAccess,
} from '../../../protocol/index.ts';
import type { Json } from '../../kit/output/output.ts';
import { formatElapsed, formatTable } from '../../kit/output/table.ts';

export type ClientPermissions = Pick<AccessEntry, 'read' | 'write' | 'commonNames'>;

export type NamedClient = {
  readonly name: string;
  /** `null` if the client's file is invalid, in which case it has no permissions. */
  readonly permissions: ClientPermissions | null;
  /** The reason why the client's file is ignored, or `null` if it is valid. */
  readonly invalidReason: string | null;
  readonly limits: AccountLimits | null;
  /** The number of valid secrets. */
  readonly secretCount: number;
  /** `null` if the client has never connected. */
  readonly lastSeen: LastSeen | null;
};

/** Lists the named clients. `timeoutMs` overrides the default timeout of each request. */
export async function listNamedClients(client: Client, timeoutMs?: number): Promise<NamedClient[]> {
  const requestOptions = timeoutMs === undefined ? {} : { timeoutMs };
  const seen = new Map<string, LastSeen | null>();
  for await (const { path, body } of client.walk(`${seenDirectory}/*`, requestOptions)) {
    seen.set(path.slice(seenDirectory.length + 1), parseSeen(body));
  }
  const clients: NamedClient[] = [];
  for await (const { path, body } of client.walk(`${accessDirectory}/*`, requestOptions)) {
    const name = path.slice(accessDirectory.length + 1);
    const entry = isAccessName(name) ? readAccess(body) : 'its name is not a valid client name';
    const [permissions, invalidReason] = typeof entry === 'string' ? [null, entry] : [entry, null];
    const secretCount = permissions?.secrets.length ?? 0;
    clients.push({
      name,
      permissions,
      invalidReason,
      limits: permissions?.limits ?? null,
      secretCount,
      lastSeen: seen.get(name) ?? null,
    });
  }
  return clients;
}

export const clientJson = ({
  name,
  permissions,
  secretCount,
  lastSeen,
  invalidReason,
  limits,
}: NamedClient): Json => ({
  name,
  read: permissions?.read ?? [],
  write: permissions?.write ?? [],
  lastSeen: lastSeen?.at ?? null,
  address: lastSeen?.address ?? null,
  oldSecrets: Math.max(0, secretCount - 1),
  oldLastSeen: lastSeen?.old?.at ?? null,
  ...(permissions?.commonNames && { commonNames: permissions.commonNames }),
  ...(limits && { limits }),
  ...(invalidReason !== null && { trouble: invalidReason }),
});

/** Formats the clients as a table, with one pattern per line so that it fits a terminal. */
export function formatClientTable(clients: readonly NamedClient[], nowMs: number): string {
  const rows = clients.flatMap(({ name, permissions, lastSeen }) => {
    const { read, write } = permissions ?? { read: [], write: [] };
    const first = [
      name,
      read[0] ?? '-',
      write[0] ?? '-',
      lastSeen === null ? 'never' : `${formatElapsed(nowMs - Date.parse(lastSeen.at))} ago`,
      lastSeen?.address ?? '-',
    ];
    const more = Array.from({ length: Math.max(read.length, write.length) - 1 }, (_, i) => [
      '',
      read[i + 1] ?? '',
      write[i + 1] ?? '',
    ]);
    return [first, ...more];
  });
  return formatTable([['NAME', 'READ', 'WRITE', 'LAST SEEN', 'FROM'], ...rows]);
}

/** Describes the permissions in words. Write permission implies read permission. */
export function formatPermissions({ read, write }: ClientPermissions): string {
  const reads = read.filter((pattern) => !write.includes(pattern));
  if (write.length === 0) return `may read ${reads.join(', ')}`;
  const both = `read and write ${write.join(', ')}`;
  return reads.length === 0 ? `may ${both}` : `may ${both}, and read ${reads.join(', ')}`;
}

/** Returns the name with the smallest edit distance to `text`, or `null` if `names` is empty. */
export function closestName(text: string, names: readonly string[]): string | null {
  const [first] = names
    .map((name) => ({ name, changes: editDistance(text, name) }))
    .sort((a, b) => a.changes - b.changes);
  return first?.name ?? null;
}
