// Formats the named clients, each of which has its own secret and permissions.
import { editDistance } from '../../../base/index.ts';
import type { ClientPermissions, NamedClient } from '../../../operations/access.ts';
import type { Json } from '../../kit/output/output.ts';
import { formatElapsed, formatTable } from '../../kit/output/table.ts';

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
