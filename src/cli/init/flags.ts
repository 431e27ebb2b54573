import { limits } from '../../base/index.ts';
import type { Flag } from '../arguments/flags.ts';
import type { CommandContext } from '../subcommand.ts';

export const initFlags = [
  {
    name: 'seed',
    valuePlaceholder: 'addrs',
    isRepeatable: true,
    description: `the comma-separated addresses of the first 3 to ${limits.votersMax} servers, or one DNS name for them`,
  },
  {
    name: 'seed-count',
    valuePlaceholder: 'count',
    description: 'the number of first servers, if a DNS name in --seed stands for several',
  },
  {
    name: 'backup',
    valuePlaceholder: 'store',
    description: 'an unused s3://BUCKET/PREFIX, a directory that all servers mount, or "none"',
  },
  {
    name: 'defer-backup',
    valuePlaceholder: null,
    description: 'do not access the store; the servers wait until you run "doozer backup init"',
  },
] as const satisfies Flag[];

export type InitContext = CommandContext<typeof initFlags>;
