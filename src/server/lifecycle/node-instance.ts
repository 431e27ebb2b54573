import { type Lineage, limits, type NodeId } from '../../base/index.ts';
import type { TreeState } from '../../core/tree/index.ts';
import { forwardAbort, pause } from '../../io/async/index.ts';
import type { LogStore, PeerLinks } from '../../io/interfaces/index.ts';
import { AlarmMonitor, type Server } from '../api/rpc/index.ts';
import { EtcdEnabler, MembershipController, NodeFilePublisher } from '../autopilot/index.ts';
import { defaultNodeOptions, Node } from '../node/index.ts';
import { keepAddressCurrent } from './address-update.ts';
import type { Announcer } from './announcer.ts';
import { createAnnouncer } from './boot-announcement.ts';
import {
  bootstrapIfAlone,
  bootstrapOrRestore,
  checkPermissionValid,
  isLogEmpty,
  proposeBootstrap,
} from './bootstrap.ts';
import { createServer } from './create-server.ts';
import type { BootstrapPermission } from './discovery.ts';
import { handOver } from './hand-over.ts';
import { Joiner } from './joiner.ts';
import { type NodeStore, openStore } from './node-store.ts';
import { resolveOlderCopy } from './older-copy.ts';
import { loadState } from './recovery.ts';
import { confirmRemoved, createRejoinNote } from './removal.ts';
import { checkForSuccessor, objectEarly } from './replaced.ts';
import { checkSameCluster } from './same-cluster.ts';
import {
  configuredAddresses,
  type InstanceDeps,
  type InstanceEnd,
  type Listener,
} from './types.ts';

const bootstrapPollMs = 5;

/**
 * `permission` is set if the boot cluster or the seed nodes allowed this node to bootstrap the
 * cluster.
 */
type OwnDeps = InstanceDeps & { readonly permission: BootstrapPermission | null };

/**
 * One node under one id, from recovery to shutdown. A removed node starts a new instance under a
 * new id in the same process.
 * `start` opens the data directory, then bootstraps, joins or resumes a cluster. The instance ends
 * when `stop` is called, when the node is removed, when its data directory turns out to be an
 * outdated copy, or on a fatal error.
 */
