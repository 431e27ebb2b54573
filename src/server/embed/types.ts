import type { Client, ConnectOptions } from '../../client/connect/index.ts';

/** How a node runs. What stands behind a default in brackets is the flag of `doozerd` that does the same. */
export type StartNodeOptions = {
  /** HOST or HOST:PORT, for clients and other nodes. Default `127.0.0.1:0`, any free port. (-l) */
  readonly listen?: string;
  /** Where others reach this node, HOST or HOST:PORT. Default: where it listens. (-advertise) */
  readonly advertise?: string;
  /**
   * The folder that it keeps its data in. Absent: in memory; it is a new node at each start, and a cluster whose nodes all
   * end is gone. (-data)
   */
  readonly data?: string;
  /**
   * All first nodes of the cluster, this one too, as others reach them; the same list for each. Together they form one
   * cluster, once. (-seed)
   */
  readonly seed?: readonly string[];
  /** Nodes of a cluster that takes this one in. (-a) */
  readonly attach?: readonly string[];
  /** The cluster in which this one is announced, found, and founded once. (-b) */
  readonly bootUri?: string;
  /** Default `local`. (-c) */
  readonly clusterName?: string;
  /** No member: it copies what a node of `attach` has, answers clients, and counts in no majority. (-replica) */
  readonly replica?: boolean;
  /** Lets nodes in, and clients that read and write. All nodes have the same. Default: none is asked for. */
  readonly secret?: string;
  /** Lets clients in that only read. */
  readonly readOnlySecret?: string;
  /** What `secret` and `readOnlySecret` replace: accepted too, while they are changed. (DOOZER_RWSECRET_OLD, DOOZER_ROSECRET_OLD) */
  readonly oldSecret?: string;
  readonly oldReadOnlySecret?: string;
  /** TLS on every port and to every other node. (-tlscert, -tlskey, -tlsca, -tlsclients) */
  readonly tls?: NodeTls;
  /** HOST or HOST:PORT of the web view. Default: there is none. (-w) */
  readonly web?: string;
  /** Pages from there may use HTTP here, such as `https://app.example`. (-origin) */
  readonly origins?: readonly string[];
  /** Names of this node that HTTP without a secret may use. (-host) */
  readonly hosts?: readonly string[];
  /** How far back one can look. Default: 2,000 revisions, and changes for a day. (-hist) */
  readonly historyMs?: number;
  /** The same as a count of revisions. (-hist) */
  readonly historyRevisions?: number;
  /** A member that was silent this long is removed; 0: never. Default 60,000. (-timeout) */
  readonly silenceMs?: number;
  /** The cluster never shrinks by itself below so many voters. Default 2. (-min-voters) */
  readonly minVoters?: number;
  /** How many connections clients at one address may have. Default: as many as the node takes, 10,000. (-clients-per-ip) */
  readonly clientsPerAddress?: number;
  /** The least pause between two writes of this node's own state. Default 1,000. (-pulse) */
  readonly pulseMs?: number;
  /** How much old log stays for backups and others that read it. Default 1 GiB. (-log-kept) */
  readonly logKeptBytes?: number;
  /**
   * Writes that add data are rejected once the data uses this much memory. Default: derived from the heap limit and
   * from half the memory of the container or machine. (-quota)
   */
  readonly quotaBytes?: number;
  /** Copies what is committed, all the time, in a process of its own. (-backup) */
  readonly backup?: NodeBackup;
  /** Paths or globs, such as `/config/**`. The node logs which client changed a matching file, but never its contents. (-audit) */
  readonly audit?: readonly string[];
  /** Gets what the node logs. Default: nothing is logged. */
  readonly log?: (line: LogLine) => void;
  /** How much is logged: `error`, `info` or `debug`. Without `log` it goes to standard error, as JSON. (-log-level) */
  readonly logLevel?: 'error' | 'info' | 'debug';
  /** How long the start may take, with the wait for the other nodes. Default 300,000. */
  readonly timeoutMs?: number;
  /** Gives the start up. Without meaning once the node is there. */
  readonly signal?: AbortSignal;
};

/** Names of PEM files, read again when they change. */
export type NodeTls = {
  readonly certFile: string;
  readonly keyFile: string;
  /** The CA that must have signed the certificate of every node. */
  readonly caFile?: string;
  /** Clients too must show a certificate that `caFile` signed. */
  readonly clientsCertified?: boolean;
};

export type NodeBackup = {
  /** A folder, or `s3://BUCKET/PREFIX`. Credentials are read from the environment, as by `doozerd`. */
  readonly store: string;
  /** Encrypts it with the key in this file. (-backup-key) */
  readonly keyFile?: string;
  /** The most that is lost when everything is lost at once. Default 1,000. (-backup-every) */
  readonly everyMs?: number;
  /** How far back any moment can be restored. Default: a week. (-backup-keep) */
  readonly keepMs?: number;
  /**
   * How long one state per day is retained. Default: 30 days, or `keepMs` if that is longer. This differs from
   * `-backup-keep`, where a single duration sets both periods.
   */
  readonly keepDailyMs?: number;
};

/** What the node says in its log, with more fields about it. Never a secret, never a file's body. */
export type LogLine = {
  readonly level: 'error' | 'info' | 'debug';
  /** ISO 8601. */
  readonly time: string;
  readonly msg: string;
  readonly [field: string]: unknown;
};

/** What a client of the node may have of its own. */
export type ClientOfNode = Omit<ConnectOptions, 'addresses' | 'bootUri' | 'clusterName' | 'uri'>;

/** A node that runs in this program, in a thread of its own. The program stays alive until it has ended. */
export type RunningNode = {
  /** Its id. A node that the cluster removed comes back under a new one. */
  readonly id: string;
  /** host:port where others reach it. */
  readonly address: string;
  /** A URI that leads to it, without a secret. */
  readonly uri: string;
  /** host:port of the web view; `null`: there is none. */
  readonly webAddress: string | null;
  /** Resolves when the node has ended: with `null` after `stop`, else with what ended it. Never rejected. */
  readonly ended: Promise<Error | null>;
  /** A client that keeps to this node while it answers, with its secret and certificates. As `connect` of `doozer`. */
  readonly connect: (options?: ClientOfNode) => Promise<Client>;
  /**
   * Hands leadership over, lets what was asked be answered, and ends. One without a folder leaves the cluster. Takes nine seconds
   * at most; may be called twice, and on a node that has ended.
   */
  readonly stop: () => Promise<void>;
  /** The same, for `await using`. */
  readonly [Symbol.asyncDispose]: () => Promise<void>;
};

/** What all nodes of a cluster in memory have. */
export type StartClusterOptions = Pick<
  StartNodeOptions,
  | 'clusterName'
  | 'historyMs'
  | 'historyRevisions'
  | 'log'
  | 'logLevel'
  | 'minVoters'
  | 'readOnlySecret'
  | 'secret'
  | 'signal'
  | 'silenceMs'
  | 'timeoutMs'
  | 'tls'
>;

/** A cluster in memory, in this program. */
export type RunningCluster = {
  /** Each can be stopped alone, to see what a program makes of it. */
  readonly nodes: readonly RunningNode[];
  /** A URI that leads to all of them, without a secret. */
  readonly uri: string;
  /** A client of the cluster, with its secret and certificates. */
  readonly connect: (options?: ClientOfNode) => Promise<Client>;
  /** Ends all nodes at once, and what they hold. May be called twice. */
  readonly stop: () => Promise<void>;
  /** The same, for `await using`. */
  readonly [Symbol.asyncDispose]: () => Promise<void>;
};
