import {
  type BootNumber,
  type ClusterTime,
  createPrng,
  encodeBase32,
  limits,
  type MemoryBudget,
  type NodeId,
  type Prng,
  type Term,
  unlimitedBudget,
} from '../../base/index.ts';
import type { RaftOptions } from '../../core/raft/index.ts';
import { Raft } from '../../core/raft/index.ts';
import type {
  Clock,
  Logger,
  LogStore,
  PeerLinks,
  Recovered,
  SnapshotStore,
} from '../../io/interfaces/index.ts';
import { Applier } from './applier.ts';
import type { CommonDeps, ComponentOwner } from './common.ts';
import { Counters } from './counters.ts';
import { DigestExchange } from './integrity/digest-exchange.ts';
import { Quarantine } from './integrity/quarantine.ts';
import { RollbackDetector, startsInMemory } from './integrity/rollback-detector.ts';
import { KeepAlives } from './leases/keep-alives.ts';
import { LeaderClock } from './leases/leader-clock.ts';
import { Leases } from './leases/leases.ts';
import {
  defaultTiming,
  type LocalCopier,
  type NodeDeps,
  type NodeOptions,
  type Timing,
} from './options.ts';
import { LagTracker } from './peers/lag.ts';
import { Liveness } from './peers/liveness.ts';
import { Outbox } from './peers/outbox.ts';
import { Peers } from './peers/peers.ts';
import { Feed } from './reads/feed.ts';
import { Reads } from './reads/reads.ts';
import { RevisionWaiters } from './reads/revision-waiters.ts';
import { StateAge } from './reads/state-age.ts';
import { SnapshotReaders } from './snapshots/readers.ts';
import { SnapshotReceiver } from './snapshots/receiver.ts';
import { SnapshotSender } from './snapshots/sender.ts';
import { SnapshotWriter } from './snapshots/writer.ts';
import { BackupRelay } from './writes/backup-relay.ts';
import { DiskSpaceMonitor } from './writes/disk-space-monitor.ts';
import { KeyGuard } from './writes/key-guard.ts';
import { MembershipChanges } from './writes/membership-changes.ts';
import { Quota } from './writes/quota.ts';
import { Writes } from './writes/writes.ts';

/**
 * Creates and holds the components of a node. Each component receives this whole object, and
 * declares the subset that it uses in its type.
 */
export class Components implements CommonDeps {
  readonly id: NodeId;
  readonly boot: BootNumber;
  readonly options: NodeOptions;
  readonly memory: MemoryBudget;
  readonly owner: ComponentOwner;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly links: PeerLinks;
  readonly log: LogStore;
  readonly snapshotStore: SnapshotStore;
  readonly timing: Timing;
  readonly prng: Prng;
  readonly core: Raft;
  readonly counters = new Counters();
  readonly age = new StateAge();
  readonly lag = new LagTracker();
  readonly leaderClock = new LeaderClock();
  readonly liveness: Liveness;
  readonly peers: Peers;
  readonly outbox: Outbox;
  readonly starts: RollbackDetector;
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
  readonly digests: DigestExchange = new DigestExchange(this);
  readonly quarantine: Quarantine = new Quarantine(this);
  readonly wallMs: (() => number) | null;
  readonly feed: Feed = new Feed(this);
  readonly openStates: SnapshotReaders = new SnapshotReaders(this);
  readonly diskSpace: DiskSpaceMonitor;
  readonly quota: Quota;
  readonly copier: LocalCopier | null;
  readonly keyGuard: KeyGuard;
  readonly backup: BackupRelay = new BackupRelay(this);

  /**
   * Does not retain `deps` itself, because that would keep the recovered entries and state in
   * memory after they are compacted or overwritten.
   */
  constructor(options: NodeOptions, deps: NodeDeps, owner: ComponentOwner) {
    const { clock, links, random, recovered } = deps;
    const { boot, hardState, snapshot } = recovered;
    this.id = options.id;
    this.boot = boot;
    this.options = options;
    this.memory = options.memory ?? unlimitedBudget;
    this.reads = new Reads(this.memory.pendingRequests);
    this.owner = owner;
    this.clock = clock;
    this.logger = deps.logger;
    this.wallMs = deps.wallMs ?? null;
    this.links = links;
    this.log = deps.log;
    this.snapshotStore = deps.snapshots;
    this.timing = options.timing ?? defaultTiming;
    this.prng = createPrng(random.seed());
    this.core = new Raft(createRaftOptions(this.options, this.prng, recovered, this.timing));
    const { tickMs, electionTimeoutTicks } = this.timing;
    this.liveness = new Liveness(clock.now(), tickMs);
    this.peers = new Peers(this.id, links, 2 * electionTimeoutTicks * tickMs);
    this.outbox = new Outbox(links, (to) => this.digests.messageFor(to));
    const store = deps.starts ?? startsInMemory(boot, encodeBase32(random.bytes(10)));
    this.starts = new RollbackDetector(
      this,
      store,
      deps.starts !== undefined && hardState.term > 0,
    );
    this.writes = new Writes(this, hardState.term);
    this.applier = new Applier(this, deps.state, snapshot);
    this.revisions = new RevisionWaiters((revision) => this.applier.viewAt(revision));
    this.diskSpace = new DiskSpaceMonitor(this);
    this.quota = new Quota(this);
    this.copier = deps.copier ?? null;
    this.keyGuard = new KeyGuard({
      clock,
      appliedIndex: () => this.applier.applied.index,
      heldMax: this.memory.pendingRequests,
      expedite: () => this.backup.expedite(),
    });
    this.keyGuard.load(deps.state, snapshot.index);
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

/** Builds the Raft core's options from the default limits and the recovered state. */
export const createRaftOptions = (
  {
    id,
    isLogCommitted = false,
    memory = unlimitedBudget,
    packedEntries = limits.packedEntries,
  }: NodeOptions,
  prng: Prng,
  recovered: Recovered,
  timing: Timing,
): RaftOptions => ({
  ...recovered,
  ...timing,
  id,
  prng,
  isLogCommitted,
  packedEntries,
  linkHintTicksMin: limits.linkHintTicksMin,
  linkHintTicksMax: limits.linkHintTicksMax,
  appendBytesMax: limits.appendBytesMax,
  appendEntriesMax: limits.appendEntriesMax,
  inFlightBytesMax: limits.inFlightBytesMax,
  inFlightMessagesMax: limits.inFlightMessagesMax,
  uncommittedBytesMax: memory.uncommittedBytes,
  membersMax: limits.membersMax,
  votersMax: limits.votersMax,
});
