import { ClusterError, createPrng, type Lineage, previousIndex } from '../../../base/index.ts';
import type { Client } from '../../../client/index.ts';
import { rootPath } from '../../../core/paths/index.ts';
import { forwardAbort, offAbort, onAbort } from '../../../io/async/index.ts';
import { AlarmMonitor, type Server } from '../../api/rpc/index.ts';
import { EtcdEnabler } from '../../autopilot/index.ts';
import { defaultNodeOptions, type FindValues, Replica } from '../../node/index.ts';
import { findInPortableSnapshot } from '../../values/index.ts';
import { createServer } from '../create-server.ts';
import { createRejoinNote } from '../join/removal.ts';
import { LeftoverPruner } from '../leftover-pruner.ts';
import { type NodeStore, openStore } from '../node-store.ts';
import { connectAs, type QueryTarget, scaleTimeout } from '../query.ts';
import { createDiskSearches, type LoadedState, loadStateAtStart } from '../recovery.ts';
import type { InstanceDeps, InstanceEnd, Listener } from '../types.ts';
import { ReplicaFeed } from './feed.ts';
import { SourceSelector } from './source-selector.ts';
import { ReplicaUpstream } from './upstream.ts';

const connectTimeoutMs = 2000;

/**
 * A replica, from opening its data directory to shutdown. It starts listening once it has applied
 * its log and has a state of its cluster. If its data no longer matches the cluster, the data is
 * set aside and the next instance starts empty.
 */
export class ReplicaInstance {
  readonly #deps: InstanceDeps;
  readonly #store: NodeStore;
  readonly #feed: ReplicaFeed;
  readonly #listener: Listener;
  readonly #leftoverPruner: LeftoverPruner;
  readonly #alarmMonitor: AlarmMonitor | null;
  readonly #etcdEnabler: EtcdEnabler | null;
  readonly #upstream: ReplicaUpstream;
  readonly node: Replica;
  readonly server: Server;
  #lineage: Lineage | null;
  #storeUpdates: Promise<void> = Promise.resolve();
  #stopping: Promise<void> | null = null;
  readonly #lifetime = new AbortController();
  #onStateLoaded!: () => void;
  readonly #stateLoaded: Promise<void>;
  #resolveEnded!: (end: InstanceEnd) => void;
  #rejectEnded!: (error: unknown) => void;
  /** See `NodeInstance.ended`. */
  readonly ended: Promise<InstanceEnd>;

