import type { BootNumber, Lineage, NodeId } from '../../base/index.ts';
import type { Client, ClientOptions, Lease } from '../../client/index.ts';
import type { EtcdImportedKey, ImportedAuth } from '../../core/tree/index.ts';
import type {
  Clock,
  Disk,
  Host,
  Logger,
  LogStore,
  PasswordHasher,
  PeerLinks,
  Random,
  TlsFiles,
} from '../../io/interfaces/index.ts';
import type { Secrets, Server, ServerDeps } from '../api/rpc/index.ts';
import type { ControllerOptions, EtcdListing, EtcdRetention } from '../autopilot/index.ts';
import type { BackupStore, ValueSearch } from '../backup/index.ts';
import type { LocalCopier, NodeOptions } from '../node/index.ts';
import type { RejoinNote, WalOptions } from '../wal/index.ts';
import type { Patience } from './patience.ts';
import type { ProgramProfile } from './profile.ts';

/** Options that are passed unchanged to the node's components. */
type ComponentOptions = Pick<NodeOptions, 'clusterName' | 'historyRevisions'> &
  Pick<ControllerOptions, 'silenceMs' | 'minVoters'> &
  Partial<
    Pick<
      NodeOptions,
      | 'eventSeconds'
      | 'historySeconds'
      | 'snapshotEveryBytes'
      | 'catchUpLogBytes'
      | 'applyStepDelayMs'
      | 'prefersLogToSnapshot'
      | 'memory'
      | 'packedEntries'
      | 'timing'
    >
  > &
  Partial<Pick<ControllerOptions, 'promoteAfterMs'>>;

/** Options that only the `Server` reads. */
type ServerOptions = Pick<
  ServerDeps,
  | 'auditedGlobs'
  | 'etcdProgressMs'
  | 'etcdTokenTtlMs'
  | 'ignoresUserCertificates'
  | 'limits'
  | 'reportedEtcdVersion'
>;

/** The options of a node instance. */
export type InstanceOptions = ComponentOptions &
  ProgramProfile &
  EtcdListing & {
    /**
     * Addresses (host:port) to attach through. If empty, the node bootstraps, resumes or consults the
     * boot cluster.
     */
    readonly attach: readonly string[];
    /**
     * Sorted addresses (host:port) of all initial nodes. The list must be the same on each of them.
     * Optional.
     */
    readonly seeds?: readonly string[];
    /** The behaviour version of a new cluster. The simulator lowers it, to finish an upgrade later. */
    readonly firstBehaviourVersion?: number;
    /** The number of initial voters. If set, each seed may stand for any number of nodes. */
    readonly seedCount?: number;
    /** The etcd peer URL of each seed. If set, a majority of the seeds can bootstrap the cluster. */
    readonly seedUrls?: ReadonlyMap<string, string>;
    /**
     * All members of a new in-memory cluster, including this node, with their addresses. Each is a
     * voter from the start, and the first bootstraps the cluster. If absent, members join one at a
     * time.
     */
    readonly founders?: ReadonlyMap<NodeId, string>;
    /** How long an automatic restore waits for an objection. Default: `limits.backupRestoreWaitMs`. */
    readonly restoreWaitMs?: number;
    /** If true, a start that needs the backup fails on invalid settings, instead of waiting for an operator. */
    readonly failsOnBadBackupSettings?: boolean;
    readonly server?: ServerOptions;
    /**
     * A replica is not a member and never counts towards a quorum. It reads the log from a node in
     * `attach`, or from any other node.
     */
    readonly isReplica?: boolean;
    /** The `doozer:` URI of the boot cluster, in which clusters are announced and discovered. */
    readonly bootUri: string | null;
    /** Interval between writes of this node's own state to the tree. */
    readonly pulseMs: number;
    /**
     * The data directory as shown to the user, or `null` for an in-memory node, whose data is lost on
     * exit.
     */
    readonly dataDirectory: string | null;
    /** The node leaves the cluster when it stops, although it has a data directory. */
    readonly leavesOnStop?: boolean;
    /** A voter changes places with a ready spare before it stops. */
    readonly handsOverSlot?: boolean;
    /** An empty string means no secret. Never logged. */
    readonly secrets: Secrets;
    readonly version: string;
    readonly etcdRetention?: EtcdRetention;
    /** The data with which the cluster starts if this node bootstraps it. */
    readonly initialEtcdData?: InitialEtcdData;
    /** Overrides for the log's segment sizes. */
    readonly wal?: Partial<WalOptions>;
  };

