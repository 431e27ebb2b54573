// Bugs in the node around Raft: forwarding, reads, snapshots and applying entries.
export const node = [
  {
    id: 'feed-uncommitted',
    bug: 'the log feed returns uncommitted entries',
    source: 'Raft 5.3',
    file: 'src/server/node/reads/feed.ts',
    test: 'test/server/api/rpc/log-feed.test.ts',
    edits: [
      ['const committed = applier.applied.index;', 'const committed = raft.lastPosition.index;'],
    ],
  },
  {
    id: 'forward-twice',
    bug: 'a duplicated forwarded write is appended twice',
    source: 'etcd#14890',
    file: 'src/server/node/writes/writes.ts',
    test: 'test/server/node/writes.test.ts',
    edits: [
      [
        "if (result === 'new') this.#append(",
        "if (result === 'new' || result === 'repeat') this.#append(",
      ],
    ],
  },
  {
    id: 'forward-any-term',
    bug: 'a leader appends a write that was forwarded in an earlier term',
    file: 'src/server/node/writes/writes.ts',
    test: 'test/server/node/writes.test.ts',
    edits: [
      [
        'return (\n      targetTerm < raft.term || targetTerm <= this.#bootTerm || !isMember(raft.membership, from)\n    );',
        'return !isMember(raft.membership, from);',
      ],
      ['onlyInTerm: term });', 'onlyInTerm: null });'],
    ],
  },
  {
    id: 'retry-unknown',
    bug: 'a write with an unknown outcome is forwarded again',
    source: 'etcd#18424',
    file: 'src/server/node/writes/proposals.ts',
    test: 'test/server/node/proposals.test.ts',
    edits: [
      [
        'filter(({ sentInTerm }) => sentInTerm !== null);\n    this.#fail(failed, () => error);',
        'filter(({ sentInTerm }) => sentInTerm !== null); for (const pending of failed) this.#requeue(pending);',
      ],
    ],
  },
  {
    id: 'late-is-not-done',
    bug: 'a write that timed out is reported as not applied',
    file: 'src/server/node/writes/proposals.ts',
    test: 'test/server/node/proposals.test.ts',
    edits: [
      [
        'pending.waiter.onFailed(errorFor(pending.sentInTerm !== null));',
        'pending.waiter.onFailed(errorFor(false));',
      ],
    ],
  },
  {
    id: 'read-unapplied',
    bug: 'a read is served before its read index is applied',
    source: 'Raft dissertation 6.4, step 4',
    file: 'src/server/node/reads/reads.ts',
    test: 'test/server/node/reads.test.ts',
    edits: [
      [
        'while ((this.#confirmedBarriers[done]?.index ?? Infinity) <= index)',
        'while (this.#confirmedBarriers[done] !== undefined)',
      ],
    ],
  },
  {
    id: 'read-local',
    bug: 'a read without a revision is served from local state',
    source: 'Jepsen etcd 2014',
    file: 'src/server/api/rpc/common/pending-requests.ts',
    test: 'test/server/api/rpc/native.test.ts',
    edits: [['client.node.read(pending);', 'pending.onReady(client.node.view());']],
  },
  {
    id: 'apply-by-chance',
    bug: 'applying an entry is not deterministic',
    source: 'etcd#18667; etcd#13766',
    file: 'src/server/node/applier.ts',
    edits: [
      [
        'const { state, reply, events, skippedEventsPrefix } = result;',
        'const { reply, events, skippedEventsPrefix } = result;\n        const state = Math.random() < 0.002 ? { ...result.state, files: this.#state.files } : result.state;',
      ],
    ],
  },
  {
    id: 'jump-is-forgotten',
    bug: 'a write whose entry is covered by an installed snapshot is treated as lost and forwarded again',
    source: 'etcd#14890',
    file: 'src/server/node/loop.ts',
    test: 'test/server/node/loop.test.ts',
    edits: [['writes.onSnapshotInstalled();', '']],
  },
  {
    id: 'snapshot-of-older-state',
    bug: 'a snapshot contains a state older than its index',
    source: 'etcd 3.5 postmortem; ZOOKEEPER-3127',
    file: 'src/server/node/snapshots/writer.ts',
    test: 'test/server/node/snapshots/snapshots.test.ts',
    edits: [
      [
        'onApplied(): void {',
        'onApplied(): void { this.before = this.latest; this.latest = this.#deps.applier.state;',
      ],
      [
        'this.#writeAndCompactLog(applier.state, ',
        'this.#writeAndCompactLog(this.before ?? applier.state, ',
      ],
    ],
  },
  {
    id: 'snapshots-overlap',
    bug: 'a snapshot starts while the previous one is still being written',
    source: 'etcd#18055',
    file: 'src/server/node/snapshots/writer.ts',
    test: 'test/server/node/snapshots/snapshot-writer.test.ts',
    edits: [
      ['return (\n      !this.isBusy &&', 'return ('],
      ['if (this.isBusy || (meta.index', 'if ((meta.index'],
    ],
  },
  {
    id: 'batch-of-any-boot',
    bug: 'a rejection meant for a previous boot is accepted, so an appended write is forwarded again',
    file: 'src/server/node/writes/proposals.ts',
    test: 'test/server/node/writes.test.ts',
    edits: [['const before = boot * batchesPerBoot;', 'const before = 0 * boot;']],
  },
  {
    id: 'read-numbers-of-any-boot',
    bug: 'a read response meant for a previous boot is accepted',
    source: 'etcd#20418',
    file: 'src/core/raft/state.ts',
    test: 'test/core/raft/paper.test.ts',
    edits: [
      ['const requestNumber = options.bootNumber * readsPerBoot;', 'const requestNumber = 0;'],
    ],
    also: [
      {
        file: 'src/core/raft/reads.ts',
        test: 'test/core/raft/paper.test.ts',
        edits: [['if (m.index !== null && m.term !== raft.term) return;', '']],
      },
    ],
  },
  {
    id: 'read-joins-asked-round',
    bug: 'a read uses a read index that was requested before the read arrived',
    source: 'etcd#20418',
    file: 'src/server/node/reads/reads.ts',
    test: 'test/server/node/reads.test.ts',
    edits: [
      [
        'this.#awaitingBarrier.push({ waiter, deadlineMs });',
        'const pendingRead = this.#barriersInFlight.at(this.#barriersInFlight.endIndex - 1);\n        (pendingRead?.waiting ?? this.#awaitingBarrier).push({ waiter, deadlineMs });',
      ],
    ],
  },
  {
    id: 'digest-trust-leader',
    bug: "a node is marked as diverged based on the leader's digest alone",
    file: 'src/server/node/integrity/digest-exchange.ts',
    test: 'test/server/node/digest-exchange.test.ts',
    edits: [
      [
        'this.#comparison = compareDigests(this.#deps.id, membership, reports);',
        'const { leader } = this.#deps.raft;\n        const sole = leader === null ? membership : { ...membership, voters: [leader], outgoing: null };\n        this.#comparison = compareDigests(this.#deps.id, sole, reports);',
      ],
    ],
  },
  {
    id: 'digest-majority-of-heard',
    bug: 'a majority of the responding voters, not of all voters, marks a node as diverged',
    file: 'src/server/node/integrity/digest-comparison.ts',
    test: 'test/server/node/digest-comparison.test.ts',
    edits: [
      [
        'hasQuorum(membership, (id) => holders.includes(id))',
        'holders.some((id) => membership.voters.includes(id))',
      ],
    ],
  },
  {
    id: 'digest-any-index',
    bug: 'digests taken at different indexes are compared',
    file: 'src/server/node/integrity/digest-comparison.ts',
    test: 'test/server/node/digest-comparison.test.ts',
    edits: [
      [`const key = \`\${index} \${behaviourVersion}\``, `const key = \`\${behaviourVersion}\``],
    ],
  },
  {
    id: 'condemned-serves',
    bug: 'a diverged node serves clients',
    file: 'src/server/node/node.ts',
    test: 'test/server/node/digest-exchange.test.ts',
    edits: [['this.#components.quarantine.divergence === null &&', '']],
  },
  {
    id: 'local-read-of-unconfirmed-tail',
    bug: 'a restarted node serves paths that the unconfirmed end of its log changes',
    file: 'src/server/node/reads/local-read-gate.ts',
    test: 'test/sim/local-reads.test.ts',
    edits: [['phase.changes.affects(path)', 'false']],
  },
  {
    id: 'local-read-during-replay',
    bug: 'a restarted node serves local reads from its snapshot before it has applied its log',
    file: 'src/server/node/reads/local-read-gate.ts',
    edits: [['return replayingError;', 'return null;']],
  },
];
