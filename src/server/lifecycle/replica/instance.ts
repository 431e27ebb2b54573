import { ClusterError, createPrng, type Lineage, previousIndex } from '../../../base/index.ts';
import type { Client } from '../../../client/index.ts';
import { rootPath } from '../../../core/paths/index.ts';
import { offAbort, onAbort } from '../../../io/async/index.ts';
import type { Server } from '../../api/rpc/index.ts';
import { EtcdEnabler } from '../../autopilot/index.ts';
import { defaultNodeOptions, type FindValues, Replica } from '../../node/index.ts';
import { findInPortableSnapshot } from '../../values/index.ts';
import { addCommonParts, type CommonParts, createNodeDeps, createServer } from '../common-parts.ts';
import { InstanceShell } from '../instance-shell.ts';
import { createRejoinNote } from '../join/removal.ts';
import { type NodeStore, openStore } from '../node-store.ts';
import { connectAs, type QueryTarget, scaleTimeout } from '../query.ts';
import { type LoadedState, loadStateAtStart } from '../recovery.ts';
import type { InstanceDeps, InstanceEnd } from '../types.ts';
import { type ReloadOptions, ReplicaFeed } from './feed.ts';
import { ReplicaRecorder } from './recorder.ts';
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
  readonly #shell: InstanceShell;
  readonly #common: CommonParts;
  readonly #etcdEnabler: EtcdEnabler | null;
  readonly #recorder: ReplicaRecorder;
  /** Outlasts the shutdown signal, because a stopping replica still has to delete its record. */
  readonly #upstreamLifetime = new AbortController();
  readonly node: Replica;
  readonly server: Server;
  #lineage: Lineage | null;
  readonly #stateLoaded = Promise.withResolvers<void>();
  /** See `InstanceShell.ended`. */
  readonly ended: Promise<InstanceEnd>;

  private constructor(deps: InstanceDeps, store: NodeStore, loaded: LoadedState) {
    this.#deps = deps;
    this.#store = store;
    this.#lineage =
      loaded.recoveredState.lineage ?? store.lineage ?? store.rejoinNote?.lineage ?? null;
    const shell = new InstanceShell(store, deps.shutdownSignal);
    this.#shell = shell;
    this.ended = shell.ended;
    const { address, logger, options, env } = deps;
    const { clock, random } = env;
    const replicaPrng = createPrng(random.seed());
    const sources = new SourceSelector(options.attach, address, replicaPrng);
    sources.setMembers(store.rejoinNote?.addresses ?? []);
    const connect = (at: string, signal: AbortSignal): Promise<Client> =>
      this.#connect({ addresses: [at], onlyThese: true, openTimeoutMs: connectTimeoutMs, signal });
    const upstream = new ReplicaUpstream({
      source: () => this.node.status().replica?.sourceAddress ?? null,
      connect: (source) => this.#connectUpstream(source),
    });
    shell.addPart({ stop: () => upstream.close() });
    const feed = new ReplicaFeed({
      clock,
      prng: replicaPrng,
      logger,
      address,
      sources,
      node: () => this.node,
      lineage: () => this.#lineage,
      connect,
      requestReload: (reason, reload) => this.#setDataAsideAndRestart(reason, reload),
      onRejectedByAllSources: (reason) => shell.fail(reason),
      onFatalError: shell.halt,
    });
    shell.addPart(feed);
    this.node = new Replica(
      {
        ...defaultNodeOptions,
        ...options,
        id: store.nodeId,
        hasCaughtUpBefore: store.lineage !== null,
        requestTimeoutMs: scaleTimeout(deps, defaultNodeOptions.requestTimeoutMs),
      },
      {
        ...createNodeDeps(deps, store, loaded),
        links: feed,
        findInSource: createSourceFinder(async (signal) => {
          const source = this.node.status().replica?.sourceAddress;
          if (source) return connect(source, signal);
          throw new ClusterError('ERR_UNREACHABLE', 'the replica is not connected to any node');
        }),
        events: {
          onFatalError: shell.halt,
          onRemovalNotice: () => {},
          onRevertedDataDirectory: () => {},
          onLineageChange: (lineage) => this.#recordLineage(lineage),
        },
      },
      upstream,
    );
    shell.addPart(this.node);
    // Requests that the listener lets finish may still have to connect to the source.
    shell.addPart({ stop: () => shell.abort() });
    shell.addPart({ stop: () => this.#upstreamLifetime.abort() });
    shell.onHalt(() => this.#upstreamLifetime.abort());
    this.node.onDiverged(() =>
      this.#setDataAsideAndRestart("its state differs from the majority's", {
        standing: 'continued',
      }),
    );
    this.server = createServer(deps, this.node, () => ({ belongs: true, seeds: [] }));
    this.#common = addCommonParts(shell, deps, {
      node: this.node,
      server: this.server,
      store,
      getLineage: () => this.#lineage ?? this.#store.rejoinNote?.lineage ?? null,
    });
    this.#recorder = shell.addTask(
      new ReplicaRecorder({ node: this.node, clock, logger, address }),
    );
    this.#etcdEnabler = options.etcdAdvertisedUrls?.length
      ? shell.addTask(new EtcdEnabler({ node: this.node, clock, logger }))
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
      if (instance !== null) await instance.#shell.closeAllButStore();
      await store.stop();
      throw error;
    }
  }

  /** Idempotent. */
  stop(): Promise<void> {
    const drain = () => this.#recorder.withdraw().then(() => null);
    return this.#shell.end({ kind: 'stopped' }, { drain });
  }

  async #start(): Promise<void> {
    const { address, logger, options } = this.#deps;
    const { signal } = this.#shell;
    onAbort(signal, this.#stateLoaded.resolve);
    const replayed = this.#waitForReplay();
    this.node.start();
    await Promise.race([Promise.all([this.#stateLoaded.promise, replayed]), this.ended]);
    offAbort(signal, this.#stateLoaded.resolve);
    if (this.#shell.isEnding || signal.aborted) return;
    await this.#common.listener.start();
    const data = options.dataDirectory ?? 'none';
    logger.info({ address, cluster: options.clusterName, data }, 'listening');
    this.#common.alarmMonitor?.start();
    this.#common.leftoverPruner.start();
    this.#recorder.start();
    void this.#etcdEnabler?.start();
  }

  /** Resolves when the recovered log is applied. Until then a client could miss files that this replica has served. */
  #waitForReplay(): Promise<void> {
    const { signal } = this.#shell;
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
      signal: this.#upstreamLifetime.signal,
    });
  }

  #recordLineage(lineage: Lineage): void {
    this.#lineage = lineage;
    this.#stateLoaded.resolve();
    // The first snapshot may be old. A stored lineage tells the next start that the rest has arrived.
    if (this.#store.lineage !== null) this.#saveLineage(lineage);
    else this.node.waitForLocalRead(rootPath, false, () => this.#saveLineage(lineage));
  }

  #saveLineage(lineage: Lineage): void {
    this.#shell
      .updateStore(async () => {
        await this.#store.saveLineage(lineage, this.node.view().behaviourVersion);
        if (this.#store.rejoinNote !== null) await this.#store.clearRejoinNote();
      })
      .catch(this.#shell.halt);
  }

  #setDataAsideAndRestart(
    reason: string,
    { standing = 'unknown', lineage = this.#lineage }: ReloadOptions = {},
  ): void {
    if (this.#shell.isEnding) return;
    this.#deps.logger.error({ why: reason }, "setting this replica's data aside and reloading it");
    const addresses = [...this.node.status().membership.addresses.values()];
    const rejoinNote = lineage && createRejoinNote(this.#deps, lineage, addresses);
    const prepareNext = async (): Promise<void> => {
      if (rejoinNote === null) return;
      // A replica reloads because its state is unusable, so its copy replaces no earlier one.
      const data = {
        nodeId: this.#store.nodeId,
        lastIndex: this.node.view().appliedIndex,
        isIntact: false,
      };
      await this.#store.setAsideForRejoin(
        rejoinNote,
        standing === 'continued' ? { kind: standing, data } : { kind: standing },
      );
    };
    void this.#shell.end({ kind: 'restart', rejoinNote }, { prepareNext });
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
