// An in-memory cluster of real cores with fake disks and a fake network. It is fully passive: tests
// and scenarios tick the nodes, deliver messages, cut links and crash nodes.
import { expect } from 'vitest';
import type { BootNumber, LogIndex, Membership, NodeId, Term } from '../../../../src/base/index.ts';
import {
  bootNumber,
  clusterTime,
  createPrng,
  emptyMembership,
  limits,
  logIndex,
  noIndex,
  noTerm,
  noTime,
  term,
  utf8,
} from '../../../../src/base/index.ts';
import type {
  Entry,
  HardState,
  Input,
  MembershipChange,
  Message,
  Output,
  PersistRequest,
  Position,
  RaftOptions,
  SnapshotMeta,
} from '../../../../src/core/raft/index.ts';
import { Raft } from '../../../../src/core/raft/index.ts';
import { rejectUnknownOptions } from '../../../support/options.ts';

export const id = (name: number | string): NodeId => String(name) as NodeId;
export const at = (index: number, ofTerm: number): Position => ({
  index: logIndex(index),
  term: term(ofTerm),
});

export const createMembership = (
  voters: readonly (number | string)[],
  learners: readonly (number | string)[] = [],
): Membership => ({
  voters: voters.map(id),
  outgoing: null,
  learners: learners.map(id),
  learnersNext: [],
  parked: [],
  addresses: new Map([...voters, ...learners].map((name) => [id(name), `host${name}:1`])),
});

export const createSnapshotMeta = (
  membership: Membership,
  index = 0,
  ofTerm = 0,
): SnapshotMeta => ({
  index: logIndex(index),
  term: term(ofTerm),
  time: noTime,
  membership,
  membershipAt: at(Math.min(index, 1), Math.min(ofTerm, 1)),
});

export const noSnapshot: SnapshotMeta = {
  index: noIndex,
  term: noTerm,
  time: noTime,
  membership: emptyMembership,
  membershipAt: at(0, 0),
};

export const command = (index: number, ofTerm: number, text = `${index}`): Entry => ({
  index: logIndex(index),
  term: term(ofTerm),
  time: clusterTime(0),
  kind: 'command',
  bytes: utf8(text),
});

export const defaults = {
  heartbeatTicks: limits.heartbeatTicks,
  electionTimeoutTicks: limits.electionTimeoutTicks,
  linkHintTicksMin: limits.linkHintTicksMin,
  linkHintTicksMax: limits.linkHintTicksMax,
  appendBytesMax: limits.appendBytesMax,
  appendEntriesMax: limits.appendEntriesMax,
  packedEntries: 3,
  inFlightBytesMax: limits.inFlightBytesMax,
  inFlightMessagesMax: limits.inFlightMessagesMax,
  uncommittedBytesMax: limits.uncommittedBytesMax,
  membersMax: limits.membersMax,
  votersMax: limits.votersMax,
} as const;

export type Tuning = Partial<Record<keyof typeof defaults, number>>;

/** Returns the options of a new node, with the overrides in `more`. */
export const createRaftOptions = (
  name: number | string,
  more: Partial<RaftOptions> = {},
): RaftOptions => ({
  ...defaults,
  id: id(name),
  bootNumber: bootNumber(1),
  prng: createPrng(Number(name)),
  hardState: { term: noTerm, votedFor: null },
  snapshot: noSnapshot,
  entries: [],
  suspect: null,
  ...more,
});

/** Stands in for a node's tree: the applied index and the last applied membership. */
type AppliedState = {
  readonly index: LogIndex;
  readonly membership: Membership;
  readonly membershipAt: Position;
};

const later = (a: Position | null, b: Position): Position =>
  a === null || b.term > a.term || (b.term === a.term && b.index > a.index) ? b : a;

/**
 * How many of the latest disk writes can be corrupted. Matches the number of slots in a WAL
 * segment's ring of sync records.
 */
const corruptibleSavesMax = 16;

/** Stores saves in memory and asserts that they form a valid log. */
export class TestDisk {
  hardState: HardState;
  snapshot: SnapshotMeta;
  entries: Entry[] = [];
  boot = 0;
  suspect: Position | null = null;
  /** The highest position lost to corruption and not yet recovered. */
  corruptedThrough: Position | null = null;
  /**
   * For each recent disk write since the last snapshot, the log before the write and the log's last
   * position after it.
   */
  readonly #before: { readonly entries: Entry[]; readonly last: Position }[] = [];

