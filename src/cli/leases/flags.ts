import type { Flag } from '../arguments/flags.ts';
import type { CommandContext } from '../subcommand.ts';
import { filterFlags } from './filter.ts';

export const leaseFlags = [
  ...filterFlags,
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
