import type { AccountLimitName } from '../../../protocol/index.ts';
import type { CommandContext } from '../subcommand.ts';

type AccessOptions = { readonly [Name in AccountLimitName]?: string } & {
  readonly read: readonly string[];
  readonly write: readonly string[];
  readonly commonName: readonly string[];
  readonly uri?: boolean;
};

export type AccessContext = CommandContext<AccessOptions>;
