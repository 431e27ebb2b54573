import type { BootNumber, Lineage, NodeId } from '../../base/index.ts';
import type { Client, ClientOptions, Lease } from '../../client/index.ts';
import type {
  Clock,
  Disk,
  Host,
  Logger,
  LogStore,
  PeerLinks,
  Random,
  TlsFiles,
} from '../../io/interfaces/index.ts';
import type { Secrets, Server, ServerLimits } from '../api/rpc/index.ts';
import type { ControllerOptions } from '../autopilot/index.ts';
import type { Restored, StoredCluster, Vault } from '../backup/index.ts';
import type { LocalCopier, NodeOptions } from '../node/index.ts';
import type { WalOptions } from '../wal/index.ts';

/** What the parts of a node take as it is given. */
type PassedOn = Pick<NodeOptions, 'clusterName' | 'historyRevisions'> &
  Pick<ControllerOptions, 'silenceMs' | 'minVoters'> &
  Partial<
    Pick<
      NodeOptions,
      | 'eventSeconds'
      | 'historySeconds'
      | 'snapshotEveryBytes'
      | 'logKeptBytes'
      | 'memory'
      | 'packedEntries'
      | 'timing'
    >
  > &
  Partial<Pick<ControllerOptions, 'promoteAfterMs'>>;

/** How a node runs, as far as its life is concerned. */
export type LifeOptions = PassedOn & {
  /** host:port of nodes to attach through; empty: found, continue, or look up in the boot cluster. */
  readonly attach: readonly string[];
  /**
   * host:port of all first nodes of the cluster, sorted; the same list on each of them. Absent or empty: none
   * was given.
   */
  readonly seeds?: readonly string[];
  /**
   * All members of a new cluster without folders, with their addresses, this node too: each votes from the start. The
   * first one founds it. Absent: members join one after the other.
   */
  readonly founders?: ReadonlyMap<NodeId, string>;
  /** Other than the defaults, in the simulator. */
  readonly serverLimits?: Partial<ServerLimits>;
  /** No member: it reads the log from a node of `attach`, or any other, and counts in no majority. */
  readonly isReplica?: boolean;
  /** `doozer:` URI of the cluster where clusters are announced and found. */
  readonly bootUri: string | null;
  /** Pause between two writes of this node's own state. */
  readonly pulseMs: number;
  /** Where log and snapshots live, for people; `null`: nowhere, and the node ends with the process. */
  readonly dataFolder: string | null;
  /** Empty: no secret. Never logged. */
  readonly secrets: Secrets;
  readonly version: string;
  /** Globs of files whose changes the log tells of, besides those below `/ctl`. */
  readonly audit?: readonly string[];
  /** Sizes of log segments other than the usual ones. */
  readonly wal?: Partial<WalOptions>;
};

/** Whom a node's links speak for. */
export type LinksOf = {
  readonly nodeId: NodeId;
  readonly boot: BootNumber;
  /** host:port where others dial this node. */
  readonly address: string;
  /** Where members may be besides the addresses of the membership. */
  readonly elsewhere: () => readonly string[];
  readonly clusterName: string;
  /** The cluster this node belongs to; `null` until a joining node has heard of it. */
  readonly lineage: () => Lineage | null;
  /** Which rules the cluster follows, as far as this node has come. */
  readonly behaviourVersion: () => number;
  readonly secret: string;
  readonly oldSecret: string;
  readonly logger: Logger;
};

/** What listens for clients at the node's address. */
export type Entrance = {
  /** @throws ERR_ADDRESS_IN_USE, ERR_BAD_ARGUMENT, both naming the address. */
  readonly start: () => Promise<void>;
  /** Lets what was asked be answered, then closes. May be called twice. */
  readonly stop: () => Promise<void>;
};

/** How a node reaches another one as any program would. */
export type ClientWanted = ClientOptions & {
  /** Absent: as this node's own cluster has it. */
  readonly tls?: false | TlsFiles;
  /** How long to look for a node before giving up. */
  readonly openTimeoutMs?: number;
  readonly signal?: AbortSignal;
};

/** Copies of what is committed, outside of the cluster. */
export type LifeBackup = {
  readonly vault: () => Promise<Vault>;
  /** Resolves when all that the node has committed is copied, or it takes too long. */
  readonly lastCopy: () => Promise<void>;
  readonly copier: LocalCopier;
};

/** A cluster that is gone, as its backup has it: instead of a new one it comes back. */
export type Return = {
  readonly vault: Vault;
  /** Of several that restore it, one does. */
  readonly holdsClaims: boolean;
  readonly cluster: StoredCluster;
  readonly restored: Restored;
};

/** The world a node lives in, real or made up. */
export type LifeWorld = {
  readonly clock: Clock;
  readonly random: Random;
  readonly hostname: string;
  /** Of a text, in hexadecimal digits. Absent: clients have no secrets of their own. */
  readonly sha256?: (text: string) => string;
  /** An exception while serving a request is not contained, so that it fails a simulator run. */
  readonly rethrows?: boolean;
  /** Opens the data folder named in the options; called once a life. @throws ERR_DISK_FAILED */
  readonly disk: (folder: string) => Promise<Disk>;
  readonly links: (of: LinksOf) => PeerLinks;
  readonly entrance: (of: { readonly server: Server; readonly logger: Logger }) => Entrance;
  /** For who watches a node from outside: stands between the node and its log. */
  readonly observeLog?: (log: LogStore, of: LinksOf) => LogStore;
  /** Absent: nothing is copied. */
  readonly backup?: LifeBackup;
  /** The process it lives in; absent where there is none to speak of. */
  readonly host?: Host;
  /** Resolves with a client once a node answers. @throws ERR_UNREACHABLE, ERR_WRONG_CLUSTER, ERR_ACCESS_DENIED */
  readonly connect: (wanted: ClientWanted) => Promise<Client>;
};

/** How a life ended: told to, or because the cluster had removed the node, or to go on with the same folder anew. */
export type LifeEnd =
  | { readonly kind: 'stopped' }
  | { readonly kind: 'again' }
  | { readonly kind: 'removed'; readonly through: readonly string[] };

/** What a founder holds of the boot cluster that let it found. */
export type BootClaim = { readonly client: Client; readonly lease: Lease };

export type LifeParts = {
  readonly world: LifeWorld;
  readonly options: LifeOptions;
  /** host:port where others reach it. */
  readonly address: string;
  readonly logger: Logger;
  /** Nodes to attach through besides those of the command line. */
  readonly through: readonly string[];
  /** This life follows a removal: it attaches, however long that takes, and never founds. */
  readonly mustAttach: boolean;
  /** The process is to end: what is just being started is given up. */
  readonly stopping: AbortSignal;
};

/** Where the operator said that nodes of the cluster are. */
export const hintsOf = ({ attach, seeds = [] }: LifeOptions): readonly string[] => [
  ...attach,
  ...seeds,
];
