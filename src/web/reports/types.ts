// The queries of the Services, Locks and Cluster pages, and the reports that answer them.
import type { FailedJob } from '../../client/index.ts';
import type { DirectoryQuotaUse } from '../../core/health/index.ts';
import type { JobStatus, QueueStatus, ShardReport, WorkerReport } from '../../core/jobs/index.ts';
import type { LockKind as EntryKind } from '../../core/locks/index.ts';
import type { ListedState } from '../../core/services/index.ts';
import type { UsageRow } from '../../operations/usage.ts';

export type ReportName =
  | 'services'
  | 'service'
  | 'routes'
  | 'locks'
  | 'lock'
  | 'jobs'
  | 'job'
  | 'queue'
  | 'leases'
  | 'lease'
  | 'cluster'
  | 'usage';

export type ReportQuery = {
  readonly name: ReportName;
  /** The service, lock, lease or directory that a detail page shows. */
  readonly subject: string;
  /** Words that a row must all contain, in any letter case. */
  readonly search: string;
  /** The only status to list, or an empty string for all. */
  readonly status: string;
  /** The `next` of the previous page, or an empty string for the first page. */
  readonly after: string;
};

export type RowPage<Row> = {
  readonly rows: readonly Row[];
  /** The number of matching rows on all pages, and on the earlier ones. */
  readonly total: number;
  readonly offset: number;
  /** The `after` of the next page, or `null` if this is the last. */
  readonly next: string | null;
  /** The number of rows with each status that match the search. */
  readonly statuses: Readonly<Record<string, number>>;
};

/**
 * `degraded` means that some instances pass and others have a problem, `failing` that requests go to
 * failing instances, and `unavailable` that no instance receives requests. `unknown` means that the
 * viewer may not read all files of the service.
 */
export type ServiceStatus = 'healthy' | 'degraded' | 'failing' | 'unavailable' | 'unknown';

export type ServiceRow = {
  readonly name: string;
  readonly status: ServiceStatus;
  /** How many instances are in each state. */
  readonly states: Readonly<Partial<Record<ListedState, number>>>;
  readonly tags: readonly string[];
};

export type InstanceRow = {
  readonly id: string;
  readonly status: ListedState;
  readonly address: string;
  readonly version: string;
  readonly tags: readonly string[];
  /** The reason for the status, if known. */
  readonly reason: string;
  readonly weight: number;
  /** The revision of the weight file, or 0 if there is none. */
  readonly weightRevision: number;
  /** Unix time in milliseconds, or `null` if unknown. */
  readonly sinceMs: number | null;
};

export type RouteRow = {
  readonly path: string;
  readonly host: string;
  readonly prefix: string;
  readonly service: string;
  readonly tag: string | null;
  readonly options: readonly string[];
  /** The status of the instances behind the route, unless there are none or its file is invalid. */
  readonly status: ServiceStatus | 'missing' | 'invalid';
  readonly reason: string;
};

/** A holder of a lock, or a waiter. */
export type LockEntry = {
  readonly path: string;
  readonly status: 'holding' | 'waiting';
  readonly mode: 'read' | 'write' | null;
  readonly token: number;
  /** The transaction compare that is true only while this very entry exists. */
  readonly guard: { readonly compare: 'created' | 'changed'; readonly revision: number };
  /** The start of the file's body. */
  readonly value: string;
  readonly by: string;
  /** When the file was last written, in Unix milliseconds, or `null` if unknown. */
  readonly sinceMs: number | null;
  /** `null` if the viewer may not see the lease. */
  readonly lease: number | null;
};

export type LockKind = EntryKind | 'semaphore';

export type LockRow = {
  /** The `subject` of the lock's own page. */
  readonly id: string;
  readonly path: string;
  readonly kind: LockKind;
  readonly holder: LockEntry;
  /** Those of a shared job are its workers. */
  readonly holders: number;
  readonly waiters: number;
};

/** `shards` is `null` unless the job is shared. */
export type JobRow = JobStatus & { readonly shards: number | null };

export type LeaseRow = {
  readonly id: number;
  /** The id in the etcd API, in hexadecimal. */
  readonly etcdId: string | null;
  readonly kind: 'lease' | 'session' | 'etcd';
  readonly owner: string;
  readonly lengthMs: number;
  /** The number of attached files that the viewer may read. */
  readonly files: number;
  /** The first of them. */
  readonly paths: readonly string[];
};

/** A program under `doozer run --one`. */
export type ProgramRow = {
  readonly name: string;
  readonly lock: LockRow;
  /** `null` unless the holder has registered the program as a service. */
  readonly instance: Pick<InstanceRow, 'address' | 'reason' | 'status'> | null;
};

/** The connections of one program from one address. */
export type ClientRow = {
  readonly address: string;
  readonly protocol: string;
  readonly program: string;
  readonly name: string;
  readonly connections: number;
  readonly requests: number;
  readonly waits: number;
  readonly unsentBytes: number;
};

export type Report =
  | {
      readonly name: 'usage';
      readonly total: UsageRow;
      /** `null` unless an operator views the root. */
      readonly leaseBytes: number | null;
      /** True if the rows are sorted by their use of memory, and not by size. */
      readonly isByMemory: boolean;
      /** The fullest quotas at, above and below the directory, and the number of them all. */
      readonly quotas: readonly DirectoryQuotaUse[];
      readonly quotaCount: number;
      readonly page: RowPage<UsageRow>;
    }
  | { readonly name: 'services'; readonly page: RowPage<ServiceRow> }
  | {
      readonly name: 'service';
      readonly service: ServiceRow | null;
      readonly page: RowPage<InstanceRow>;
    }
  | { readonly name: 'routes'; readonly page: RowPage<RouteRow> }
  | { readonly name: 'locks'; readonly page: RowPage<LockRow> }
  | { readonly name: 'lock'; readonly lock: LockRow | null; readonly page: RowPage<LockEntry> }
  | { readonly name: 'jobs'; readonly page: RowPage<JobRow> }
  | {
      readonly name: 'job';
      readonly each: string | null;
      /** `null` if there is no such job. `shards` is a summary, such as `0-3,7`. */
      readonly workers:
        | readonly (Omit<WorkerReport, 'shards'> & { readonly shards: string })[]
        | null;
      readonly page: RowPage<ShardReport>;
    }
  | {
      readonly name: 'queue';
      /** `null` if there is no such queue. */
      readonly job: (JobStatus & { readonly queue: QueueStatus }) | null;
      /** The failed jobs that were read, of which `page` has those that match. */
      readonly listedCount: number;
      readonly page: RowPage<Omit<FailedJob, 'data'>>;
    }
  | { readonly name: 'leases'; readonly page: RowPage<LeaseRow> }
  | { readonly name: 'lease'; readonly lease: LeaseRow | null; readonly page: RowPage<string> }
  | {
      readonly name: 'cluster';
      readonly programs: RowPage<ProgramRow>;
      /** Names the jobs that need attention. `null` if there are none. */
      readonly jobs: string | null;
      /** Both are `null` unless the viewer is an operator. */
      readonly page: RowPage<ClientRow> | null;
      readonly access: RowPage<AccessRow> | null;
    };

export type AccessRow = {
  readonly kind: 'client' | 'etcd user' | 'etcd role';
  readonly name: string;
  readonly permissions: string;
};
