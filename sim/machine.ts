import {
  AssertionError,
  ClusterError,
  must,
  type NodeId,
  type Prng,
  unlimitedBudget,
} from '../src/base/index.ts';
import type { ClusterEvaluation } from '../src/core/health/index.ts';
import { compileGlob } from '../src/core/paths/index.ts';
import type { TreeState } from '../src/core/tree/index.ts';
import type { Host, Logger, LogStore, PeerLinks } from '../src/io/interfaces/index.ts';
import type { Copier, CopyReport } from '../src/server/backup/index.ts';
import {
  type Environment,
  type HostNetwork,
  type InstanceBackup,
  type InstanceDeps,
  type InstanceEnd,
  type InstanceOptions,
  NodeInstance,
  ReplicaInstance,
  startNodeInstance,
} from '../src/server/lifecycle/index.ts';
import type { NodeHandle } from '../src/server/node/index.ts';
import { checkStoredValues } from './checkers/values.ts';
import { createSimCopier } from './copier.ts';
import type { SimDisk } from './disk/disk.ts';
import { MountedDisk } from './disk/mounted.ts';
import { connectClient } from './net/connect-client.ts';
import type { Endpoint } from './net/connection.ts';
import { SimLinks } from './net/links.ts';
import { SimListener } from './net/listener.ts';
import type { SimNet } from './net/net.ts';
import { type ClockPace, SimProcess } from './process.ts';
import type { SimStore } from './store.ts';
import { type InstanceId, type NodeObserver, Violation } from './witness.ts';
import type { World } from './world.ts';

export type MachineDeps = {
  readonly world: World;
  readonly net: SimNet;
  readonly disk: SimDisk;
  readonly observer: NodeObserver;
  readonly options: InstanceOptions;
  /** Further options for a start without attach addresses. */
  readonly seedOptions?: Partial<InstanceOptions>;
  /** Returns the clock behaviour for a new process. Called at each start. */
  readonly getClockPace: () => ClockPace;
  /** Called when the process exits on its own. `error` is `null` after a requested shutdown. */
  readonly onExit: (machine: Machine, error: unknown) => void;
  readonly onViolation: (violation: unknown) => void;
  /** The backup store, or `null` if the run has no backup. */
  readonly store: SimStore | null;
  /** Receives the status reports of the node's backup copier. */
  readonly onCopyReport: (report: CopyReport) => void;
  /** Enables names that stand for several machines. */
  readonly createHostNetwork?: (address: string) => HostNetwork;
  /** Gives the machine a wall clock of its own. */
  readonly host?: Host;
  /** Enables client accounts. */
  readonly sha256?: (text: string) => string;
};

/** The observed state of a running node instance. */
type ObservedInstance = {
  readonly instanceId: InstanceId;
  readonly node: NodeHandle;
  view: TreeState | null;
  isStatusReportDue: boolean;
};

const everything = must(compileGlob('/**'), 'the glob /** must compile');

/** A simulated machine: an address, a disk, and one process at a time. */
export class Machine {
  /** A short name for traces. */
  readonly name: string;
  /** The address on which the next process will listen. */
  address: string;
  readonly disk: SimDisk;
  /** Shared with its running node, so that a step can change the quota. */
  readonly memoryBudget = { ...unlimitedBudget };
  readonly #deps: MachineDeps;
  readonly #prng: Prng;
  #process: SimProcess | null = null;
  #instance: NodeInstance | ReplicaInstance | null = null;
  #observedInstance: ObservedInstance | null = null;
  /** The number of process starts. */
  startCount = 0;
  /** The addresses of other nodes (the `--join` flag) that the last process was started with. */
  joinAddresses: readonly string[] = [];
  #isRestartPrevented = false;
  #instanceCount = 0;
  /** The node whose data directory is on the disk, or `null` if no node has run on it. */
  dataDirectoryOwner: NodeId | null = null;
  #clockAheadMsMax = 0;
  /** Every node id that has run on this machine. */
  readonly everHostedNodeIds = new Set<NodeId>();

