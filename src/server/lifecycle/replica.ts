import { type Lineage, previousIndex, prng } from '../../base/index.ts';
import type { Client } from '../../client/index.ts';
import type { TreeState } from '../../core/tree/index.ts';
import { follow, offAbort, onAbort } from '../../io/async/index.ts';
import { AlarmWatch, type Server } from '../api/rpc/index.ts';
import { Replica, usualOptions } from '../node/index.ts';
import { connectAs, type Wanted } from './ask.ts';
import { loadState } from './recovery.ts';
import { rejoinNote } from './removal.ts';
import { ReplicaFeed } from './replica-feed.ts';
import { ReplicaUpstream } from './replica-upstream.ts';
import { serverOf } from './serving.ts';
import { Sources } from './sources.ts';
import { openStore, type Store } from './store.ts';
import type { Entrance, LifeEnd, LifeParts } from './types.ts';

const openWithinMs = 2000;

/**
 * A replica, from opening its data directory to shutdown. It starts listening once it has applied
 * its log and has a state of its cluster. If its data no longer matches the cluster, the data is
 * set aside and the next instance starts empty.
 */
export class ReplicaLife {
  readonly #parts: LifeParts;
  readonly #store: Store;
  readonly #feed: ReplicaFeed;
  readonly #entrance: Entrance;
  readonly #watch: AlarmWatch | null;
  readonly #upstream: ReplicaUpstream;
  readonly node: Replica;
  readonly server: Server;
  #lineage: Lineage | null;
  #saved: Promise<void> = Promise.resolve();
  #stopping: Promise<void> | null = null;
  readonly #over = new AbortController();
  #whenFilled!: () => void;
  readonly #filled: Promise<void>;
  #end!: (end: LifeEnd) => void;
  #fail!: (error: unknown) => void;
  /** See `NodeInstance.ended`. */
  readonly ended: Promise<LifeEnd>;

