// Randomised runs of small clusters with lost, duplicated and delayed messages, crashes,
// cluster-wide power failures, corrupted records and membership changes. Safety is checked
// throughout, and the cluster must make progress once the faults stop.

import { isDeepStrictEqual } from 'node:util';
import { describe, expect, test } from 'vitest';
import type { LogIndex, Membership, NodeId, Term } from '../../../src/base/index.ts';
import { clusterTime, createPrng, isMember, utf8 } from '../../../src/base/index.ts';
import type {
  Entry,
  MembershipChange,
  Output,
  PersistRequest,
} from '../../../src/core/raft/index.ts';
import { scale } from '../../support/scale.ts';
import {
  createMembership,
  createSnapshotMeta,
  id,
  TestCluster,
  type TestNode,
} from './support/cluster.ts';

/** Counts events over all runs, to prove that the generator reaches every case. */
const coverage = {
  elections: 0,
  commits: 0,
  snapshots: 0,
  memberships: 0,
  reads: 0,
  removed: 0,
  torn: 0,
  rotten: 0,
  blackouts: 0,
  neverHeld: 0,
  heldByNobody: 0,
};

/** Calls `expect` only to report a difference, because it is slow. */
function expectSame(entry: Entry, known: Entry, what: string): void {
  if (!isDeepStrictEqual(entry, known)) expect(entry, what).toEqual(known);
}

/** Checks the safety properties of a whole cluster from its outputs. */
class SafetyChecker {
  readonly #leaders = new Map<Term, NodeId>();
  readonly #committed = new Map<LogIndex, Entry>();
  readonly #reads = new Map<number, LogIndex>();
  newest = 0 as LogIndex;

  output(node: TestNode, output: Output): void {
    for (const notice of output.notices) {
      expect(notice.kind, 'R7: committed entries must not be overwritten').not.toBe(
        'committedConflict',
      );
      if (notice.kind === 'removalReported') coverage.removed++;
      if (notice.kind === 'entriesAbandoned')
        coverage[notice.neverReachedQuorum ? 'neverHeld' : 'heldByNobody']++;
      if (notice.kind !== 'role' || notice.role !== 'leader') continue;
      const known = this.#leaders.get(notice.term);
      expect(known ?? node.name, `R4: one leader in term ${notice.term}`).toBe(node.name);
      this.#leaders.set(notice.term, node.name);
      coverage.elections++;
    }
    if ((output.persist?.snapshot ?? null) !== null) coverage.snapshots++;
    for (const entry of output.committed) this.#commit(entry);
    for (const read of output.reads) {
      const minIndex = this.#reads.get(read.requestId);
      expect(minIndex, 'a read must complete only once').toBeDefined();
      this.#reads.delete(read.requestId);
      if (read.index === null) continue;
      expect(read.index, 'a read must see every entry committed before it').toBeGreaterThanOrEqual(
        minIndex ?? 0,
      );
      coverage.reads++;
    }
  }

  #commit(entry: Entry): void {
    const known = this.#committed.get(entry.index);
    if (known === undefined) {
      this.#committed.set(entry.index, entry);
      coverage.commits++;
      if (entry.kind === 'membership') coverage.memberships++;
    } else {
      expectSame(entry, known, `R7: the committed entry at ${entry.index} must not change`);
    }
    if (entry.index > this.newest) this.newest = entry.index;
  }

  beginRead(ref: number): void {
    this.#reads.set(ref, this.newest);
  }

  forgetReadsBut(refs: ReadonlySet<number>): void {
    for (const ref of this.#reads.keys()) if (!refs.has(ref)) this.#reads.delete(ref);
  }

  /** Checks log matching (R5) between the durable logs of all nodes. */
  compareDisks(nodes: Iterable<TestNode>): void {
    const terms = new Map<string, { readonly entry: Entry; readonly before: Term | null }>();
    for (const { disk } of nodes) {
      let before: Term | null = null;
      for (const entry of disk.entries) {
        const { index, term } = entry;
        const known = terms.get(`${index}@${term}`);
        if (known !== undefined) {
          expectSame(
            entry,
            known.entry,
            `R5: entries at index ${index}, term ${term} must be equal`,
          );
          if (known.before !== null && before !== null) {
            expect(before, `R5: logs that match at ${index} must match before it`).toBe(
              known.before,
            );
          }
        }
        if (known === undefined || known.before === null)
          terms.set(`${index}@${term}`, { entry, before });
        before = term;
      }
    }
  }
}

