// Groups leases by the client that holds them, so that a leak stands out.
import { formatShellCommand } from '../../../base/index.ts';
import type { LeaseFilter } from '../../../operations/leases.ts';
import type { LeaseEntry } from '../../../protocol/native/index.ts';
import { formatElapsed, formatTable } from '../../kit/output/table.ts';
import { formatFilter, orNone } from './filter.ts';

export type LeaseGroup = Pick<LeaseEntry, 'kind' | 'owner' | 'address'> & {
  readonly count: number;
  /** How many have no files. */
  readonly empty: number;
  /** The most frequent length, and how many leases have it. */
  readonly usualLengthMs: number;
  readonly usualLengthCount: number;
  /** A file of the latest lease that has the usual length and any files. */
  readonly examplePath: string | null;
};

function groupBy<Key>(leases: readonly LeaseEntry[], toKey: (lease: LeaseEntry) => Key) {
  const groups = new Map<Key, [LeaseEntry, ...LeaseEntry[]]>();
  for (const lease of leases) {
    const key = toKey(lease);
    if (groups.get(key)?.push(lease) === undefined) groups.set(key, [lease]);
  }
  return [...groups.values()].sort((a, b) => b.length - a.length);
}

/** Returns one group per kind, owner and address, largest first. */
export const groupLeases = (leases: readonly LeaseEntry[]): LeaseGroup[] =>
  groupBy(leases, ({ kind, owner, address }) => `${kind} ${owner} ${address}`).map((group) => {
    const [{ kind, owner, address }] = group;
    const [usual = group] = groupBy(group, ({ lengthMs }) => lengthMs);
    return {
      count: group.length,
      kind,
      owner,
      address,
      empty: group.filter(({ files }) => files === 0).length,
      usualLengthMs: usual[0].lengthMs,
      usualLengthCount: usual.length,
      examplePath: usual.findLast(({ files }) => files > 0)?.firstPath ?? null,
    };
  });

export const formatGroups = (groups: readonly LeaseGroup[]): string =>
  formatTable([
    ['COUNT', 'KIND', 'OWNER', 'FROM', 'USUAL LENGTH', 'EMPTY', 'EXAMPLE FILE'],
    ...groups.map((group) => [
      String(group.count),
      group.kind,
      orNone(group.owner),
      orNone(group.address),
      formatElapsed(group.usualLengthMs),
      String(group.empty),
      orNone(group.examplePath),
    ]),
  ]);

const fileWarning =
  'This deletes their files. Until "doozer finish-upgrade", and in older programs, a file with a TTL has a lease too, and is no leak.\n';

/**
 * Returns the commands that trace and revoke a group. Other programs may have the same name and address, so the
 * revocation is narrowed to the traits that most of the group shares.
 */
export function formatLeakAdvice(group: LeaseGroup, given: LeaseFilter): string {
  const { kind, owner, address, count } = group;
  const lengthMs = 2 * group.usualLengthCount > count ? group.usualLengthMs : null;
  const files = 2 * group.empty > count ? 0 : given.files;
  const filter = formatFilter({ kind, owner, address, lengthMs, files });
  return `If the first line is a leak, find and stop the program, and then end its leases:
  ${formatShellCommand(['doozer', 'clients', ...(address === '' ? [] : [address])])}
  ${formatShellCommand(['doozer', 'lease', 'revoke', ...filter])}
${files === 0 || group.empty === count ? '' : fileWarning}`;
}
