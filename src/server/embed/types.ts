import type { Client, ConnectOptions } from '../../client/connect/index.ts';

/**
 * The options of `startNode`. The equivalent `doozerd` flags are in parentheses.
 */
export type StartNodeOptions = {
  /**
   * The HOST or HOST:PORT to listen on for clients and peers. Defaults to `127.0.0.1:0`, which
   * picks a free port. (--listen)
   */
  readonly listen?: string;
  /**
   * The HOST or HOST:PORT at which others reach this node. Defaults to the listen address, or the
   * machine's address for a wildcard. A HOST alone gets port 8046, whichever port the node listens
   * on. (--advertise)
   */
  readonly advertise?: string;
  /**
   * The data directory, or `null` to run in memory: the node is then new on every start, and the
   * cluster's data is lost if all its nodes stop. A member with `seed` or `attach` must choose.
   * Otherwise the default is `null`. (--data-dir)
   */
  readonly data?: string | null;
  /**
   * The advertised addresses of all initial nodes, including this one. Give every node the same
   * list. They bootstrap one cluster together, only once. (--seed)
   */
  readonly seed?: readonly string[];
  /**
   * The number of initial voters, if one name or load balancer in `seed` stands for several nodes.
   * (--seed-count)
   */
  readonly seedCount?: number;
  /** Addresses of nodes in an existing cluster to join. (--join) */
  readonly attach?: readonly string[];
  /**
   * The URI of a boot cluster, through which this cluster is announced, discovered and bootstrapped
   * only once. (--boot-uri)
   */
  readonly bootUri?: string;
  /** The name of the cluster. Defaults to `local`. (--cluster) */
  readonly clusterName?: string;
  /**
   * Runs as a replica, which copies the data from a node in `attach` and serves clients, but is not
   * a member and does not vote. (--replica)
   */
  readonly replica?: boolean;
  /**
   * The secret for peers and read-write clients. It must be the same on all nodes. Without it or client
   * certificates, the node listens only on loopback. An empty string is an error.
   */
  readonly secret?: string;
  /** The secret for read-only clients. */
  readonly readOnlySecret?: string;
  /** The previous `secret`, which is still accepted during a rotation. (DOOZERD_OLD_SECRET) */
  readonly oldSecret?: string;
  /** The previous `readOnlySecret`, which is still accepted during a rotation. (DOOZERD_OLD_READ_ONLY_SECRET) */
  readonly oldReadOnlySecret?: string;
  /**
   * Lets clients without a secret read all data, until the first client secret is created.
   * (--anonymous-read)
   */
  readonly anonymousRead?: boolean;
  /**
   * Starts without a secret on an address other than loopback, where anyone who reaches the node can
   * read and change all data. (--insecure)
   */
  readonly insecure?: boolean;
  /** Enables TLS on all ports and for peer connections. (--tls-cert, --tls-key, --tls-ca, --tls-client-auth) */
  readonly tls?: NodeTls;
  /**
   * Enables TLS without `tls`. It contains the certificate and key (PEM) of the cluster's own CA, from
   * which the node issues its certificate. (DOOZERD_TLS_AUTHORITY)
   */
  readonly tlsAuthority?: string;
  /** How long the certificates that the node issues are valid. Defaults to one day. (--tls-lifetime) */
  readonly tlsLifetimeMs?: number;
  /** The HOST or HOST:PORT of the web view, which is disabled by default. (--web) */
  readonly web?: string;
  /** Lets users of the web view change data. It is read-only by default. (--web-edit) */
  readonly webEdit?: boolean;
  /** The HOST or HOST:PORT of the etcd v3 API, which is disabled by default. Default port: 2379. (--etcd) */
  readonly etcd?: string;
  /** Browser origins that may use the HTTP API, such as `https://app.example`. (--allow-origin) */
  readonly origins?: readonly string[];
  /** Host names of this node that HTTP requests without a secret may use. (--allow-host) */
  readonly hosts?: readonly string[];
  /** How much history to retain. Defaults to 2,000 revisions, and one day of events. (--history) */
  readonly historyMs?: number;
  /** How much history to retain, as a number of revisions. (--history) */
  readonly historyRevisions?: number;
  /**
   * Removes a member that has been unresponsive for this long; 0 disables removal. Defaults to
   * 60,000. (--member-timeout)
   */
  readonly silenceMs?: number;
  /**
   * The removal of unresponsive members leaves at least this many voters. Defaults to 2.
   * (--min-voters)
   */
  readonly minVoters?: number;
  /** When the node is stopped, it first gives its vote to a ready spare. (--hand-over-slot) */
  readonly handOverSlot?: boolean;
  /**
   * The maximum number of client connections, as far as the open file limit allows. By default it is
   * derived from the memory. (--max-connections)
   */
  readonly connectionsMax?: number;
  /**
   * The maximum number of client connections from one IP address. Defaults to the node's total
   * limit. (--clients-per-ip)
   */
  readonly clientsPerAddress?: number;
  /**
   * The minimum interval between two writes of this node's own status. Defaults to 1,000. (--status-interval)
   */
  readonly pulseMs?: number;
  /**
   * How much old log to retain for returning members and backups, up to a tenth of the free disk
   * space. Defaults to 1 GiB. (--log-kept)
   */
  readonly logKeptBytes?: number;
  /**
   * Writes that add data are rejected once the data uses this much memory. Default: derived from the heap limit and
   * from half the memory of the container or machine. (--quota)
   */
  readonly quotaBytes?: number;
  /**
   * Writes that add data are rejected once all data, including the values on disk, has this size.
   * Default: 8 GiB, or a quarter of the disk if that is less. If only `quotaBytes` is set, it
   * limits all data. Ignored without `data`. (--disk-quota)
   */
  readonly diskQuotaBytes?: number;
  /**
   * Backs up committed data continuously, in a separate process. If `data` had a backup, the node
   * starts without one only with `false`. (--backup)
   */
  readonly backup?: NodeBackup | false;
  /**
   * Paths or globs, such as `/config/**`. The node logs which of its own clients changed a matching
   * file, but never the contents. Deletions through a lease are not logged. (--audit)
   */
  readonly audit?: readonly string[];
  /** Receives the node's log lines. By default nothing is logged. */
  readonly log?: (line: LogLine) => void;
  /**
   * The log level. Without `log`, setting it writes the log to standard error as JSON. (--log-level)
   */
  readonly logLevel?: 'error' | 'info' | 'debug';
  /** The timeout for startup, including the wait for other nodes. Defaults to 300,000. */
  readonly timeoutMs?: number;
  /** Cancels the startup. It has no effect once the node is ready. */
  readonly signal?: AbortSignal;
};