  constructor(snapshot: SnapshotMeta) {
    this.snapshot = snapshot;
    this.hardState = { term: snapshot.term, votedFor: null };
  }

  save(persist: PersistRequest): void {
    const before = this.entries;
    if (persist.snapshot !== null) {
      this.#before.length = 0;
      this.snapshot = persist.snapshot;
      this.entries = this.entries.filter((entry) => entry.index > this.snapshot.index);
    } else if (persist.entries.length > 0 || persist.truncateFrom !== null) {
      this.#before.push({ entries: before, last: persist.lastPosition });
      if (this.#before.length > corruptibleSavesMax) this.#before.shift();
    }
    this.#saveHardState(persist);
    const { truncateFrom } = persist;
    this.entries = [...this.entries];
    if (truncateFrom !== null) {
      expect(truncateFrom).toBeGreaterThan(this.snapshot.index);
      this.entries = this.entries.filter((entry) => entry.index < truncateFrom);
    }
    for (const entry of persist.entries) {
      expect(entry.index, 'saved entries must not leave a gap or overlap').toBe(
        this.last.index + 1,
      );
      this.entries.push(entry);
    }
    expect(this.last, 'the saved log must end at persist.through').toEqual(persist.lastPosition);
    if (this.#reaches(this.corruptedThrough)) this.corruptedThrough = null;
  }

  #saveHardState({ hardState }: PersistRequest): void {
    if (hardState === null) return;
    this.hardState = hardState;
    if (this.#reaches(this.suspect)) this.suspect = null;
  }

  #reaches(position: Position | null): boolean {
    return position !== null && later(this.last, position) === this.last;
  }

  /**
   * Simulates a power failure during a disk write. The hard state is stored, but the entries are
   * lost and only their last position is recorded in `suspect`.
   */
  tear(persist: PersistRequest): void {
    if (persist.snapshot !== null) return;
    this.#saveHardState(persist);
    const hasRecords = persist.entries.length > 0 || persist.truncateFrom !== null;
    // A write with `isSoleVoter` set does not set `suspect`, because no peer could clear it.
    if (hasRecords && persist.isSoleVoter !== true)
      this.suspect = later(this.suspect, persist.lastPosition);
  }

  /** The number of disk writes that can be corrupted. */
  get corruptibleSaves(): number {
    return this.#before.length;
  }

  /** Corrupts the last `saves` disk writes, which reverts the log to its state before them. */
  corrupt(saves: number): void {
    for (let i = 0; i < saves; i++) {
      const undone = this.#before.pop();
      if (undone === undefined) return;
      this.entries = undone.entries;
      this.suspect = later(this.suspect, undone.last);
      this.corruptedThrough = later(this.corruptedThrough, undone.last);
    }
  }

  get last(): Position {
    const { index, term: ofTerm } = this.entries.at(-1) ?? this.snapshot;
    return { index, term: ofTerm };
  }

  compact(meta: SnapshotMeta): void {
    this.#before.length = 0;
    this.snapshot = meta;
    this.entries = this.entries.filter((entry) => entry.index > meta.index);
  }
}

export class TestNode {
  readonly name: NodeId;
  readonly disk: TestDisk;
  /** `null` while crashed. */
  raft: Raft | null = null;
  state: AppliedState;
  /** The output that is waiting to be persisted. */
  saving: Output | null = null;
  /** If true, disk writes complete only on an explicit `persist`. */
  isHeld = false;
  /** If true, messages are processed during a disk write, which a real driver must not do. */
  stepsDuringSave = false;
  readonly inbox: Input[] = [];

  constructor(name: NodeId, snapshot: SnapshotMeta) {
    this.name = name;
    this.disk = new TestDisk(snapshot);
    this.state = snapshot;
  }

  get boot(): BootNumber {
    return bootNumber(this.disk.boot);
  }
}

export type Packet = {
  readonly from: NodeId;
  readonly to: NodeId;
  readonly boot: BootNumber;
  readonly message: Message;
};

/** Callbacks that let a test observe the cluster. */
export type ClusterObserver = {
  readonly delivered?: (packet: Packet) => void;
  readonly output?: (node: TestNode, output: Output) => void;
  readonly applied?: (node: TestNode, entry: Entry) => void;
};

export class TestCluster {
  readonly nodes = new Map<NodeId, TestNode>();
  packets: Packet[] = [];
  /** Directed links that drop all packets, such as "1->2". */
  readonly cuts = new Set<string>();
  readonly #tuning: Tuning;
  readonly #watcher: ClusterObserver;
  readonly #seed: number;

