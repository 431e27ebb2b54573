// The ways in which a node of `doozer-etcd` behaves like etcd and unlike `doozerd`, whatever its flags.
import type { ServerProgram } from '../../base/index.ts';

/** An absent field means the behaviour of `doozerd` and `startNode`. */
export type ProgramProfile = {
  /** Selects the commands and options that messages name. */
  readonly program?: ServerProgram | undefined;
  /** `clusterName` applies only to a cluster that this node helps to bootstrap, like etcd's token. */
  readonly adoptsClusterName?: boolean;
  /** The address in the member list takes precedence over the configured one. */
  readonly followsMemberList?: boolean;
  /** A new node does not join while another member has its address, unless that one will time out. */
  readonly needsVacantAddress?: boolean;
};

export const doozerEtcdProfile: Required<ProgramProfile> = {
  program: 'doozer-etcd',
  adoptsClusterName: true,
  followsMemberList: true,
  needsVacantAddress: true,
};
