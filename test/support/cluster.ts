// A whole cluster in one process, with a fake clock, links and disks. Nothing waits for real time.
// A test advances the clock by a duration or until a condition is true.
import {
  type ClusterError,
  clusterId,
  decodeUtf8,
  type Lineage,
  leaseId,
  limits,
  logIndex,
  type NodeId,
  nodeId,
  noTime,
  soleMembership,
  term,
  utf8,
} from '../../src/base/index.ts';
import { compileGlob, nodeFile, parsePath, slotPath } from '../../src/core/paths/index.ts';
import type { MembershipChange } from '../../src/core/raft/index.ts';
import {
  type Command,
  children,
  defaultTreeLimits,
  fileAt,
  formatStateDigest,
  newestVersion,
  type Reply,
  type View,
} from '../../src/core/tree/index.ts';
import type { Random } from '../../src/io/interfaces/index.ts';
import { type ControllerOptions, MembershipController } from '../../src/server/autopilot/index.ts';
import {
  defaultNodeOptions,
  type LocalCopier,
  Node,
  type NodeEvents,
  type NodeOptions,
  type NodeStatus,
} from '../../src/server/node/index.ts';
import { FakeClock, settled } from './fake-clock.ts';
import { FakeNodeStore } from './fake-node-store.ts';
import { lineLogger } from './line-logger.ts';
import { rejectUnknownOptions, splitNames } from './options.ts';
import { Switchboard } from './switchboard.ts';

export type ClusterOptions = {
  readonly node?: Partial<NodeOptions>;
  /** The version at which the cluster is founded. */
  readonly behaviourVersion?: number;
  /** The objects that write each node's backup, keyed by node letter. */
  readonly copiers?: Readonly<Record<string, LocalCopier>>;
  /** `null` disables the membership controller, so that only the test changes the membership. */
  readonly controller?: Partial<ControllerOptions> | null;
};

const nodeOptionNames = splitNames(`
  id clusterName program historyRevisions historySeconds eventSeconds snapshotEveryBytes
  catchUpLogBytes prefersLogToSnapshot applyStepDelayMs packedEntries requestTimeoutMs memory
  seedCount wasStartedWithPeers isLogCommitted hasCaughtUpBefore timing`);
const controllerOptionNames = ['silenceMs', 'minVoters', 'promoteAfterMs', 'seedCount', 'timing'];

/** The result of a request. `value` and `error` are `null` while it is pending. */
export type Outcome<T> = { value: T | null; error: ClusterError | null; calls: number };

/** Expands a letter to a node id: `A` becomes AAAAAAAAAAAAAAAA. */
export const idOf = (letter: string): NodeId => nodeId(letter.repeat(16));
export const letterOf = (id: string): string => id.charAt(0);

const lineage: Lineage = { clusterId: clusterId('CLUSTERAAAAAAAAA'), epoch: 1, epochId: '' };
const addressOf = (letter: string): string => `${letter}:8046`;

/** One instance of a node, from start to stop. */
class TestNodeInstance {
  readonly node: Node;
  readonly controller: MembershipController | null;
  readonly toldRemovedBy: NodeId[] = [];
  readonly logged: string[] = [];
  lineage: Lineage | null = null;
  fatal: unknown = null;

  constructor(cluster: Cluster, letter: string, store: FakeNodeStore) {
    const { clock, board, options } = cluster;
    const id = idOf(letter);
    const { recovered, state: recoveredState } = store.recover();
    const events: NodeEvents = {
      onFatalError: (error) => {
        this.fatal = error;
        cluster.fatals.push(`${letter}: ${error instanceof Error ? error.message : error}`);
      },
      onRemovalNotice: (by) => this.toldRemovedBy.push(by),
      onRevertedDataDirectory: () => {},
      onLineageChange: (known) => {
        this.lineage = known;
      },
    };
    this.node = new Node(
      {
        ...defaultNodeOptions,
        id,
        clusterName: 'test',
        historyRevisions: limits.historyRevisions,
        ...options.node,
      },
      {
        clock,
        random: cluster.random(),
        logger: lineLogger(this.logged),
        log: store.log,
        snapshotStore: store.snapshots,
        links: board.links(id, recovered.bootNumber),
        wallMs: () => cluster.wallAtZeroMs + clock.now() + (cluster.wallErrorsMs[letter] ?? 0),
        clockStore: store.clockStore,
        ...(options.copiers?.[letter] && { backupCopier: options.copiers[letter] }),
        recovered,
        recoveredState,
        events,
      },
    );
    const { controller } = options;
    this.controller =
      controller === null
        ? null
        : new MembershipController(
            { node: this.node, clock, logger: lineLogger(this.logged) },
            { silenceMs: 2000, minVoters: 2, promoteAfterMs: 50, ...controller },
          );
  }
}