  constructor({
    tuning = {},
    watcher = {},
    seed = 0,
    ...unknown
  }: { tuning?: Tuning; watcher?: ClusterObserver; seed?: number } = {}) {
    rejectUnknownOptions(unknown);
    this.#tuning = tuning;
    this.#watcher = watcher;
    this.#seed = seed;
  }

  /** Adds and starts a node whose log base is `snapshot`. */
  addNode(name: number | string, snapshot: SnapshotMeta = noSnapshot): TestNode {
    const node = new TestNode(id(name), snapshot);
    this.nodes.set(node.name, node);
    this.start(node);
    return node;
  }

  node(name: number | string): TestNode {
    const node = this.nodes.get(id(name));
    if (node === undefined) throw new Error(`no node ${name}`);
    return node;
  }

  start(node: TestNode): void {
    const { disk } = node;
    disk.boot++;
    const { hardState, snapshot, entries, suspect } = disk;
    node.state = snapshot;
    node.saving = null;
    node.raft = new Raft(
      createRaftOptions(node.name, {
        ...this.#tuning,
        bootNumber: node.boot,
        prng: createPrng(this.#seed * 1000 + Number(node.name) * 10 + disk.boot),
        hardState,
        snapshot,
        entries: [...entries],
        suspect,
      }),
    );
  }

  /** Discards the node's volatile state and pending inputs. */
  crash(node: TestNode): void {
    node.raft = null;
    node.saving = null;
    node.inbox.length = 0;
  }

  /** Queues one input and runs the driver loop. */
  step(node: TestNode, input: Input): void {
    node.inbox.push(input);
    this.turn(node);
  }

  /**
   * Runs the driver loop: step, take, send, persist, report `persisted`, send acknowledgements,
   * apply.
   */
  turn(node: TestNode): void {
    const { raft } = node;
    if (raft === null) return;
    if (node.saving !== null && node.stepsDuringSave) {
      for (const input of node.inbox.splice(0)) raft.step(input);
    }
    while (node.saving === null) {
      for (const input of node.inbox.splice(0)) raft.step(input);
      const output = raft.takeOutput();
      raft.checkInvariants();
      if (output === null) return;
      this.#watcher.output?.(node, output);
      this.#send(node, output.sendNow);
      if (output.persist !== null && node.isHeld) {
        node.saving = output;
        return;
      }
      this.#finish(node, raft, output);
    }
  }

  /** Completes the pending disk write. */
  persist(node: TestNode): void {
    const { raft, saving } = node;
    if (raft === null || saving === null) throw new Error(`${node.name} has no pending save`);
    node.saving = null;
    this.#finish(node, raft, saving);
    this.turn(node);
  }

  #finish(node: TestNode, raft: Raft, output: Output): void {
    if (output.persist !== null) {
      node.disk.save(output.persist);
      if (output.persist.snapshot !== null) node.state = output.persist.snapshot;
      raft.step({ kind: 'persisted', through: output.persist.lastPosition });
    }
    this.#send(node, output.sendAfterPersist);
    for (const entry of output.committed) {
      const { index } = entry;
      expect(index, 'each entry must be returned once, in order').toBe(node.state.index + 1);
      node.state =
        entry.kind === 'membership'
          ? { index, membership: entry.membership, membershipAt: { index, term: entry.term } }
          : { ...node.state, index };
      this.#watcher.applied?.(node, entry);
    }
    if (output.committed.length > 0) raft.step({ kind: 'applied', through: node.state.index });
  }

  #send(node: TestNode, envelopes: Output['sendNow']): void {
    for (const { to, message } of envelopes) {
      this.packets.push({ from: node.name, to, boot: node.boot, message });
    }
  }

  /** Delivers one packet, unless the link is cut or the receiver is down. */
  deliver(packet: Packet): void {
    const receiver = this.nodes.get(packet.to);
    const isLost =
      receiver === undefined ||
      receiver.raft === null ||
      this.cuts.has(`${packet.from}->${packet.to}`);
    if (!isLost) {
      this.#watcher.delivered?.(packet);
      const { from, boot, message } = packet;
      this.step(receiver, { kind: 'message', from, boot, message });
    }
    if (packet.message.kind === 'snapshot')
      this.#reportStream(packet, packet.message.meta, !isLost);
  }

