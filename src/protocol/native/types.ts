import type {
  BootNumber,
  LeaseId,
  LogIndex,
  LogLevel,
  NodeId,
  Revision,
  Term,
} from '../../base/index.ts';
import type { Alarm } from '../../core/health/index.ts';

/*
 * Values that the client library hands on as they came. What else stands in messages has its type from the
 * tables in `requests.ts` and `replies.ts`.
 */

/**
 * A position of raft's log, and a change of the membership, as the client sees them. Equal to raft's
 * own types; the client library does not pull those in.
 */
export type LogPosition = { readonly index: LogIndex; readonly term: Term };
/** What the trees of a majority of the voters held at `index`, by the rules of behaviour `version`. */
export type LogDigest = {
  readonly index: LogIndex;
  readonly version: number;
  readonly digest: string;
};
/** Cluster time, as entries are stamped with it, and what the node's machine showed at that moment, since 1970. */
export type ClockPair = { readonly clusterMs: number; readonly wallMs: number };
/** A change of who belongs to a cluster. */
export type MemberChange =
  | { readonly kind: 'add'; readonly id: NodeId; readonly address: string }
  | { readonly kind: 'promote'; readonly id: NodeId }
  | { readonly kind: 'demote'; readonly id: NodeId; readonly park: boolean }
  | { readonly kind: 'remove'; readonly id: NodeId }
  | { readonly kind: 'replace'; readonly out: NodeId; readonly in: NodeId; readonly keep: boolean }
  | { readonly kind: 'setAddress'; readonly id: NodeId; readonly address: string };

/** What must hold for a transaction's first branch, as in the tree; paths are unchecked. */
export type NativeCompare =
  | {
      readonly kind: 'changed' | 'created';
      readonly path: string;
      readonly relation: NativeRelation;
      readonly revision: number;
    }
  | {
      readonly kind: 'value';
      readonly path: string;
      readonly relation: NativeRelation;
      readonly body: Uint8Array;
    }
  | {
      readonly kind: 'lease';
      readonly path: string;
      readonly lease: LeaseId;
      readonly equal: boolean;
    }
  | { readonly kind: 'exists'; readonly path: string; readonly exists: boolean };

export type NativeRelation = 'equal' | 'unequal' | 'less' | 'greater';

/** How they are written where people read them. */
export const relations = {
  '=': 'equal',
  '!=': 'unequal',
  '<': 'less',
  '>': 'greater',
} as const satisfies Readonly<Record<string, NativeRelation>>;

/** What a transaction does, as in the tree; paths are unchecked, `rev` is the guard. */
export type NativeOperation =
  | {
      readonly kind: 'set';
      readonly path: string;
      readonly body: Uint8Array;
      readonly rev: number;
      /** 0: none. */
      readonly lease: LeaseId;
    }
  | { readonly kind: 'delete'; readonly path: string; readonly rev: number }
  | {
      readonly kind: 'create';
      readonly prefix: string;
      readonly body: Uint8Array;
      readonly lease: LeaseId;
    }
  | {
      readonly kind: 'count';
      readonly path: string;
      readonly delta: number;
      readonly rev: number;
    }
  | { readonly kind: 'get'; readonly path: string };

/** Who wrote something, and when. */
export type WrittenBy = {
  /** Whose secret it was: `operator`, or a name of `doozer access`. Empty: none was shown. */
  readonly name: string;
  /** Of the machine, without a port. */
  readonly address: string;
  /** Of the clock of the node that was asked: ms since 1970, in whole seconds. */
  readonly time: number;
};

/** An event on the native wire. `path` is `/` for a nop. */
export type NativeEvent = {
  readonly kind: 'set' | 'delete' | 'nop';
  readonly path: string;
  readonly body: Uint8Array;
  readonly revision: Revision;
  /** What the file held before; `null`: there was none, it was not asked for, or it is not known. */
  readonly previous: Uint8Array | null;
  /** `null`: the cluster itself, or it is not known. */
  readonly by?: WrittenBy | null;
  /** Of a `set`: the lease that the file goes with; 0: none. Not given: the node does not tell. */
  readonly lease?: LeaseId;
};

/** `revision`, `by`: of its last write. `created`: of the one that made it. `lease`: 0 is none. */
export type NativeFile = {
  readonly path: string;
  readonly body: Uint8Array;
  readonly revision: Revision;
  readonly created: Revision;
  readonly lease: LeaseId;
  readonly by?: WrittenBy | null;
};

/** What one operation of a transaction came to. A `create` made its prefix and `revision`. */
export type NativeResult =
  | { readonly kind: 'written'; readonly revision: Revision }
  | { readonly kind: 'counted'; readonly revision: Revision; readonly value: number }
  | { readonly kind: 'read'; readonly file: Omit<NativeFile, 'path' | 'by'> | null };

/** Whether a node belongs to a cluster. */
export type NodeHome = {
  readonly nodeId: NodeId;
  /** `false`: it holds nothing and has never been taken in anywhere. */
  readonly belongs: boolean;
  /** The addresses with which it would found a cluster, sorted; empty: it was told none. */
  readonly seeds: readonly string[];
};

/** Where a node is in its life, and what it knows. For people and tools. */
export type NodeReport = {
  readonly nodeId: NodeId;
  readonly boot: BootNumber;
  readonly address: string;
  /** doozerd's own version. */
  readonly version: string;
  /** `joining`, `ready`, `draining`, `removed`, `stopped`. */
  readonly life: string;
  /** `follower`, `preCandidate`, `candidate`, `leader`. */
  readonly role: string;
  readonly leader: NodeId | null;
  readonly term: Term;
  readonly commitIndex: LogIndex;
  readonly appliedIndex: LogIndex;
  readonly revision: Revision;
};