/** The paths of a node's PEM files, which are reloaded when they change. */
export type NodeTls = {
  readonly certFile: string;
  readonly keyFile: string;
  /** The CA that must have signed the certificate of every node. */
  readonly caFile?: string;
  /** Also requires clients to present a certificate signed by `caFile`. */
  readonly clientsCertified?: boolean;
};

/** The backup settings of a node. */
export type NodeBackup = {
  /**
   * A directory, or `s3://BUCKET/PREFIX`. Credentials are read from the environment, as in
   * `doozerd`.
   */
  readonly store: string;
  /** Encrypts the backup with the key in this file. (--backup-key) */
  readonly keyFile?: string;
  /**
   * The backup interval. While uploads keep up, it bounds the writes lost if all nodes are lost at
   * once. Defaults to 1,000. (--backup-every)
   */
  readonly everyMs?: number;
  /** How far back any moment can be restored. Defaults to one week. (--backup-keep) */
  readonly keepMs?: number;
  /**
   * How long one state per day is retained. Default: 30 days, or `keepMs` if that is longer. This differs from
   * `--backup-keep`, where a single duration sets both periods.
   */
  readonly keepDailyMs?: number;
  /**
   * How long empty nodes wait before they restore the cluster, in case it is only restarting.
   * Defaults to 60,000. (--restore-wait)
   */
  readonly restoreWaitMs?: number;
};

/**
 * One line of a node's log, with additional fields that depend on the message. It contains no secret
 * or file body, unless the message of an internal error quotes one.
 */
export type LogLine = {
  readonly level: 'error' | 'info' | 'debug';
  /** The timestamp, in ISO 8601 format. */
  readonly time: string;
  readonly msg: string;
  readonly [field: string]: unknown;
};

/** The options of `RunningNode.connect` and `RunningCluster.connect`. */
export type ClientOfNode = Omit<ConnectOptions, 'addresses' | 'bootUri' | 'clusterName' | 'uri'>;

