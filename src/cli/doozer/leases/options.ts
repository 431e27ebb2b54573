import type { CommandContext } from '../subcommand.ts';

export type LeaseOptions = {
  readonly owner?: string;
  readonly from?: string;
  readonly kind?: string;
  readonly length?: number;
  readonly empty?: boolean;
  readonly summary?: boolean;
  readonly yes?: boolean;
};

export type LeaseContext = CommandContext<LeaseOptions>;
