import {
  type BootNumber,
  base32Of,
  type ClusterTime,
  limits,
  type MemoryBudget,
  type NodeId,
  type Prng,
  prng,
  type Term,
  unlimitedBudget,
} from '../../base/index.ts';
import { Raft } from '../../core/raft/index.ts';
import type {
  Clock,
  Logger,
  LogStore,
  PeerLinks,
  SnapshotStore,
} from '../../io/interfaces/index.ts';
import { StateAge } from './age.ts';
import { Applier } from './applier.ts';
import { BackupRelay } from './backup-relay.ts';
import type { Common, Owner } from './common.ts';
import { Counters } from './counts.ts';
import { Digests } from './digests.ts';
import { DiskRoom } from './disk-room.ts';
import { Feed } from './feed.ts';
import { KeepAlives } from './keep-alives.ts';
import { KeyGuard } from './key-guard.ts';
import { Lag } from './lag.ts';
import { LeaderClock } from './leader-clock.ts';
import { Leases } from './leases.ts';
import { Liveness } from './liveness.ts';
import { MembershipChanges } from './membership-changes.ts';
import { OpenStates } from './open-states.ts';
import {
  type LocalCopier,
  type NodeOptions,
  type NodeParts,
  type Timing,
  usualTiming,
} from './options.ts';
import { Outbox } from './outbox.ts';
import { Peers } from './peers.ts';
import { Quarantine } from './quarantine.ts';
import { Quota } from './quota.ts';
import { raftOptionsOf } from './raft-options.ts';
import { Reads } from './reads.ts';
import { RevisionWaiters } from './revision-waiters.ts';
import { SnapshotReceiver } from './snapshot-receiver.ts';
import { SnapshotSender } from './snapshot-sender.ts';
import { SnapshotWriter } from './snapshot-writer.ts';
import { Starts, startsInMemory } from './starts.ts';
import { Writes } from './writes.ts';

/**
 * Creates and holds the components of a node. Each component receives this whole object, and
 * declares the subset that it uses in its type.
 */
export class Components implements Common {
  readonly id: NodeId;
  readonly boot: BootNumber;
  readonly options: NodeOptions;
  readonly memory: MemoryBudget;
  readonly owner: Owner;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly links: PeerLinks;
  readonly log: LogStore;
  readonly snapshotStore: SnapshotStore;
  readonly timing: Timing;
  readonly chance: Prng;
  readonly core: Raft;
  readonly counters = new Counters();
  readonly age = new StateAge();
  readonly lag = new Lag();
  readonly leaderClock = new LeaderClock();
  readonly liveness: Liveness;
  readonly peers: Peers;
  readonly outbox: Outbox;
  readonly starts: Starts;
  readonly reads: Reads;
  readonly changes = new MembershipChanges(limits.changesMax);
  readonly writes: Writes;
  readonly applier: Applier;
  readonly revisions: RevisionWaiters;
  readonly leases: Leases = new Leases(this);
  readonly keepAlives: KeepAlives = new KeepAlives(this);
  readonly snapshotSender: SnapshotSender = new SnapshotSender(this);
  readonly snapshotReceiver: SnapshotReceiver = new SnapshotReceiver(this);
  readonly snapshotWriter: SnapshotWriter = new SnapshotWriter(this);
  readonly digests: Digests = new Digests(this);
  readonly quarantine: Quarantine = new Quarantine(this);
  readonly wallMs: (() => number) | null;
  readonly feed: Feed = new Feed(this);
  readonly openStates: OpenStates = new OpenStates(this);
  readonly diskRoom: DiskRoom;
  readonly quota: Quota;
  readonly copier: LocalCopier | null;
  readonly keyGuard: KeyGuard;
  readonly backup: BackupRelay = new BackupRelay(this);

  /**
   * Does not retain `deps` itself, because that would keep the recovered entries and state in
   * memory after they are compacted or overwritten.
   */
  constructor(options: NodeOptions, parts: NodeParts, owner: Owner) {
    const { clock, links, random, recovered } = parts;
    const { boot, hardState, snapshot } = recovered;
    this.id = options.id;
    this.boot = boot;
    this.options = options;
    this.memory = options.memory ?? unlimitedBudget;
    this.reads = new Reads(this.memory.pendingRequests);
    this.owner = owner;
    this.clock = clock;
    this.logger = parts.logger;
    this.wallMs = parts.wallMs ?? null;
    this.links = links;
    this.log = parts.log;
    this.snapshotStore = parts.snapshots;
    this.timing = options.timing ?? usualTiming;
    this.chance = prng(random.seed());
    this.core = new Raft(raftOptionsOf(this.options, this.chance, recovered, this.timing));
    const { tickMs, electionTimeoutTicks } = this.timing;
    this.liveness = new Liveness(clock.now(), tickMs);
    this.peers = new Peers(this.id, links, 2 * electionTimeoutTicks * tickMs);
    this.outbox = new Outbox(links, (to) => this.digests.messageFor(to));
    const store = parts.starts ?? startsInMemory(boot, base32Of(random.bytes(10)));
    this.starts = new Starts(this, store, parts.starts !== undefined && hardState.term > 0);
    this.writes = new Writes(this, hardState.term);
    this.applier = new Applier(this, parts.state, snapshot);
    this.revisions = new RevisionWaiters((revision) => this.applier.viewAt(revision));
    this.diskRoom = new DiskRoom(this);
    this.quota = new Quota(this);
    this.copier = parts.copier ?? null;
    this.keyGuard = new KeyGuard({
      clock,
      appliedIndex: () => this.applier.applied.index,
      heldMax: this.memory.pendingRequests,
      expedite: () => this.backup.expedite(),
    });
    this.keyGuard.load(parts.state, snapshot.index);
  }

  /**
   * The term in which this node is leader, once it has applied an entry of that term; otherwise
   * `null`.
   */
  get leadingTerm(): Term | null {
    const { role, term } = this.core;
    return role === 'leader' && this.applier.applied.term === term ? term : null;
  }

  readonly awakeMs = (): number => this.liveness.awakeMs(this.clock.now());

  readonly clusterTime = (): ClusterTime => this.leaderClock.now(this.awakeMs());
}
