// Bugs in what nodes do with their lives, and in the membership controller.
export const life = [
  {
    id: 'controller-below-floor',
    bug: 'the silent are removed until one voter is left',
    source: 'consul#5922, #8118; row 46',
    file: 'src/server/autopilot/policy.js',
    edits: [
      [
        'const isAtFloor = view.voters.length - 1 < options.minVoters;',
        'const isAtFloor = view.voters.length < 2;',
      ],
    ],
  },
  {
    id: 'rejoin-founds',
    bug: 'a node that is to come back founds a cluster of its own',
    source: 'consensus rule: rejoin; etcd#12578; row 23',
    file: 'src/server/lifecycle/founding.js',
    edits: [['if (mustAttach || note !== null || isTold || through.length > 0)', 'if (false)']],
  },
  {
    id: 'stall-counts-against-others',
    bug: 'a leader that stood still takes the others for silent',
    source: 'consensus rule: a stall of our own',
    file: 'src/server/node/liveness.js',
    edits: [['return this.#stalledMs + (lateMs >= stallMsMin ? lateMs : 0);', 'return 0;']],
  },
  {
    id: 'rejoin-keeps-id',
    bug: 'a removed node comes back under its old id',
    source: 'nats-server#7774; row 45',
    file: 'src/server/lifecycle/life.js',
    edits: [
      [
        'retire(rejoinNote(this.#parts, this.#lineage, through))',
        'retire({ ...rejoinNote(this.#parts, this.#lineage, through), nodeId: this.#node.id })',
      ],
    ],
  },
  {
    id: 'retire-without-note',
    bug: 'the data is set aside before the note is durable that says what comes next',
    source: 'consensus rule: rejoin, a crash at each step; row 23',
    file: 'src/server/lifecycle/store.js',
    edits: [
      [
        'await wal.writeRejoinNote(rejoin);\n            await wal.setAside();',
        'await wal.setAside();\n            await wal.writeRejoinNote(rejoin);',
      ],
    ],
  },
  {
    id: 'controller-removes-below-quorum',
    bug: 'the silent are removed although not all others are there',
    source: 'consul#5922, #8118; row 46',
    file: 'src/server/autopilot/policy.js',
    edits: [
      ['return allAcknowledge && stay.length >= majority(view.voters.length);', 'return true;'],
    ],
    also: [
      {
        file: 'src/core/raft/membership.js',
        edits: [['if (id !== raft.id && !isReady(raft, leader, id)) {', 'if (false) {']],
      },
    ],
  },
  {
    id: 'replica-starts-from-snapshot',
    bug: 'a restarted replica serves its snapshot until a source tells it what is committed',
    source: 'doozer 0.2.0',
    file: 'src/server/node/replica.js',
    edits: [['isLogCommitted: true', 'isLogCommitted: false']],
    also: [
      {
        file: 'src/server/lifecycle/replica.js',
        edits: [['const replayed = this.#replayed();', 'const replayed = null;']],
      },
    ],
  },
];
