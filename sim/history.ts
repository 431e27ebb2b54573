// The history of client requests and responses, in real-time order. Workloads write it and checkers
// read it.
import { assert, type ErrorCode, type KeyForm } from '../src/base/index.ts';
import type { WrittenBy } from '../src/protocol/native/index.ts';
import { IssuedKeys } from './issued-keys.ts';
import type { SimProcess } from './process.ts';

/** A client request. Bodies are strings, and each write in a run has a unique body. */
export type ClientRequest =
  | RequestedWrite
  | { readonly kind: 'nop' }
  /** `mark` is the path of a compare that always holds and is unique to this transaction. */
  | {
      readonly kind: 'transact';
      readonly mark: string;
      readonly compares: readonly RequestedCompare[];
      readonly ifTrue: readonly RequestedOperation[];
      readonly ifFalse: readonly RequestedOperation[];
    }
  /** Each grant in a run has a unique length. */
  | {
      readonly kind: 'grant';
      readonly lengthMs: number;
      /** Whether the client keeps the lease alive. Defaults to false. */
      readonly keep?: boolean;
      /**
       * Whether the lease is for one file only. The HTTP API requests such leases, and the client
       * library does not.
       */
      readonly isForOneFile?: boolean;
    }
  | { readonly kind: 'revoke'; readonly lease: number }
  /** One step of deleting a subtree. `from` is unique to each request in a run. */
  | {
      readonly kind: 'deleteTree';
      readonly path: string;
      readonly from: string;
      readonly upTo: number | null;
      readonly limit: number;
      readonly isCheck: boolean;
    }
  /** `random` is unique to each request in a run, or 0 to let the node draw it. */
  | {
      readonly kind: 'keys';
      readonly form: KeyForm;
      readonly count: number;
      readonly random: number;
    }
  /** Renews a lease or, with `isQuestion`, only queries its remaining time. */
  | { readonly kind: 'renew'; readonly lease: number; readonly isQuestion: boolean }
  /**
   * `at` is a revision, or `null` for a linearizable read of the current state. With `least`, one
   * node serves its local state once it has reached that revision.
   */
  | ({ readonly kind: 'get'; readonly path: string } & Freshness)
  | ({ readonly kind: 'stat'; readonly path: string } & Freshness)
  | ({ readonly kind: 'list'; readonly path: string } & Freshness)
  | ({ readonly kind: 'walk'; readonly glob: string } & Freshness)
  | { readonly kind: 'rev' }
  | { readonly kind: 'wait'; readonly glob: string; readonly from: number };

type Freshness = { readonly at: number | null; readonly least?: number };

/** A write, alone or in a transaction. The file has no lease if `lease` is omitted. */
export type RequestedWrite =
  | {
      readonly kind: 'set';
      readonly path: string;
      readonly body: string;
      readonly guard: number;
      readonly lease?: number;
      readonly ttlMs?: number;
    }
  | { readonly kind: 'delete'; readonly path: string; readonly guard: number }
  | {
      readonly kind: 'create';
      readonly prefix: string;
      readonly body: string;
      readonly lease?: number;
      readonly ttlMs?: number;
    }
  /** Increments of one path have unique deltas within a run, unless both are in transactions. */
  | {
      readonly kind: 'count';
      readonly path: string;
      readonly delta: number;
      readonly guard: number;
      /** The lifetime of a new counter. Never set in a transaction. */
      readonly lengthMs?: number;
      readonly ttlMs?: number;
      readonly isWindow?: boolean;
    };

export type RequestedOperation = RequestedWrite | { readonly kind: 'get'; readonly path: string };

/** A condition that a transaction evaluates on the preceding state. */
export type RequestedCompare =
  | {
      readonly kind: 'created' | 'changed';
      readonly path: string;
      readonly relation: RequestedRelation;
      readonly revision: number;
    }
  | {
      readonly kind: 'value';
      readonly path: string;
      readonly relation: RequestedRelation;
      readonly body: string;
    }
  | {
      readonly kind: 'lease';
      readonly path: string;
      readonly lease: number;
      readonly equal: boolean;
    }
  | { readonly kind: 'exists'; readonly path: string; readonly exists: boolean };

