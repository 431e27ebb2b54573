import {
  ClusterError,
  getAdvice,
  type Lineage,
  limits,
  type Membership,
  majority,
  type NodeId,
} from '../../base/index.ts';
import { pause } from '../../io/async/index.ts';
import type { PeerLinks } from '../../io/interfaces/index.ts';
import type { Server } from '../api/rpc/index.ts';
import {
  EtcdEnabler,
  MembershipController,
  NodeFilePublisher,
  RetentionCompactor,
  VersionRaiser,
} from '../autopilot/index.ts';
import { defaultNodeOptions, Node, type RecoveryPlan } from '../node/index.ts';
import { valuesDirectory } from '../values/index.ts';
import { checkAbsentSeeds } from './bootstrap/absent-seeds.ts';
import { type Announcer, createAnnouncer } from './bootstrap/announcer.ts';
import { checkPermissionValid, proposeBootstrap } from './bootstrap/bootstrap.ts';
import type { BootstrapPermission } from './bootstrap/discovery.ts';
import { checkForSuccessor, checkSameCluster } from './cluster-checks.ts';
import {
  addCommonParts,
  type CommonParts,
  createNodeDeps,
  createServer,
  isSecretOptional,
} from './common-parts.ts';
import { ConflictKeeper } from './conflict-keeper.ts';
import { handOver } from './hand-over.ts';
import { createAddressExpander } from './host-names.ts';
import { InstanceShell } from './instance-shell.ts';
import { keepAddressCurrent } from './join/address-update.ts';
import { assessCopy } from './join/copy-standing.ts';
import { Joiner } from './join/joiner.ts';
import { confirmRemoved, createRejoinNote, PermanentRemovalError } from './join/removal.ts';
import { recoverFromRevert } from './join/revert-recovery.ts';
import type { NodeStore } from './node-store.ts';
import { scaleTimeout } from './query.ts';
import type { LoadedState } from './recovery.ts';
import { createBackupFinder } from './restore/backup-values.ts';
import type { JoinPlan } from './start-plan.ts';
import {
  configuredAddresses,
  countSeeds,
  type InstanceDeps,
  type InstanceEnd,
  type LinkIdentity,
} from './types.ts';

const bootstrapPollMs = 5;

/**
 * One node under one id, from recovery to shutdown. A removed node starts a new instance under a
 * new id in the same process.
 * `startNodeInstance` creates and starts it. It ends when `stop` is called, when the node is
 * removed, when its data directory turns out to be reverted, or on a fatal error.
 */
export class NodeInstance {
  readonly #deps: InstanceDeps;
  readonly #store: NodeStore;
  readonly #shell: InstanceShell;
  /** Set if the boot cluster or the seeds allowed this node to bootstrap the cluster. */
  readonly #bootstrapPermission: BootstrapPermission | null;
  readonly #lastRecoveredIndex: number;
  readonly #node: Node;
  readonly #joiner: Joiner;
  readonly #links: PeerLinks;
  readonly #common: CommonParts;
  readonly server: Server;
  readonly conflictKeeper: ConflictKeeper;
  readonly #membershipController: MembershipController;
  readonly #nodeFilePublisher: NodeFilePublisher;
  readonly #etcdEnabler: EtcdEnabler | null;
  readonly #retentionCompactor: RetentionCompactor | null;
  readonly #announcer: Announcer | null;
  #lineage: Lineage | null;
  /** Addresses of this cluster's nodes, as listed in the boot cluster. */
  #addressesFromBootCluster: readonly string[] = [];
  #onLineageKnown: () => void = () => {};
  #isConfirmingRemoval = false;
  #skipsHandOver = false;
  /** See `InstanceShell.ended`. */
  readonly ended: Promise<InstanceEnd>;