  private constructor(parts: LifeParts, store: Store, state: TreeState) {
    this.#parts = parts;
    this.#store = store;
    this.#lineage = state.lineage ?? store.lineage ?? store.note?.lineage ?? null;
    this.ended = new Promise((resolve, reject) => {
      this.#end = resolve;
      this.#fail = reject;
    });
    this.ended.catch(() => {});
    this.#filled = new Promise((resolve) => {
      this.#whenFilled = resolve;
    });
    follow(this.#over, parts.stopping);
    const { address, logger, options, world } = parts;
    const { clock, random } = world;
    const chance = prng(random.seed());
    const sources = new Sources(options.attach, address, chance);
    sources.setMembers(store.note?.addresses ?? []);
    this.#feed = new ReplicaFeed({
      clock,
      prng: chance,
      logger,
      address,
      sources,
      node: () => this.node,
      cluster: () => this.#lineage,
      connect: (at, signal) =>
        this.#connect({ addresses: [at], onlyThese: true, openTimeoutMs: openWithinMs, signal }),
      beginAnew: (why) => this.#beginAnew(why),
      refused: (why) => this.#fail(why),
      failed: (error) => this.#fatal(error),
    });
    this.#upstream = new ReplicaUpstream({
      source: () => this.node.status().replica?.source ?? null,
      connect: (source) => this.#connectUpstream(source),
    });
    const { log, nodeId: id, recovered, snapshots } = store;
    this.node = new Replica(
      { ...usualOptions, ...options, id },
      {
        clock,
        random,
        logger,
        log,
        snapshots,
        links: this.#feed,
        ...(world.host && { wallMs: world.host.clockMs }),
        recovered,
        state,
        events: {
          fatal: (error) => this.#fatal(error),
          toldRemoved: () => {},
          olderCopy: () => {},
          lineageKnown: (lineage) => this.#lineageKnown(lineage),
        },
      },
      this.#upstream,
    );
    this.node.onDiverged(() => this.#beginAnew("its state differs from the majority's"));
    this.server = serverOf(parts, this.node, () => ({ belongs: true, seeds: [] }));
    this.#entrance = world.entrance({ server: this.server, logger });
    this.#watch = world.host ? new AlarmWatch({ node: this.node, clock, host: world.host }) : null;
  }

  /**
   * @throws if the data directory or the address is unusable, or all configured sources reject the
   * replica. Nothing is left running.
   */
  static async begin(parts: LifeParts): Promise<ReplicaLife> {
    const store = await openStore(parts);
    let life: ReplicaLife | null = null;
    try {
      const state = await loadState(store);
      const logger = parts.logger.child({ replica: store.nodeId });
      life = new ReplicaLife({ ...parts, logger }, store, state);
      await life.#start();
      return life;
    } catch (error) {
      if (life !== null) await life.#closeButStore();
      await store.stop();
      throw error;
    }
  }

  /** Idempotent. */
  stop(): Promise<void> {
    this.#stopping ??= this.#stop({ kind: 'stopped' });
    return this.#stopping;
  }

  async #start(): Promise<void> {
    const { address, logger, options } = this.#parts;
    const { signal } = this.#over;
    onAbort(signal, this.#whenFilled);
    const replayed = this.#replayed();
    this.node.start();
    await Promise.race([Promise.all([this.#filled, replayed]), this.ended]);
    offAbort(signal, this.#whenFilled);
    if (this.#stopping !== null || signal.aborted) return;
    await this.#entrance.start();
    const data = options.dataFolder ?? 'none';
    logger.info({ address, cluster: options.clusterName, data }, 'listening');
    this.#watch?.start();
  }

  /** Resolves when the recovered log is applied. Until then a client could miss files that this replica has served. */
  #replayed(): Promise<void> {
    const { signal } = this.#over;
    const { feed } = this.node;
    const { index } = this.node.status().raft.last;
    if (feed.committed.index >= index) return Promise.resolve();
    return new Promise((resolve) => {
      onAbort(signal, resolve);
      feed.whenAfter(previousIndex(index), resolve);
    });
  }

  #connect(wanted: Wanted): Promise<Client> {
    const { address } = this.#parts;
    const unnumbered = { ...wanted, sessionLengthMs: null };
    return connectAs(`doozerd replica ${address}`, this.#parts, unnumbered);
  }

  #connectUpstream(source: string | null): Promise<Client> {
    const members = [...this.node.status().members.addresses.values()];
    const prefer = source === null ? [] : [source];
    const addresses = [...new Set([...prefer, ...members])];
    // Pass the lineage, because members of a superseded epoch may still respond.
    return this.#connect({ addresses, prefer, lineage: this.#lineage, signal: this.#over.signal });
  }

  #lineageKnown(lineage: Lineage): void {
    this.#lineage = lineage;
    this.#whenFilled();
    this.#saved = this.#saved
      .then(async () => {
        if (this.#stopping !== null) return;
        await this.#store.belongsTo(lineage, this.node.view().behaviourVersion);
        if (this.#store.note !== null) await this.#store.attached();
      })
      .catch((error: unknown) => this.#fatal(error));
  }

  #beginAnew(why: string): void {
    if (this.#stopping !== null) return;
    this.#parts.logger.error({ why }, "setting this replica's data aside and reloading it");
    const lineage = this.#lineage;
    this.#stopping = this.#stop({ kind: 'again' }, async () => {
      if (lineage === null) return;
      const addresses = [...this.node.status().members.addresses.values()];
      await this.#store.retire(rejoinNote(this.#parts, lineage, addresses));
    });
  }

  /** `prepareNext` updates the data directory for the next instance. */
  async #stop(end: LifeEnd, forNext: () => Promise<void> = async () => {}): Promise<void> {
    try {
      await this.#closeButStore();
      await forNext();
      await this.#store.stop();
      this.#end(end);
    } catch (error) {
      this.#fail(error);
    }
  }

  async #closeButStore(): Promise<void> {
    this.#watch?.stop();
    await this.#entrance.stop();
    this.#over.abort();
    await this.node.stop();
    await this.#feed.stop();
    await this.#upstream.close();
    await this.#saved;
  }

  /** Halts after a disk failure or a broken invariant. */
  #fatal(error: unknown): void {
    this.#watch?.stop();
    this.#fail(error);
    this.#over.abort(error);
  }
}
