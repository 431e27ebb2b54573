import type { CommandContext } from '../subcommand.ts';

type InitOptions = {
  readonly seed: readonly string[];
  readonly seedCount?: string;
  readonly backup?: string;
  readonly deferBackup?: boolean;
};

export type InitContext = CommandContext<InitOptions>;
