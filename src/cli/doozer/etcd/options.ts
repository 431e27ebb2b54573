import type { CommandContext } from '../subcommand.ts';

/** Each mode's name, and its key in the options. */
export const mirrorModes = [
  ['follow', 'follow'],
  ['compare', 'compare'],
  ['cut-over', 'cutOver'],
  ['abort', 'abort'],
  ['take-over', 'takeOver'],
] as const;

export type EtcdOptions = {
  readonly skipHashCheck?: boolean;
  readonly skipUsers?: boolean;
  readonly follow?: boolean;
  readonly compare?: boolean;
  readonly cutOver?: boolean;
  readonly abort?: boolean;
  readonly takeOver?: boolean;
  readonly reload?: boolean;
  readonly guard?: boolean;
  readonly etcdCacert?: string;
  readonly etcdCert?: string;
  readonly etcdKey?: string;
  readonly etcdUser?: string;
  readonly mirrorEndpoints?: string;
  readonly yes?: boolean;
  readonly force?: boolean;
};

export type EtcdContext = CommandContext<EtcdOptions>;