  /** Connects the components. None of them runs until `startFromLog` or `startEmpty` is called. */
  constructor(
    deps: InstanceDeps,
    store: NodeStore,
    loaded: LoadedState,
    permission: BootstrapPermission | null,
  ) {
    // Tag log lines with the node id, because the logs of several nodes are often read together.
    const logger = deps.logger.child({ node: store.nodeId });
    this.#deps = { ...deps, logger };
    // Only the node retains the recovered entries, so that they can be garbage-collected.
    this.#store = { ...store, recovered: { ...store.recovered, entries: [] } };
    this.#lastRecoveredIndex = (store.recovered.entries.at(-1) ?? store.recovered.snapshot).index;
    this.#bootstrapPermission = permission;
    this.#lineage = loaded.recoveredState.lineage ?? store.lineage;
    const shell = new InstanceShell(this.#store, deps.shutdownSignal);
    this.#shell = shell;
    this.ended = shell.ended;
    const { env, options, address } = deps;
    const { clock } = env;
    const { etcdRetention: retention, memory, pulseMs: heartbeatIntervalMs, version } = options;

    const identity = this.#createLinkIdentity();
    this.#links = shell.addPart(env.createLinks(identity));
    const log = env.observeLog?.(store.log, identity) ?? store.log;
    const node = shell.addPart(this.#createNode({ ...store, log }, loaded));
    this.#node = node;
    const getLineage = () => this.#lineage;
    this.conflictKeeper = new ConflictKeeper({
      node,
      store: this.#store,
      shell,
      logger,
      getLineage,
    });
    this.#joiner = this.#createJoiner();
    this.server = createServer(this.#deps, node, () => this.#describeForDiscovery(), this.#links);
    this.#common = addCommonParts(shell, this.#deps, {
      node,
      server: this.server,
      store,
      getLineage,
    });
    node.onAuthChange(() => {
      const { leader, membership } = node.status().raft;
      // A node that is catching up may not know its leader as a member yet.
      if (leader !== null && membership.addresses.has(leader))
        this.#links.closeLinksOfNonMembers?.();
    });

    this.#membershipController = shell.addTask(
      new MembershipController(
        { node, clock, logger, isLoading: (id) => this.#links.isLoading?.(id) === true },
        { promoteAfterMs: limits.promoteAfterMs, ...options, seedCount: countSeeds(options) },
      ),
    );
    this.#nodeFilePublisher = shell.addTask(
      new NodeFilePublisher({
        node,
        clock,
        heartbeatIntervalMs,
        address,
        hostname: env.hostname,
        version,
        memory,
        etcdListing: options,
        backupKeep: env.backup?.keep,
      }),
    );
    this.#etcdEnabler = options.etcdAdvertisedUrls?.length
      ? shell.addTask(new EtcdEnabler({ node, clock, logger, memory }))
      : null;
    this.#retentionCompactor = retention
      ? shell.addTask(new RetentionCompactor({ node, clock, retention }))
      : null;
    this.#announcer = createAnnouncer(
      this.#deps,
      node,
      () => this.#lineage,
      permission?.bootClusterLease ?? null,
      (addresses) => {
        this.#addressesFromBootCluster = addresses;
      },
    );
    if (this.#announcer !== null) shell.addPart(this.#announcer);
  }

  get node(): Node {
    return this.#node;
  }

