// Bugs in what stands around consensus: forwarding, reads, snapshots, apply.
export const node = [
  {
    id: 'feed-uncommitted',
    bug: 'who copies the log is given what is not committed yet',
    source: 'Raft 5.3: only what is committed is certain to stay',
    file: 'src/server/node/feed.js',
    edits: [['const committed = applier.applied.index;', 'const committed = core.last.index;']],
  },
  {
    id: 'forward-twice',
    bug: 'a forward that arrives twice is appended twice',
    source: 'consensus rule: forwarding; etcd#14890; row 48',
    file: 'src/server/node/writes.js',
    edits: [
      [
        "if (seen === 'new')\n                this.#append(",
        "if (seen === 'new' || seen === 'repeat')\n                this.#append(",
      ],
    ],
  },
  {
    id: 'forward-any-term',
    bug: 'a later leader appends what was handed to an earlier one',
    source: 'consensus rule: forwarding',
    file: 'src/server/node/writes.js',
    edits: [
      [
        'return meantFor < core.term || meantFor <= this.#bootTerm || !isMember(core.membership, from);',
        'return !isMember(core.membership, from);',
      ],
      ['onlyInTerm: term });', 'onlyInTerm: null });'],
    ],
  },
  {
    id: 'retry-unknown',
    bug: 'a write of unknown outcome is handed on again',
    source: 'etcd#18424; row 48',
    file: 'src/server/node/proposals.js',
    edits: [
      [
        'filter(({ sentIn }) => sentIn !== null);\n        this.#fail(failed, () => error);',
        'filter(({ sentIn }) => sentIn !== null);\n        for (const pending of failed) this.#requeue(pending);',
      ],
    ],
  },
  {
    id: 'late-is-not-done',
    bug: 'a write that waited too long is told as not done',
    source: 'consensus rule: outcomes',
    file: 'src/server/node/proposals.js',
    edits: [
      [
        'pending.waiter.failed(errorFor(pending.sentIn !== null));',
        'pending.waiter.failed(errorFor(false));',
      ],
    ],
  },
  {
    id: 'read-unapplied',
    bug: 'a read is answered from a tree that has not applied its index yet',
    source: 'dissertation 6.4, step 4',
    file: 'src/server/node/reads.js',
    edits: [
      [
        'while ((this.#granted[done]?.index ?? Infinity) <= index)',
        'while (this.#granted[done] !== undefined)',
      ],
    ],
  },
  {
    id: 'read-local',
    bug: 'a read without a revision is answered by the node alone',
    source: 'Jepsen etcd 2014: stale reads',
    file: 'src/server/api/rpc/common/pending.js',
    edits: [['client.node.read(pending);', 'pending.ready(client.node.view());']],
  },
  {
    id: 'apply-by-chance',
    bug: 'apply does not do the same everywhere',
    source: 'etcd#18667; etcd#13766; rows 20 and 33',
    file: 'src/server/node/applier.js',
    edits: [
      [
        'const { state, reply, events } = apply(this.#state, change);',
        'const done = apply(this.#state, change);\n        const { reply, events } = done;\n        const state = Math.random() < 0.002 ? { ...done.state, files: this.#state.files } : done.state;',
      ],
    ],
  },
  {
    id: 'jump-is-forgotten',
    bug: 'a write whose entry a snapshot jumped over is taken for lost, and handed on again',
    source: 'consensus rule: outcomes; etcd#14890; row 48',
    file: 'src/server/node/loop.js',
    edits: [['writes.jumped();', '']],
  },
  {
    id: 'snapshot-of-older-state',
    bug: 'a snapshot is written of a state that is older than its index',
    source: 'etcd 3.5 postmortem; ZOOKEEPER-3127; rows 20 and 37',
    file: 'src/server/node/loop.js',
    edits: [
      [
        'if (snapshotWriter.due)\n            snapshotWriter.write();',
        'if (snapshotWriter.due)\n            snapshotWriter.write();\n        snapshotWriter.before = state;',
      ],
    ],
    also: [
      {
        file: 'src/server/node/snapshot-writer.js',
        edits: [['this.#write(applier.state, ', 'this.#write(this.before ?? applier.state, ']],
      },
    ],
  },
  {
    id: 'snapshots-overlap',
    bug: 'a second snapshot is begun while the first is being written',
    source: 'etcd#18055; row 35',
    file: 'src/server/node/snapshot-writer.js',
    edits: [
      ['return !this.busy && !this.#isStopped', 'return !this.#isStopped'],
      ['if (this.busy || (meta.index', 'if ((meta.index'],
    ],
  },
  {
    id: 'batch-of-any-boot',
    bug: 'a refusal of an earlier boot is taken for one of this boot, and what was appended is handed on again',
    source: 'consensus rule: a forward carries its boot',
    file: 'src/server/node/proposals.js',
    edits: [['const before = boot * batchesPerBoot;', 'const before = 0 * boot;']],
  },
  {
    id: 'read-numbers-of-any-boot',
    bug: 'an answer to a read of an earlier boot is taken for one of this boot',
    source: 'etcd#20418; row 17',
    file: 'src/core/raft/state.js',
    edits: [['const n = options.boot * readsPerBoot;', 'const n = 0;']],
    also: [
      {
        file: 'src/core/raft/reads.js',
        edits: [['if (m.index !== null && m.term !== raft.term)\n        return;', '']],
      },
    ],
  },
  {
    id: 'read-joins-asked-round',
    bug: 'a read is answered with a round that was asked for before it came',
    source: 'etcd#20418; row 17',
    file: 'src/server/node/reads.js',
    edits: [
      [
        'this.#waiting.push({ waiter, deadlineMs });',
        'const asked = [...this.#asked.values()].at(-1);\n        (asked ?? this.#waiting).push({ waiter, deadlineMs });',
      ],
    ],
  },
];