/** The contents of an etcd snapshot. */
export type InitialEtcdData = {
  readonly path: string;
  /** Equal on all members that have restored the same snapshot. */
  readonly description: string;
  /** Tells apart snapshots with the same description. */
  readonly digest: string;
  /** The estimated usage of the keys and leases. */
  readonly totalBytes: number;
  readonly revision: number;
  readonly leases: readonly { readonly id: bigint; readonly ttl: number }[];
  readonly auth?: ImportedAuth | null;
  /** Each chunk must fit into one `importKeys` action, and no key may occur twice. */
  readonly readChunks: () => Iterable<readonly EtcdImportedKey[]>;
  /** The changes of `revision`, if they are known. The chunks then have the keys as they were before. */
  readonly lastChanges?: readonly EtcdImportedKey[] | null;
};

/** The identity that a node's peer links present. */
export type LinkIdentity = {
  readonly nodeId: NodeId;
  readonly boot: BootNumber;
  /** The advertised address (host:port). */
  readonly address: string;
  /** Addresses at which members may be found, in addition to those in the membership. */
  readonly getExtraAddresses: () => readonly string[];
  readonly clusterName: string;
  /** The cluster that this node belongs to, or `null` until a joining node has learned it. */
  readonly lineage: () => Lineage | null;
  /** The cluster's behaviour version, as of this node's applied state. */
  readonly behaviourVersion: () => number;
  readonly secret: string;
  readonly oldSecret: string;
  /** Returns true while peers without a secret are accepted too. */
  readonly acceptsAnonymous: () => boolean;
  readonly logger: Logger;
};

/** Accepts client connections at the node's address. */
export type Listener = {
  /** @throws ERR_ADDRESS_IN_USE, ERR_BAD_ARGUMENT, both naming the address. */
  readonly start: () => Promise<void>;
  /** Lets pending requests finish, then closes. Idempotent. */
  readonly stop: () => Promise<void>;
};

/** Options for connecting to another node as an ordinary client. */
export type NodeClientOptions = ClientOptions & {
  /** Defaults to the TLS settings of this node's cluster. */
  readonly tls?: false | TlsFiles;
  /** The numeric address (IP:port) at which to dial the first of `addresses`, which is a name. */
  readonly via?: string | undefined;
  /** Timeout for reaching any of the nodes. */
  readonly openTimeoutMs?: number;
  readonly signal?: AbortSignal;
};

/** Access to the backup of committed data. */
export type InstanceBackup = {
  readonly openStore: () => Promise<BackupStore>;
  /** Resolves when everything that the node has committed is copied, or after a timeout. */
  readonly flush: () => Promise<void>;
  readonly copier: LocalCopier;
  readonly searchValues: ValueSearch;
  /** The text that the node publishes as its `--backup-keep`. Absent if it never prunes. */
  readonly keep?: string;
};

/** The reason with which a node rejects connections during a slow start. */
export const loadingReason = 'the node is loading its data';

export type LoadProgress = { readonly nodeId: NodeId; readonly step: string };

/** Name lookups, and the addresses of this machine. All addresses include a port. */
export type HostNetwork = {
  /** Returns the numeric addresses of `address`, or none if the lookup fails or times out. */
  readonly lookUp: (address: string) => Promise<readonly string[]>;
  readonly isOnThisMachine: (address: string) => boolean;
  /** Returns true if this node's own socket, and not a proxy, accepts connections at the address. */
  readonly isListenAddress: (address: string) => boolean;
};

