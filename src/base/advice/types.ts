/** The programs that run a node. They differ in their flags, their unit and their operators' tools. */
export type ServerProgram = 'doozerd' | 'doozer-etcd';

/** What a new node must know about its cluster. */
type ClusterToJoin = {
  readonly clusterName: string;
  readonly leaderAddress: string | null;
  readonly backup?: { readonly store: string; readonly keyFingerprint: string | null } | null;
};

/** The parts of alarms, errors and log lines that depend on the program. Commands are in backquotes. */
export type Advice = {
  /** Returns how the operator sets this option of `doozerd`. */
  readonly option: (name: string) => string;
  /** The option that allows a host name on the etcd ports. */
  readonly etcdHostOption: string;
  /** The options that list other nodes. */
  readonly peerOptions: readonly string[];
  /** Returns the options that lead a node to the member at `address`. */
  readonly joinOptions: (address: string) => string;
  /** Returns the options that make a node reachable, at `address` if the machine has only one. */
  readonly listenOptions: (address: string | null, port: number) => string;
  /** Accompanies a logged `doozer` command that would not find the node by default. */
  readonly commandHint: string | null;

  readonly restart: string;
  readonly showLog: string;
  readonly showStatus: string;
  readonly transferLeadership: string;
  readonly checkDirectory: string;

  /** `spares` are the addresses of those that are ready to vote. */
  readonly replaceMember: (
    cluster: ClusterToJoin,
    lostIds: readonly string[],
    spares: readonly string[],
  ) => string;
  readonly fillSlot: (cluster: ClusterToJoin) => string;
  readonly addVoter: (cluster: ClusterToJoin) => string;
  readonly promote: (address: string) => string;
  readonly removeMember: (nodeId: string) => string;
  /** Continues "if it is permanently lost," for a member that does not vote. */
  readonly removeLostSpare: (nodeId: string) => string;
  readonly startInitialMembers: string;

  readonly recoverQuorum: string;
  /** Recovers a cluster of which only empty nodes are left. */
  readonly restoreBackup: string;
  /** The means by which a node continues alone with the data that it has. */
  readonly newEpoch: string;
  readonly recoverSoleVoter: string;
  /** A sentence. `isPartlyReadable` is true if a new epoch can start from the directory. */
  readonly recoverLastCopy: (directory: string, isPartlyReadable: boolean) => string;
  readonly recoverDamagedNode: (reason: string, clusterName: string, directory: string) => string;
  /** A whole log message, so that operators can search the manual and the source for it. */
  readonly otherClusterMessage: string;
  readonly joinOtherCluster: (moveCommand: string) => string;

  /** Continues after the operator has saved etcd.db. */
  readonly importEtcd: (databasePath: string) => string;
  readonly deleteData: string;
};