export type RequestedRelation = 'equal' | 'unequal' | 'less' | 'greater';

/** The author of a write, as the library reports it. Omitted if the client does not receive it. */
type WithAuthor = { readonly by?: WrittenBy | null };

/** A file as returned by a read. */
export type ReadFile = WithAuthor & {
  readonly body: string;
  readonly revision: number;
  readonly created: number;
  readonly lease: number;
};

/** The result of one operation in a transaction. */
export type ClientResult =
  | { readonly kind: 'written'; readonly revision: number }
  | { readonly kind: 'counted'; readonly revision: number; readonly value: number }
  | { readonly kind: 'read'; readonly file: ReadFile | null };

/** An event as a client sees it. A nop has the path `/`. Nops and deletes have an empty body. */
export type ClientEvent = WithAuthor & {
  readonly kind: 'set' | 'delete' | 'nop';
  readonly path: string;
  readonly body: string;
  readonly revision: number;
  /** The previous body, or `null` if the file did not exist. Omitted if it was not requested. */
  readonly previous?: string | null;
};

/** The final response that a client received. */
export type ClientResponse =
  /** A successful write. `revision` is `null` if the protocol does not report it. */
  | { readonly kind: 'wrote'; readonly revision: number | null }
  | { readonly kind: 'created'; readonly path: string; readonly revision: number }
  | { readonly kind: 'counted'; readonly value: number; readonly revision: number }
  | {
      readonly kind: 'decided';
      readonly succeeded: boolean;
      readonly revision: number;
      readonly results: readonly ClientResult[];
    }
  | { readonly kind: 'deleted'; readonly count: number; readonly revision: number }
  | { readonly kind: 'granted'; readonly lease: number }
  | { readonly kind: 'keys'; readonly keys: readonly (string | number)[] }
  /** A lease was revoked. */
  | { readonly kind: 'ended' }
  /**
   * The minimum remaining time of a lease, counted from the response, or `null` if the lease does
   * not exist.
   */
  | { readonly kind: 'left'; readonly leftMs: number | null }
  /**
   * `file` is `null` if it does not exist. `state` is the revision that was read, if the response
   * includes it.
   */
  | {
      readonly kind: 'value';
      readonly file: {
        readonly body: string;
        readonly revision: number;
        readonly created?: number;
        readonly lease?: number;
        readonly ttlMs?: number;
        readonly by?: WrittenBy | null;
      } | null;
      readonly state?: number;
    }
  | {
      readonly kind: 'stat';
      readonly what: 'missing' | 'file' | 'directory';
      readonly revision: number;
      /** The size of a file in bytes, or the number of entries in a directory. */
      readonly count: number;
    }
  | { readonly kind: 'names'; readonly names: readonly string[]; readonly state?: number }
  | {
      readonly kind: 'files';
      readonly files: readonly { path: string; body: string; revision: number }[];
      readonly state?: number;
    }
  | { readonly kind: 'revision'; readonly revision: number }
  | { readonly kind: 'event'; readonly event: ClientEvent }
  /** The request definitely had no effect: the tree rejected it, or no node accepted it. */
  | { readonly kind: 'refused'; readonly code: ErrorCode }
  /** The request may have taken effect, or may still do so. */
  | { readonly kind: 'unknown'; readonly code: ErrorCode };

/** One request of one client. */
export type HistoryOperation = {
  readonly workload: string;
  /** The zero-based position in the history. */
  readonly n: number;
  readonly asked: ClientRequest;
  /** A logical timestamp: lower values are earlier. */
  readonly beganAt: number;
  readonly beganMs: number;
  /** The highest revision that any client knew when this operation started. */
  readonly floor: number;
  /** `null` while the operation is pending, and permanently if its client exited. */
  endedAt: number | null;
  /** The duration in simulated time, or 0 while the operation is pending. */
  tookMs: number;
  told: ClientResponse | null;
  /** The highest revision that any node had applied when the operation completed. */
  ceiling: number;
};

