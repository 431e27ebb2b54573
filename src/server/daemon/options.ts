import type { LogLevel, MemoryLimits, NodeId } from '../../base/index.ts';
import type { Disk, TlsFiles } from '../../io/interfaces/index.ts';
import type { LogFormat, PortBinder } from '../../io/system/index.ts';
import type { Authority, TlsProtocol } from '../../io/tls/index.ts';
import type { BrowserRules } from '../api/http/index.ts';
import type { RetentionPolicy } from '../backup/index.ts';
import type { InstanceOptions } from '../lifecycle/index.ts';
import type { EndpointUrl } from './config/urls.ts';

/** The node serves the etcd API if `etcd` or `etcdListenUrls` is set. */
export type EtcdPortOptions = {
  /** A single host:port, which uses TLS if the node has a certificate. */
  readonly etcd?: string | undefined;
  readonly etcdListenUrls?: readonly EndpointUrl[] | undefined;
  readonly etcdMetricsUrls?: readonly EndpointUrl[] | undefined;
  /** Host names that JSON requests may use, in addition to `browsers.hosts`. */
  readonly etcdHosts?: readonly string[] | undefined;
  /** If true, the main port serves clients without credentials only from the members' machines. */
  readonly servesOnlyLocalClients?: boolean;
};

/** The validated configuration of a daemon. */
export type DaemonOptions = InstanceOptions &
  EtcdPortOptions & {
    /** The address (host:port) for clients and peers. Port 0 selects a free port. */
    readonly listen: string;
    /** Replaces `Date.now` for a test cluster, whose time can be moved. */
    readonly wallClockMs?: () => number;
    /** Holds `listen`, if the caller has reserved it already. The daemon releases it. */
    readonly portBinder?: PortBinder;
    /**
     * The HOST or HOST:PORT at which other nodes reach this one. Defaults to the listening address.
     */
    readonly advertise?: string;
    /**
     * The web view's host:port, or `null` to disable it. `default` means the host of `listen` and the
     * first free port from 8000.
     */
    readonly web: string | null;
    /** True if the operator set `web`. A port conflict is then an error. */
    readonly isWebAddressExplicit: boolean;
    /** Set if `dataDirectory` is the default, which a new node must not use because of this setting. */
    readonly dataDirectoryRequiredBy?: string;
    /** Allows a start that is open to other machines. */
    readonly isInsecure?: boolean;
    /** Lets the web view change data. */
    readonly webEdit?: boolean;
    /**
     * Additional origins that may use the HTTP API, and additional host names of this node that are
     * safe without a secret.
     */
    readonly browsers?: Pick<BrowserRules, 'origins' | 'hosts'>;
    /** Maximum connections per client address. Defaults to the node's overall limit. */
    readonly clientsPerAddress?: number;
    /** Replaces the limit that the node derives from its memory. */
    readonly connectionsMax?: number;
    /** The memory quota. By default it is derived from `memoryLimits`. */
    readonly quotaBytes?: number;
    /** The quota for all data, including the values on disk. By default it is derived from the disk's size. */
    readonly diskQuotaBytes?: number;
    /** The memory that this node may use. Defaults to the limits of the whole process. */
    readonly memoryLimits?: MemoryLimits;
    /** Enables TLS on every port and for all peer connections. `null` for plain TCP. */
    readonly tls: DaemonTls | null;
    /** If set, a peer that is listed with the other scheme than this node's port is dialled with both. */
    readonly mixedSchemes?: {
      readonly initialUrls: readonly string[];
      /** For dialling https peers while `tls` is `null`. */
      readonly dialFiles: TlsFiles | 'unverified';
    };
    /** Replaces `tls` for the etcd API. */
    readonly etcdTls?: DaemonTls | undefined;
    readonly etcdBcryptCost?: number | undefined;
    readonly tlsProtocol?: TlsProtocol | undefined;
    /** Replaces the file system. `dataDirectory` then only names the disk in messages. */
    readonly disk?: Disk;
    /** Absent if no backup is configured. */
    readonly backup?: BackupOptions;
    /** True if the operator has turned the backup off, as opposed to omitting it. */
    readonly isBackupOff?: boolean;
    readonly logLevel: LogLevel;
    /** Default: JSON. */
    readonly logFormat?: LogFormat;
    /**
     * Writes log output and returns the number of bytes written, or throws. Defaults to standard
     * error.
     */
    readonly writeLog?: (bytes: Buffer) => number;
    /** Called with the node's id each time an instance starts. */
    readonly onInstanceStarted?: (id: NodeId) => void;
  };

/** A backup store and its key. Without a key, the backup is not encrypted. */
export type BackupLocation = {
  /** `s3://bucket/prefix`, or a directory. */
  readonly url: string;
  readonly keyFile: string | null;
  /** The key itself, which applies if there is no file. Never print it. */
  readonly keyText?: string | null;
};

/** Settings for the continuous backup of committed entries. */
export type BackupOptions = BackupLocation & {
  readonly everyMs: number;
  readonly keep: RetentionPolicy;
  /** The path of `doozerd`, which is forked as the copier process. */
  readonly program: string;
};

type CertificateSource =
  | { readonly certFile: string; readonly keyFile: string }
  | { readonly selfSignedYears: number }
  | { readonly authority: Authority; readonly lifetimeMs: number };

/** The TLS settings of a port. Its files are reloaded while the node runs. */
export type DaemonTls = CertificateSource & {
  /**
   * Peers must present a certificate signed by this CA. Without it or an authority, peers
   * authenticate with the secret alone.
   */
  readonly caFile?: string;
  /** Clients must present a certificate too. */
  readonly clientsCertified: boolean;
  /** Plaintext is accepted too, and is used for a peer that TLS does not reach. */
  readonly isOptional?: boolean;
  /** The certificate that the node presents when it dials, if that is a separate one. */
  readonly clientFiles?: { readonly certFile: string; readonly keyFile: string };
  /** Without `caFile`, the system's CAs verify servers, and also clients if those need a certificate. */
  readonly usesSystemAuthorities?: boolean;
  readonly crlFiles?: readonly string[];
  readonly allowedNames?: readonly string[] | undefined;
  readonly allowedHosts?: readonly string[] | undefined;
};

/** A running node. */
export type Daemon = {
  /** The advertised address (host:port). */
  readonly address: string;
  readonly clusterId: string | null;
  /** The web view's host:port, or `null` if it is disabled. */
  readonly webAddress: string | null;
  /** The advertised host:port of the etcd API, or `null` if it is disabled. */
  readonly etcdAddress: string | null;
  /**
   * Resolves with true once the node serves etcd clients, or with false if it stops first.
   *
   * @throws ERR_WRONG_CLUSTER if the cluster did not start from `initialEtcdData`.
   */
  readonly waitForEtcd: () => Promise<boolean>;
  /**
   * Moves a test cluster's time, and resolves once the files that expire within `ms` are deleted. Returns false, and
   * has no effect, unless this node leads. `onSkipped` must move the wall clock, and return its time.
   */
  readonly skipTime: (ms: number, onSkipped: () => number) => Promise<boolean>;
  /** Reloads the certificate files immediately. */
  readonly reloadCertificates: () => void;
  readonly logLevel: () => LogLevel;
  readonly setLogLevel: (level: LogLevel) => void;
  /** Transfers leadership (unless all members are stopping), drains and syncs. Idempotent. */
  readonly stop: (withAll?: boolean) => Promise<void>;
  /** Resolves when the node has stopped. Rejects if it failed. */
  readonly stopped: Promise<void>;
};
