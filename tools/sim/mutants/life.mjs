// Bugs in the node lifecycle and the membership controller.
export const life = [
  {
    id: 'controller-below-floor',
    bug: 'unresponsive voters are removed until only one is left',
    source: 'consul#5922, #8118',
    file: 'src/server/autopilot/policy.ts',
    test: 'test/server/autopilot/scenarios.test.ts',
    edits: [
      [
        'const isAtFloor = view.voters.length - 1 < options.minVoters;',
        'const isAtFloor = view.voters.length < 2;',
      ],
    ],
  },
  {
    id: 'dead-voters-protect-each-other',
    bug: 'a voter is replaced only while all others respond',
    source: 'vault#18004',
    file: 'src/server/autopilot/policy.ts',
    test: 'test/server/autopilot/all-views.test.ts',
    wanted: { repair: true },
    edits: [
      [
        'if (responsiveCount >= majority(view.voters.length))',
        'if (responsiveCount >= majority(view.voters.length) && responsiveCount === view.voters.length - 1)',
      ],
    ],
  },
  {
    id: 'shared-name-is-own-seed',
    bug: 'a node that reaches itself at a shared name bootstraps alone',
    file: 'src/server/lifecycle/bootstrap/seeds/discover.ts',
    test: 'test/server/lifecycle/bootstrap/shared-name.test.ts',
    wanted: { repair: true },
    edits: [['if (round.doubt !== null)', 'if (false)']],
  },
  {
    id: 'restart-forgets-seed-vote',
    bug: 'restarted nodes bootstrap again while the name omits the node that they chose',
    file: 'src/server/lifecycle/bootstrap/seeds/seed-group.ts',
    test: 'test/server/lifecycle/bootstrap/shared-name.test.ts',
    wanted: { repair: true },
    edits: [['const nodeId = parseNodeId(id);', 'const nodeId = null;']],
  },
  {
    id: 'tolerance-ignores-links',
    bug: 'the failure tolerance assumes that all followers reach each other',
    file: 'src/core/health/cluster-evaluation.ts',
    test: 'test/sim/unlinked-voters.test.ts',
    wanted: { repair: true },
    edits: [['const pairs = listUnlinkedPairs(healthy);', 'const pairs = [];']],
  },
  {
    id: 'rejoin-founds',
    bug: 'a node that should rejoin bootstraps a new cluster',
    source: 'etcd#12578',
    file: 'src/server/lifecycle/start-plan.ts',
    test: 'test/server/lifecycle/join/rejoin.test.ts',
    edits: [
      [
        'if (deps.isRejoining || store.rejoinNote !== null)',
        "if (store.lineage === null) return { kind: 'bootstrapAlone' };\nif (deps.isRejoining || store.rejoinNote !== null)",
      ],
    ],
  },
  {
    id: 'stall-counts-against-others',
    bug: 'a leader that was stalled treats the other nodes as unresponsive',
    file: 'src/server/node/peers/liveness.ts',
    test: 'test/server/node/components.test.ts',
    edits: [['return this.#ownStallTotalMs + (lateMs >= stallMsMin ? lateMs : 0);', 'return 0;']],
  },
  {
    id: 'rejoin-keeps-id',
    bug: 'a removed node rejoins with its old id',
    source: 'nats-server#7774',
    file: 'src/server/lifecycle/node-instance.ts',
    test: 'test/server/lifecycle/join/rejoin.test.ts',
    edits: [
      [
        'setAsideForRejoin(\n        createRejoinNote(this.#deps, this.#lineage, joinAddresses),',
        'setAsideForRejoin({ ...createRejoinNote(this.#deps, this.#lineage, joinAddresses), nodeId: this.#node.id },',
      ],
    ],
  },
  {
    id: 'retire-without-note',
    bug: 'the data is set aside before the rejoin note is durable',
    file: 'src/server/lifecycle/node-store.ts',
    test: 'test/server/lifecycle/node-store.test.ts',
    edits: [
      [
        'await wal.writeRejoinNote({ ...rejoin, continued });\n      await wal.moveDataAside(continued);',
        'await wal.moveDataAside(); await wal.writeRejoinNote(rejoin);',
      ],
    ],
  },
  {
    id: 'controller-removes-below-quorum',
    bug: 'an unresponsive voter is removed although some remaining voters are unavailable',
    source: 'consul#5922, #8118',
    file: 'src/server/autopilot/policy.ts',
    test: 'test/server/autopilot/scenarios.test.ts',
    edits: [
      ['if (responsiveCount >= majority(view.voters.length))', 'if (true)'],
      ['if (!isAtFloor && isStable)', 'if (!isAtFloor)'],
    ],
    also: [
      {
        file: 'src/core/raft/membership.ts',
        test: 'test/core/raft/paper.test.ts',
        edits: [['if (id !== raft.id && !isReady(raft, leader, id)) {', 'if (false) {']],
      },
    ],
  },
  {
    id: 'replica-starts-from-snapshot',
    bug: 'a restarted replica serves its snapshot until it learns the commit index from a source',
    file: 'src/server/node/replica.ts',
    test: 'test/server/lifecycle/replica/replica.test.ts',
    edits: [['isLogCommitted: true', 'isLogCommitted: false']],
    also: [
      {
        file: 'src/server/lifecycle/replica/instance.ts',
        test: 'test/server/lifecycle/replica/replica.test.ts',
        edits: [['const replayed = this.#waitForReplay();', 'const replayed = null;']],
      },
    ],
  },
  {
    id: 'objection-forgotten',
    bug: 'empty nodes try again to restore a cluster that has objected',
    wanted: { backup: true },
    file: 'src/server/backup/objections.ts',
    test: 'test/server/lifecycle/restore/auto-restore.test.ts',
    edits: [['if (results.includes(true))', 'if (false)']],
  },
  {
    id: 'restored-voter-alone',
    bug: 'the node that restores a cluster acknowledges writes before its seeds have joined',
    wanted: { backup: true },
    file: 'src/server/node/writes/first-voters.ts',
    test: 'test/server/node/first-voters.test.ts',
    edits: [['if (missing <= 0)', 'if (true)']],
  },
  {
    id: 'set-aside-unconfirmed',
    bug: 'a node sets its data aside after a single unconfirmed removal notice',
    file: 'src/server/lifecycle/node-instance.ts',
    test: 'test/server/lifecycle/join/rejoin.test.ts',
    edits: [['if (removed !== null) {', 'if (removed !== undefined) {']],
  },
  {
    id: 'outvoted-log-not-kept',
    bug: 'a node that the others need discards its conflicting log instead of setting it aside',
    file: 'src/server/wal/unmerged.ts',
    test: 'test/server/wal/unmerged.test.ts',
    wanted: { oldCopies: true },
    edits: [['await disk.rename(name, ', 'await disk.remove(name, ']],
  },
  {
    id: 'contested-log-overwritten',
    bug: 'after a revert, a snapshot replaces a log that may have acknowledged writes',
    file: 'src/core/raft/snapshots.ts',
    test: 'test/sim/kept-writes.test.ts',
    edits: [['else if (isLogContested(raft)) {', 'else if (false) {']],
  },
  {
    id: 'leaves-while-attaching',
    bug: 'a node leaves while its request to attach is pending, which then adds a dead spare',
    file: 'src/server/lifecycle/node-instance.ts',
    test: 'test/sim/kept-writes.test.ts',
    edits: [['await this.#joiner.awaitPendingRequest();', '']],
  },
];
