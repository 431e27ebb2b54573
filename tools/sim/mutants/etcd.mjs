// Bugs in the etcd API. They need runs with etcd clients.
const api = 'src/server/api/etcd';

const bugs = [
  {
    id: 'etcd-deadline-is-repeated',
    bug: "a write that may still commit ends with a status that etcd's Go client repeats",
    file: `${api}/errors.ts`,
    test: 'test/server/api/etcd/at-most-once.test.ts',
    edits: [['code === grpcCodes.deadlineExceeded ||', '']],
  },
  {
    id: 'etcd-proposes-after-deadline',
    bug: 'a write is proposed although its deadline has passed',
    file: `${api}/call.ts`,
    test: 'test/server/api/etcd/at-most-once.test.ts',
    edits: [['if (this.isPastDeadline())', 'if (false)']],
  },
  {
    id: 'etcd-range-is-local',
    bug: 'a linearizable range skips the read barrier',
    file: `${api}/kv/range.ts`,
    test: 'test/server/api/etcd/kv.test.ts',
    edits: [['else if (request.serializable)', 'else if (true)']],
  },
  {
    id: 'etcd-compaction-drops-its-revision',
    bug: 'a watch that starts at the compacted revision misses the events of that revision',
    source: 'etcd#18089',
    file: 'src/core/tree/etcd/state.ts',
    test: 'test/core/tree/etcd/commands.test.ts',
    edits: [['etcd.history.findPosition(revision))', 'etcd.history.findPosition(revision + 1))']],
  },
  {
    id: 'etcd-compacted-is-silent',
    bug: 'a watch skips compacted revisions without being cancelled',
    file: `${api}/watch/watch-set.ts`,
    test: 'test/server/api/etcd/watch/stream.test.ts',
    edits: [
      ['if (etcd.compactRevision > 0 && nextRevision < etcd.compactRevision) {', 'if (false) {'],
    ],
  },
  {
    id: 'etcd-progress-overtakes',
    bug: 'a progress response is sent while a watch of the stream is behind',
    file: `${api}/watch/progress.ts`,
    test: 'test/server/api/etcd/watch/stream.test.ts',
    edits: [['!watches.isCaughtUp\n    )', 'false)']],
  },
  {
    id: 'etcd-progress-below-start',
    bug: "a lagging node sends a progress response below a watch's start revision",
    file: `${api}/watch/progress.ts`,
    test: 'test/server/api/etcd/watch/stream.test.ts',
    edits: [['if (revision < tracked.progressRevisionMin)', 'if (false)']],
  },
  {
    id: 'etcd-lagging-lease-is-gone',
    bug: 'a node that has not applied a grant yet reports the lease as expired',
    file: `${api}/lease/lookup.ts`,
    test: 'test/server/api/etcd/lease.test.ts',
    edits: [['if (!results.includes(null))', 'if (true)']],
  },
  {
    id: 'etcd-snapshot-forgets-compaction',
    bug: 'a node that loads a snapshot forgets the compacted revision',
    file: 'src/core/tree/etcd/snapshot.ts',
    test: 'test/core/tree/etcd/snapshot.test.ts',
    edits: [['writer.varint(etcd.compactRevision);', 'writer.varint(0);']],
  },
  {
    id: 'etcd-hub-skips-backlog',
    bug: 'watches miss events when a node catches up by many revisions at once',
    file: `${api}/watch/hub.ts`,
    test: 'test/server/api/etcd/watch/stream.test.ts',
    edits: [
      [
        'const from = this.#roundEndRevision + 1;',
        'const from = Math.max(this.#roundEndRevision + 1, (this.#undeliveredStates[0]?.revision ?? 0) - 5);',
      ],
    ],
  },
  {
    id: 'etcd-unknown-is-no-leader',
    bug: 'a write with an unknown outcome is reported as having no effect',
    file: `${api}/errors.ts`,
    test: 'test/server/api/etcd/errors.test.ts',
    edits: [
      [
        "if (error.effect === 'unknown')",
        "if (error.effect === 'unknown') return etcdErrors.noLeader; if (false)",
      ],
    ],
  },
];

const memberBugs = [
  {
    id: 'etcd-seeds-need-no-votes',
    bug: 'the lowest of any majority of the initial members bootstraps',
    file: 'src/server/lifecycle/bootstrap/seeds/majority.ts',
    test: 'test/server/lifecycle/bootstrap/majority.test.ts',
    edits: [['if (present.size - undecided.length < quorum)', 'if (false)']],
  },
  {
    id: 'etcd-wiped-member-joins',
    bug: 'a wiped member joins as a spare beside its former self',
    file: 'src/server/lifecycle/join/join-checks.ts',
    test: 'test/server/lifecycle/join/join-checks.test.ts',
    edits: [['if (occupant === undefined)', 'if (true)']],
  },
  {
    id: 'etcd-roster-is-overwritten',
    bug: 'a member call overwrites a concurrent change of the roster',
    file: 'src/core/roster/roster.ts',
    test: 'test/core/roster/roster.test.ts',
    edits: [["relation: 'equal', revision", "relation: 'less', revision: 2 ** 30"]],
  },
  {
    id: 'etcd-learner-is-promoted',
    bug: 'a node that was added as a learner votes once it has caught up',
    file: 'src/server/autopilot/roster-policy.ts',
    test: 'test/core/roster/roster.test.ts',
    edits: [["if (addedAs === 'learner')", 'if (false)']],
  },
  {
    id: 'etcd-removed-member-rejoins',
    bug: 'a node that was removed through the etcd API sets its data aside to rejoin',
    file: 'src/server/lifecycle/join/removal.ts',
    test: 'test/server/lifecycle/join/removal.test.ts',
    edits: [['if (roster.removedNodeIds.includes(self))', 'if (false)']],
  },
];

export const etcd = [
  ...bugs.map((bug) => ({ ...bug, wanted: { etcd: true } })),
  ...memberBugs.map((bug) => ({ ...bug, wanted: { etcd: true, members: true } })),
];
