// Known Raft bugs, each a small edit. The search text of an edit must occur exactly once in the built file.
export const raft = [
  {
    id: 'count-old-term',
    bug: 'a leader commits entries from earlier terms by counting replicas',
    source: 'logcabin#44; Raft 5.4.2, figure 8',
    file: 'src/core/raft/replication.ts',
    test: 'test/core/raft/scenarios.test.ts',
    edits: [['raft.log.termAt(index) !== raft.term', 'false']],
    // Limit the append size, or entries of earlier terms are always sent together with the no-op.
    also: [
      {
        file: 'src/server/node/components.ts',
        edits: [['appendEntriesMax: limits.appendEntriesMax', 'appendEntriesMax: 1']],
      },
    ],
  },
  {
    id: 'change-before-own-commit',
    bug: 'a leader changes the membership before committing an entry in its own term',
    source: 'raft-dev 2015, dissertation erratum',
    file: 'src/core/raft/membership.ts',
    test: 'test/core/raft/paper.test.ts',
    edits: [
      [
        "if (!isEstablishedLeader(raft))\n    return refused('notReady'",
        "if (false)\n    return refused('notReady'",
      ],
      [
        "assert(\n    isEstablishedLeader(raft),\n    'R11: a membership change requires a commit in the current term',\n  );",
        '',
      ],
    ],
  },
  {
    id: 'membership-at-apply',
    bug: 'a membership takes effect on commit instead of on append',
    source: 'etcd#11284, etcd#7625',
    file: 'src/core/raft/state.ts',
    test: 'test/core/raft/paper.test.ts',
    edits: [
      [
        "export const effectiveMembership = (raft: RaftState): MembershipRecord =>\n  must(raft.memberships.at(-1), 'there must be an effective membership');",
        "export const effectiveMembership = (raft: RaftState): MembershipRecord => { const committed = membershipAtIndex(raft, raft.commitIndex); return committed.membership.voters.length > 0 ? committed : must(raft.memberships.at(-1), 'there must be an effective membership');\n};",
      ],
    ],
  },
  {
    id: 'install-keeps-membership',
    bug: 'installing a snapshot keeps the membership of the old log',
    source: 'openraft#1808',
    file: 'src/core/raft/snapshots.ts',
    test: 'test/core/raft/paper.test.ts',
    edits: [
      [
        'raft.memberships.length = 0;',
        'raft.memberships.length = raft.memberships.at(-1).at.index >= meta.membershipAt.index ? 1 : 0;\n    if (raft.memberships.length === 0)',
      ],
    ],
  },
  {
    id: 'leave-uncommitted-joint',
    bug: 'the final membership is appended before the joint one is committed',
    source: 'camunda#60086',
    file: 'src/core/raft/membership.ts',
    test: 'test/core/raft/paper.test.ts',
    edits: [
      [
        'if (at.index > raft.commitIndex) return;',
        'if (at.index > raft.commitIndex && !isJoint(membership)) return;',
      ],
      [
        "assert(\n    effectiveMembership(raft).at.index <= raft.commitIndex,\n    'R10: at most one membership may be uncommitted',\n  );",
        '',
      ],
    ],
  },
  {
    id: 'restart-forgets-membership',
    bug: 'a restart ignores membership entries after the snapshot',
    source: 'camunda#58304',
    file: 'src/core/raft/state.ts',
    test: 'test/core/raft/paper.test.ts',
    edits: [
      ["if (entry.kind === 'membership')", "if (entry.kind === 'membership' && entry.index === 1)"],
    ],
  },
  {
    id: 'truncate-keeps-membership',
    bug: 'a membership stays in effect after its entry is truncated',
    source: 'openraft#1809; Raft 6',
    file: 'src/core/raft/replication.ts',
    test: 'test/core/raft/scenarios.test.ts',
    edits: [
      [
        'while (effectiveMembership(raft).at.index >= index && raft.memberships.length > 1)',
        'while (false)',
      ],
    ],
  },
  {
    id: 'removed-leader-stays',
    bug: 'a removed leader does not step down',
    source: 'etcd#11038, raft-rs#584',
    file: 'src/core/raft/membership.ts',
    test: 'test/core/raft/paper.test.ts',
    edits: [
      [
        'else if (isEstablishedLeader(raft) && !isVoter(committedMembership(raft).membership, raft.id)) {',
        'else if (false) {',
      ],
    ],
  },
  {
    id: 'joint-new-only',
    bug: 'joint consensus requires only a majority of the new voters',
    source: 'Raft dissertation 4.3',
    file: 'src/core/raft/quorum.ts',
    test: 'test/core/raft/quorum.test.ts',
    edits: [
      [
        'return hasMajority(m.voters, agrees) && (m.outgoing === null || hasMajority(m.outgoing, agrees));',
        'return hasMajority(m.voters, agrees);',
      ],
      [
        'return m.outgoing === null ? value : Math.min(value, majorityValue(m.outgoing, getValue));',
        'return value;',
      ],
    ],
  },
  {
    id: 'joint-old-only',
    bug: 'joint consensus requires only a majority of the old voters',
    source: 'Raft dissertation 4.3',
    file: 'src/core/raft/quorum.ts',
    test: 'test/core/raft/quorum.test.ts',
    edits: [
      [
        'return hasMajority(m.voters, agrees) && (m.outgoing === null || hasMajority(m.outgoing, agrees));',
        'return hasMajority(m.outgoing ?? m.voters, agrees);',
      ],
      [
        'return m.outgoing === null ? value : Math.min(value, majorityValue(m.outgoing, getValue));',
        'return m.outgoing === null ? value : majorityValue(m.outgoing, getValue);',
      ],
    ],
  },
  {
    id: 'half-is-quorum',
    bug: 'half of the voters count as a majority',
    source: 'Raft 5.2',
    file: 'src/base/membership.ts',
    test: 'test/core/raft/quorum.test.ts',
    edits: [
      [
        'const majority = (count: number): number => Math.floor(count / 2) + 1;',
        'const majority = (count: number): number => Math.ceil(count / 2);',
      ],
    ],
  },
  {
    id: 'prevote-sets-vote',
    bug: 'granting a pre-vote records a real vote',
    source: 'canonical/raft#196',
    file: 'src/core/raft/election.ts',
    test: 'test/core/raft/paper.test.ts',
    edits: [
      [
        "queueReply(raft, from, { kind: 'preVoteReply', term, ...answer });",
        "if (answer.granted && raft.role.kind !== 'leader') {\n        becomeFollower(raft, m.term, null);\n        raft.votedFor = from;\n    }\n    queueReply(raft, from, { kind: 'preVoteReply', term, ...answer });",
      ],
    ],
  },
  {
    id: 'prevote-refusal-hides-term',
    bug: "a pre-vote rejection omits the responder's term",
    source: 'canonical/raft#279',
    file: 'src/core/raft/step.ts',
    test: 'test/core/raft/paper.test.ts',
    edits: [
      [
        'if (!m.granted) followIfMember(raft, from, m.term);',
        'if (false) followIfMember(raft, from, m.term);',
      ],
    ],
  },
  {
    id: 'any-vote-counts',
    bug: 'a rejected vote counts as granted',
    source: 'databend#16175 (openraft#1220)',
    file: 'src/core/raft/election.ts',
    test: 'test/core/raft/paper.test.ts',
    edits: [
      ['recordVote(raft, from, m);', 'recordVote(raft, from, { granted: true, doubt: null });'],
    ],
  },
  {
    id: 'vote-for-any-log',
    bug: "a node votes without checking the candidate's log",
    source: 'Raft 5.4.1',
    file: 'src/core/raft/election.ts',
    test: 'test/core/raft/paper.test.ts',
    edits: [['if (comparePositions(last, log.last) < 0) return rejectedVote;', '']],
  },
  {
    id: 'vote-by-index-only',
    bug: 'logs are compared by last index only, ignoring the term',
    source: 'Raft 5.4.1',
    file: 'src/core/raft/election.ts',
    test: 'test/core/raft/paper.test.ts',
    edits: [['if (comparePositions(last, log.last) < 0)', 'if (last.index < log.last.index)']],
  },
  {
    id: 'vote-twice',
    bug: 'a node votes twice in one term',
    source: 'Raft 5.2',
    file: 'src/core/raft/election.ts',
    test: 'test/core/raft/paper.test.ts',
    edits: [
      [
        'const isFree = raft.votedFor === null && getLeader(raft) === null;',
        'const isFree = getLeader(raft) === null;',
      ],
    ],
  },
  {
    id: 'vote-not-saved',
    bug: 'a vote is not persisted',
    source: 'nats-server#5939; Raft figure 2',
    file: 'src/core/raft/election.ts',
    test: 'test/core/raft/paper.test.ts',
    edits: [
      ['raft.votedFor = from;\n    raft.outbox.hardStateChanged = true;', 'raft.votedFor = from;'],
    ],
  },
  {
    id: 'term-not-saved',
    bug: 'a new term is not persisted',
    source: 'Raft figure 2',
    file: 'src/core/raft/roles.ts',
    test: 'test/core/raft/paper.test.ts',
    edits: [
      [
        'raft.votedFor = votedFor;\n  raft.outbox.hardStateChanged = true;',
        'raft.votedFor = votedFor; if (votedFor !== null) raft.outbox.hardStateChanged = true;',
      ],
    ],
  },
  {
    id: 'vote-before-save',
    bug: 'a vote is sent before it is durable',
    source: 'Raft figure 2; etcd#14370',
    file: 'src/core/raft/election.ts',
    test: 'test/core/raft/paper.test.ts',
    edits: [
      [
        "queueAfterPersist(raft, from, { kind: 'voteReply', term, ...answer });",
        "queueRequest(raft, from, { kind: 'voteReply', term, ...answer });",
      ],
    ],
  },
  {
    id: 'ack-before-save',
    bug: 'a follower acknowledges entries before they are durable',
    source: 'ZOOKEEPER-4785',
    file: 'src/core/raft/output.ts',
    test: 'test/core/raft/paper.test.ts',
    edits: [
      [
        "queueAfterPersist(raft, to, { kind: 'appendReply', term, matched });",
        "raft.outbox.requests.push({ to, message: { kind: 'appendReply', term, matched } });",
      ],
    ],
  },
  {
    id: 'leader-counts-unsaved',
    bug: 'a leader counts itself towards the quorum before the entry is on its disk',
    source: 'etcd#14370',
    file: 'src/core/raft/replication.ts',
    test: 'test/core/raft/paper.test.ts',
    edits: [['return raft.durableIndex;', 'return raft.log.lastIndex;']],
  },
  {
    id: 'persisted-aba',
    bug: 'a completed save marks replacement entries at the same indexes as durable',
    source: 'etcd async_storage_writes_append_aba_race',
    file: 'src/core/raft/output.ts',
    test: 'test/core/raft/paper.test.ts',
    edits: [
      [
        'const durable = minIndex(through.index, previousIndex(outbox.firstUnsavedIndex));',
        'const durable = raft.log.lastIndex;',
      ],
    ],
    also: [
      {
        file: 'src/server/node/loop.ts',
        edits: [
          [
            'await saving;',
            'await saving;\n                const early = this.#inbox;\n                this.#inbox = [];\n                for (const input of early)\n                    raft.step(input);',
          ],
        ],
      },
    ],
  },
  {
    id: 'stale-matched',
    bug: "acknowledgements from a follower's previous boot still count",
    file: 'src/core/raft/progress.ts',
    test: 'test/core/raft/progress.test.ts',
    edits: [['if (p.boot !== noBoot) resetProgress(p);', '']],
  },
  {
    id: 'append-without-check',
    bug: 'a follower appends entries without checking the preceding entry',
    source: 'Raft 5.3',
    file: 'src/core/raft/replication.ts',
    test: 'test/core/raft/paper.test.ts',
    edits: [
      [
        'if (index >= log.base.index && log.termAt(index) !== term) {',
        'if (index >= log.base.index && log.termAt(index) === null) {',
      ],
    ],
  },
  {
    id: 'append-cuts-always',
    bug: 'a delayed, shorter append truncates the entries after it',
    source: 'Raft 5.3',
    file: 'src/core/raft/replication.ts',
    test: 'test/core/raft/paper.test.ts',
    edits: [
      ['if (held === entry.term) return;', ''],
      ["assert(index > raft.commitIndex, 'R7: committed entries must not be truncated');", ''],
    ],
  },
  {
    id: 'ack-whole-log',
    bug: 'a follower acknowledges its whole log, including entries not matched with the leader',
    source: 'Raft 5.3',
    file: 'src/core/raft/replication.ts',
    test: 'test/core/raft/paper.test.ts',
    edits: [
      ['const matched = maxIndex(through, raft.commitIndex);', 'const matched = log.lastIndex;'],
    ],
    // Limit the append size, or one append carries all remaining entries.
    also: [
      {
        file: 'src/server/node/components.ts',
        edits: [['appendEntriesMax: limits.appendEntriesMax', 'appendEntriesMax: 2']],
      },
    ],
  },
  {
    id: 'commit-beyond-match',
    bug: "a heartbeat commits entries beyond the follower's match index",
    source: 'Raft 5.3; etcd MsgHeartbeat',
    file: 'src/core/raft/replication.ts',
    test: 'test/core/raft/scenarios.test.ts',
    edits: [
      ['const commit = minIndex(matched, raft.commitIndex);', 'const commit = raft.commitIndex;'],
    ],
  },
  {
    id: 'append-commit-beyond',
    bug: 'an append advances the commit index beyond its last entry',
    source: 'Raft figure 2',
    file: 'src/core/raft/replication.ts',
    test: 'test/core/raft/paper.test.ts',
    edits: [
      [
        'commitThrough(raft, minIndex(m.commit, through));',
        'commitThrough(raft, minIndex(m.commit, log.lastIndex));',
      ],
    ],
    // Limit the append size, or one append carries all remaining entries.
    also: [
      {
        file: 'src/server/node/components.ts',
        edits: [['appendEntriesMax: limits.appendEntriesMax', 'appendEntriesMax: 2']],
      },
    ],
  },
  {
    id: 'gap-from-packing',
    bug: 'an append skips an entry when it is limited by size',
    source: 'logcabin#160',
    file: 'src/core/raft/log.ts',
    test: 'test/core/raft/log.test.ts',
    edits: [
      [
        'entries.push(entry);',
        'if (index !== from + 1 || index === lastAllowed) entries.push(entry);',
      ],
    ],
  },
  {
    id: 'read-before-own-commit',
    bug: 'a leader serves reads before committing an entry in its own term',
    source: 'etcd#7331',
    file: 'src/core/raft/reads.ts',
    test: 'test/core/raft/paper.test.ts',
    edits: [['if (!isEstablishedLeader(raft)) return false;', '']],
  },
  {
    id: 'read-joins-sent-round',
    bug: 'a read joins a confirmation round that was already sent',
    source: 'etcd#20418, etcd#21399',
    file: 'src/core/raft/reads.ts',
    test: 'test/core/raft/paper.test.ts',
    edits: [
      [
        "raft.reads.nextRoundReaders.push({ kind: 'local', requestId });",
        "(raft.reads.pendingRounds.at(-1)?.readers ?? raft.reads.nextRoundReaders).push({ kind: 'local', requestId });",
      ],
    ],
  },
  {
    id: 'read-without-quorum',
    bug: 'a leader serves reads without confirming its leadership',
    source: 'Raft 8',
    file: 'src/core/raft/reads.ts',
    test: 'test/core/raft/paper.test.ts',
    edits: [
      ['if (!isSoleVoter(raft)) return true;', ''],
      ['if (!hasQuorum(membership, hasAcknowledgedRound)) break;', ''],
    ],
  },
  {
    id: 'read-request-is-quorum',
    bug: "a leader takes any follower's read request as confirmation by a quorum",
    source: 'Raft 8',
    file: 'src/core/raft/reads.ts',
    test: 'test/core/raft/paper.test.ts',
    edits: [['hasQuorum(membership, (id) => id === raft.id || id === from)', 'true']],
  },
  {
    id: 'read-request-before-own-commit',
    bug: "a leader answers a follower's read request before committing an entry in its own term",
    source: 'etcd#7331',
    file: 'src/core/raft/reads.ts',
    test: 'test/core/raft/paper.test.ts',
    edits: [['return isEstablishedLeader(raft) && hasQuorum(', 'return hasQuorum(']],
  },
  {
    id: 'read-acks-any-round',
    bug: 'an acknowledgement of an earlier read round counts for a later one',
    source: 'etcd#20418',
    file: 'src/core/raft/reads.ts',
    test: 'test/core/raft/paper.test.ts',
    edits: [
      [
        '(leader.progressById.get(id)?.ackedReadRound ?? 0) >= round',
        '(leader.progressById.get(id)?.ackedReadRound ?? 0) >= 1',
      ],
    ],
  },
  {
    id: 'removed-on-unknown',
    bug: 'a node reports an unknown peer as removed, and the peer accepts this unconfirmed',
    file: 'src/core/raft/election.ts',
    test: 'test/core/raft/paper.test.ts',
    edits: [
      ['if (at.index < m.memberIndex && at.term <= getSenderTermBound(m)) return false;', ''],
    ],
    also: [
      {
        file: 'src/server/lifecycle/node-instance.ts',
        test: 'test/server/lifecycle/join/rejoin.test.ts',
        edits: [['if (removed !== null) {', 'if (removed !== undefined) {']],
      },
    ],
  },
  {
    id: 'promote-silent',
    bug: 'an unresponsive or lagging learner is promoted',
    source: 'etcd learner design',
    file: 'src/core/raft/membership.ts',
    test: 'test/core/raft/paper.test.ts',
    edits: [['if (id !== raft.id && !isReady(raft, leader, id)) {', 'if (false) {']],
  },
  {
    id: 'vote-by-verified',
    bug: 'a suspect node votes based only on the readable part of its log',
    source: 'Alagappan et al., FAST 2018',
    file: 'src/core/raft/election.ts',
    test: 'test/core/raft/paper.test.ts',
    edits: [
      [
        'const isInDoubt = suspect !== null && comparePositions(last, suspect) < 0;',
        'const isInDoubt = false;',
      ],
    ],
  },
  {
    id: 'doubt-counts-as-vote',
    bug: "a suspect node's doubtful vote counts as a normal vote",
    source: 'Alagappan et al., FAST 2018',
    file: 'src/core/raft/quorum.ts',
    test: 'test/core/raft/quorum.test.ts',
    edits: [
      [
        'return answer?.granted === true && answer.doubt === null;',
        'return answer?.granted === true;',
      ],
    ],
  },
  {
    id: 'suspect-heartbeat-commits',
    bug: 'a heartbeat makes a suspect node commit entries that it may have lost',
    file: 'src/core/raft/replication.ts',
    test: 'test/core/raft/paper.test.ts',
    edits: [['if (raft.suspect === null) commitThrough', 'commitThrough']],
  },
  {
    id: 'install-forgets-applied',
    bug: 'an old snapshot is installed again, discarding later entries',
    source: 'etcd#15271; Raft 7, figure 13',
    file: 'src/core/raft/snapshots.ts',
    test: 'test/core/raft/paper.test.ts',
    edits: [
      ['if (meta.index > raft.commitIndex) {', 'if (meta.index >= raft.snapshot.index) {'],
      ['if (raft.log.contains(meta))', 'if (false)'],
    ],
  },
  {
    id: 'restart-skips-replay',
    bug: 'a restarted node treats its whole log as committed and applied',
    source: 'openraft#1246',
    file: 'src/core/raft/state.ts',
    test: 'test/core/raft/paper.test.ts',
    edits: [
      [
        'options.isLogCommitted === true ? log.lastIndex : (options.commitIndex ?? base.index)',
        'log.lastIndex',
      ],
      ['lastEmittedCommitIndex: base.index,', 'lastEmittedCommitIndex: log.lastIndex,'],
    ],
  },
  {
    id: 'figure-8',
    bug: 'a leader commits entries from earlier terms by counting replicas, with the assertion removed',
    source: 'Raft 5.4.2, figure 8',
    file: 'src/core/raft/replication.ts',
    test: 'test/core/raft/scenarios.test.ts',
    edits: [['raft.log.termAt(index) !== raft.term', 'false']],
    also: [
      {
        file: 'src/core/raft/invariants.ts',
        edits: [
          [
            "assert(term === after.term, 'R6: a leader commits by counting replicas only in its own term');",
            '',
          ],
        ],
      },
      {
        file: 'src/server/node/components.ts',
        edits: [['appendEntriesMax: limits.appendEntriesMax', 'appendEntriesMax: 1']],
      },
    ],
  },
  {
    id: 'prevote-counts-as-vote',
    bug: 'a late pre-vote response counts as a vote',
    source: 'canonical/raft#196',
    file: 'src/core/raft/election.ts',
    test: 'test/core/raft/paper.test.ts',
    edits: [
      [
        "if (raft.role.kind !== 'preCandidate') return;\n  if (m.granted && m.term",
        "if (raft.role.kind === 'candidate' && m.granted && m.term === raft.term) return recordVote(raft, from, m); if (raft.role.kind !== 'preCandidate') return;\n  if (m.granted && m.term",
      ],
    ],
  },
  {
    id: 'prevote-resets-vote',
    bug: 'responding to a pre-vote clears the vote of the current term',
    source: 'canonical/raft#196',
    file: 'src/core/raft/election.ts',
    test: 'test/core/raft/paper.test.ts',
    edits: [
      [
        "queueReply(raft, from, { kind: 'preVoteReply', term, ...answer });",
        "if (answer.granted)\n        raft.votedFor = null;\n    queueReply(raft, from, { kind: 'preVoteReply', term, ...answer });",
      ],
    ],
    also: [
      {
        file: 'src/core/raft/invariants.ts',
        edits: [
          [
            "assert(after.votedFor === before.votedFor, 'R3: the vote must not change within a term');",
            '',
          ],
        ],
      },
    ],
  },
  {
    id: 'newest-may-not-campaign',
    bug: 'the node with the latest log cannot campaign because an uncommitted entry removes it',
    source: 'openraft#2091, scylladb#10618',
    file: 'src/core/raft/state.ts',
    test: 'test/core/raft/paper.test.ts',
    edits: [['||\n    isVoter(committedMembership(raft).membership, raft.id)\n  );', ');']],
  },
  {
    id: 'no-prevote',
    bug: 'a node that receives no messages keeps raising its term and disrupts the cluster',
    source: 'hashicorp/raft#524, etcd#9333, Cloudflare 2020-11-02',
    file: 'src/core/raft/election.ts',
    test: 'test/core/raft/paper.test.ts',
    edits: [
      [
        'skipTerms(raft);\n    requestPreVotes(raft);',
        'skipTerms(raft);\n    requestVotes(raft, false);',
      ],
      ['return raft.electionElapsedTicks < raft.options.electionTimeoutTicks;', 'return false;'],
    ],
  },
  {
    id: 'leader-without-quorum-stays',
    bug: 'a leader keeps sending heartbeats without responses from a quorum',
    source: 'Raft dissertation 6.2; Cloudflare 2020-11-02',
    file: 'src/core/raft/step.ts',
    test: 'test/core/raft/paper.test.ts',
    edits: [
      ['if (!hasQuorum(effectiveMembership(raft).membership, isResponsive)) {', 'if (false) {'],
    ],
  },
  {
    id: 'sole-voter-reads-early',
    bug: 'a restarted sole voter serves reads before recommitting acknowledged writes',
    source: 'etcd-io/raft#105',
    file: 'src/core/raft/reads.ts',
    test: 'test/core/raft/paper.test.ts',
    edits: [
      [
        'if (!isEstablishedLeader(raft)) return false;',
        'if (!isEstablishedLeader(raft) && !isSoleVoter(raft)) return false;',
      ],
    ],
  },
  {
    id: 'snapshot-success-discarded',
    bug: 'the leader waits forever for a snapshot that the follower has already installed',
    source: 'openraft#1706, dgraph#9793',
    file: 'src/core/raft/progress.ts',
    test: 'test/core/raft/progress.test.ts',
    edits: [
      ['if (p.matched >= p.flow.snapshotIndex || p.matched + 1 >= firstIndex) toReplicate(p);', ''],
    ],
    also: [
      {
        file: 'src/core/raft/snapshots.ts',
        test: 'test/core/raft/paper.test.ts',
        edits: [
          [
            'if (flow.ticksSinceDelivery >= raft.options.electionTimeoutTicks) probeAgain(progress);',
            '',
          ],
        ],
      },
    ],
  },
  {
    id: 'learner-does-not-vote',
    bug: 'a learner that is unaware of its promotion refuses to vote',
    source: 'etcd campaign_learner_must_vote',
    file: 'src/core/raft/election.ts',
    test: 'test/core/raft/paper.test.ts',
    edits: [
      [
        'const answer =\n    isFree || raft.votedFor === from ? evaluateCandidateLog(raft, m.last) : rejectedVote;',
        'const isVoting = [...effectiveMembership(raft).membership.voters, ...(effectiveMembership(raft).membership.outgoing ?? [])].includes(raft.id); const answer = isVoting && (isFree || raft.votedFor === from) ? evaluateCandidateLog(raft, m.last) : rejectedVote;',
      ],
    ],
  },
  {
    id: 'candidate-asks-before-save',
    bug: 'a candidate requests votes before its term is durable',
    source: 'Raft figure 2',
    file: 'src/core/raft/election.ts',
    test: 'test/core/raft/paper.test.ts',
    edits: [['queueAfterPersist(raft, id, message);', 'queueRequest(raft, id, message);']],
  },
  {
    id: 'transfer-without-log',
    bug: 'leadership is transferred to a node that lacks entries, and the others vote for it',
    file: 'src/core/raft/transfer.ts',
    test: 'test/core/raft/paper.test.ts',
    edits: [['if (role.progressById.get(transfer.to)?.matched !== last.index) return;', '']],
    also: [
      {
        file: 'src/core/raft/election.ts',
        test: 'test/core/raft/paper.test.ts',
        edits: [
          ['if (m.last.index !== last.index || m.last.term !== last.term) return;', ''],
          [
            'if (comparePositions(last, log.last) < 0) return rejectedVote;',
            'if (log.last.term > last.term) return rejectedVote;',
          ],
        ],
      },
    ],
  },
  {
    id: 'condemned-campaigns',
    bug: 'a diverged node campaigns',
    file: 'src/core/raft/state.ts',
    test: 'test/core/raft/paper.test.ts',
    edits: [['if (raft.isDiverged || isSoleSuspectVoter(raft))', 'if (isSoleSuspectVoter(raft))']],
  },
  {
    id: 'prevote-refuses-own-leader',
    bug: 'a node rejects a pre-vote from its own leader, and counts it as contact with that leader',
    source: 'hashicorp/raft#606, #609',
    file: 'src/core/raft/election.ts',
    test: 'test/core/raft/paper.test.ts',
    edits: [
      ['if (leader === null || leader === from || !raft.isLeaderSticky)', 'if (leader === null)'],
      [
        'const isOpen = m.term > raft.term && !hasLiveLeader(raft, from);',
        'const isOpen = m.term > raft.term && !hasLiveLeader(raft, from);\n    raft.electionElapsedTicks = 0;',
      ],
    ],
  },
  {
    id: 'suspect-alone-campaigns',
    bug: 'a node that lost log entries campaigns when it appears to be the only voter',
    source: 'Jepsen NATS 2.12.1',
    file: 'src/core/raft/state.ts',
    test: 'test/core/raft/paper.test.ts',
    edits: [['if (raft.isDiverged || isSoleSuspectVoter(raft))', 'if (raft.isDiverged)']],
    also: [
      {
        file: 'src/core/raft/quorum.ts',
        test: 'test/core/raft/quorum.test.ts',
        edits: [['voters.length > 1 && voters.every(agrees)', '[...voters].every(agrees)']],
      },
      {
        file: 'src/server/wal/recovery/start-rules.ts',
        test: 'test/server/wal/start-rules.test.ts',
        edits: [
          ['if (suspect === null || suspect.index === anyIndex)', 'if (suspect !== undefined)'],
        ],
      },
    ],
  },
  {
    id: 'no-noop',
    bug: 'a new leader does not append a no-op entry',
    source: 'Raft 8',
    file: 'src/core/raft/roles.ts',
    test: 'test/core/raft/paper.test.ts',
    edits: [["appendAsLeader(raft, { kind: 'noop' }, log.lastTime);", '']],
  },
];