export class Cluster {
  readonly clock = new FakeClock();
  readonly board = new Switchboard(this.clock);
  readonly options: ClusterOptions;
  readonly fatals: string[] = [];
  wallAtZeroMs = 1_700_000_000_000.25;
  /** How far each node's wall clock is ahead, by its letter. */
  readonly wallErrorsMs: Record<string, number> = {};
  /** Nodes whose tree is deliberately corrupted. Their digests are not compared. */
  readonly fail = new Set<string>();
  readonly #stores = new Map<string, FakeNodeStore>();
  readonly #instances = new Map<string, TestNodeInstance>();
  /** The first digest seen at each applied index. */
  readonly #digests = new Map<number, string>();
  readonly #comparedStates = new WeakSet<object>();
  #seed = 7;

  constructor(options: ClusterOptions = {}) {
    rejectUnknownOptions(options, ['node', 'copiers', 'controller', 'behaviourVersion']);
    rejectUnknownOptions(options.node ?? {}, nodeOptionNames);
    rejectUnknownOptions(options.controller ?? {}, controllerOptionNames);
    this.options = options;
  }

  /** Bootstraps a cluster with the single node A, which is the leader and has slot 0. */
  static async found(options: ClusterOptions = {}): Promise<Cluster> {
    const cluster = new Cluster(options);
    const membership = soleMembership(idOf('A'), addressOf('A'));
    const entry = {
      index: logIndex(1),
      term: term(1),
      time: noTime,
      kind: 'membership' as const,
      membership,
    };
    cluster.store('A').fill([entry], { term: term(1), votedFor: idOf('A') });
    cluster.start('A');
    const found = cluster.propose('A', bootstrapCommand(options.behaviourVersion));
    await cluster.until(() => found.value !== null, 'the cluster is bootstrapped');
    return cluster;
  }

  /** Creates a cluster in which all of `letters` are voters and the first is the leader. */
  static async of(letters: string, options: ClusterOptions = {}): Promise<Cluster> {
    const cluster = await Cluster.found(options);
    for (const letter of letters.slice(1)) await cluster.admit(letter);
    return cluster;
  }

  /** Adds a node and makes it a voter, through a new slot or, without a controller, directly. */
  async admit(letter: string): Promise<void> {
    await this.attach(letter);
    if (this.options.controller === null) {
      await this.change({ kind: 'promote', id: idOf(letter) });
    } else {
      const slots = Object.keys(this.slots()).length;
      await this.write(this.leader() ?? 'A', `/ctl/cal/${slots}`, '');
    }
    const isVoter = () => this.voters().includes(letter);
    await this.until(isVoter, `${letter} is a voter`);
    await this.converge();
  }

  /** Adds a node as a learner and waits until it has caught up. */
  async attach(letter: string): Promise<void> {
    this.start(letter);
    await this.change({ kind: 'add', id: idOf(letter), address: addressOf(letter) });
    await this.converge();
  }

  /** Retries a membership change on the current leader until it succeeds. */
  async change(change: MembershipChange): Promise<void> {
    let state: 'idle' | 'asked' | 'made' = 'idle';
    await this.until(() => {
      const leader = this.leader();
      if (state === 'idle' && leader !== null) {
        state = 'asked';
        this.node(leader)
          .changeMembership(change, null)
          .then(
            () => {
              state = 'made';
            },
            () => {
              state = 'idle';
            },
          );
      }
      return state === 'made';
    }, `the change ${change.kind}`);
  }

  // --- starting and stopping ---

