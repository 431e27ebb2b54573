// Bugs that the simulator cannot catch yet. `needs` says what is missing.
export const laterMutants = [
  {
    id: 'digest-trust-leader',
    bug: "a node is marked as diverged based on the leader's digest alone",
    file: 'src/server/node/integrity/digest-exchange.js',
    edits: [
      [
        'this.#comparison = compareDigests(this.#deps.id, membership, claims);',
        'const { leader } = this.#deps.raft;\n        const sole = leader === null ? membership : { ...membership, voters: [leader], outgoing: null };\n        this.#comparison = compareDigests(this.#deps.id, sole, claims);',
      ],
    ],
    needs: "a fault that corrupts one node's tree",
  },
  {
    id: 'digest-majority-of-heard',
    bug: 'a majority of the responding voters, not of all voters, marks a node as diverged',
    file: 'src/server/node/integrity/digest-comparison.js',
    edits: [
      [
        'hasQuorum(membership, (id) => holders.includes(id))',
        'holders.some((id) => membership.voters.includes(id))',
      ],
    ],
    needs: "a fault that corrupts one node's tree",
  },
  {
    id: 'digest-any-index',
    bug: 'digests taken at different indexes are compared',
    file: 'src/server/node/integrity/digest-comparison.js',
    edits: [
      [`const key = \`\${index} \${behaviourVersion}\``, `const key = \`\${behaviourVersion}\``],
    ],
    needs: 'a liveness check or a new checker that notices healthy nodes being marked as diverged',
  },
  {
    id: 'condemned-campaigns',
    bug: 'a diverged node campaigns',
    file: 'src/core/raft/state.js',
    edits: [['if (raft.isDiverged || isSoleSuspectVoter(raft))', 'if (isSoleSuspectVoter(raft))']],
    needs: "a fault that corrupts one node's tree",
  },
  {
    id: 'condemned-serves',
    bug: 'a diverged node serves clients',
    file: 'src/server/node/node.js',
    edits: [['this.#components.quarantine.divergence === null &&', '']],
    needs: "a fault that corrupts one node's tree",
  },
  {
    id: 'prevote-refuses-own-leader',
    bug: 'a node rejects a pre-vote from its own leader, and counts it as contact with that leader',
    source: 'hashicorp/raft#606, #609',
    file: 'src/core/raft/election.js',
    edits: [
      ['if (leader === null || leader === from || !raft.isLeaderSticky)', 'if (leader === null)'],
      [
        'const isOpen = m.term > raft.term && !hasLiveLeader(raft, from);',
        'const isOpen = m.term > raft.term && !hasLiveLeader(raft, from);\n    raft.electionElapsedTicks = 0;',
      ],
    ],
    needs:
      'disabling three other mechanisms: timeouts are randomised again, a closed link ends leader stickiness, and a pre-candidate has no leader',
  },
  {
    id: 'suspect-alone-campaigns',
    bug: 'a node that lost log entries campaigns when it appears to be the only voter',
    source: 'Jepsen NATS 2.12.1',
    file: 'src/core/raft/state.js',
    edits: [['if (raft.isDiverged || isSoleSuspectVoter(raft))', 'if (raft.isDiverged)']],
    also: [
      {
        file: 'src/core/raft/quorum.js',
        edits: [['voters.length > 1 && voters.every(agrees)', '[...voters].every(agrees)']],
      },
      {
        file: 'src/server/wal/recovery/start-rules.js',
        edits: [
          ['if (suspect === null || suspect.index === anyIndex)', 'if (suspect !== undefined)'],
        ],
      },
    ],
    needs: 'disk corruption in a single-node cluster, where only detection can be required',
  },
  {
    id: 'no-noop',
    bug: 'a new leader does not append a no-op entry',
    source: 'Raft 8',
    file: 'src/core/raft/roles.js',
    edits: [["appendAsLeader(raft, { kind: 'noop' }, log.lastTime);", '']],
    needs:
      'a bound on read latency in the absence of writes, because the next write stands in for the no-op',
  },
  {
    id: 'last-words-stay',
    bug: "a node's published files are written after its removal and never deleted",
    source: 'etcd#20967',
    file: 'src/core/tree/apply.js',
    edits: [
      [
        'if (!isMember(state.membership, node) && !isMember(state.membershipInForce, node))\n        return;',
        '',
      ],
    ],
    needs: 'a checker for the files under /ctl/node, where clients may also write',
  },
  {
    id: 'set-aside-unconfirmed',
    bug: 'a node sets its data aside after a single unconfirmed removal notice',
    file: 'src/server/lifecycle/node-instance.js',
    edits: [['if (removed !== null) {', 'if (removed !== undefined) {']],
    needs: 'a node that sends a false removal notice; removed-on-unknown combines both bugs',
  },
  {
    id: 'mark-while-behind',
    bug: 'a watch that is out of credits gets a progress mark for events it has not received',
    source: 'etcd robustness tests (bookmarkable); etcd#15220',
    file: 'src/server/api/rpc/native/watch-stream.js',
    edits: [
      [
        'if (this.#liveSubscription === null || latest - this.#reportedRevision',
        'if (latest - this.#reportedRevision',
      ],
    ],
    needs: 'a watch that stalls for 500 revisions',
  },
  // Needs a write that commits although its node, which stays up, has stopped waiting for it.
  {
    id: 'etcd-unknown-is-no-leader',
    bug: 'a write with an unknown outcome is reported as having no effect',
    file: 'src/server/api/etcd/errors.js',
    wanted: { etcd: true },
    edits: [
      [
        "if (error.effect === 'unknown')",
        "if (error.effect === 'unknown') return etcdErrors.noLeader; if (false)",
      ],
    ],
  },
];