/** An event delivered to a watch, or the end of the watch. */
export type WatchItem =
  | { readonly kind: 'event'; readonly event: ClientEvent; readonly ceiling: number }
  /** The watch failed because its next revision is older than `oldest`. */
  | { readonly kind: 'compacted'; readonly oldest: number | null }
  /** The client cancelled the watch or exited. */
  | { readonly kind: 'ended' };

/** One client's watch, which resumes automatically when a node fails. */
export type WatchRecord = {
  readonly workload: string;
  readonly glob: string;
  /** `null` starts at the current revision, which is at least `floor`. */
  readonly from: number | null;
  readonly highestSeenRevisionAtStart: number;
  readonly receivedItems: WatchItem[];
};

/** A client that relies on a lease, from its own point of view. Times are in simulated time. */
export type LeaseHolder = {
  readonly workload: string;
  readonly lease: number;
  readonly lengthMs: number;
  /** When the client learned of the grant. */
  readonly grantedAtMs?: number;
  /**
   * Returns the last acknowledged renewal: when it was sent, and how long the lease lasts from
   * then.
   */
  readonly getLastRenewal: () => { readonly sentAtMs: number; readonly validForMs: number } | null;
};

/** A period in which a client believes that it holds a lock. */
export type LockHold = {
  readonly workload: string;
  readonly path: string;
  readonly fencingToken: number;
  readonly holder: LeaseHolder;
  readonly acquiredAtMs: number;
  /** When the client released the lock, or `null` if it never did. */
  releasedAtMs: number | null;
};

/** One call of the task of a shared job. */
export type ShardRun = {
  readonly process: SimProcess;
  readonly job: string;
  /** `null` for shards by name. */
  readonly count: number | null;
  readonly shard: string;
  readonly token: number;
  readonly signal: AbortSignal;
  readonly checkpoint: string | null;
  readonly saves: { readonly body: string; readonly revision: number }[];
  readonly startedAtMs: number;
  /** When it returned, or was reported as fenced. */
  endedAtMs: number | null;
};

/** One call of `Queue.add`. The job's data is its index in `queuedJobs`. */
export type QueuedJob = {
  readonly group: string | undefined;
  readonly delayMs: number;
  readonly calledAtMs: number;
  /** `null` unless it was acknowledged. */
  addedAtMs: number | null;
  isRefused: boolean;
  readonly runs: QueueRun[];
};

export type QueueRun = {
  /** The call of `work`, and whether it has warned that it could not store its results. */
  readonly call: { readonly hasLeftUnconfirmed: boolean };
  readonly path: string;
  readonly token: number;
  readonly startedAtMs: number;
  abortedAtMs: number | null;
  endedAtMs: number | null;
  hasFailed: boolean;
};

/** One call of the task of a schedule. */
export type ScheduleRun = {
  readonly dueMs: number;
  readonly token: number;
  readonly startedAtMs: number;
  endedAtMs: number | null;
  hasFinished: boolean;
};

/** A write that only the lock holder may perform, protected by the library's guard. */
export type GuardedWrite = {
  readonly operation: Pick<HistoryOperation, 'asked' | 'told' | 'workload'>;
  readonly lockDirectory: string;
  readonly fencingToken: number;
};