  private constructor(deps: InstanceDeps, store: NodeStore, loaded: LoadedState) {
    this.#deps = deps;
    this.#store = store;
    this.#lineage =
      loaded.recoveredState.lineage ?? store.lineage ?? store.rejoinNote?.lineage ?? null;
    this.ended = new Promise((resolve, reject) => {
      this.#resolveEnded = resolve;
      this.#rejectEnded = reject;
    });
    this.ended.catch(() => {});
    this.#stateLoaded = new Promise((resolve) => {
      this.#onStateLoaded = resolve;
    });
    forwardAbort(this.#lifetime, deps.shutdownSignal);
    const { address, logger, options, env } = deps;
    const { clock, random } = env;
    const replicaPrng = createPrng(random.seed());
    const sources = new SourceSelector(options.attach, address, replicaPrng);
    sources.setMembers(store.rejoinNote?.addresses ?? []);
    const connect = (at: string, signal: AbortSignal): Promise<Client> =>
      this.#connect({ addresses: [at], onlyThese: true, openTimeoutMs: connectTimeoutMs, signal });
    this.#feed = new ReplicaFeed({
      clock,
      prng: replicaPrng,
      logger,
      address,
      sources,
      node: () => this.node,
      lineage: () => this.#lineage,
      connect,
      requestReload: (reason, isContinued) => this.#setDataAsideAndRestart(reason, isContinued),
      onRejectedByAllSources: (reason) => this.#rejectEnded(reason),
      onFatalError: (error) => this.#halt(error),
    });
    this.#upstream = new ReplicaUpstream({
      source: () => this.node.status().replica?.sourceAddress ?? null,
      connect: (source) => this.#connectUpstream(source),
    });
    const { log, nodeId: id, recovered, snapshots: snapshotStore } = store;
    this.node = new Replica(
      {
        ...defaultNodeOptions,
        ...options,
        id,
        hasCaughtUpBefore: store.lineage !== null,
        requestTimeoutMs: scaleTimeout(deps, defaultNodeOptions.requestTimeoutMs),
      },
      {
        clock,
        random,
        logger,
        log,
        snapshotStore,
        values: store.values,
        ...createDiskSearches(store),
        links: this.#feed,
        ...(env.host && { wallMs: env.host.wallClockMs }),
        recovered,
        ...loaded,
        findInSource: createSourceFinder(async (signal) => {
          const source = this.node.status().replica?.sourceAddress;
          if (source) return connect(source, signal);
          throw new ClusterError('ERR_UNREACHABLE', 'the replica is not connected to any node');
        }),
        historyStore: store.historyStore,
        events: {
          onFatalError: (error) => this.#halt(error),
          onRemovalNotice: () => {},
          onOutdatedDataDirectory: () => {},
          onLineageChange: (lineage) => this.#recordLineage(lineage),
        },
      },
      this.#upstream,
    );
    this.node.onDiverged(() =>
      this.#setDataAsideAndRestart("its state differs from the majority's", true),
    );
    this.server = createServer(deps, this.node, () => ({ belongs: true, seeds: [] }));
    this.#listener = env.createListener({ server: this.server, logger });
    this.#leftoverPruner = new LeftoverPruner({
      node: this.node,
      log: store.log,
      clock,
      logger,
      getLineage: () => this.#lineage ?? this.#store.rejoinNote?.lineage ?? null,
      onFatalError: (error) => this.#halt(error),
    });
    this.#alarmMonitor = env.host
      ? new AlarmMonitor({ node: this.node, clock, host: env.host })
      : null;
    this.#etcdEnabler = options.etcdAdvertisedUrls?.length
      ? new EtcdEnabler({ node: this.node, clock, logger })
      : null;
  }

  /**
   * @throws if the data directory or the address is unusable, or all configured sources reject the
   * replica. Nothing is left running.
   */
  static async start(deps: InstanceDeps): Promise<ReplicaInstance> {
    const store = await openStore(deps);
    let instance: ReplicaInstance | null = null;
    try {
      const state = await loadStateAtStart(deps, store);
      const logger = deps.logger.child({ replica: store.nodeId });
      instance = new ReplicaInstance({ ...deps, logger }, store, state);
      await instance.#start();
      return instance;
    } catch (error) {
      if (instance !== null) await instance.#closeAllButStore();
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
    const { address, logger, options } = this.#deps;
    const { signal } = this.#lifetime;
    onAbort(signal, this.#onStateLoaded);
    const replayed = this.#waitForReplay();
    this.node.start();
    await Promise.race([Promise.all([this.#stateLoaded, replayed]), this.ended]);
    offAbort(signal, this.#onStateLoaded);
    if (this.#stopping !== null || signal.aborted) return;
    await this.#listener.start();
    const data = options.dataDirectory ?? 'none';
    logger.info({ address, cluster: options.clusterName, data }, 'listening');
    this.#alarmMonitor?.start();
    this.#leftoverPruner.start();
    void this.#etcdEnabler?.start();
  }

  /** Resolves when the recovered log is applied. Until then a client could miss files that this replica has served. */
  #waitForReplay(): Promise<void> {
    const { signal } = this.#lifetime;
    const { feed } = this.node;
    const { index } = this.node.status().raft.lastPosition;
    if (feed.committed.index >= index) return Promise.resolve();
    return new Promise((resolve) => {
      onAbort(signal, resolve);
      feed.waitForEntryAfter(previousIndex(index), resolve);
    });
  }

  #connect(target: QueryTarget): Promise<Client> {
    const { address } = this.#deps;
    const withoutSession = { ...target, sessionLengthMs: null };
    return connectAs(`doozerd replica ${address}`, this.#deps, withoutSession);
  }

  #connectUpstream(source: string | null): Promise<Client> {
    const members = [...this.node.status().membership.addresses.values()];
    const prefer = source === null ? [] : [source];
    const addresses = [...new Set([...prefer, ...members])];
    // Pass the lineage, because members of a superseded epoch may still respond.
    return this.#connect({
      addresses,
      prefer,
      lineage: this.#lineage,
      signal: this.#lifetime.signal,
    });
  }

  #recordLineage(lineage: Lineage): void {
    this.#lineage = lineage;
    this.#onStateLoaded();
    // The first snapshot may be old. A stored lineage tells the next start that the rest has arrived.
    if (this.#store.lineage !== null) this.#saveLineage(lineage);
    else this.node.waitForLocalRead(rootPath, false, () => this.#saveLineage(lineage));
  }

  #saveLineage(lineage: Lineage): void {
    this.#storeUpdates = this.#storeUpdates
      .then(async () => {
        if (this.#stopping !== null) return;
        await this.#store.saveLineage(lineage, this.node.view().behaviourVersion);
        if (this.#store.rejoinNote !== null) await this.#store.clearRejoinNote();
      })
      .catch((error: unknown) => this.#halt(error));
  }

  #setDataAsideAndRestart(reason: string, isContinued = false): void {
    if (this.#stopping !== null) return;
    this.#deps.logger.error({ why: reason }, "setting this replica's data aside and reloading it");
    const lineage = this.#lineage;
    this.#stopping = this.#stop({ kind: 'restart' }, async () => {
      if (lineage === null) return;
      const addresses = [...this.node.status().membership.addresses.values()];
      await this.#store.setAsideForRejoin(
        createRejoinNote(this.#deps, lineage, addresses),
        isContinued,
      );
    });
  }

  /** `prepareNext` updates the data directory for the next instance. */
  async #stop(end: InstanceEnd, prepareNext: () => Promise<void> = async () => {}): Promise<void> {
    try {
      await this.#closeAllButStore();
      await prepareNext();
      await this.#store.stop();
      this.#resolveEnded(end);
    } catch (error) {
      this.#rejectEnded(error);
    }
  }

  async #closeAllButStore(): Promise<void> {
    this.#etcdEnabler?.stop();
    this.#alarmMonitor?.stop();
    await this.#listener.stop();
    await this.#leftoverPruner.stop();
    this.#lifetime.abort();
    await this.node.stop();
    await this.#feed.stop();
    await this.#upstream.close();
    await this.#storeUpdates;
  }

  /** Halts after a disk failure or a broken invariant. */
  #halt(error: unknown): void {
    void this.#leftoverPruner.stop();
    this.#alarmMonitor?.stop();
    this.#rejectEnded(error);
    this.#lifetime.abort(error);
  }
}

/** Lets a replica repair its values from the snapshot of the node that it reads from. */
const createSourceFinder =
  (connect: (signal: AbortSignal) => Promise<Client>): FindValues =>
  async (wanted, onFound, signal) => {
    const client = await connect(signal);
    try {
      await findInPortableSnapshot((await client.admin.state({ signal })).pieces, wanted, onFound);
    } finally {
      await client.close();
    }
  };
