import type { CommandContext } from '../subcommand.ts';

type ConfigOptions = {
  readonly dryRun?: boolean;
  readonly minPrograms?: number;
  readonly to?: string;
  readonly wait?: string;
  readonly ifRevision?: number;
  readonly remove?: boolean;
  readonly type?: string;
};

export type ConfigContext = CommandContext<ConfigOptions>;