/** A client's connection, as its node knows it. */
export type ConnectionReport = {
  /** Of the other end: numeric, with the port apart. */
  readonly address: string;
  readonly port: number;
  /** `native`, `doozer` (of 2011), `http`, or `web` for the web view; empty: it has said nothing yet. */
  readonly protocol: string;
  /** What the program calls itself, cut short; empty: it does not say. */
  readonly program: string;
  /** Whose secret it showed: `operator`, or a name of `doozer access`; empty: nobody's. */
  readonly name: string;
  /** For how long it has been open. */
  readonly openMs: number;
  /** How many it has sent since, without pings. */
  readonly requests: number;
  /** Waits and watches that hang on it now. */
  readonly waits: number;
  /** What waits here for it to be read. */
  readonly unsentBytes: number;
};

/** A member, as one node knows it. */
export type MemberHealth = {
  readonly id: NodeId;
  readonly address: string;
  /** `parked`: a spare that votes again only if a slot names it. */
  readonly part: 'voter' | 'spare' | 'parked';
  /** The slot in which it stands, as the tree of this node has it; `null`: in none. */
  readonly slot: string | null;
  /** Since anything was heard of it; 0 for this node itself, `null`: not known. */
  readonly silentMs: number | null;
  /** How far its log is known to go; only a leader knows it of others. */
  readonly matchedIndex: LogIndex | null;
  /** For how long it has lacked something that is committed, and how it is fed; only a leader knows. */
  readonly behindMs: number | null;
  readonly flow: 'probe' | 'replicate' | 'snapshot' | null;
};

/** How the cluster's backup is, as the copier beside one node knows it. */
export type BackupHealth = {
  /** Where it is. */
  readonly store: string;
  /** Of the key that encrypts it; `null`: it is not encrypted. */
  readonly keyFingerprint: string | null;
  /** `standby`: another one copies. `stopped`: the cluster has a successor, and takes no writes. */
  readonly state: 'starting' | 'standby' | 'copying' | 'failing' | 'stopped';
  /** When the newest stored change was committed, in ms since 1970; `null`: not known here. */
  readonly newestMs: number | null;
  /** For how long something committed has not been stored, or may not have been; 0: all is. */
  readonly behindMs: number;
  /** What is in the way, and what to do. */
  readonly trouble: string | null;
  /** When a restore last gave the right state, how long it took, and why none did; `null`: not known here, or none. */
  readonly provedMs: number | null;
  readonly restoreMs: number | null;
  readonly proofTrouble: string | null;
};

/** A program, or a node, that has shown an old secret. */
export type OldSecretUser = {
  /** Its name and version, as it says; empty: it does not say. */
  readonly program: string;
  readonly address: string;
  /** Open now. */
  readonly connections: number;
  /** Since it was there. */
  readonly agoMs: number;
};

/** What the secret that lets write, or read, replaces: it is still accepted. */
export type OldSecret = {
  readonly secret: 'rw' | 'ro';
  /** Since the node was started. */
  readonly users: readonly OldSecretUser[];
};

/** How a node is, beyond its report. */
export type NodeHealth = {
  readonly clusterName: string;
  readonly uptimeMs: number;
  readonly logLevel: LogLevel;
  /** Newest version of the native protocol it speaks. */
  readonly protocol: number;
  /** A member is being added, promoted, or taken away. */
  readonly changePending: boolean;
  /** A state of this node that it may show to others. */
  readonly serves: boolean;
  readonly members: readonly MemberHealth[];
  /** Slots that nobody stands in. */
  readonly emptySlots: readonly string[];
  readonly alarms: readonly Alarm[];
  /** Bytes that the disk has left, and that the data folder takes; `null`: nobody can say. */
  readonly diskFreeBytes: number | null;
  readonly dataBytes: number | null;
  /** Only a leader knows: for how long something has waited to be committed, and since something was. */
  readonly uncommittedMs: number | null;
  readonly sinceCommitMs: number | null;
  /** What it took lately to make its log durable, in the mean; `null`: nothing was saved, or nobody measures it. */
  readonly syncMs: number | null;
  /** What the clock of its machine shows, since 1970. */
  readonly clockMs: number | null;
  /** `null`: nothing is copied from here. */
  readonly backup: BackupHealth | null;
  /** All members know newer rules than the cluster follows: `finishUpgrade` is to be asked for. */
  readonly upgradeWaits: boolean | null;
  /** `null`: it is a member. */
  readonly replica: ReplicaHealth | null;
  /** Replicas that read the log of this node now. `null`: an older node. */
  readonly replicas: readonly ReplicaReader[] | null;
  /** `null`: it accepts none, or tells only operators. */
  readonly oldSecrets: readonly OldSecret[] | null;
  /** `null`: the node runs a release without a memory quota. */
  readonly memory?: MemoryHealth | null;
};

/** The data's estimated memory usage, and its quota. */
export type MemoryHealth = {
  readonly usedBytes: number;
  /** The smallest quota of all members. On a replica: the size at which it stops reading the log. */
  readonly quotaBytes: number;
  /** The node that has this quota. */
  readonly limitedBy: NodeId;
};

/** How a replica is fed. */
export type ReplicaHealth = {
  /** The node that it reads from; `null`: none answers. */
  readonly source: string | null;
  /** How old its state may be; `null`: not known. */
  readonly ageMs: number | null;
};

/** A replica, as the node sees it that feeds it. */
export type ReplicaReader = {
  /** Where others reach it. */
  readonly address: string;
  /** How far it has the log. */
  readonly index: LogIndex;
};