  /** Starts a node whose log names the members: after a restart, a bootstrap or a restore. */
  async startFromLog(): Promise<void> {
    await this.#runStartup(async () => {
      const deps = this.#deps;
      const node = this.#node;
      const { founders } = deps.options;
      const { signal } = this.#shell;
      // `null` if the log was only just bootstrapped, so that there is nothing to check.
      const storedLineage = this.#lineage;
      if (storedLineage !== null)
        this.#haltIfRejected(checkForSuccessor(deps, node, storedLineage));
      const { voters } = await this.#startAndListen();
      // The other nodes may be down, and the cluster may need this node to start, so do not wait.
      if (storedLineage !== null) {
        this.#haltIfRejected(checkSameCluster(deps, node, storedLineage, signal));
      }
      if (founders !== undefined) await this.#initialiseTreeWithFounders(founders);
      await this.#startMemberTasks(voters);
    });
  }

  /**
   * Starts a node with an empty log. Resolves to `null` once it is in a cluster, or to a permission
   * to bootstrap one.
   */
  startEmpty(plan: JoinPlan): Promise<BootstrapPermission | null> {
    return this.#runStartup(async () => {
      const { voters } = await this.#startAndListen();
      const permission = await this.#joiner.join(plan);
      if (permission === null) await this.#startMemberTasks(voters);
      return permission;
    });
  }

  /**
   * Transfers leadership, lets pending requests finish, syncs and closes. Idempotent. Pass
   * `withAll` when all members are stopping, to skip the transfer.
   */
  stop(withAll = false): Promise<void> {
    this.#skipsHandOver = withAll;
    return this.#end({ kind: 'stopped' });
  }

  /** Stops everything except the store. */
  closeAllButStore(): Promise<void> {
    return this.#shell.closeAllButStore();
  }

  #createLinkIdentity(): LinkIdentity {
    const { env, options, address, logger, joinAddresses } = this.#deps;
    const listConfigured = createAddressExpander(env, configuredAddresses(options));
    return {
      nodeId: this.#store.nodeId,
      boot: this.#store.recovered.bootNumber,
      address,
      getExtraAddresses: () => [
        ...listConfigured(),
        ...joinAddresses,
        ...this.#addressesFromBootCluster,
      ],
      clusterName: options.clusterName,
      lineage: () => this.#lineage,
      behaviourVersion: () => this.#node.view().behaviourVersion,
      secret: options.secrets.rw,
      oldSecret: options.secrets.oldRw ?? '',
      acceptsAnonymous: () => isSecretOptional(options, this.#node),
      logger,
    };
  }

  #createNode(store: NodeStore, loaded: LoadedState): Node {
    const { env, options } = this.#deps;
    const { nodeId, bootHistoryStore } = store;
    const hasHints = configuredAddresses(options).some((other) => other !== this.#deps.address);
    // A cluster or epoch that is only starting now has no other members yet.
    const isNewCluster = this.#lineage === null || this.#bootstrapPermission !== null;
    const wasStartedWithPeers = !isNewCluster && hasHints;
    return new Node(
      {
        ...defaultNodeOptions,
        ...options,
        id: nodeId,
        requestTimeoutMs: scaleTimeout(this.#deps, limits.requestTimeoutMs),
        wasStartedWithPeers,
        seedCount: countSeeds(options),
      },
      {
        ...createNodeDeps(this.#deps, store, loaded),
        // An in-memory node has no previous runs in which it could have acknowledged entries.
        ...(options.dataDirectory !== null && { bootHistoryStore }),
        links: this.#links,
        ...(env.backup && {
          backupCopier: env.backup.copier,
          findInBackup: createBackupFinder(env.backup.searchValues, () => this.#lineage),
        }),
        events: {
          onFatalError: this.#shell.halt,
          onRemovalNotice: () => void this.#rejoinIfRemoved(),
          onRevertedDataDirectory: () => void this.#handleRevertedDataDirectory(),
          onLineageChange: (lineage) => this.#recordLineage(lineage),
        },
      },
    );
  }

  #createJoiner(): Joiner {
    return new Joiner({
      instanceDeps: this.#deps,
      store: this.#store,
      node: this.#node,
      belongsToCluster: () => this.#belongsToCluster(),
      // A node that does not know its cluster's id and epoch cannot tell whether it is querying its
      // own cluster.
      rejoinIfRemoved: () => void (this.#lineage !== null && this.#rejoinIfRemoved()),
      isConfirmingRemoval: () => this.#isConfirmingRemoval,
      onPermanentRemoval: (error) => this.#stayOut(error),
      onAttached: (lineage) => this.#onAttached(lineage),
      signal: this.#shell.signal,
    });
  }

  /**
   * Runs the steps of a start, and closes this instance if they fail. Resolves to `null` if the
   * instance ends first, for example because the node is removed; `ended` then gives the reason.
   */
  async #runStartup<T>(steps: () => Promise<T>): Promise<T | null> {
    const started = steps().catch(async (error: unknown) => {
      if (!this.#shell.isEnding) throw error;
      await this.#shell.waitIfEnding();
      return null;
    });
    try {
      // If the disk fails during an attach, the start must fail too. Callers and peers that need
      // this node for a quorum would otherwise wait forever.
      return await Promise.race([started, this.ended.then(() => null)]);
    } catch (error) {
      await this.closeAllButStore();
      throw error;
    }
  }

  /** Lets `task` run without waiting for it. Its failure is fatal. */
  #haltIfRejected(task: Promise<void>): void {
    task.catch(this.#shell.halt);
  }

  /** Starts the node and accepts connections. Returns the membership at that moment. */
  async #startAndListen(): Promise<Membership> {
    const { options, logger, address } = this.#deps;
    // Initialise the tree before listening, so that no client reads it or writes to it before its
    // first files exist.
    if (this.#isBootstrapping()) await this.#startAndInitialiseTree();
    else this.#node.start();
    if (this.#deps.env.backup !== undefined) this.conflictKeeper.enforce();
    checkPermissionValid(this.#bootstrapPermission);
    await this.#common.listener.start();
    const { membership } = this.#node.status().raft;
    const { voters, learners } = membership;
    const data = options.dataDirectory ?? 'none';
    const clusterId = this.#lineage?.clusterId ?? null;
    const cluster = { cluster: options.clusterName, clusterId };
    logger.info({ address, ...cluster, data, voters, learners }, 'listening');
    const isOver = () => this.#shell.isClosed || this.#shell.signal.aborted;
    void keepAddressCurrent(
      this.#node,
      { ...this.#deps, shutdownSignal: this.#shell.signal },
      isOver,
    );
    return membership;
  }

  /** Starts the periodic work of a node that is in a cluster. */
  async #startMemberTasks(votersAtStart: readonly NodeId[]): Promise<void> {
    const { env, options, logger } = this.#deps;
    const { missingVoterCount } = this.#node.status();
    // A restarted node may not have applied the promotions in its log yet.
    if (missingVoterCount > 0 && votersAtStart.length < majority(countSeeds(options))) {
      logger.info(
        { missingVoters: missingVoterCount },
        'accepting no writes until a majority of the seeds are voters',
      );
    }
    this.#haltIfRejected(checkAbsentSeeds(this.#deps, this.#node, this.#shell.signal));
    this.#joiner.scheduleLeaderCheck();
    this.#membershipController.start();
    this.#nodeFilePublisher.start();
    this.#common.alarmMonitor?.start();
    this.#common.leftoverPruner.start();
    this.#announcer?.start();
    this.#retentionCompactor?.start();
    this.#shell.addTask(new VersionRaiser({ node: this.#node, clock: env.clock, logger })).start();
    const etcdEnabled = this.#etcdEnabler?.start();
    // A new cluster serves etcd clients as soon as it has started. Other nodes may lack a quorum.
    const isAlone = votersAtStart.length === 1 && missingVoterCount === 0;
    if (options.founders !== undefined || isAlone) await etcdEnabled;
  }

  #describeForDiscovery() {
    const { initialEtcdData, seeds = [] } = this.#deps.options;
    const etcdSnapshot = initialEtcdData?.description ?? null;
    const { seedReport } = this.#joiner;
    const seedVote = seedReport ? null : (this.#store.seedVote?.candidate ?? null);
    return {
      belongs: this.#belongsToCluster(),
      seeds,
      etcdSnapshot,
      seedVote,
      seedReport,
      etcdDigest: initialEtcdData?.digest ?? null,
    };
  }

  /**
   * Returns true if the node belongs to a cluster, even if it has only recorded the cluster's id
   * and epoch or received the first log entries.
   */
  #belongsToCluster(): boolean {
    const { lastPosition, membership } = this.#node.status().raft;
    const holdsAny = lastPosition.index > 0 || membership.addresses.size > 0;
    return holdsAny || this.#lineage !== null || this.#store.rejoinNote !== null;
  }

  /**
   * A node is bootstrapping if it is the sole member of a cluster whose id and epoch it does not
   * know yet.
   */
  #isBootstrapping(): boolean {
    const { membership } = this.#node.status().raft;
    return this.#lineage === null && membership.addresses.size === 1;
  }

  /**
   * Resolves when the tree's first command is applied. Also completes a bootstrap that a crash
   * interrupted.
   */
  async #startAndInitialiseTree(): Promise<void> {
    const { options, logger } = this.#deps;
    const applied = new Promise<void>((resolve) => {
      this.#onLineageKnown = resolve;
    });
    this.#node.start();
    const absentSeeds = this.#bootstrapPermission?.absentSeeds;
    proposeBootstrap(this.#node, this.#deps, () => this.#shell.isEnding, absentSeeds);
    await Promise.race([applied, this.ended]);
    const clusterId = this.#lineage?.clusterId ?? null;
    logger.info({ cluster: options.clusterName, clusterId }, 'cluster bootstrapped');
  }

  /**
   * The first of several initial voters campaigns as soon as the others are reachable, and proposes
   * the tree's first command. All of them wait until it is applied.
   */
  async #initialiseTreeWithFounders(initialVoters: ReadonlyMap<NodeId, string>): Promise<void> {
    const [first] = initialVoters.keys();
    const isFirst = first === this.#node.id;
    if (isFirst) proposeBootstrap(this.#node, this.#deps, () => this.#shell.isEnding);
    while (this.#lineage === null) {
      if (isFirst) this.#node.campaign();
      await pause(this.#deps.env.clock, bootstrapPollMs, this.#shell.signal);
    }
  }

  async #onAttached(lineage: Lineage | null): Promise<void> {
    if (lineage !== null) {
      this.#lineage = lineage;
      await this.#saveLineage(lineage);
    }
    await this.#shell.updateStore(() => this.#store.clearRejoinNote());
  }

  #recordLineage(lineage: Lineage): void {
    this.#lineage = lineage;
    this.#onLineageKnown();
    this.#haltIfRejected(this.#saveLineage(lineage));
  }

  #saveLineage(lineage: Lineage): Promise<void> {
    return this.#shell.updateStore(() =>
      this.#store.saveLineage(lineage, this.#node.view().behaviourVersion),
    );
  }

  /**
   * Checks whether this node was removed. Its data is set aside only after the cluster confirms the
   * removal.
   */
  async #rejoinIfRemoved(): Promise<void> {
    // No check is needed during an attach, which retries until the node is a member.
    if (this.#isConfirmingRemoval || this.#joiner.isAttaching || this.#shell.isEnding) return;
    this.#isConfirmingRemoval = true;
    const { options, logger } = this.#deps;
    const joinAddresses = [
      ...new Set([...this.#node.otherAddresses(), ...configuredAddresses(options)]),
    ];
    const { signal } = this.#shell;
    try {
      const removed = await confirmRemoved(
        this.#deps,
        this.#node.id,
        this.#lineage,
        joinAddresses,
        signal,
      );
      if (removed !== null) {
        logger.info({}, 'this node was removed; rejoining under a new id');
        this.#endForRejoin(joinAddresses, removed);
      }
    } catch (error) {
      if (error instanceof PermanentRemovalError) this.#stayOut(error);
      else logger.debug({ error: String(error) }, 'removal not confirmed');
    } finally {
      this.#isConfirmingRemoval = false;
    }
  }

  /**
   * Handles a reverted data directory, such as a restored volume. The node has
   * stopped participating and consults the other members on how to continue.
   */
  async #handleRevertedDataDirectory(): Promise<void> {
    // A request to attach that arrived after this node has left would add the abandoned id again.
    await this.#joiner.awaitPendingRequest();
    const end = await recoverFromRevert(this.#node, this.#deps, this.#lineage, this.#shell.signal);
    if (end === null || this.#shell.isEnding) return;
    if (end.kind === 'stayOut') return this.#stayOut(end.error);
    const { logger } = this.#deps;
    if (end.kind === 'leave') {
      logger.info({}, 'setting the data directory aside; rejoining under a new id');
      this.#endForRejoin(end.joinAddresses, end.lineage);
    } else this.#endForResume(end);
  }

  /** Stops this instance, and prepares the next one to continue under the same id. */
  #endForResume(plan: Extract<RecoveryPlan, { kind: 'resume' }>): void {
    const { term, knownStarts, reverts, isLogSetAside } = plan;
    const lineage = isLogSetAside ? this.#lineage : null;
    const addresses = this.#node.otherAddresses();
    this.#deps.logger.error(
      { term },
      lineage === null
        ? 'the cluster needs this node for a quorum; continuing with a reverted data directory, which may lack acknowledged entries'
        : 'the cluster needs this node for a quorum; setting its data aside, and continuing with an empty log',
    );
    void this.#end({ kind: 'restart', isLogSetAside }, async () => {
      await this.#store.resumeAfterRevert(term, knownStarts, reverts);
      if (lineage === null) return;
      const note = createRejoinNote(this.#deps, lineage, addresses);
      await this.#store.setLogAside({ ...note, nodeId: this.#node.id });
    });
  }

  /**
   * Stops this instance and writes a rejoin note, which tells the next instance where to attach
   * under a new id.
   */
  #endForRejoin(joinAddresses: readonly string[], cluster: Lineage | null): void {
    if (this.#shell.isEnding) return;
    // Set the data aside even if the directory never recorded which cluster it belongs to.
    this.#lineage ??= cluster;
    void this.#end({ kind: 'removed', joinAddresses }, async () => {
      if (this.#lineage === null) return;
      await this.#store.setAsideForRejoin(
        createRejoinNote(this.#deps, this.#lineage, joinAddresses),
        await assessCopy(this.#node, this.#deps, {
          lineage: this.#lineage,
          addresses: joinAddresses,
          lastRecoveredIndex: this.#lastRecoveredIndex,
        }),
      );
    });
  }

  /** Lets pending requests finish, and then ends with `error`. The data directory stays as it is. */
  #stayOut(error: PermanentRemovalError): void {
    this.#shell.abort();
    void this.#shell.end(error);
  }

  #end(end: InstanceEnd, prepareNext?: () => Promise<void>): Promise<void> {
    return this.#shell.end(end, { drain: () => this.#drain(end), prepareNext });
  }

  /** Withdraws from the boot cluster. Before a stop, also hands over and finishes the repairs. */
  async #drain(end: InstanceEnd): Promise<ClusterError | null> {
    this.#shell.abort();
    await this.#announcer?.stop();
    if (end.kind !== 'stopped') return null;
    this.#membershipController.stop();
    this.#nodeFilePublisher.stop();
    if (!this.#skipsHandOver) await handOver(this.#node, this.#deps);
    return this.#finishRepairs();
  }

  /** Returns an error if files are still damaged, because only this process may have their data. */
  async #finishRepairs(): Promise<ClusterError | null> {
    const { logger, options } = this.#deps;
    const [damaged = [], hasSavedValues] = await Promise.all([
      this.#store.finishRepairs?.(),
      this.#node.valueRepair.settle(),
    ]);
    const files = hasSavedValues ? damaged : [...damaged, valuesDirectory];
    if (files.length === 0) return null;
    // The deadline of the shutdown may end the process before it reports the error.
    logger.error({ files }, 'stopping with damaged files');
    return new ClusterError(
      'ERR_DISK_CORRUPT',
      `The node stopped before it had repaired ${files.join(', ')} in "${options.dataDirectory}"; stop no other member, and see what is lost: ${getAdvice(options.program).checkDirectory}`,
    );
  }
}
