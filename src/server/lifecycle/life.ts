import { type Lineage, limits, type NodeId } from '../../base/index.ts';
import type { TreeState } from '../../core/tree/index.ts';
import { follow, pause } from '../../io/async/index.ts';
import type { LogStore, PeerLinks } from '../../io/interfaces/index.ts';
import { AlarmWatch, type Server } from '../api/rpc/index.ts';
import { MembershipController, NodeFilePublisher } from '../autopilot/index.ts';
import { Node, usualOptions } from '../node/index.ts';
import type { Announcer } from './announcer.ts';
import { announcerOf } from './announcing.ts';
import type { FoundingPermission } from './discovery.ts';
import { checkStillGood, found, founded, isEmpty, withFirstEntry } from './founding.ts';
import { Joining } from './joining.ts';
import { settleOlderCopy } from './older-copy.ts';
import { readdress } from './readdress.ts';
import { loadState } from './recovery.ts';
import { confirmRemoved, rejoinNote } from './removal.ts';
import { learnOfSuccessor } from './replaced.ts';
import { checkSameCluster } from './same-cluster.ts';
import { serverOf } from './serving.ts';
import { handOver } from './stopping.ts';
import { openStore, type Store } from './store.ts';
import { type Entrance, hintsOf, type LifeEnd, type LifeParts } from './types.ts';

const foundersLookMs = 5;

/**
 * `permission` is set if the boot cluster or the seed nodes allowed this node to bootstrap the
 * cluster.
 */
type OwnParts = LifeParts & { readonly permission: FoundingPermission | null };

/**
 * One node under one id, from recovery to shutdown. A removed node starts a new instance under a
 * new id in the same process.
 *
 * `start` opens the data directory, then bootstraps, joins or resumes a cluster. The instance ends
 * when `stop` is called, when the node is removed, when its data directory turns out to be an older
 * copy, or on a fatal error.
 */
