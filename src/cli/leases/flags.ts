import type { Flag } from '../arguments/flags.ts';
import type { CommandContext } from '../subcommand.ts';

export const leaseFlags = [
  {
    name: 'owner',
    valuePlaceholder: 'name',
    description: 'select the leases of this client name, or of none with "-"',
  },
  {
    name: 'from',
    valuePlaceholder: 'ip',
    description: 'select the leases from this address, or from an unknown one with "-"',
  },
  {
    name: 'kind',
    valuePlaceholder: 'kind',
    description: 'select one kind: lease, session or etcd',
  },
  { name: 'length', valuePlaceholder: 'duration', description: 'select the leases of this length' },
  { name: 'empty', valuePlaceholder: null, description: 'select the leases without files' },
  {
    name: 'summary',
    valuePlaceholder: null,
    description: 'list: print only the number of leases per client',
  },
  {
    name: 'yes',
    aliases: ['y'],
    valuePlaceholder: null,
    description: 'revoke: do not ask for confirmation',
  },
] as const satisfies Flag[];

export type LeaseContext = CommandContext<typeof leaseFlags>;