export class NodeInstance {
  readonly #deps: OwnDeps;
  readonly #store: NodeStore;
  /** True if the log was empty at startup. */
  readonly #isNew: boolean;
  readonly #node: Node;
  readonly #joiner: Joiner;
  readonly #links: PeerLinks;
  readonly #listener: Listener;
  readonly server: Server;
  readonly #controller: MembershipController;
  readonly #publisher: NodeFilePublisher;
  readonly #etcdEnabler: EtcdEnabler | null;
  readonly #alarmWatch: AlarmMonitor | null;
  readonly #announcer: Announcer | null;
  #lineage: Lineage | null;
  /** Addresses of this cluster's nodes, as listed in the boot cluster. */
  #announcedAddresses: readonly string[] = [];
  readonly #onAnnouncedAddresses = (addresses: readonly string[]): void => {
    this.#announcedAddresses = addresses;
  };
  #onLineageKnown: () => void = () => {};
  #saved: Promise<void> = Promise.resolve();
  #confirming = false;
  #skipsHandOver = false;
  #stopping: Promise<void> | null = null;
  /** Aborted when this instance ends for any reason. Cancels pending attach attempts. */
  readonly #lifetime = new AbortController();
  #end!: (end: InstanceEnd) => void;
  #fail!: (error: unknown) => void;
  /** Resolves once this instance has ended and closed its resources. Rejects on a fatal error. */
  readonly ended: Promise<InstanceEnd>;

  private constructor(deps: OwnDeps, store: NodeStore, state: TreeState) {
    this.#deps = deps;
    this.#store = store;
    this.#isNew = isLogEmpty(store.recovered);
    this.#lineage = state.lineage ?? store.lineage;
    this.ended = new Promise((resolve, reject) => {
      this.#end = resolve;
      this.#fail = reject;
    });
    this.ended.catch(() => {});
    forwardAbort(this.#lifetime, deps.stopping);
    const { env, options, address, logger } = deps;
    const { clock } = env;
    const linkOptions = {
      nodeId: store.nodeId,
      boot: store.recovered.boot,
      address,
      elsewhere: () => [
        ...configuredAddresses(options),
        ...deps.through,
        ...this.#announcedAddresses,
      ],
      clusterName: options.clusterName,
      lineage: () => this.#lineage,
      behaviourVersion: () => this.#node.view().behaviourVersion,
      secret: options.secrets.rw,
      oldSecret: options.secrets.oldRw ?? '',
      logger,
    };
    this.#links = env.links(linkOptions);
    const log = env.observeLog?.(store.log, linkOptions) ?? store.log;
    this.#node = this.#createNode(state, log);
    // The node now owns the recovered entries. Drop this reference so that they can be
    // garbage-collected.
    this.#store = { ...store, recovered: { ...store.recovered, entries: [] } };
    const node = this.#node;
    this.#joiner = new Joiner({
      deps,
      store: this.#store,
      node,
      belongs: () => this.#belongsToCluster(),
      // A node that does not know its cluster's id and epoch cannot tell whether it is querying its
      // own cluster.
      checkIfRemoved: () => void (this.#lineage !== null && this.#checkRemoved()),
      attached: (lineage) => this.#attached(lineage),
      over: this.#lifetime.signal,
    });
    const { version } = options;
    this.server = createServer(deps, node, () => this.#home(), this.#links);
    this.#listener = env.entrance({ server: this.server, logger });
    this.#controller = new MembershipController(
      { node, clock, logger },
      { promoteAfterMs: limits.promoteAfterMs, ...options },
    );
    this.#alarmWatch = env.host ? new AlarmMonitor({ node, clock, host: env.host }) : null;
    this.#publisher = new NodeFilePublisher({
      node,
      clock,
      pulseMs: options.pulseMs,
      address,
      hostname: env.hostname,
      version,
      memory: options.memory,
      etcdUrl: options.etcdUrl,
    });
    const { etcdUrl, memory } = options;
    this.#etcdEnabler =
      etcdUrl === undefined ? null : new EtcdEnabler({ node, clock, logger, memory });
    const claim = deps.permission?.boot ?? null;
    this.#announcer = createAnnouncer(
      deps,
      node,
      () => this.#lineage,
      claim,
      this.#onAnnouncedAddresses,
    );
  }

  get node(): Node {
    return this.#node;
  }

  /**
   * Recovers the data directory and starts listening. Then bootstraps, attaches or resumes,
   * depending on the stored state and the options.
   *
   * @throws if the data directory or the address is unusable, or the cluster rejects the node.
   * Nothing is left running.
   */
  static async start(deps: InstanceDeps): Promise<NodeInstance> {
    const store = await openStore(deps);
    let instance: NodeInstance | null = null;
    try {
      objectEarly(deps, store);
      let recovered = await bootstrapIfAlone(deps, store);
      let state = await loadState({ ...store, recovered });
      // Tag log lines with the node id, because the logs of several nodes are often read together.
      let own: OwnDeps = {
        ...deps,
        logger: deps.logger.child({ node: store.nodeId }),
        permission: null,
      };
      for (;;) {
        instance = new NodeInstance(own, { ...store, recovered }, state);
        // If the disk fails during the attach, the start must fail too. Callers and peers that need
        // this node for a quorum would otherwise wait forever.
        const started = instance.#startOrEnd();
        started.catch(() => {});
        const permission = await Promise.race([started, instance.ended.then(() => null)]);
        if (permission === null) return instance;
        // Restart on the same store to bootstrap the cluster. If the permission expired while the
        // process was paused, discovery runs again.
        await instance.#closeAllButStore();
        const bootstrapped = await bootstrapOrRestore(permission, deps, store);
        if (bootstrapped === null) await permission.boot?.client.close();
        recovered = bootstrapped ?? recovered;
        state = await loadState({ ...store, recovered });
        // Do not retain the restored state, which the node has now loaded from its own disk.
        const { restored: _, ...granted } = permission;
        own = { ...own, permission: bootstrapped && granted };
      }
    } catch (error) {
      if (instance !== null) await instance.#closeAllButStore();
      await store.stop();
      throw error;
    }
  }

  /**
   * Transfers leadership, lets pending requests finish, syncs and closes. Idempotent. Pass
   * `withAll` when all members are stopping, to skip the transfer.
   */
  stop(withAll = false): Promise<void> {
    this.#skipsHandOver = withAll;
    this.#stopping ??= this.#stop({ kind: 'stopped' });
    return this.#stopping;
  }

  #createNode(state: TreeState, log: LogStore): Node {
    const { env, options, logger } = this.#deps;
    const { nodeId, recovered, snapshots, starts } = this.#store;
    const hasHints = configuredAddresses(options).some((other) => other !== this.#deps.address);
    // A cluster or epoch that is only starting now has no other members yet.
    const isNewCluster = this.#lineage === null || this.#deps.permission !== null;
    const hasPeerAddresses = !isNewCluster && hasHints;
    return new Node(
      {
        ...defaultNodeOptions,
        ...options,
        id: nodeId,
        hasPeerAddresses,
        seedCount: options.seeds?.length ?? 0,
      },
      {
        clock: env.clock,
        random: env.random,
        logger,
        log,
        snapshots,
        // An in-memory node has no previous runs in which it could have acknowledged entries.
        ...(options.dataDirectory !== null && { starts }),
        links: this.#links,
        ...(env.host && { wallMs: env.host.clockMs }),
        ...(env.backup && { copier: env.backup.copier }),
        recovered,
        state,
        events: {
          fatal: (error) => this.#fatal(error),
          onRemovalNotice: () => void this.#checkRemoved(),
          olderCopy: () => void this.#handleOlderCopy(),
          lineageKnown: (lineage) => this.#lineageKnown(lineage),
        },
      },
    );
  }

  /**
   * Like `#start`, but a node that is removed during startup stops cleanly and reports that through
   * `ended`.
   */
  async #startOrEnd(): Promise<BootstrapPermission | null> {
    try {
      return await this.#start();
    } catch (error) {
      if (this.#stopping === null) throw error;
      await this.#stopping;
      return null;
    }
  }

  /**
   * Resolves to `null` once the node is in a cluster, or to a permission that the next instance
   * uses to bootstrap one.
   */
  async #start(): Promise<BootstrapPermission | null> {
    const { options, logger, address } = this.#deps;
    const home = this.#isNew ? null : this.#lineage;
    if (home !== null) {
      checkForSuccessor(this.#deps, this.#node, home).catch((error) => this.#fatal(error));
    }
    // Bootstrap before listening, so that no client reads the tree or writes to it before its first
    // files exist.
    if (this.#isBootstrapping()) await this.#bootstrap();
    else this.#node.start();
    checkPermissionValid(this.#deps.permission);
    await this.#listener.start();
    const { voters, learners } = this.#node.status().raft.membership;
    const data = options.dataDirectory ?? 'none';
    const clusterId = this.#lineage?.clusterId ?? null;
    const cluster = { cluster: options.clusterName, clusterId };
    logger.info({ address, ...cluster, data, voters, learners }, 'listening');
    void keepAddressCurrent(this.#node, this.#deps, () => this.#lifetime.signal.aborted);
    if (home !== null) {
      // Run in the background: the other nodes may be down, and the cluster may need this node to
      // start.
      checkSameCluster(this.#deps, this.#node, home, this.#lifetime.signal).catch((error) =>
        this.#fatal(error),
      );
    }
    if (options.founders !== undefined) await this.#bootstrapTogether(options.founders);
    const permission = this.#isNew ? await this.#joiner.join() : null;
    if (permission !== null) return permission;
    const { missingVoters } = this.#node.status();
    if (missingVoters > 0) {
      logger.info(
        { missingVoters },
        'accepting no writes until a majority of the seeds are voters',
      );
    }
    this.#joiner.scheduleLeaderCheck();
    this.#controller.start();
    this.#publisher.start();
    this.#alarmWatch?.start();
    this.#announcer?.start();
    const enabling = this.#etcdEnabler?.start();
    // A new cluster serves etcd clients as soon as it has started. Other nodes may lack a quorum.
    const isAlone = voters.length === 1 && missingVoters === 0;
    if (enabling !== undefined && (options.founders !== undefined || isAlone)) {
      await enabling;
    }
    return null;
  }

  #home() {
    const { seeds = [] } = this.#deps.options;
    return { belongs: this.#belongsToCluster(), seeds };
  }

  /**
   * Returns true if the node belongs to a cluster, even if it has only recorded the cluster's id
   * and epoch or received the first log entries.
   */
  #belongsToCluster(): boolean {
    const { last, membership } = this.#node.status().raft;
    const holdsAny = last.index > 0 || membership.addresses.size > 0;
    return holdsAny || this.#lineage !== null || this.#store.note !== null;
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
  async #bootstrap(): Promise<void> {
    const { options, logger } = this.#deps;
    const applied = new Promise<void>((resolve) => {
      this.#onLineageKnown = resolve;
    });
    this.#node.start();
    proposeBootstrap(this.#node, this.#deps, () => this.#stopping !== null);
    await Promise.race([applied, this.ended]);
    const clusterId = this.#lineage?.clusterId ?? null;
    logger.info({ cluster: options.clusterName, clusterId }, 'cluster bootstrapped');
  }

  /**
   * Bootstraps with several initial voters. The first campaigns as soon as the others are reachable
   * and initialises the tree.
   */
  async #bootstrapTogether(initialVoters: ReadonlyMap<NodeId, string>): Promise<void> {
    const [first] = initialVoters.keys();
    const isFirst = first === this.#node.id;
    if (isFirst) proposeBootstrap(this.#node, this.#deps, () => this.#stopping !== null);
    while (this.#lineage === null) {
      if (isFirst) this.#node.campaign();
      await pause(this.#deps.env.clock, bootstrapPollMs, this.#lifetime.signal);
    }
  }

  async #attached(lineage: Lineage | null): Promise<void> {
    if (lineage !== null) {
      this.#lineage = lineage;
      await this.#saveLineage(lineage);
    }
    await this.#updateStore(() => this.#store.attached());
  }

  #lineageKnown(lineage: Lineage): void {
    this.#lineage = lineage;
    this.#onLineageKnown();
    this.#saveLineage(lineage).catch((error) => this.#fatal(error));
  }

  #saveLineage(lineage: Lineage): Promise<void> {
    return this.#updateStore(() =>
      this.#store.belongsTo(lineage, this.#node.view().behaviourVersion),
    );
  }

  /**
   * Serialises updates to the data directory and skips them once this instance is stopping. The
   * node may have been removed while attaching, and the directory then belongs to the next
   * instance.
   */
  #updateStore(change: () => Promise<void>): Promise<void> {
    this.#saved = this.#saved.then(() => (this.#stopping === null ? change() : undefined));
    return this.#saved;
  }

  /**
   * Checks whether this node was removed. Its data is set aside only after the cluster confirms the
   * removal.
   */
  async #checkRemoved(): Promise<void> {
    // No check is needed during an attach, which retries until the node is a member.
    if (this.#confirming || this.#joiner.isAttaching || this.#stopping !== null) return;
    this.#confirming = true;
    const { options, logger } = this.#deps;
    const through = [...new Set([...this.#node.otherAddresses(), ...configuredAddresses(options)])];
    const { signal } = this.#lifetime;
    try {
      const removed = await confirmRemoved(
        this.#deps,
        this.#node.id,
        this.#lineage,
        through,
        signal,
      );
      if (removed !== null) {
        logger.info({}, 'this node was removed; rejoining under a new id');
        this.#stopping ??= this.#rejoin(through, removed);
      }
    } catch (error) {
      logger.debug({ error: String(error) }, 'removal not confirmed');
    } finally {
      this.#confirming = false;
    }
  }

  /**
   * Handles a data directory that is an outdated copy, such as a restored volume. The node has
   * stopped participating and consults the other members on how to continue.
   */
  async #handleOlderCopy(): Promise<void> {
    const end = await resolveOlderCopy(
      this.#node,
      this.#deps,
      this.#lineage,
      this.#lifetime.signal,
    );
    if (end === null || this.#stopping !== null) return;
    const { logger } = this.#deps;
    if (end.kind === 'leave') {
      logger.info({}, 'setting the data directory aside; rejoining under a new id');
      this.#stopping = this.#rejoin(end.through, end.lineage);
    } else {
      const { term, known } = end;
      logger.error(
        { term },
        'the cluster needs this node for a quorum; continuing with an outdated copy of its data directory, which may lack acknowledged entries',
      );
      this.#stopping = this.#stop({ kind: 'again' }, () => this.#store.resumeAfter(term, known));
    }
  }

  /**
   * Stops this instance and writes a rejoin note, which tells the next instance where to attach
   * under a new id.
   */
  #rejoin(through: readonly string[], cluster: Lineage | null): Promise<void> {
    // Set the data aside even if the directory never recorded which cluster it belongs to.
    this.#lineage ??= cluster;
    return this.#stop({ kind: 'removed', through }, async () => {
      if (this.#lineage === null) return;
      await this.#store.retire(createRejoinNote(this.#deps, this.#lineage, through));
    });
  }

  /** `prepareNext` updates the data directory for the next instance. */
  async #stop(end: InstanceEnd, prepareNext: () => Promise<void> = async () => {}): Promise<void> {
    this.#lifetime.abort();
    try {
      await this.#announcer?.stop();
      if (end.kind === 'stopped') {
        this.#controller.stop();
        this.#publisher.stop();
        if (!this.#skipsHandOver) await handOver(this.#node, this.#deps);
      }
      await this.#closeAllButStore();
      await prepareNext();
      await this.#store.stop();
      this.#end(end);
    } catch (error) {
      this.#fail(error);
    }
  }

  /** Stops everything except the store, in reverse order of startup. */
  async #closeAllButStore(): Promise<void> {
    this.#etcdEnabler?.stop();
    this.#publisher.stop();
    this.#alarmWatch?.stop();
    this.#controller.stop();
    await this.#announcer?.stop();
    await this.#listener.stop();
    await this.#node.stop();
    await this.#links.stop();
    await this.#saved.catch(() => {});
  }

  /**
   * Halts after a disk failure or a broken invariant. The node must not acknowledge anything
   * further.
   */
  #fatal(error: unknown): void {
    this.#controller.stop();
    this.#publisher.stop();
    this.#alarmWatch?.stop();
    this.#fail(error);
    this.#lifetime.abort(error);
  }
}
