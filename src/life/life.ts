import { type Lineage, limits, type NodeId } from '../base/index.ts';
import { pause } from '../client/index.ts';
import { MembershipController, NodeFilePublisher } from '../members/index.ts';
import type { Announcer } from '../naming/index.ts';
import { Node, usualOptions } from '../node/index.ts';
import type { LogStore, PeerLinks } from '../ports/index.ts';
import { AlarmWatch, type Server } from '../server/index.ts';
import type { TreeState } from '../tree/index.ts';
import { announcerOf } from './announcing.ts';
import type { FoundingPermission } from './discovery.ts';
import { checkStillGood, found, founded, isEmpty, withFirstEntry } from './founding.ts';
import { Joining } from './joining.ts';
import { settleOlderCopy } from './older-copy.ts';
import { follow } from './patience.ts';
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

/** `permission`: the boot cluster or the other nodes let it found the cluster. */
type OwnParts = LifeParts & { readonly permission: FoundingPermission | null };

/**
 * One node under one id, from recovery to its end. A node that was removed begins another life,
 * under another id, in the same process.
 *
 * It begins with `begin`: the folder is opened, and the node founds its cluster, joins it or goes on. It ends by
 * `stop`, because it was removed, because its folder is an older copy, or because it failed.
 */
export class Life {
  readonly #parts: OwnParts;
  readonly #store: Store;
  /** There was nothing in its folder. */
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
  /** Where the boot cluster says that nodes of this cluster are. */
  #named: readonly string[] = [];
  readonly #heard = (addresses: readonly string[]): void => {
    this.#named = addresses;
  };
  #whenLineageKnown: () => void = () => {};
  #saved: Promise<void> = Promise.resolve();
  #confirming = false;
  #isLast = false;
  #stopping: Promise<void> | null = null;
  /** Aborted when this life ends, however it does: nobody attaches any more. */
  readonly #over = new AbortController();
  #end!: (end: LifeEnd) => void;
  #fail!: (error: unknown) => void;
  /** Resolves when this life is over and everything of it is closed; rejected when it failed. */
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
    // The node has taken the entries over; held here, they would stay for as long as it lives.
    this.#store = { ...store, recovered: { ...store.recovered, entries: [] } };
    const node = this.#node;
    this.#joining = new Joining({
      life: parts,
      store: this.#store,
      node,
      belongs: () => this.#belongs(),
      // Who never learnt where it belongs may ask a cluster of strangers.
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
   * Recovers, listens, and founds, attaches or goes on, whichever the folder and the options say.
   *
   * @throws what the folder, the address or the cluster has against it; nothing is left running.
   */
  static async begin(parts: LifeParts): Promise<Life> {
    const store = await openStore(parts);
    let life: Life | null = null;
    try {
      let recovered = await withFirstEntry(parts, store);
      let state = await loadState({ ...store, recovered });
      // Lines of several nodes are read together.
      let own: OwnParts = {
        ...parts,
        logger: parts.logger.child({ node: store.nodeId }),
        permission: null,
      };
      for (;;) {
        life = new Life(own, { ...store, recovered }, state);
        // A node whose disk fails while it attaches is dead: whoever waits for it, in a quorum too, must see it end.
        const started = life.#startOrEnd();
        started.catch(() => {});
        const permission = await Promise.race([started, life.ended.then(() => null)]);
        if (permission === null) return life;
        // It begins again as a founder, on the same store, unless it stood still for so long that all may be otherwise.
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
   * Hands leadership over, lets what was asked be answered, syncs, closes. May be called twice. `withAll`: all members
   * stop, and nobody takes over.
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
    // Nobody joined a cluster, or an epoch, that only begins now.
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
        // Without a folder there is no past in which this node may have promised something.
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

  /** As `#start`; one that is removed while it starts ends in order, and its `ended` says so. */
  async #startOrEnd(): Promise<FoundingPermission | null> {
    try {
      return await this.#start();
    } catch (error) {
      if (this.#stopping === null) throw error;
      await this.#stopping;
      return null;
    }
  }

  /** Resolves when it is in a cluster, with `null`; or when it may found one, which another one of it does. */
  async #start(): Promise<FoundingPermission | null> {
    const { options, logger, address } = this.#parts;
    const home = this.#isNew ? null : this.#lineage;
    if (home !== null) {
      learnOfSuccessor(this.#parts, this.#node, home).catch((error) => this.#fatal(error));
    }
    // A founder is alone: nobody may ask before its tree is there, or write ahead of its first files.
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
      // Beside the start: nobody may be there to answer, and the cluster waits for this node.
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

  /** Also a node that has only been promised to a cluster, or holds the first of its log. */
  #belongs(): boolean {
    const { last, membership } = this.#node.status().raft;
    const holdsAny = last.index > 0 || membership.addresses.size > 0;
    return holdsAny || this.#lineage !== null || this.#store.note !== null;
  }

  /** Nobody else is a sole member of a cluster whose lineage was never known to the folder. */
  #isFounder(): boolean {
    const { membership } = this.#node.status().raft;
    return this.#lineage === null && membership.addresses.size === 1;
  }

  /** Resolves when the tree's first command is applied; also after a crash that came before it. */
  async #found(): Promise<void> {
    const { options, logger } = this.#parts;
    const applied = new Promise<void>((resolve) => {
      this.#whenLineageKnown = resolve;
    });
    this.#node.start();
    found(this.#node, this.#parts, () => this.#stopping !== null);
    await Promise.race([applied, this.ended]);
    const clusterId = this.#lineage?.clusterId ?? null;
    logger.info({ cluster: options.clusterName, clusterId }, 'cluster founded');
  }

  /** The first of them asks for the votes as soon as the others are there, and makes the tree. */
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

  /** One at a time, and none after the folder was given back. */
  #saveLineage(lineage: Lineage): Promise<void> {
    return this.#keep(() => this.#store.belongsTo(lineage, this.#node.view().behaviourVersion));
  }

  /**
   * Changes the folder, one change at a time, and none once this life ends: it may have been removed
   * while it was attaching, and what its folder says by then is for the next one.
   */
  #keep(change: () => Promise<void>): Promise<void> {
    this.#saved = this.#saved.then(() => (this.#stopping === null ? change() : undefined));
    return this.#saved;
  }

  /** This node may have been removed. The cluster must say so before anything is set aside. */
  async #lookIfRemoved(): Promise<void> {
    // While it attaches it asks to be taken in, again if it must: that is the answer.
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
        logger.info({}, 'this node was removed: it comes back under a new id');
        this.#stopping ??= this.#comeBack(through, removed);
      }
    } catch (error) {
      logger.debug({ error: String(error) }, 'removal not confirmed');
    } finally {
      this.#confirming = false;
    }
  }

  /** It takes no part any more, and asks the others how to go on. */
  async #olderCopy(): Promise<void> {
    const end = await settleOlderCopy(this.#node, this.#parts, this.#lineage, this.#over.signal);
    if (end === null || this.#stopping !== null) return;
    const { logger } = this.#parts;
    if (end.kind === 'leave') {
      logger.info({}, 'its data folder is set aside: this node comes back under a new id');
      this.#stopping = this.#comeBack(end.through, end.lineage);
    } else {
      const { term, known } = end;
      logger.error(
        { term },
        'the others cannot go on without this node: it goes on with an older copy of its data folder, in doubt of what it holds',
      );
      this.#stopping = this.#stop({ kind: 'again' }, () => this.#store.resumeAfter(term, known));
    }
  }

  /** Ends this life, and leaves in the folder where the next one attaches, under a new id. */
  #comeBack(through: readonly string[], cluster: Lineage | null): Promise<void> {
    // A folder that never learnt where it belongs is set aside all the same.
    this.#lineage ??= cluster;
    return this.#stop({ kind: 'removed', through }, async () => {
      if (this.#lineage === null) return;
      await this.#store.retire(rejoinNote(this.#parts, this.#lineage, through));
    });
  }

  /** `forNext`: what the next life is to find in the folder. */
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

  /** The starting list, backwards. */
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

  /** Nothing more may be promised: what reached the disk is unknown, or an invariant broke. */
  #fatal(error: unknown): void {
    this.#controller.stop();
    this.#publisher.stop();
    this.#watch?.stop();
    this.#fail(error);
    this.#over.abort(error);
  }
}