/** Everything that clients observed in one run. */
export class ClientHistory {
  readonly #nowMs: () => number;
  readonly operations: HistoryOperation[] = [];
  readonly watches: WatchRecord[] = [];
  /** The client that each lease was granted to. */
  readonly holdersByLease = new Map<number, LeaseHolder>();
  /** Additional clients that renew a lease through a single node, by lease. */
  readonly extraRenewersByLease = new Map<number, LeaseHolder>();
  /** When each write with a time to live was sent, by its unique body. */
  readonly promisedLivesByBody = new Map<string, { sentAtMs: number; validForMs: number }>();
  readonly lockHolds: LockHold[] = [];
  readonly guardedWrites: GuardedWrite[] = [];
  readonly shardRuns: ShardRun[] = [];
  readonly sharerNames = new Map<SimProcess, string>();
  readonly scheduleRuns: ScheduleRun[] = [];
  readonly queuedJobs: QueuedJob[] = [];
  queueTerms = { isInSequence: false, mayHaveWrongClock: false };
  readonly settledJobs = new Set<string>();
  readonly issuedKeys = new IssuedKeys();
  /** The bodies of the run driver's writes that a node reported as having no effect. */
  readonly noEffectWriteBodies = new Set<string>();
  #logicalTime = 0;
  /** The highest revision that any client has seen. */
  #highestSeenRevision = 0;
  /** The highest revision that any node has applied. The observer of the nodes updates it. */
  highestAppliedRevision = 0;

  /** @param nowMs  returns the simulated time, which is used to measure request durations. */
  constructor(nowMs: () => number = () => 0) {
    this.#nowMs = nowMs;
  }

  /** Returns a new logical timestamp, which orders other events relative to the operations. */
  nextLogicalTime(): number {
    return this.#logicalTime++;
  }

  get nowMs(): number {
    return this.#nowMs();
  }

  get highestSeenRevision(): number {
    return this.#highestSeenRevision;
  }

  recordRequest(workload: string, asked: ClientRequest): HistoryOperation {
    const operation: HistoryOperation = {
      workload,
      n: this.operations.length,
      asked,
      beganAt: this.nextLogicalTime(),
      beganMs: this.#nowMs(),
      floor: this.#highestSeenRevision,
      endedAt: null,
      tookMs: 0,
      told: null,
      ceiling: 0,
    };
    this.operations.push(operation);
    return operation;
  }

  recordResponse(operation: HistoryOperation, response: ClientResponse): void {
    assert(operation.told === null, 'a request must have only one outcome');
    operation.endedAt = this.nextLogicalTime();
    operation.told = response;
    operation.tookMs = this.#nowMs() - operation.beganMs;
    operation.ceiling = this.highestAppliedRevision;
    const { asked, workload } = operation;
    if (asked.kind === 'keys' && response.kind === 'keys') {
      this.issuedKeys.record(asked.form, response.keys, workload);
    }
    const revision = getHighestRevision(response);
    if (revision > this.#highestSeenRevision) this.#highestSeenRevision = revision;
  }

  /** Records that a client closes, which revokes its leases and releases its locks. */
  recordClientClose(workload: string): void {
    for (const hold of this.lockHolds) {
      if (hold.workload === workload) hold.releasedAtMs ??= this.nowMs;
    }
  }

  recordWatch(workload: string, glob: string, from: number | null): WatchRecord {
    const record: WatchRecord = {
      workload,
      glob,
      from,
      highestSeenRevisionAtStart: this.#highestSeenRevision,
      receivedItems: [],
    };
    this.watches.push(record);
    return record;
  }

  recordWatchItem(watch: WatchRecord, note: WatchItem): void {
    watch.receivedItems.push(note);
    if (note.kind === 'event' && note.event.revision > this.#highestSeenRevision) {
      this.#highestSeenRevision = note.event.revision;
    }
  }
}

/**
 * Returns the highest revision in a response, or 0. A rejection by the tree consumes a revision
 * that the client does not see.
 */
export function getHighestRevision(response: ClientResponse): number {
  switch (response.kind) {
    case 'value':
      return response.file?.revision ?? 0;
    case 'files':
      return response.files.reduce((highest, { revision }) => Math.max(highest, revision), 0);
    case 'event':
      return response.event.revision;
    default:
      return 'revision' in response ? (response.revision ?? 0) : 0;
  }
}
