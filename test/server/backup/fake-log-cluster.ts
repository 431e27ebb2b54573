// A fake cluster: a log with the state after each entry, against which a backup is compared.
import { clusterId, soleMembership, utf8 } from '../../../src/base/index.ts';
import {
  apply,
  defaultTreeLimits,
  emptyTree,
  encodeSnapshot,
  formatStateDigest,
  newestVersion,
} from '../../../src/core/tree/index.ts';
import { decodeEntry, encodeEntry, encodeEnvelope, toChange } from '../../../src/protocol/index.ts';
import { idOf, pathOf } from '../../support/cluster.ts';
import { envelopeOf } from '../../support/envelope.ts';

const idleMs = 50;

export class FakeLogCluster {
  readonly entries = [];
  /** Indexed by log index. Element 0 is the empty state. */
  readonly states = [emptyTree()];
  readonly lineage;
  term = 1;
  leads = true;
  epochStart = 0;
  /** Entries up to this index are compacted. */
  compacted = 0;
  /** The wall time at the start of the test's clock. */
  wallFrom = Date.UTC(2026, 11, 1);
  /** How long the cluster time has stood still. */
  pausedMs = 0;
  readonly #clock;
  #n = 0;

  constructor(clock, cluster = 'C', epoch = 1) {
    this.#clock = clock;
    this.lineage = { clusterId: clusterId(idOf(cluster)), epoch, epochId: epoch === 1 ? '' : 'E' };
    this.append({ kind: 'membership', membership: soleMembership(idOf('A'), 'a:1') });
    const files = [{ path: pathOf('/made'), body: utf8('1') }];
    const limits = { ...defaultTreeLimits, valueBytesMax: 1000 };
    const { lineage } = this;
    this.write({
      kind: 'found',
      lineage,
      name: 'prod',
      behaviourVersion: newestVersion,
      limits,
      files,
    });
  }

  /** Returns a cluster that was started from disk images of this one. */
  clone() {
    const { entries, states, term, lineage } = this;
    const copy = new FakeLogCluster(this.#clock);
    copy.#n = this.#n;
    return Object.assign(copy, { entries: [...entries], states: [...states], term, lineage });
  }

  /** Continues from the first state of a new epoch, without a log before it. */
  continueFrom(state) {
    const { appliedIndex: index, appliedTerm: term, clusterTime: time, lineage } = state;
    const { membership } = decodeEntry(this.entries[0]);
    this.entries[index - 1] = encodeEntry({ index, term, time, kind: 'membership', membership });
    this.states[index] = state;
    Object.assign(this, { lineage, term: term + 1, epochStart: index, compacted: index });
  }

  get state() {
    return this.states.at(-1);
  }

  get index() {
    return this.entries.length;
  }

  append(payload) {
    const time = Math.floor(this.#clock.now()) - this.pausedMs;
    const bytes = encodeEntry({ index: this.index + 1, term: this.term, time, ...payload });
    this.entries.push(bytes);
    this.states.push(apply(this.state, toChange(decodeEntry(bytes))).state);
  }

  write(command) {
    this.append({ kind: 'command', bytes: encodeEnvelope(envelopeOf(command, ++this.#n)) });
  }

  set(path, body = 'x') {
    this.write({
      kind: 'set',
      path: pathOf(path),
      body: typeof body === 'string' ? utf8(body) : body,
      guard: -1,
    });
  }

  /** Returns the state after the entry that produced `revision`. */
  at(revision) {
    return this.states.find((state) => state.revision >= revision);
  }

  /** Returns the log feed of an up-to-date node. */
  node(overrides = {}) {
    return {
      entries: async (after, { waitMs, signal }) => {
        if (after.index >= this.index && waitMs > 0) await this.#wait(waitMs, signal);
        return { ...this.#respond(after), ...overrides };
      },
      catchUp: async () => {},
      readEpochStart: async () => this.epochStart,
      readRetentionPolicies: async () => [],
      state: async () => ({ pieces: encodeSnapshot(this.state) }),
    };
  }

  #respond({ index, term, epochId }) {
    const { lineage, leads, compacted } = this;
    const digests = this.states
      .slice(-200, -5)
      .filter(({ appliedIndex }) => appliedIndex > 0 && appliedIndex % 64 === 0)
      .map((state) => ({
        index: state.appliedIndex,
        version: state.behaviourVersion,
        digest: formatStateDigest(state),
      }));
    const nowMs = Math.floor(this.#clock.now());
    const about = {
      lineage,
      leads,
      clusterName: 'prod',
      committed: { index: this.index, term: this.term },
      clock: { clusterMs: nowMs - this.pausedMs, wallMs: this.wallFrom + nowMs },
      digests,
      entries: [],
    };
    if (epochId !== lineage.epochId) return { ...about, outcome: 'diverged' };
    if (index < compacted) return { ...about, outcome: 'compacted' };
    const there = index === 0 ? 0 : decodeEntry(this.entries[index - 1] ?? this.entries.at(-1));
    if (index > 0 && index <= this.index && there.term !== term)
      return { ...about, outcome: 'diverged' };
    return { ...about, outcome: 'entries', entries: this.entries.slice(index, index + 100) };
  }

  #wait(waitMs, signal) {
    const untilMs = this.#clock.now() + waitMs;
    const from = this.index;
    return new Promise((resolve) => {
      const poll = () => {
        if (signal.aborted || this.index > from || this.#clock.now() >= untilMs) resolve();
        else this.#clock.after(idleMs, poll);
      };
      signal.addEventListener('abort', resolve);
      poll();
    });
  }
}