  store(letter: string): FakeNodeStore {
    let store = this.#stores.get(letter);
    if (store === undefined) {
      store = new FakeNodeStore(this.clock);
      this.#stores.set(letter, store);
    }
    return store;
  }

  start(letter: string): Node {
    const instance = new TestNodeInstance(this, letter, this.store(letter));
    this.#instances.set(letter, instance);
    instance.node.start();
    instance.controller?.start();
    return instance.node;
  }

  /** Kills a node. Its saved data remains. */
  async kill(letter: string): Promise<void> {
    const { node, controller } = this.life(letter);
    this.#instances.delete(letter);
    controller?.stop();
    this.board.unplug(idOf(letter));
    const stopped = node.stop();
    await this.clock.quiet();
    await stopped;
  }

  life(letter: string): TestNodeInstance {
    const instance = this.#instances.get(letter);
    if (instance === undefined) throw new Error(`node ${letter} is not running`);
    return instance;
  }

  node(letter: string): Node {
    return this.life(letter).node;
  }

  running(): string[] {
    return [...this.#instances.keys()].sort();
  }

  /** Silently drops all frames to and from a node. */
  isolate(letter: string): void {
    this.board.isolate(
      idOf(letter),
      this.running().map((other) => idOf(other)),
    );
  }

  // --- time -------------------------------------------------------------------------------------

  async run(ms: number): Promise<void> {
    for (let left = ms; left > 0; left -= limits.tickMs) {
      await this.clock.advance(Math.min(left, limits.tickMs));
      this.#compareDigests();
    }
    if (this.fatals.length > 0) throw new Error(this.fatals.join('; '));
  }

  #compareDigests(): void {
    for (const letter of this.running()) {
      if (this.fail.has(letter)) continue;
      const { appliedIndex, digestComparison } = this.status(letter);
      const { ownDivergence, divergedPeers, dispute } = digestComparison;
      const isAlarmed = divergedPeers.length > 0 || dispute !== null;
      if (ownDivergence !== null || (isAlarmed && this.fail.size === 0)) {
        throw new Error(
          `C1: ${letter} reports a divergence, but no node is corrupted: ${JSON.stringify(digestComparison)}`,
        );
      }
      const state = this.node(letter).view();
      if (this.#comparedStates.has(state)) continue;
      this.#comparedStates.add(state);
      const digest = formatStateDigest(state);
      const known = this.#digests.get(appliedIndex) ?? digest;
      if (known !== digest) throw new Error(`T2: digests differ at index ${appliedIndex}`);
      this.#digests.set(appliedIndex, known);
    }
  }

  /** Advances time until `condition` is true. */
  async until(condition: () => boolean, what: string, withinMs = 20_000): Promise<void> {
    const endMs = this.clock.now() + withinMs;
    while (!condition()) {
      if (this.clock.now() >= endMs) throw new Error(`Not within ${withinMs} ms: ${what}`);
      await this.run(limits.tickMs);
    }
    await settled();
  }

  /** Advances time until all running nodes have applied the leader's whole log. */
  async converge(): Promise<void> {
    await this.until(() => {
      const leader = this.leader();
      if (leader === null) return false;
      const { appliedIndex, raft } = this.status(leader);
      if (appliedIndex !== raft.lastPosition.index) return false;
      return this.running().every((letter) => this.status(letter).appliedIndex === appliedIndex);
    }, 'all nodes have converged');
  }

  // --- requests ---

  propose(letter: string, command: Command): Outcome<Reply> {
    const outcome: Outcome<Reply> = { value: null, error: null, calls: 0 };
    this.node(letter).propose({
      command,
      waiter: {
        onApplied: (reply) => {
          outcome.value = reply;
          outcome.calls++;
        },
        onFailed: (error) => {
          outcome.error = error;
          outcome.calls++;
        },
      },
    });
    return outcome;
  }

  set(letter: string, path: string, body: string, guard = -1): Outcome<Reply> {
    return this.propose(letter, { kind: 'set', path: pathOf(path), body: utf8(body), guard });
  }

  /** Writes and waits for the response, whether it is a success or an error. */
  async write(letter: string, path: string, body: string, guard = -1): Promise<Outcome<Reply>> {
    const outcome = this.set(letter, path, body, guard);
    await this.until(() => outcome.calls > 0, `a response for ${path}`);
    return outcome;
  }

  async remove(letter: string, path: string): Promise<void> {
    const outcome = this.propose(letter, { kind: 'delete', path: pathOf(path), guard: -1 });
    await this.until(() => outcome.calls > 0, `a response for ${path}`);
  }

  read(letter: string): Outcome<View> {
    const outcome: Outcome<View> = { value: null, error: null, calls: 0 };
    this.node(letter).read({
      onReady: (view) => {
        outcome.value = view;
        outcome.calls++;
      },
      onFailed: (error) => {
        outcome.error = error;
        outcome.calls++;
      },
    });
    return outcome;
  }

  /** Sends a lease keep-alive through a node. */
  keepAlive(
    letter: string,
    leases: readonly number[],
    renew = true,
    waitsForLeader = false,
  ): Outcome<readonly number[]> {
    const outcome: Outcome<readonly number[]> = { value: null, error: null, calls: 0 };
    this.node(letter).keepAlive(leases.map(leaseId), renew, {
      waitsForLeader,
      onRemainingMs: (leftMs) => {
        outcome.value = leftMs;
        outcome.calls++;
      },
      onFailed: (error) => {
        outcome.error = error;
        outcome.calls++;
      },
    });
    return outcome;
  }

  status(letter: string): NodeStatus {
    return this.node(letter).status();
  }

  /** Returns the leader with the highest term. */
  leader(): string | null {
    let found: string | null = null;
    for (const letter of this.running()) {
      const { raft } = this.status(letter);
      if (raft.role !== 'leader') continue;
      if (found === null || raft.term > this.status(found).raft.term) found = letter;
    }
    return found;
  }

  async newLeader(except = ''): Promise<string> {
    let found = '';
    await this.until(() => {
      const leader = this.leader();
      if (leader === null || leader === except || !this.status(leader).raft.isEstablishedLeader)
        return false;
      found = leader;
      return true;
    }, `a leader other than "${except}"`);
    return found;
  }

  /**
   * Returns the letters of the voters that the leader has applied, or an empty string during a
   * membership change.
   */
  voters(): string {
    const leader = this.leader();
    if (leader === null) return '';
    const { raft, appliedIndex } = this.status(leader);
    if (raft.isMembershipChanging || appliedIndex < raft.membershipAt.index) return '';
    return raft.membership.voters.map(letterOf).join('');
  }

  learners(): string {
    const leader = this.leader();
    if (leader === null) return '';
    return this.status(leader).raft.membership.learners.map(letterOf).join('');
  }

  /**
   * Maps each slot in the leader's tree to its node's letter, or to an empty string if it is
   * vacant.
   */
  slots(): Record<string, string> {
    const view = this.node(this.leader() ?? 'A').view();
    const slots: Record<string, string> = {};
    for (const name of children(view, pathOf('/ctl/cal'))) {
      slots[name] = letterOf(decodeUtf8(fileAt(view, slotPath(name))?.body ?? utf8('')));
    }
    return slots;
  }

  body(letter: string, path: string): string | null {
    const file = fileAt(this.node(letter).view(), pathOf(path));
    return file === null ? null : decodeUtf8(file.body);
  }

  /** Returns a deterministic random source with a different seed for each node start. */
  random(): Random {
    this.#seed = (this.#seed * 1_103_515_245 + 12_345) >>> 0;
    const seed = this.#seed;
    return { bytes: (count) => new Uint8Array(count), seed: () => seed };
  }
}

export function pathOf(text: string) {
  const path = parsePath(text);
  if (path === null) throw new Error(`invalid path: ${text}`);
  return path;
}

export function globOf(text: string) {
  const glob = compileGlob(text);
  if (glob === null) throw new Error(`invalid glob: ${text}`);
  return glob;
}

const bootstrapCommand = (behaviourVersion = newestVersion): Command => ({
  kind: 'found',
  lineage,
  name: 'test',
  behaviourVersion,
  limits: defaultTreeLimits,
  files: [
    { path: nodeFile(idOf('A'), 'addr'), body: utf8(addressOf('A')) },
    { path: slotPath('0'), body: utf8(idOf('A')) },
  ],
});