/**
 * A node that runs in a worker thread of this program. It keeps the program alive until it exits.
 */
export type RunningNode = {
  /** The node id. A node that was removed from the cluster rejoins with a new id. */
  readonly id: string;
  /** The host:port at which others reach the node. */
  readonly address: string;
  /** A URI for the node, without a secret. */
  readonly uri: string;
  /** The host:port of the web view, or `null` if it is disabled. */
  readonly webAddress: string | null;
  /** The host:port at which clients reach the etcd API, or `null` if it is disabled. */
  readonly etcdAddress?: string | null;
  /**
   * Resolves when the node has exited: with `null` after `stop`, otherwise with the error that
   * stopped it. It never rejects.
   */
  readonly ended: Promise<Error | null>;
  /**
   * Connects a client that prefers this node and uses its secret and certificates. See `connect` in
   * `doozer`.
   */
  readonly connect: (options?: ClientOfNode) => Promise<Client>;
  /**
   * Stops the node gracefully: it transfers leadership and finishes pending requests. A node
   * without a data directory leaves the cluster. Takes at most nine seconds. It is idempotent, and
   * safe to call after the node has exited.
   */
  readonly stop: () => Promise<void>;
  /** Supports `await using`, which calls `stop`. */
  readonly [Symbol.asyncDispose]: () => Promise<void>;
};

/** The options of `startCluster`, which apply to all its nodes. */
export type StartClusterOptions = Pick<
  StartNodeOptions,
  | 'anonymousRead'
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
  | 'tlsAuthority'
> & {
  /** Serves the etcd v3 API on a free port of each node. See `RunningNode.etcdAddress`. */
  readonly etcd?: boolean;
};

/** A node of `startCluster`. `stop` makes it leave the cluster. */
export type ClusterNode = RunningNode & {
  /**
   * Stops the node as if it had failed. It remains a member for at least `silenceMs`, and the
   * cluster is unavailable while a majority of its nodes has crashed.
   */
  readonly crash: () => Promise<void>;
  /**
   * Starts the node again after `stop` or `crash`, at the same address and with its data. If no
   * other node is down, it resolves only when all nodes are voters again.
   *
   * @throws ERR_STOPPED after `cluster.stop()`; the errors of `startNode`.
   */
  readonly start: () => Promise<void>;
};

/** The options of `RunningCluster.advance`. */
export type AdvanceOptions = {
  /** How long the jobs may be busy at one due time. Defaults to 30,000 ms. */
  readonly timeoutMs?: number;
};

/** An in-memory cluster that runs in this program. */
export type RunningCluster = {
  /** The nodes. Stop and start them to test how a program handles failures. */
  readonly nodes: readonly ClusterNode[];
  /** A URI with the addresses of all nodes, without a secret. */
  readonly uri: string;
  /** Connects a client with the cluster's secret and certificates. */
  readonly connect: (options?: ClientOfNode) => Promise<Client>;
  /**
   * Cuts a client off from all nodes, as a network failure would. Its locks and leases expire, while
   * other clients continue. It may come from any `connect`, including that of `doozer-client`.
   */
  readonly cutOff: (client: Client) => void;
  /**
   * Moves the time of expiring files, schedules and queues by a duration such as `'25h'`, for all clients in this
   * process. Each due time runs in order. It resolves when the files have expired, and each run has had one attempt.
   * Leases, locks, timeouts and `Date` keep the real time.
   *
   * @throws ERR_BAD_ARGUMENT if a job runs in another process; ERR_TIMEOUT if a function does not return;
   * ERR_NO_LEADER; ERR_STOPPED.
   */
  readonly advance: (duration: string, options?: AdvanceOptions) => Promise<void>;
  /** Returns the cluster's time, which includes all calls of `advance`. */
  readonly now: () => Date;
  /** Ends `cutOff`. The client connects again by itself. */
  readonly reconnect: (client: Client) => void;
  /**
   * Closes the clients from the `connect` methods of the cluster and its nodes, stops all nodes at
   * once and discards their data. It is idempotent.
   */
  readonly stop: () => Promise<void>;
  /** Supports `await using`, which calls `stop`. */
  readonly [Symbol.asyncDispose]: () => Promise<void>;
};
