import {
  type AccountLimitName,
  accountLimitNames,
  accountLimitOptions,
} from '../../protocol/index.ts';
import type { Flag } from '../arguments/flags.ts';
import { forceFlag } from '../arguments/shared-flags.ts';
import type { CommandContext } from '../subcommand.ts';

const limitDescriptions: Readonly<Record<AccountLimitName, string>> = {
  connections: 'the connections that the account may have on each node',
  watches: 'the watches and waits that the account may have on each node',
  leases: 'the leases that the account may have in the cluster',
  writesPerSecond: 'the writes per second that each node accepts from the account',
};

export const limitFlags = accountLimitNames.map((name) => ({
  name: accountLimitOptions[name],
  valuePlaceholder: 'n',
  description: `with limit, ${limitDescriptions[name]}, or "none"`,
}));

export const accessFlags = [
  {
    name: 'read',
    valuePlaceholder: 'glob',
    isRepeatable: true,
    description: 'a pattern that the account may read; may be repeated',
  },
  {
    name: 'write',
    valuePlaceholder: 'glob',
    isRepeatable: true,
    description: 'a pattern that the account may read and write; may be repeated',
  },
  {
    name: 'common-name',
    valuePlaceholder: 'name',
    isRepeatable: true,
    description:
      'the common name of a certificate that identifies the account in the etcd API; may be repeated',
  },
  {
    name: 'uri',
    valuePlaceholder: null,
    description: "print a URI with the voters, the CA's certificate and the new secret",
  },
  ...limitFlags,
  { ...forceFlag, description: 'drop-old: revoke the old secret even if it was used recently' },
] as const satisfies Flag[];

export type AccessContext = CommandContext<typeof accessFlags>;