  constructor(name: string, address: string, deps: MachineDeps) {
    this.name = name;
    this.address = address;
    this.disk = deps.disk;
    this.#deps = deps;
    Object.assign(this.memoryBudget, deps.options.memory);
    this.#prng = deps.world.createPrng(`machine ${name}`);
  }

  /** The node, from its construction until its process ends. Its loop may not have started yet. */
  get node(): NodeHandle | null {
    return this.#observedInstance?.node ?? null;
  }

  get nodeId(): NodeId | null {
    return this.#observedInstance?.instanceId.node ?? null;
  }

  /** The identity of the current node instance, as reported to the checkers. */
  get instanceId(): InstanceId | null {
    return this.#observedInstance?.instanceId ?? null;
  }

  get state(): 'runs' | 'paused' | 'down' {
    const state = this.#process?.state ?? 'ended';
    return state === 'ended' ? 'down' : state;
  }

  /** True if the node is listening and can serve requests. */
  get isUp(): boolean {
    return this.#instance !== null && this.state === 'runs';
  }

  /** True if the node knows that it may have lost acknowledged entries. */
  get mayHaveLostEntries(): boolean {
    const status = this.node?.status();
    return status !== undefined && (status.raft.suspect !== null || status.isDataDirectoryReverted);
  }

  /**
   * The furthest that the clock of any of its processes ran ahead of simulated time. Clocks run
   * ahead because each clock reading costs time on a slow machine.
   */
  get clockAheadMsMax(): number {
    this.#clockAheadMsMax = Math.max(this.#clockAheadMsMax, this.#process?.clockAheadMsMax ?? 0);
    return this.#clockAheadMsMax;
  }

  /** Returns `null` unless the node is the leader. */
  evaluateClusterHealth(): ClusterEvaluation | null {
    return this.#instance?.server.clusterHealth() ?? null;
  }