  /** Drops a packet. Like a real driver, reports a failed snapshot stream to its sender. */
  lose(packet: Packet): void {
    if (packet.message.kind === 'snapshot') this.#reportStream(packet, packet.message.meta, false);
  }

  #reportStream(packet: Packet, { index }: SnapshotMeta, isDelivered: boolean): void {
    const sender = this.nodes.get(packet.from);
    if (sender === undefined || sender.boot !== packet.boot) return;
    this.step(sender, { kind: 'snapshotSent', to: packet.to, index, isDelivered });
  }

  /** Delivers the packets currently in flight, but not the packets that they trigger. */
  deliverRound(): void {
    for (const packet of this.packets.splice(0)) this.deliver(packet);
  }

  /** Delivers packets until none is in flight. */
  stabilize(): void {
    for (let i = 0; this.packets.length > 0; i++) {
      if (i > 1000) throw new Error('the cluster did not stabilise');
      this.deliverRound();
    }
  }

  tick(node: TestNode, times = 1): void {
    for (let i = 0; i < times; i++) this.step(node, { kind: 'tick' });
  }

  /** Ticks every node and delivers all packets, `times` times. */
  run(times: number): void {
    for (let i = 0; i < times; i++) {
      for (const node of this.nodes.values()) if (node.raft !== null) this.tick(node);
      this.stabilize();
    }
  }

  /** Ticks `node` until it campaigns. */
  campaign(node: TestNode): void {
    const { raft } = node;
    const before = this.packets.length;
    // A pre-candidate does not change role when it campaigns again.
    const isPreCandidate = raft?.view().role === 'preCandidate';
    const limit = 3 * defaults.electionTimeoutTicks;
    for (let i = 0; i < limit; i++) {
      this.tick(node);
      const hasStarted = !isPreCandidate && raft?.view().role !== 'follower';
      if (hasStarted || this.packets.length > before) return;
    }
  }

  /** Takes a snapshot at the applied index, and keeps `keep` entries before it in the log. */
  compact(node: TestNode, keep = 0): void {
    const { raft, state, disk } = node;
    if (raft === null || state.index <= disk.snapshot.index) return;
    const last = disk.entries.find((entry) => entry.index === state.index);
    if (last === undefined) return;
    const meta: SnapshotMeta = {
      index: state.index,
      term: last.term,
      time: last.time,
      membership: state.membership,
      membershipAt: state.membershipAt,
    };
    disk.compact(meta);
    const compactThrough = logIndex(Math.max(0, meta.index - keep));
    this.step(node, { kind: 'compacted', meta, compactThrough });
  }

  propose(node: TestNode, text: string, onlyInTerm: Term | null = null, requestId = 0): void {
    const commands = [utf8(text)];
    this.step(node, { kind: 'propose', requestId, commands, time: clusterTime(0), onlyInTerm });
  }

  change(node: TestNode, change: MembershipChange, ifMembershipAt: Position | null = null): void {
    this.step(node, {
      kind: 'changeMembership',
      requestId: 0,
      change,
      ifMembershipAt,
      time: clusterTime(0),
    });
  }

  /** Returns the running leader with the highest term, if any. */
  leader(): TestNode | null {
    let best: TestNode | null = null;
    let bestTerm = -1;
    for (const node of this.nodes.values()) {
      const view = node.raft?.view();
      if (view?.role === 'leader' && view.term > bestTerm) {
        best = node;
        bestTerm = view.term;
      }
    }
    return best;
  }

  cut(from: number | string, to: number | string): void {
    this.cuts.add(`${from}->${to}`);
  }

  isolate(name: number | string): void {
    for (const other of this.nodes.keys()) {
      if (other === id(name)) continue;
      this.cut(name, other);
      this.cut(other, name);
    }
  }

  heal(): void {
    this.cuts.clear();
  }
}

/** Makes `name` campaign and delivers messages until it wins. */
export function elect(cluster: TestCluster, name: number): TestNode {
  const node = cluster.node(name);
  // First make every node drop the old leader, as if it had died.
  for (const other of cluster.nodes.values()) {
    const leader = other.raft?.view().leader ?? null;
    if (leader !== null) cluster.step(other, { kind: 'linkClosed', peer: leader });
  }
  cluster.campaign(node);
  cluster.stabilize();
  expect(node.raft?.view().role, `${name} must be the leader`).toBe('leader');
  return node;
}
