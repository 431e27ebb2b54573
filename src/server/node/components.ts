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
  ClockStore,
  HistoryStore,
  Logger,
  LogStore,
  PeerLinks,
  RecoveredState,
  SnapshotStore,
} from '../../io/interfaces/index.ts';
import { Values } from '../values/index.ts';
import { Applier } from './applier.ts';
import type { CommonDeps, ComponentOwner } from './common.ts';
import { Counters } from './counters.ts';
import { ExpiryClock } from './expiry/expiry-clock.ts';
import { FileExpiry } from './expiry/file-expiry.ts';
import { DigestExchange } from './integrity/digest-exchange.ts';
import { Quarantine } from './integrity/quarantine.ts';
import { KeepAliveForwarder } from './leases/keep-alives.ts';
import { LeaderClock } from './leases/leader-clock.ts';
import { LeaderLeases } from './leases/leases.ts';
import { LogReplay } from './log-replay.ts';
import {
  defaultTiming,
  type LocalCopier,
  type NodeDeps,
  type NodeOptions,
  type Timing,
} from './options.ts';
import { LagTracker } from './peers/lag.ts';
import { LinkReports } from './peers/link-reports.ts';
import { PeerLiveness } from './peers/liveness.ts';
import { Outbox } from './peers/outbox.ts';
import { Peers } from './peers/peers.ts';
import { Feed } from './reads/feed.ts';
import { ForgottenViews } from './reads/forgotten-views.ts';
import { Reads } from './reads/reads.ts';
import { RevisionWaiters } from './reads/revision-waiters.ts';
import { StateAge } from './reads/state-age.ts';
import { createMemoryStartsStore } from './reverts/boot-history.ts';
import { RevertGuard } from './reverts/revert-guard.ts';
import { HistorySaver } from './snapshots/history-saver.ts';
import { LogSender } from './snapshots/log-sender.ts';
import { SnapshotReaders } from './snapshots/readers.ts';
import { SnapshotReceiver } from './snapshots/receiver.ts';
import { SnapshotSender } from './snapshots/sender.ts';
import { SnapshotWriter } from './snapshots/writer.ts';
import { BackgroundWork } from './values/background.ts';
import { EntryValues } from './values/entry-values.ts';
import { ValueMaintenance } from './values/maintenance.ts';
import { PeerCopies } from './values/peer-copies.ts';
import { ProposalGate } from './values/proposal-gate.ts';
import { ValueRepair } from './values/repair.ts';
import { BackupRelay } from './writes/backup-relay.ts';
import { DiskSpaceMonitor } from './writes/disk-space-monitor.ts';
import { HistoryCompactor } from './writes/history-compactor.ts';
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
  readonly values: Values;
  readonly timing: Timing;
  readonly prng: Prng;
  readonly raft: Raft;
  readonly counters = new Counters();
  readonly stateAge = new StateAge();
  readonly lagTracker = new LagTracker();
  readonly leaderClock = new LeaderClock();
  readonly liveness: PeerLiveness;
  readonly peers: Peers;
  readonly linkReports: LinkReports = new LinkReports(this);
  readonly outbox: Outbox;
  readonly revertGuard: RevertGuard;
  readonly reads: Reads;
  #lastRequestId = 0;
  readonly createRequestId = (): number => ++this.#lastRequestId;
  readonly membershipChanges = new MembershipChanges(limits.changesMax);
  readonly writes: Writes;
  readonly applier: Applier;
  readonly logReplay: LogReplay;
  readonly revisionWaiters: RevisionWaiters;
  readonly leases: LeaderLeases = new LeaderLeases(this);
  readonly clockStore: ClockStore | null;
  readonly expiryClock: ExpiryClock = new ExpiryClock(this);
  readonly fileExpiry: FileExpiry = new FileExpiry(this);
  readonly keepAlives: KeepAliveForwarder = new KeepAliveForwarder(this);
  readonly snapshotSender: SnapshotSender = new SnapshotSender(this);
  readonly logSender: LogSender = new LogSender(this);
  readonly snapshotReceiver: SnapshotReceiver = new SnapshotReceiver(this);
  readonly snapshotWriter: SnapshotWriter = new SnapshotWriter(this);
  readonly historyStore: HistoryStore | null;
  readonly historySaver: HistorySaver = new HistorySaver(this);
  readonly digestExchange: DigestExchange = new DigestExchange(this);
  readonly quarantine: Quarantine = new Quarantine(this);
  readonly entryValues: EntryValues = new EntryValues(this);
  readonly proposalGate: ProposalGate = new ProposalGate(this);
  readonly valueWork: BackgroundWork = new BackgroundWork(this);
  readonly valueRepair: ValueRepair;
  readonly peerCopies: PeerCopies;
  readonly valueMaintenance: ValueMaintenance = new ValueMaintenance(this);
  readonly wallMs: (() => number) | null;
  readonly forgottenViews: ForgottenViews | null;
  readonly feed: Feed = new Feed(this);
  readonly snapshotReaders: SnapshotReaders = new SnapshotReaders(this);
  readonly diskSpace: DiskSpaceMonitor;
  readonly quota: Quota;
  readonly historyCompactor: HistoryCompactor;
  readonly backupCopier: LocalCopier | null;
  readonly keyGuard: KeyGuard;
  readonly backupRelay: BackupRelay = new BackupRelay(this);

  /**
   * Does not retain `deps` itself, because that would keep the recovered entries and state in
   * memory after they are compacted or overwritten.
   */
  constructor(options: NodeOptions, deps: NodeDeps, owner: ComponentOwner) {
    const { clock, links, random, recovered } = deps;
    const { bootNumber, hardState, snapshot } = recovered;
    this.id = options.id;
    this.boot = bootNumber;
    this.options = options;
    this.memory = options.memory ?? unlimitedBudget;
    this.reads = new Reads();
    this.owner = owner;
    this.clock = clock;
    this.logger = deps.logger;
    this.wallMs = deps.wallMs ?? null;
    this.forgottenViews = deps.countCollections
      ? new ForgottenViews(this, deps.countCollections)
      : null;
    this.clockStore = deps.clockStore ?? null;
    this.links = links;
    this.log = deps.log;
    this.snapshotStore = deps.snapshotStore;
    this.historyStore = deps.historyStore ?? null;
    this.values = deps.values ?? new Values();
    this.peerCopies = new PeerCopies(this, deps);
    this.valueRepair = new ValueRepair(this, deps);
    this.timing = options.timing ?? defaultTiming;
    this.prng = createPrng(random.seed());
    this.raft = new Raft(createRaftOptions(this.options, this.prng, recovered, this.timing));
    const { tickMs, electionTimeoutTicks } = this.timing;
    this.liveness = new PeerLiveness(clock.now(), tickMs);
    this.peers = new Peers(this.id, links, 2 * electionTimeoutTicks * tickMs);
    this.outbox = new Outbox(
      links,
      (to) =>
        this.expiryClock.takeMessageFor(to) ??
        this.backupRelay.takeMessageFor(to) ??
        this.digestExchange.takeMessageFor(to),
    );
    const store =
      deps.bootHistoryStore ?? createMemoryStartsStore(bootNumber, encodeBase32(random.bytes(10)));
    this.revertGuard = new RevertGuard(
      this,
      store,
      deps.bootHistoryStore !== undefined && hardState.term > 0,
    );
    this.writes = new Writes(this, hardState.term);
    this.applier = new Applier(this, deps.recoveredState, snapshot, deps.savedHistory);
    this.logReplay = new LogReplay(this, (recovered.replayThrough ?? snapshot).index);
    this.revisionWaiters = new RevisionWaiters((revision) => this.applier.viewAt(revision));
    this.diskSpace = new DiskSpaceMonitor(this);
    this.quota = new Quota(this);
    this.historyCompactor = new HistoryCompactor(this);
    this.backupCopier = deps.backupCopier ?? null;
    this.keyGuard = new KeyGuard({
      clock,
      appliedIndex: () => this.applier.applied.index,
      waitingRepliesMax: this.memory.pendingRequestsMax,
      hasRestarted: bootNumber > 1,
      isInCurrentTerm: () =>
        this.raft.leader !== null && this.applier.applied.term === this.raft.term,
      requestUpload: () => this.backupRelay.requestUpload(),
    });
    this.keyGuard.load(deps.recoveredState, snapshot.index);
  }

  /**
   * The term in which this node is leader, once it has applied an entry of that term; otherwise
   * `null`.
   */
  get leadingTerm(): Term | null {
    const { role, term } = this.raft;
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
  recovered: RecoveredState,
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