export class Life {
  readonly #parts: OwnParts;
  readonly #store: Store;
  /** True if the log was empty at startup. */
  readonly #isNew: boolean;
  readonly #node: Node;
  readonly #joining: Joining;
  readonly #links: PeerLinks;
  readonly #entrance: Entrance;
  readonly server: Server;
  readonly #controller: MembershipController;
  readonly #publisher: NodeFilePublisher;
  readonly #watch: AlarmWatch | null;
  readonly #announcer: Announcer | null;
  #lineage: Lineage | null;
  /** Addresses of this cluster's nodes, as listed in the boot cluster. */
  #named: readonly string[] = [];
  readonly #heard = (addresses: readonly string[]): void => {
    this.#named = addresses;
  };
  #whenLineageKnown: () => void = () => {};
  #saved: Promise<void> = Promise.resolve();
  #confirming = false;
  #isLast = false;
  #stopping: Promise<void> | null = null;
  /** Aborted when this instance ends for any reason. Cancels pending attach attempts. */
  readonly #over = new AbortController();
  #end!: (end: LifeEnd) => void;
  #fail!: (error: unknown) => void;
  /** Resolves once this instance has ended and closed its resources. Rejects on a fatal error. */
  readonly ended: Promise<LifeEnd>;

  private constructor(parts: OwnParts, store: Store, state: TreeState) {
    this.#parts = parts;
    this.#store = store;
    this.#isNew = isEmpty(store.recovered);
    this.#lineage = state.lineage ?? store.lineage;
    this.ended = new Promise((resolve, reject) => {
      this.#end = resolve;
      this.#fail = reject;
    });
    this.ended.catch(() => {});
    follow(this.#over, parts.stopping);
    const { world, options, address, logger } = parts;
    const { clock } = world;
    const of = {
      nodeId: store.nodeId,
      boot: store.recovered.boot,
      address,
      elsewhere: () => [...hintsOf(options), ...parts.through, ...this.#named],
      clusterName: options.clusterName,
      lineage: () => this.#lineage,
      behaviourVersion: () => this.#node.view().behaviourVersion,
      secret: options.secrets.rw,
      oldSecret: options.secrets.oldRw ?? '',
      logger,
    };
    this.#links = world.links(of);
    const log = world.observeLog?.(store.log, of) ?? store.log;
    this.#node = this.#newNode(state, log);
    // The node now owns the recovered entries. Drop this reference so that they can be
    // garbage-collected.
    this.#store = { ...store, recovered: { ...store.recovered, entries: [] } };
    const node = this.#node;
    this.#joining = new Joining({
      life: parts,
      store: this.#store,
      node,
      belongs: () => this.#belongs(),
      // Without a known lineage, the node could not tell whether it is querying its own cluster.
      lookIfRemoved: () => void (this.#lineage !== null && this.#lookIfRemoved()),
      attached: (lineage) => this.#attached(lineage),
      over: this.#over.signal,
    });
    const { version } = options;
    this.server = serverOf(parts, node, () => this.#home(), this.#links);
    this.#entrance = world.entrance({ server: this.server, logger });
    this.#controller = new MembershipController(
      { node, clock, logger },
      { promoteAfterMs: limits.promoteAfterMs, ...options },
    );
    this.#watch = world.host ? new AlarmWatch({ node, clock, host: world.host }) : null;
    this.#publisher = new NodeFilePublisher({
      node,
      clock,
      pulseMs: options.pulseMs,
      address,
      hostname: world.hostname,
      version,
      memory: options.memory,
    });
    const claim = parts.permission?.boot ?? null;
    this.#announcer = announcerOf(parts, node, () => this.#lineage, claim, this.#heard);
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
  static async begin(parts: LifeParts): Promise<Life> {
    const store = await openStore(parts);
    let life: Life | null = null;
    try {
      let recovered = await withFirstEntry(parts, store);
      let state = await loadState({ ...store, recovered });
      // Tag log lines with the node id, because the logs of several nodes are often read together.
      let own: OwnParts = {
        ...parts,
        logger: parts.logger.child({ node: store.nodeId }),
        permission: null,
      };
      for (;;) {
        life = new Life(own, { ...store, recovered }, state);
        // If the disk fails during the attach, the start must fail too. Callers and peers that need
        // this node for a quorum would otherwise wait forever.
        const started = life.#startOrEnd();
        started.catch(() => {});
        const permission = await Promise.race([started, life.ended.then(() => null)]);
        if (permission === null) return life;
        // Restart on the same store to bootstrap the cluster. If the permission expired while the
        // process was paused, discovery runs again.
        await life.#closeButStore();
        const begun = await founded(permission, parts, store);
        if (begun === null) await permission.boot?.client.close();
        recovered = begun ?? recovered;
        state = await loadState({ ...store, recovered });
        own = { ...own, permission: begun && permission };
      }
    } catch (error) {
      if (life !== null) await life.#closeButStore();
      await store.stop();
      throw error;
    }
  }

  /**
   * Transfers leadership, lets pending requests finish, syncs and closes. Idempotent. Pass
   * `withAll` when all members are stopping, to skip the transfer.
   */
  stop(withAll = false): Promise<void> {
    this.#isLast = withAll;
    this.#stopping ??= this.#stop({ kind: 'stopped' });
    return this.#stopping;
  }

  #newNode(state: TreeState, log: LogStore): Node {
    const { world, options, logger } = this.#parts;
    const { nodeId, recovered, snapshots, starts } = this.#store;
    const hasHints = hintsOf(options).some((other) => other !== this.#parts.address);
    // A cluster or epoch that is only starting now has no other members yet.
    const isBeginning = this.#lineage === null || this.#parts.permission !== null;
    const isToldOfOthers = !isBeginning && hasHints;
    return new Node(
      { ...usualOptions, ...options, id: nodeId, isToldOfOthers },
      {
        clock: world.clock,
        random: world.random,
        logger,
        log,
        snapshots,
        // An in-memory node has no earlier boots in which it could have acknowledged anything.
        ...(options.dataFolder !== null && { starts }),
        links: this.#links,
        ...(world.host && { wallMs: world.host.clockMs }),
        ...(world.backup && { copier: world.backup.copier }),
        recovered,
        state,
        events: {
          fatal: (error) => this.#fatal(error),
          toldRemoved: () => void this.#lookIfRemoved(),
          olderCopy: () => void this.#olderCopy(),
          lineageKnown: (lineage) => this.#lineageKnown(lineage),
        },
      },
    );
  }

  /**
   * Like `#start`, but a node that is removed during startup stops cleanly and reports that through
   * `ended`.
   */
  async #startOrEnd(): Promise<FoundingPermission | null> {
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
  async #start(): Promise<FoundingPermission | null> {
    const { options, logger, address } = this.#parts;
    const home = this.#isNew ? null : this.#lineage;
    if (home !== null) {
      learnOfSuccessor(this.#parts, this.#node, home).catch((error) => this.#fatal(error));
    }
    // Bootstrap before listening, so that no client reads the tree or writes to it before its first
    // files exist.
    if (this.#isFounder()) await this.#found();
    else this.#node.start();
    checkStillGood(this.#parts.permission);
    await this.#entrance.start();
    const { voters, learners } = this.#node.status().raft.membership;
    const data = options.dataFolder ?? 'none';
    const clusterId = this.#lineage?.clusterId ?? null;
    const cluster = { cluster: options.clusterName, clusterId };
    logger.info({ address, ...cluster, data, voters, learners }, 'listening');
    void readdress(this.#node, this.#parts, () => this.#over.signal.aborted);
    if (home !== null) {
      // Run in the background: the other nodes may be down, and the cluster may need this node to
      // start.
      checkSameCluster(this.#parts, this.#node, home, this.#over.signal).catch((error) =>
        this.#fatal(error),
      );
    }
    if (options.founders !== undefined) await this.#foundTogether(options.founders);
    const permission = this.#isNew ? await this.#joining.join() : null;
    if (permission !== null) return permission;
    this.#joining.againLater();
    this.#controller.start();
    this.#publisher.start();
    this.#watch?.start();
    this.#announcer?.start();
    return null;
  }

  #home() {
    const { seeds = [] } = this.#parts.options;
    return { belongs: this.#belongs(), seeds };
  }

  /**
   * Returns true if the node belongs to a cluster, even if it has only recorded the lineage or
   * received the first entries.
   */
  #belongs(): boolean {
    const { last, membership } = this.#node.status().raft;
    const holdsAny = last.index > 0 || membership.addresses.size > 0;
    return holdsAny || this.#lineage !== null || this.#store.note !== null;
  }

  /**
   * Only a bootstrapping node is the sole member of a cluster whose lineage it does not know yet.
   */
  #isFounder(): boolean {
    const { membership } = this.#node.status().raft;
    return this.#lineage === null && membership.addresses.size === 1;
  }

  /**
   * Resolves when the tree's first command is applied. Also completes a bootstrap that a crash
   * interrupted.
   */
  async #found(): Promise<void> {
    const { options, logger } = this.#parts;
    const applied = new Promise<void>((resolve) => {
      this.#whenLineageKnown = resolve;
    });
    this.#node.start();
    found(this.#node, this.#parts, () => this.#stopping !== null);
    await Promise.race([applied, this.ended]);
    const clusterId = this.#lineage?.clusterId ?? null;
    logger.info({ cluster: options.clusterName, clusterId }, 'cluster bootstrapped');
  }

  /**
   * Bootstraps with several initial voters. The first campaigns as soon as the others are reachable
   * and initialises the tree.
   */
  async #foundTogether(founders: ReadonlyMap<NodeId, string>): Promise<void> {
    const [first] = founders.keys();
    const isFirst = first === this.#node.id;
    if (isFirst) found(this.#node, this.#parts, () => this.#stopping !== null);
    while (this.#lineage === null) {
      if (isFirst) this.#node.campaign();
      await pause(this.#parts.world.clock, foundersLookMs, this.#over.signal);
    }
  }

  async #attached(lineage: Lineage | null): Promise<void> {
    if (lineage !== null) {
      this.#lineage = lineage;
      await this.#saveLineage(lineage);
    }
    await this.#keep(() => this.#store.attached());
  }

  #lineageKnown(lineage: Lineage): void {
    this.#lineage = lineage;
    this.#whenLineageKnown();
    this.#saveLineage(lineage).catch((error) => this.#fatal(error));
  }

  #saveLineage(lineage: Lineage): Promise<void> {
    return this.#keep(() => this.#store.belongsTo(lineage, this.#node.view().behaviourVersion));
  }

  /**
   * Serialises updates to the data directory and skips them once this instance is stopping. The
   * node may have been removed while attaching, and the directory then belongs to the next
   * instance.
   */
  #keep(change: () => Promise<void>): Promise<void> {
    this.#saved = this.#saved.then(() => (this.#stopping === null ? change() : undefined));
    return this.#saved;
  }

  /**
   * Checks whether this node was removed. Its data is set aside only after the cluster confirms the
   * removal.
   */
  async #lookIfRemoved(): Promise<void> {
    // No check is needed during an attach, which retries until the node is a member.
    if (this.#confirming || this.#joining.isUnderWay || this.#stopping !== null) return;
    this.#confirming = true;
    const { options, logger } = this.#parts;
    const through = [...new Set([...this.#node.otherAddresses(), ...hintsOf(options)])];
    const { signal } = this.#over;
    try {
      const removed = await confirmRemoved(
        this.#parts,
        this.#node.id,
        this.#lineage,
        through,
        signal,
      );
      if (removed !== null) {
        logger.info({}, 'this node was removed; rejoining under a new id');
        this.#stopping ??= this.#comeBack(through, removed);
      }
    } catch (error) {
      logger.debug({ error: String(error) }, 'removal not confirmed');
    } finally {
      this.#confirming = false;
    }
  }

  /**
   * Handles a data directory that is an older copy. The node has stopped participating and consults
   * the other members on how to continue.
   */
  async #olderCopy(): Promise<void> {
    const end = await settleOlderCopy(this.#node, this.#parts, this.#lineage, this.#over.signal);
    if (end === null || this.#stopping !== null) return;
    const { logger } = this.#parts;
    if (end.kind === 'leave') {
      logger.info({}, 'setting the data directory aside; rejoining under a new id');
      this.#stopping = this.#comeBack(end.through, end.lineage);
    } else {
      const { term, known } = end;
      logger.error(
        { term },
        'the cluster needs this node for a quorum; continuing with an older copy of its data directory, which may lack acknowledged entries',
      );
      this.#stopping = this.#stop({ kind: 'again' }, () => this.#store.resumeAfter(term, known));
    }
  }

  /**
   * Stops this instance and writes a rejoin note, which tells the next instance where to attach
   * under a new id.
   */
  #comeBack(through: readonly string[], cluster: Lineage | null): Promise<void> {
    // Set the data aside even if the directory never recorded its lineage.
    this.#lineage ??= cluster;
    return this.#stop({ kind: 'removed', through }, async () => {
      if (this.#lineage === null) return;
      await this.#store.retire(rejoinNote(this.#parts, this.#lineage, through));
    });
  }

  /** `prepareNext` updates the data directory for the next instance. */
  async #stop(end: LifeEnd, forNext: () => Promise<void> = async () => {}): Promise<void> {
    this.#over.abort();
    try {
      await this.#announcer?.stop();
      if (end.kind === 'stopped') {
        this.#controller.stop();
        this.#publisher.stop();
        if (!this.#isLast) await handOver(this.#node, this.#parts);
      }
      await this.#closeButStore();
      await forNext();
      await this.#store.stop();
      this.#end(end);
    } catch (error) {
      this.#fail(error);
    }
  }

  /** Stops everything except the store, in reverse order of startup. */
  async #closeButStore(): Promise<void> {
    this.#publisher.stop();
    this.#watch?.stop();
    this.#controller.stop();
    await this.#announcer?.stop();
    await this.#entrance.stop();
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
    this.#watch?.stop();
    this.#fail(error);
    this.#over.abort(error);
  }
}
