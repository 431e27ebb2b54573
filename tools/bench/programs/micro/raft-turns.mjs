// Runs three Raft cores in memory with instant disks and links. Measures their total cost of
// committing a batch of 1 or 64 proposals on all three.
import { loadModule } from '../../load-module.mjs';

const { limits, createPrng } = await loadModule('base');
const { Raft } = await loadModule('core/raft');

const ids = ['1', '2', '3'];
const membership = {
  voters: ids,
  outgoing: null,
  learners: [],
  learnersNext: [],
  parked: [],
  addresses: new Map(ids.map((id) => [id, `host${id}:1`])),
};
const position = { index: 1, term: 1 };
const meta = { ...position, time: 0, membership, membershipAt: position };
const command = new Uint8Array(300);
/** The log is compacted whenever it reaches this length. */
const keptEntries = 20_000;

export function raftTurns(measure) {
  for (const batchSize of [1, 64]) {
    const cluster = new InMemoryCluster();
    cluster.elect();
    measure(`raftTurnOf${batchSize}`, 1, () => cluster.propose(batchSize));
  }
}

class InMemoryCluster {
  #cores = new Map(ids.map((id, i) => [id, new Raft(createRaftOptions(id, i + 1))]));
  #inboxes = new Map(ids.map((id) => [id, []]));
  #committed = 1;
  #compacted = 1;
  #requestId = 0;
  #leader = null;

  elect() {
    for (let ticks = 0; this.#leader === null; ticks++) {
      if (ticks > 1000) throw new Error('no leader was elected');
      this.#cores.get(ids[0]).step({ kind: 'tick' });
      this.#settle();
      const { role } = this.#cores.get(ids[0]).view();
      if (role === 'leader') this.#leader = this.#cores.get(ids[0]);
    }
  }

  propose(batchSize) {
    const target = this.#committed + batchSize;
    const commands = Array.from({ length: batchSize }, () => command);
    const requestId = ++this.#requestId;
    this.#leader.step({
      kind: 'propose',
      requestId,
      commands,
      time: 0,
      onlyInTerm: null,
    });
    this.#settle();
    if (this.#committed < target)
      throw new Error(`only ${this.#committed} of ${target} entries are committed`);
    if (this.#committed - this.#compacted > keptEntries) this.#compact();
    return this.#committed;
  }

  /** Runs the cores until none has output. */
  #settle() {
    for (let isBusy = true; isBusy;) {
      isBusy = false;
      for (const [id, core] of this.#cores) if (this.#runIteration(id, core)) isBusy = true;
    }
  }

  #runIteration(id, core) {
    const inbox = this.#inboxes.get(id);
    for (const input of inbox.splice(0)) core.step(input);
    const output = core.takeOutput();
    if (output === null) return false;
    this.#send(id, output.sendNow);
    const { persist } = output;
    if (persist !== null) core.step({ kind: 'persisted', through: persist.lastPosition });
    this.#send(id, output.sendAfterPersist);
    const last = output.committed.at(-1);
    if (last !== undefined) {
      core.step({ kind: 'applied', through: last.index });
      if (id === ids[0]) this.#committed = last.index;
    }
    return true;
  }

  #send(from, envelopes) {
    for (const { to, message } of envelopes) {
      this.#inboxes.get(to).push({ kind: 'message', from, boot: 1, message });
    }
  }

  #compact() {
    this.#compacted = this.#committed;
    for (const core of this.#cores.values()) {
      const { term } = core.view();
      const now = { ...meta, index: this.#committed, term };
      core.step({ kind: 'compacted', meta: now, compactThrough: this.#committed });
    }
    this.#settle();
  }
}

function createRaftOptions(id, seed) {
  return {
    ...limits,
    ...{
      id,
      bootNumber: 1,
      prng: createPrng(seed),
      hardState: { term: 1, votedFor: null },
    },
    ...{ snapshot: meta, entries: [], suspect: null },
  };
}