  /** Calls `then` with the node if it is up. For a paused process the call is delayed. */
  callNode(then: (node: NodeHandle) => void): void {
    this.#process?.run('callers', () => {
      const { node } = this;
      if (node !== null && this.isUp) then(node);
    });
  }

  /** Runs `inspect` without advancing the clock of the process. */
  inspectWithoutClockCost<T>(inspect: () => T): T {
    return this.#process === null ? inspect() : this.#process.inspectWithoutClockCost(inspect);
  }

  /** The clock of the process, or 0 if there is no process. */
  get localMs(): number {
    return this.#process?.localMs ?? 0;
  }

  /** Starts `doozerd` with these attach addresses. */
  start(attach: readonly string[]): void {
    if (this.#process !== null || this.#isRestartPrevented) return;
    this.joinAddresses = attach;
    const { world, getClockPace } = this.#deps;
    const process = new SimProcess(world, getClockPace());
    this.#process = process;
    this.startCount++;
    world.trace(() => `${this.name} start ${attach.join(' ')}`);
    void this.#run(process, attach);
  }

  /** Deletes the whole data directory, including the node's identity. */
  loseDataDirectory(): void {
    this.disk.directoryTree.loseAll();
    this.dataDirectoryOwner = null;
  }

  /** Kills the machine permanently. */
  killPermanently(): void {
    this.kill();
    this.preventRestart();
  }

  /** Prevents further starts, but leaves a running process alone. */
  preventRestart(): void {
    this.#isRestartPrevented = true;
  }

  /** Sends SIGTERM. The process exits after a graceful shutdown. */
  terminate(): void {
    const process = this.#process;
    this.#deps.world.trace(() => `${this.name} sigterm`);
    const instance = this.#instance;
    if (process === null || instance === null) return this.kill();
    process.run('signals', () => void instance.stop());
  }

  /** Sends SIGKILL. */
  kill(): void {
    this.#deps.world.trace(() => `${this.name} kill`);
    this.#endProcess('reset');
    this.disk.onProcessEnded();
  }

  /** Cuts the power. Unsynced data is kept or lost at random. */
  cutPower(): void {
    this.#deps.world.trace(() => `${this.name} power cut`);
    this.#endProcess('silence');
    this.disk.powerCut();
  }

  /** Simulates SIGSTOP or the suspension of a virtual machine. */
  pause(clockStops: boolean): void {
    this.#deps.world.trace(() => `${this.name} pause${clockStops ? ', clock too' : ''}`);
    this.#process?.pause(clockStops);
  }

  resume(): void {
    this.#deps.world.trace(() => `${this.name} resume`);
    this.#process?.resume(this.#prng);
  }

  /** Removes the disk faults and the slowness of the process. Lost data stays lost. */
  heal(): void {
    this.disk.heal();
    this.#process?.removeClockReadCost();
  }

  jumpClock(ms: number): void {
    this.#deps.world.trace(() => `${this.name} clock jumps ${ms} ms`);
    this.#process?.jumpClock(ms);
  }

  /** Reports the node's state changes to the checkers, between simulator actions. Returns false if there are none. */
  reportStateChanges(): boolean {
    const watched = this.#observedInstance;
    if (watched === null) return false;
    const { observer, world } = this.#deps;
    const { node, instanceId } = watched;
    const view = node.view();
    const hasChanged = view !== watched.view || watched.isStatusReportDue;
    if (view !== watched.view) {
      watched.view = view;
      world.mixIntoFingerprint(view.appliedIndex * 31 + view.revision);
      observer.onApplied(instanceId, view);
    }
    if (watched.isStatusReportDue) {
      watched.isStatusReportDue = false;
      observer.onStatus(instanceId, node.status());
    }
    return hasChanged;
  }

  // The process

  /**
   * Runs one node instance after another, as the daemon does, because a removed node returns under
   * a new id.
   */
  async #run(process: SimProcess, attach: readonly string[]): Promise<void> {
    let joinAddresses: readonly string[] = [];
    let isRejoining = false;
    const sidecar = this.#createCopier(process);
    try {
      for (;;) {
        const deps: InstanceDeps = {
          env: { ...this.#createEnvironment(process), ...(sidecar && { backup: sidecar.backup }) },
          options: {
            ...this.#deps.options,
            ...(attach.length === 0 && this.#deps.seedOptions),
            attach,
            memory: this.memoryBudget,
          },
          address: this.address,
          logger: this.#createLogger(process),
          joinAddresses,
          isRejoining,
          shutdownSignal: new AbortController().signal,
        };
        const isReplica = this.#deps.options.isReplica === true;
        const instance = await (isReplica ? ReplicaInstance.start(deps) : startNodeInstance(deps));
        if (this.#process !== process) return;
        this.#instance = instance;
        if (instance instanceof NodeInstance) sidecar?.copier.start(instance.conflictKeeper.record);
        const end: InstanceEnd = await instance.ended;
        if (end.kind === 'removed' && this.#observedInstance !== null) {
          this.#deps.observer.onDataSetAside(this.#observedInstance.instanceId);
        }
        this.#stopObserving();
        this.#instance = null;
        if (end.kind === 'stopped') return this.#exit(process, null);
        joinAddresses = end.kind === 'removed' ? end.joinAddresses : [];
        isRejoining = end.kind === 'removed';
      }
    } catch (error) {
      this.#exit(process, error);
    }
  }

  #createCopier(process: SimProcess): { copier: Copier; backup: InstanceBackup } | null {
    const { host, onCopyReport, net, options, store, world } = this.#deps;
    if (store === null) return null;
    const prng = world.createPrng(`copier ${this.name} ${this.startCount}`);
    return createSimCopier({
      store,
      process,
      machineName: this.name,
      wallMs: host?.wallClockMs ?? store.wallMs,
      address: this.address,
      clusterName: options.clusterName,
      connect: (clientOptions) =>
        connectClient(net, process, prng, { ...clientOptions, secret: options.secrets.rw }),
      logger: this.#createLogger(process),
      onReport: (report) => {
        if (this.#instance instanceof NodeInstance) this.#instance.conflictKeeper.onReport(report);
        onCopyReport(report);
      },
    });
  }

  #exit(process: SimProcess, error: unknown): void {
    if (this.#process !== process) return;
    const { world, onExit, onViolation } = this.#deps;
    world.trace(() => `${this.name} exit ${error instanceof Error ? error.message : ''}`);
    // The action that fails may first have applied entries.
    this.reportStateChanges();
    this.#endProcess('reset');
    this.disk.onProcessEnded();
    if (
      error instanceof AssertionError ||
      error instanceof TypeError ||
      error instanceof RangeError
    ) {
      onViolation(new Violation('assertion', `${this.name}: ${error.stack ?? error.message}`));
    } else if (error instanceof Violation || (error !== null && !(error instanceof ClusterError))) {
      onViolation(error);
    } else {
      onExit(this, error);
    }
  }

  #endProcess(how: 'reset' | 'silence'): void {
    const process = this.#process;
    if (process === null) return;
    this.#clockAheadMsMax = this.clockAheadMsMax;
    this.#process = null;
    this.#instance = null;
    process.end();
    this.#stopObserving();
    this.#deps.net.onProcessEnded(process, how);
  }

  #stopObserving(): void {
    const watched = this.#observedInstance;
    this.#observedInstance = null;
    if (watched === null) return;
    this.#deps.observer.onEntriesSentFromDisk?.(watched.node.counts().entriesSentFromDisk);
    this.#deps.observer.onEnded(watched.instanceId);
  }

  // The node's environment

  #createEnvironment(process: SimProcess): Environment {
    const { world, net, observer, sha256, createHostNetwork, host } = this.#deps;
    const prng = world.createPrng(`life ${this.name} ${this.#instanceCount++}`);
    const openedAtMs = world.nowMs;
    let name: InstanceId | null = null;
    let links: SimLinks | null = null;
    const { address } = this;
    return {
      clock: process,
      random: {
        bytes: (count) => Uint8Array.from({ length: count }, () => prng.below(256)),
        seed: () => prng.below(2 ** 32),
      },
      hostname: this.name,
      ...(createHostNetwork && { network: createHostNetwork(address) }),
      ...(sha256 && { sha256 }),
      ...(host && { host }),
      rethrowsInternalErrors: true,
      openDisk: () => Promise.resolve(new MountedDisk(this.disk, process)),
      createLinks: (of) => {
        name = { node: of.nodeId, boot: of.boot, machineName: this.name, openedAtMs };
        links = new SimLinks(net, { ...of, process });
        net.bindAddress(process, of.address);
        return observedLinks(links, name, observer, process);
      },
      observeLog: (log) => (name === null ? log : observedLog(log, name, observer)),
      createListener: ({ server, logger }) => {
        if (name === null) {
          const { boot, id } = server.node.status();
          name = { node: id, boot, machineName: this.name, openedAtMs };
          net.bindAddress(process, address);
        }
        this.#startObserving(process, name, server.node);
        const acceptPeer = (end: Endpoint): boolean => links?.acceptInbound(end) === true;
        const instance = name;
        const onListening = (): void => {
          try {
            if (this.#process === process) observer.onListening?.(instance, server.node.view());
          } catch (violation) {
            this.#deps.onViolation(violation);
          }
        };
        return new SimListener({ net, server, address, process, logger, acceptPeer, onListening });
      },
      connect: (clientOptions) => connectClient(net, process, prng, clientOptions),
    };
  }

  #startObserving(process: SimProcess, instanceId: InstanceId, node: NodeHandle): void {
    if (this.#process !== process) return;
    const { observer, world } = this.#deps;
    // A node that waited for peers and now bootstraps starts again within the same process.
    this.#stopObserving();
    const watched: ObservedInstance = {
      instanceId,
      node,
      view: node.view(),
      isStatusReportDue: true,
    };
    this.everHostedNodeIds.add(instanceId.node);
    this.dataDirectoryOwner = instanceId.node;
    try {
      if (!this.disk.wasCorrupted) checkStoredValues(this.disk, node.view());
      observer.onStarted(instanceId, node.status(), node.view());
    } catch (violation) {
      return this.#deps.onViolation(violation);
    }
    this.#observedInstance = watched;
    const follow = (): void => {
      node.watch(everything, node.oldestRevision(), {
        onEvent: (event) => {
          if (this.#observedInstance === watched)
            observer.onEvent(instanceId, world.writtenValues.detachEvent(event));
        },
        onCompacted: (oldest) => {
          if (this.#observedInstance !== watched) return;
          observer.onSnapshotInstalled(instanceId, oldest);
          // This callback runs inside the watch hub, so register again after it returns.
          process.soon(() => follow());
        },
      });
    };
    follow();
  }

  #createLogger(process: SimProcess): Logger {
    const { world } = this.#deps;
    const say =
      (level: string): Logger['info'] =>
      (fields, message) => {
        if (this.#process !== process) return;
        if (level === 'error' || message === 'role changed' || message === 'voters changed') {
          const watched = this.#observedInstance;
          if (watched !== null) watched.isStatusReportDue = true;
        }
        world.trace(() => `${this.name} ${level} ${message} ${JSON.stringify(fields)}`);
      };
    const logger: Logger = {
      error: say('error'),
      info: say('info'),
      debug: say('debug'),
      child: () => logger,
    };
    return logger;
  }
}

/** Returns the machine whose node considers itself leader in the highest term. */
export function findLeader(machines: readonly Machine[]): Machine | null {
  let best: Machine | null = null;
  let bestTerm = -1;
  for (const machine of machines) {
    const { node } = machine;
    if (node === null || machine.state === 'down' || !node.isLeader()) continue;
    const { term } = node.status().raft;
    if (term <= bestTerm) continue;
    best = machine;
    bestTerm = term;
  }
  return best;
}

/**
 * Wraps a node's peer links so that the checkers observe every frame that the node sends or
 * receives.
 */
function observedLinks(
  links: PeerLinks,
  name: InstanceId,
  witness: NodeObserver,
  process: SimProcess,
): PeerLinks {
  return {
    start: (events) =>
      links.start({
        ...events,
        onFrame: (from, boot, frame) => {
          witness.onReceive(name, from, process.inputArrivedAtMs);
          events.onFrame(from, boot, frame);
        },
        onHandshakeReport: (peer, ...what) => {
          witness.onPeerStartsReceived(name, peer);
          const refusal = events.onHandshakeReport(peer, ...what);
          if (refusal?.includes('runs on an outdated copy'))
            witness.onOutdatedCopyFound?.(name, refusal.includes(peer) ? peer : name.node);
          return refusal;
        },
      }),
    setPeers: (addresses) => links.setPeers(addresses),
    getProtocolVersion: (peer) => links.getProtocolVersion(peer),
    unsentBytes: (to) => links.unsentBytes(to),
    stop: () => links.stop(),
    send: (to, frame) => {
      // Without a link the frame is dropped.
      if (links.getProtocolVersion(to) !== null) witness.onSent(name, to, frame);
      links.send(to, frame);
    },
  };
}

/** Wraps a node's log store so that the checkers observe every write to it. */
const observedLog = (log: LogStore, name: InstanceId, witness: NodeObserver): LogStore => ({
  save: async (batch) => {
    witness.onSaveStarted(name, batch);
    await log.save(batch);
    witness.onSaved(name);
  },
  compact: (through) => log.compact(through),
  stop: () => log.stop(),
  ...(log.diskMaintenance && { diskMaintenance: log.diskMaintenance }),
  ...(log.recordCommit && { recordCommit: log.recordCommit.bind(log) }),
  ...(log.read && { read: log.read.bind(log) }),
  ...(log.estimateBytes && { estimateBytes: log.estimateBytes.bind(log) }),
});