/** Returns how many nodes may be corrupted at once under this node's memberships. */
function corruptedNodesMax({ disk }: TestNode): number {
  const memberships: Membership[] = [disk.snapshot.membership];
  for (const entry of disk.entries) {
    if (entry.kind === 'membership') memberships.push(entry.membership);
  }
  let limit = Infinity;
  for (const { voters, outgoing } of memberships) {
    if (voters.length === 0) continue;
    for (const some of [voters, outgoing ?? voters]) {
      limit = Math.min(limit, Math.floor(some.length / 2));
    }
  }
  return limit;
}

class RandomRun {
  readonly #prng;
  readonly cluster: TestCluster;
  readonly checker = new SafetyChecker();
  readonly #clockSpeeds = new Map<NodeId, number>();
  readonly #actions: readonly { readonly weight: number; readonly act: () => void }[];
  readonly #total: number;
  readonly #lossPercent: number;
  readonly #latePercent: number;
  #ref = 0;

  constructor(seed: number) {
    this.#prng = createPrng(seed);
    const { checker } = this;
    this.cluster = new TestCluster({
      seed,
      watcher: { output: (node, output) => checker.output(node, output) },
      tuning: {
        heartbeatTicks: 3,
        electionTimeoutTicks: 10,
        appendEntriesMax: 1 + this.#roll(6),
        inFlightMessagesMax: 1 + this.#roll(4),
        appendBytesMax: 200,
        uncommittedBytesMax: 4000,
      },
    });
    const voters = [1, 2, 3, 4, 5].slice(0, 1 + this.#roll(5));
    for (const name of voters)
      this.cluster.addNode(name, createSnapshotMeta(createMembership(voters), 1, 1));
    for (const name of [6, 7]) this.cluster.addNode(name);
    for (const name of this.cluster.nodes.keys()) this.#clockSpeeds.set(name, 1 + this.#roll(4));
    // Each run draws its own fault weights: some never crash, and some do little else. A fixed mix
    // would only reach the states that are likely under that mix.
    const varyWeight = (weight: number) => weight * ([0, 1, 1, 3, 8][this.#roll(5)] ?? 0);
    // Some runs have unreliable disks.
    const hasBadDisks = this.#roll(3) === 0;
    this.#lossPercent = [0, 3, 10, 30][this.#roll(4)] ?? 0;
    this.#latePercent = [0, 10, 50][this.#roll(3)] ?? 0;
    this.#actions = [
      { weight: 450, act: () => this.#deliverSome() },
      { weight: 350, act: () => this.#tickSome() },
      { weight: 80, act: () => this.#propose() },
      { weight: 30, act: () => this.#read() },
      { weight: varyWeight(15), act: () => this.#change() },
      { weight: varyWeight(8), act: () => this.#crashOrStart() },
      { weight: varyWeight(10), act: () => this.#disturb() },
      { weight: varyWeight(10), act: () => this.cluster.compact(this.#someNode(), this.#roll(5)) },
      { weight: varyWeight(4), act: () => this.#transfer() },
      { weight: varyWeight(10), act: () => this.#linkClosed() },
      {
        weight: varyWeight(4),
        act: () => this.cluster.step(this.#someNode(), { kind: 'campaign' }),
      },
      { weight: varyWeight(15), act: () => this.#holdOrPersist() },
      { weight: hasBadDisks ? 40 : varyWeight(4), act: () => this.#corrupt() },
      { weight: hasBadDisks ? 20 : varyWeight(2), act: () => this.#blackout() },
    ];
    this.#total = this.#actions.reduce((sum, { weight }) => sum + weight, 0);
  }

  #roll(below: number): number {
    return this.#prng.below(below);
  }

  #someNode(): TestNode {
    const nodes = [...this.cluster.nodes.values()];
    const node = nodes[this.#roll(nodes.length)];
    if (node === undefined) throw new Error('the cluster has no nodes');
    return node;
  }

  step(): void {
    let roll = this.#roll(this.#total);
    for (const { weight, act } of this.#actions) {
      roll -= weight;
      if (roll < 0) {
        act();
        return;
      }
    }
  }

  #tickSome(): void {
    for (const node of this.cluster.nodes.values()) {
      // Clocks run at different speeds on different nodes.
      const pace = this.#clockSpeeds.get(node.name) ?? 0;
      if (node.raft !== null && this.#roll(4) < pace) this.cluster.tick(node);
    }
  }

  #deliverSome(): void {
    const { packets } = this.cluster;
    for (let times = 1 + this.#roll(8); times > 0 && packets.length > 0; times--) {
      // Packets may be reordered, duplicated or lost.
      const late = this.#roll(100) < this.#latePercent ? this.#roll(packets.length) : 0;
      const [packet] = packets.splice(late, 1);
      if (packet === undefined) return;
      if (this.#roll(100) < this.#lossPercent) {
        this.cluster.lose(packet);
        continue;
      }
      if (this.#roll(20) === 0) packets.push(packet);
      this.cluster.deliver(packet);
    }
    const excess = packets.length - 500;
    if (excess > 0) for (const packet of packets.splice(0, excess)) this.cluster.lose(packet);
  }

  #propose(): void {
    const node = this.#roll(3) === 0 ? this.#someNode() : this.cluster.leader();
    if (node === null) return;
    const commands = Array.from({ length: 1 + this.#roll(4) }, () =>
      utf8('x'.repeat(this.#roll(60))),
    );
    this.cluster.step(node, {
      kind: 'propose',
      requestId: 0,
      commands,
      time: clusterTime(this.#roll(1000)),
      onlyInTerm: null,
    });
  }

  #read(): void {
    const node = this.#someNode();
    if (node.raft === null) return;
    this.#ref++;
    this.checker.beginRead(this.#ref);
    this.cluster.step(node, { kind: 'read', requestId: this.#ref });
  }

  #change(): void {
    const leader = this.cluster.leader();
    if (leader === null) return;
    const subject = this.#someNode().name;
    const other = this.#someNode().name;
    const changes: MembershipChange[] = [
      { kind: 'add', id: subject, address: `host${subject}:${this.#roll(2)}` },
      { kind: 'add', id: id(6 + this.#roll(2)), address: 'spare:1' },
      { kind: 'promote', id: subject },
      { kind: 'promote', id: id(6 + this.#roll(2)) },
      { kind: 'demote', id: subject, park: this.#roll(2) === 0 },
      { kind: 'remove', id: subject },
      { kind: 'replace', out: subject, in: other, keep: this.#roll(2) === 0 },
    ];
    const change = changes[this.#roll(changes.length)];
    if (change !== undefined) this.cluster.change(leader, change);
  }

  #crashOrStart(): void {
    const node = this.#someNode();
    if (node.raft === null) {
      this.cluster.start(node);
      return;
    }
    this.#crash(node);
  }

  #crash(node: TestNode, fate = this.#roll(3)): void {
    // A pending disk write may be torn, completed or lost.
    const saving = node.saving?.persist ?? null;
    if (node.raft !== null && saving !== null) {
      if (fate === 0) this.#tear(node, saving);
      else if (fate === 1) node.disk.save(saving);
    }
    this.cluster.crash(node);
  }

  #tear({ disk }: TestNode, saving: PersistRequest): void {
    const before = disk.suspect;
    disk.tear(saving);
    if (disk.suspect !== before) coverage.torn++;
  }

  /** Cuts the power to all nodes during their disk writes, then restarts some of them. */
  #blackout(): void {
    const { cluster } = this;
    const leader = cluster.leader();
    if (leader === null) return;
    const nodes = [...cluster.nodes.values()];
    for (const node of nodes) if (node.saving === null) node.isHeld = this.#roll(4) > 0;
    cluster.propose(leader, 'cut');
    cluster.deliverRound();
    const fate = this.#roll(2) === 0 ? 0 : undefined;
    for (const node of nodes) this.#crash(node, fate);
    for (const node of nodes) {
      node.isHeld = false;
      if (this.#roll(4) > 0) cluster.start(node);
    }
    coverage.blackouts++;
  }

  /**
   * Crashes a node and corrupts the end of its log. A majority of any past or present voter set is
   * never corrupted at once, because no protocol could recover entries that all of them lose.
   */
  #corrupt(): void {
    const node = this.#someNode();
    const { disk } = node;
    const nodes = [...this.cluster.nodes.values()];
    const corrupted = nodes.filter(
      (other) => other !== node && other.disk.corruptedThrough !== null,
    ).length;
    if (disk.corruptibleSaves === 0 || corrupted + 1 > Math.min(...nodes.map(corruptedNodesMax)))
      return;
    this.#crash(node);
    disk.corrupt(1 + this.#roll(Math.min(4, disk.corruptibleSaves)));
    if (disk.corruptedThrough !== null) coverage.rotten++;
    if (this.#roll(2) === 0) this.cluster.start(node);
  }

  #disturb(): void {
    if (this.#roll(3) === 0) this.cluster.heal();
    else if (this.#roll(2) === 0) this.cluster.isolate(this.#someNode().name);
    else this.cluster.cut(this.#someNode().name, this.#someNode().name);
  }

  #transfer(): void {
    const leader = this.cluster.leader();
    if (leader !== null)
      this.cluster.step(leader, {
        kind: 'transfer',
        requestId: 0,
        to: this.#roll(2) === 0 ? null : this.#someNode().name,
      });
  }

  #linkClosed(): void {
    this.cluster.step(this.#someNode(), { kind: 'linkClosed', peer: this.#someNode().name });
  }

  #holdOrPersist(): void {
    const node = this.#someNode();
    if (node.saving === null) {
      node.isHeld = !node.isHeld;
    } else {
      node.isHeld = false;
      this.cluster.persist(node);
    }
  }

  /**
   * Stops the faults and waits until a leader commits a write and every member has learnt of it.
   */
  healAndProgress(): void {
    const { cluster } = this;
    cluster.heal();
    for (const node of cluster.nodes.values()) {
      node.isHeld = false;
      if (node.raft === null) cluster.start(node);
      else if (node.saving !== null) cluster.persist(node);
    }
    for (let round = 0; round < 100; round++) {
      cluster.run(10);
      const leader = cluster.leader();
      if (leader === null) continue;
      const before = this.checker.newest;
      cluster.propose(leader, 'after');
      cluster.run(10);
      const view = leader.raft?.view();
      if (
        view === undefined ||
        view.role !== 'leader' ||
        view.commitIndex <= before ||
        view.isMembershipChanging
      )
        continue;
      const members = [...cluster.nodes.values()].filter(({ name }) =>
        isMember(view.membership, name),
      );
      if (members.every(({ raft }) => raft?.view().commitIndex === view.commitIndex)) return;
    }
    const states = [...cluster.nodes.values()].map(({ raft }) => raft?.describe()).join('\n');
    throw new Error(`no progress after healing:\n${states}`);
  }
}

function runSeed(seed: number, steps: number): void {
  const run = new RandomRun(seed);
  for (let i = 0; i < steps; i++) {
    run.step();
    if (i % 200 === 0) run.checker.compareDisks(run.cluster.nodes.values());
  }
  run.healAndProgress();
  run.checker.compareDisks(run.cluster.nodes.values());
}

const seeds = Number(process.env['RAFT_SEEDS'] ?? scale(60, 20, 20));
const first = Number(process.env['RAFT_SEED'] ?? 1);
const steps = Number(process.env['RAFT_STEPS'] ?? 2000);

describe('randomised runs', () => {
  test(`${seeds} seeds of ${steps} steps preserve R1 to R12 and make progress after healing`, {
    timeout: 3_600_000,
  }, () => {
    for (let seed = first; seed < first + seeds; seed++) {
      try {
        runSeed(seed, steps);
      } catch (error) {
        throw new Error(`RAFT_SEED=${seed} RAFT_SEEDS=1 RAFT_STEPS=${steps}: ${String(error)}`, {
          cause: error,
        });
      }
    }
    for (const [what, count] of Object.entries(coverage)) {
      expect(count, `the generator must cover ${what}`).toBeGreaterThan(0);
    }
  });
});