/** The node's environment, real or simulated. */
export type Environment = {
  readonly clock: Clock;
  readonly random: Random;
  readonly hostname: string;
  /** If absent, each address stands for one node. */
  readonly network?: HostNetwork;
  /**
   * Returns the SHA-256 of a string in hexadecimal. If absent, per-client secrets are not
   * supported.
   */
  readonly sha256?: (text: string) => string;
  readonly passwordHasher?: PasswordHasher;
  readonly hasPeerCa?: boolean;
  /** True while TLS is optional. */
  readonly acceptsPlaintext?: boolean;
  /** See `NodeAdmissionDeps`. */
  readonly isLinkedFrom?: (id: NodeId, address: string) => boolean;
  readonly isMemberMachine?: ((address: string) => boolean) | undefined;
  /**
   * If true, an exception thrown while serving a request is rethrown, so that it fails the
   * simulator run.
   */
  readonly rethrowsInternalErrors?: boolean;
  /** Opens the data directory. Called once per instance. @throws ERR_DISK_FAILED */
  readonly openDisk: (directory: string) => Promise<Disk>;
  readonly createLinks: (identity: LinkIdentity) => PeerLinks;
  readonly createListener: (deps: { readonly server: Server; readonly logger: Logger }) => Listener;
  /** Wraps the node's log so that an observer can monitor it. */
  readonly observeLog?: (log: LogStore, identity: LinkIdentity) => LogStore;
  /** Called while the node reads its data directory, and with `null` after each step. */
  readonly onLoadProgress?: (progress: LoadProgress | null) => void;
  /** Absent if no backup is configured. */
  readonly backup?: InstanceBackup;
  /** The host process, if there is a real one. */
  readonly host?: Host;
  /**
   * Resolves to a client once a node responds. @throws ERR_UNREACHABLE, ERR_WRONG_CLUSTER,
   * ERR_ACCESS_DENIED
   */
  readonly connect: (options: NodeClientOptions) => Promise<Client>;
};

/**
 * Why an instance ended: it was stopped, it must restart on the same data directory, or the cluster
 * removed the node.
 */
export type InstanceEnd =
  /** `failure` is set if the data directory lacks data that the node had. */
  | { readonly kind: 'stopped'; readonly failure?: Error }
  | {
      readonly kind: 'restart';
      readonly rejoinNote?: RejoinNote | null;
      /** True if a member keeps its id, but not its data. */
      readonly isLogSetAside?: boolean;
    }
  | { readonly kind: 'removed'; readonly joinAddresses: readonly string[] };

/** The bootstrapping node's connection to the boot cluster, and its lease there. */
export type BootClusterLease = { readonly client: Client; readonly lease: Lease };

export type InstanceDeps = {
  readonly env: Environment;
  readonly options: InstanceOptions;
  /** The advertised address (host:port). */
  readonly address: string;
  readonly logger: Logger;
  /** Nodes to attach through, in addition to those on the command line. */
  readonly joinAddresses: readonly string[];
  /**
   * True after a removal. The instance then retries attaching indefinitely and never bootstraps.
   */
  readonly isRejoining: boolean;
  /** The previous instance's note, which a replica without a data directory cannot store. */
  readonly rejoinNote?: RejoinNote | null;
  /** If absent, timeouts do not grow. */
  readonly patience?: Patience;
  /** Aborted when the process shuts down or changes its address. Cancels a start in progress. */
  readonly shutdownSignal: AbortSignal;
};

/** Returns the number of voters with which the seeds bootstrap a cluster, or 0 without seeds. */
export const countSeeds = ({ seedCount, seeds = [] }: InstanceOptions): number =>
  seedCount ?? seeds.length;

/** Returns the addresses of cluster nodes that the operator configured. */
export const configuredAddresses = ({ attach, seeds = [] }: InstanceOptions): readonly string[] => [
  ...attach,
  ...seeds,
];
