import type { LogLevel, MemoryLimits, NodeId } from '../../base/index.ts';
import type { LogForm } from '../../io/system/index.ts';
import type { BrowserRules } from '../api/http/index.ts';
import type { KeepRule } from '../backup/index.ts';
import type { LifeOptions } from '../lifecycle/index.ts';

/** How a daemon runs: the command line and the environment, read and checked. */
export type DaemonOptions = LifeOptions & {
  /** host:port for clients and peers. Port 0: any free one. */
  readonly listen: string;
  /** Where others reach this node, HOST or HOST:PORT; absent: where it listens. */
  readonly advertise?: string;
  /** host:port of the web view; `default`: the host of `listen`, port 8000 or the next free; `null`: none. */
  readonly web: string | null;
  /** Whether the operator named `web`: then a taken port is an error. */
  readonly webExplicit: boolean;
  /** Whose pages may use HTTP here, and names of this node that are safe without a secret; absent: none beyond the usual. */
  readonly browsers?: Pick<BrowserRules, 'origins' | 'hosts'>;
  /** How many connections clients at one address may have; absent: as many as this node takes. */
  readonly clientsPerAddress?: number;
  /** The memory quota; absent: derived from `memoryLimits`. */
  readonly quotaBytes?: number;
  /** The memory that this node may use; absent: all of this process. */
  readonly memoryLimits?: MemoryLimits;
  /** `null`: plain TCP. Else TLS on every port and to every other node. */
  readonly tls: DaemonTls | null;
  /** Absent: nothing is copied. */
  readonly backup?: BackupOptions;
  readonly logLevel: LogLevel;
  /** Default: JSON. */
  readonly logForm?: LogForm;
  /** Takes a line of the log, or as much of it as it says; default: standard error. Throws when it cannot. */
  readonly writeLog?: (bytes: Buffer) => number;
  /** Told the node's id, each time that it begins under one. */
  readonly began?: (id: NodeId) => void;
};

/** Where committed entries are copied to, all the time. */
export type BackupOptions = {
  /** `s3://bucket/prefix`, or a folder. */
  readonly url: string;
  /** `null`: not encrypted. */
  readonly keyFile: string | null;
  readonly everyMs: number;
  readonly keep: KeepRule;
  /** `doozerd` itself, which copies in another process. */
  readonly program: string;
};

/** Names of PEM files, looked at again while the node runs. */
export type DaemonTls = {
  readonly certFile: string;
  readonly keyFile: string;
  /** Peers must show a certificate that this signed; absent: the secret is all that they prove. */
  readonly caFile?: string;
  /** Clients must show one, too. */
  readonly clientsCertified: boolean;
};

/** A node that runs. */
export type Daemon = {
  /** host:port where others reach it. */
  readonly address: string;
  /** host:port of the web view; `null`: there is none. */
  readonly webAddress: string | null;
  /** Looks at the files of certificates at once. */
  readonly reload: () => void;
  readonly logLevel: () => LogLevel;
  readonly setLogLevel: (level: LogLevel) => void;
  /** Hands leadership over, unless all members stop, drains, syncs. May be called twice. */
  readonly stop: (withAll?: boolean) => Promise<void>;
  /** Resolves when the node has stopped for whatever reason; rejected when that was a failure. */
  readonly done: Promise<void>;
};
