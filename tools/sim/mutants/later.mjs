// Bugs that no fault of the simulator brings to light yet. `needs`: what would.
export const laterMutants = [
  {
    id: 'digest-trust-leader',
    bug: 'a node is condemned by the word of its leader alone',
    source: 'consensus rule: digest',
    file: 'src/server/node/digests.js',
    edits: [
      [
        'this.#judgement = judge(this.#parts.id, membership, claims);',
        'const { leader } = this.#parts.core;\n        const sole = leader === null ? membership : { ...membership, voters: [leader], outgoing: null };\n        this.#judgement = judge(this.#parts.id, sole, claims);',
      ],
    ],
    needs: 'a fault that makes one node’s tree wrong',
  },
  {
    id: 'digest-majority-of-heard',
    bug: 'a majority of those that were heard condemns',
    source: 'consensus rule: digest, a strict majority of all voters',
    file: 'src/server/node/digest-judge.js',
    edits: [
      [
        'hasQuorum(membership, (id) => holders.includes(id))',
        'holders.some((id) => membership.voters.includes(id))',
      ],
    ],
    needs: 'a fault that makes one node’s tree wrong',
  },
  {
    id: 'digest-any-index',
    bug: 'trees are compared at any index',
    source: 'consensus rule: digest, at equal index',
    file: 'src/server/node/digest-judge.js',
    edits: [['const place = `\x24{index} ', 'const place = `']],
    needs: 'nothing if progress or a new checker catches it: healthy nodes are condemned',
  },
  {
    id: 'condemned-campaigns',
    bug: 'a node whose tree is wrong campaigns',
    source: 'consensus rule: digest, a condemned node does not lead',
    file: 'src/core/raft/state.js',
    edits: [['if (raft.isDiverged || isAloneInDoubt(raft))', 'if (isAloneInDoubt(raft))']],
    needs: 'a fault that makes one node’s tree wrong',
  },
  {
    id: 'condemned-serves',
    bug: 'a node whose tree is wrong answers clients',
    source: 'consensus rule: digest, a condemned node does not serve',
    file: 'src/server/node/node.js',
    edits: [['this.#parts.quarantine.divergence === null && ', '']],
    needs: 'a fault that makes one node’s tree wrong',
  },
  {
    id: 'prevote-refuses-own-leader',
    bug: 'a pre-vote of the own known leader is refused, and pre-votes count as having heard it',
    source: 'hashicorp/raft#606, #609; rows 11 and 12',
    file: 'src/core/raft/election.js',
    edits: [
      ['if (leader === null || leader === from || !raft.isSticky)', 'if (leader === null)'],
      [
        'const isOpen = m.term > raft.term && !isHeldByLeader(raft, from);',
        'const isOpen = m.term > raft.term && !isHeldByLeader(raft, from);\n    raft.ticksQuiet = 0;',
      ],
    ],
    needs:
      'to be undone in three other places, too: timeouts are drawn anew, a closed link ends the loyalty to a leader, and a pre-candidate has none',
  },
  {
    id: 'suspect-alone-campaigns',
    bug: 'a node that sees no voter but itself, and knows that it lost some of its log, campaigns',
    source: 'Jepsen NATS 2.12.1: a damaged node leads; row 44',
    file: 'src/core/raft/state.js',
    edits: [['if (raft.isDiverged || isAloneInDoubt(raft))', 'if (raft.isDiverged)']],
    also: [
      {
        file: 'src/core/raft/quorum.js',
        edits: [['voters.length > 1 && voters.every(agrees)', '[...voters].every(agrees)']],
      },
      {
        file: 'src/server/lifecycle/store.js',
        edits: [
          ['if (suspect === null || suspect.index === anyIndex)', 'if (suspect !== undefined)'],
        ],
      },
    ],
    needs: 'damage to the disk of a cluster of one, where all that may be asked is that it notices',
  },
  {
    id: 'no-noop',
    bug: 'a new leader appends nothing of its own term',
    source: 'Raft 8',
    file: 'src/core/raft/roles.js',
    edits: [["appendAsLeader(raft, { kind: 'noop' }, log.lastTime);", '']],
    needs:
      'a bound on how long a read may take while nobody writes: the next write takes the place of the no-op',
  },
  {
    id: 'last-words-stay',
    bug: 'what a node said last is written after it was removed, and stays for ever',
    source: 'etcd#20967: zombies; row 47',
    file: 'src/core/tree/apply.js',
    edits: [
      [
        'if (!isMember(state.membership, node) && !isMember(state.membershipInForce, node))\n        return;',
        '',
      ],
    ],
    needs: 'a checker of what stands below /ctl/node, where clients may write, too',
  },
  {
    id: 'set-aside-unconfirmed',
    bug: 'one node’s word is enough to set the data aside',
    source: 'consensus rule: REMOVED is confirmed',
    file: 'src/server/lifecycle/life.js',
    edits: [['if (removed !== null) {', 'if (removed !== undefined) {']],
    needs: 'somebody who says so wrongly: removed-on-unknown is both together',
  },
  {
    id: 'mark-while-behind',
    bug: 'a watch that stands still for want of credits is marked as if it had been told all',
    source: 'etcd’s robustness tests: bookmarkable; etcd#15220; row 29',
    file: 'src/server/api/rpc/native/watch-stream.js',
    edits: [['if (this.#live === null || newest - this.#told', 'if (newest - this.#told']],
    needs: 'a watch that stands still while 500 revisions pass',
  },
];
