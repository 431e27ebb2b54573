// Bugs in features built on sessions, leases and watches: locks, manual renewals and progress marks.
export const recipes = [
  {
    id: 'progress-of-the-tree',
    bug: "a watch is sent the tree's latest revision as progress while events are still pending",
    source: 'etcd#15220; etcd robustness tests (bookmarkable)',
    file: 'src/server/api/rpc/common/event-stream.ts',
    test: 'test/server/api/rpc/native-watch.test.ts',
    edits: [
      [
        'this.#deps.sink.onEvents(events, progress, entryEnds);',
        'this.#deps.sink.onEvents(events, this.#deps.node.view().revision, entryEnds);',
      ],
    ],
  },
  {
    id: 'stream-repeats-last',
    bug: 'a stalled watch is sent its last event again, which the client library hides',
    source: 'etcd robustness tests (unique)',
    file: 'src/server/api/rpc/common/event-stream.ts',
    test: 'test/server/api/rpc/native-watch.test.ts',
    edits: [
      [
        'this.#send([event], event.revision);\n    this.#nextRevision = revisionAfter(event);',
        'this.#send([event], event.revision);\n    this.#nextRevision = event.revision;',
      ],
      [
        "assert(\n      event.revision >= this.#nextRevision,\n      'W2: a watch must not receive a duplicate or older event',\n    );\n    this.#nextRevision = event.revision;",
        '',
      ],
    ],
  },
  {
    id: 'renew-only-asks',
    bug: 'a manual renewal only queries the remaining time of the lease',
    file: 'src/client/locks/leases.ts',
    test: 'test/client/leases.test.ts',
    edits: [['leases: [toLeaseId(lease)], renew }', 'leases: [toLeaseId(lease)], renew: false }']],
  },
  {
    id: 'renew-counted-from-answer',
    bug: 'the client times a manual renewal from the response instead of the request',
    source: 'etcd#9395',
    file: 'src/client/locks/leases.ts',
    test: 'test/client/leases.test.ts',
    edits: [
      [
        'const goodUntilMs = call.sentAt.lastMs + leftMs;',
        'const goodUntilMs = this.#requests.deps.clock.now() + leftMs;',
      ],
    ],
  },
  {
    id: 'renewed-never-ends',
    bug: 'a lease that was renewed before its expiry check is never checked again',
    // An expiry with an unknown outcome is not such a bug: a leader loses no appended entry within its term, so
    // a proposed expiry is eventually applied. It is rejected only when 64 MiB are already in flight.
    file: 'src/server/node/leases/leases.ts',
    test: 'test/server/node/leases.test.ts',
    edits: [
      [
        'leadership.queue.add(id, endMs);\n      if (this.#needsFirstLoggedDeadline(lease))',
        'if (this.#needsFirstLoggedDeadline(lease))',
      ],
    ],
  },
  {
    id: 'age-of-what-waited',
    bug: 'a stalled node treats messages queued during the stall as fresh',
    file: 'src/server/node/loop.ts',
    test: 'test/server/lifecycle/age.test.ts',
    edits: [['nowMs, liveness.messagesReadThroughMs', 'nowMs, nowMs']],
  },
  {
    id: 'age-of-a-leader-is-none',
    bug: 'a partitioned leader reports its state as fresh until it steps down',
    file: 'src/server/node/node.ts',
    test: 'test/server/lifecycle/age.test.ts',
    edits: [['stateAge.leaderAgeMs(this.id, raft, reached, nowMs)', '0']],
  },
  {
    id: 'age-before-caught-up',
    bug: 'a newly started node reports the time since the last heartbeat as the age of its state',
    file: 'src/server/node/node.ts',
    test: 'test/server/node/cluster.test.ts',
    edits: [
      [
        'stateAge.followerAgeMs(term, applied, nowMs)',
        'this.#components.liveness.silentMs(leader, nowMs)',
      ],
    ],
  },
  {
    id: 'rounds-wait-for-answers',
    bug: 'read rounds are checked only on a later acknowledgement, even after the voters change',
    file: 'src/core/raft/reads.ts',
    test: 'test/core/raft/paper.test.ts',
    edits: [['if (reads.pendingRounds.length > 0) finishReadRounds(raft, leader);', '']],
  },
  {
    id: 'age-of-silence-alone',
    bug: 'a lagging node reports the time since it last heard from the leader as the age of its state',
    file: 'src/server/node/reads/state-age.ts',
    test: 'test/server/node/components.test.ts',
    edits: [['this.#reports.findIndex(({ index }) => index > applied.index)', '-1']],
  },
  {
    id: 'lock-without-guard',
    bug: 'the guard given to a lock holder always passes',
    source: 'etcd#22082, #11457; Kleppmann 2016',
    file: 'src/client/locks/queue.ts',
    test: 'test/client/locks/lock.test.ts',
    edits: [
      [
        "const guard = when.created(this.path, '=', this.token);",
        "const guard = when.created(this.path, '>', -1);",
      ],
    ],
  },
  {
    id: 'shard-without-fence',
    bug: "a shard's checkpoint is written without the guard of its lock",
    source: 'Kleppmann 2016',
    wanted: { shards: true },
    file: 'src/client/jobs/share/run-task.ts',
    edits: [['{ ...bounds, guard }', '{ ...bounds }']],
  },
  {
    id: 'schedule-trusts-own-clock',
    bug: "a schedule does not check a due time against the node's clock",
    wanted: { shards: true },
    file: 'src/client/jobs/schedule/turn.ts',
    edits: [['Math.min(localMs, nodeMs + nodeSlackMs)', 'localMs']],
  },
  {
    id: 'schedule-ignores-holder',
    bug: 'a run on the shared lease starts although another entry is ahead of its own',
    wanted: { shards: true },
    file: 'src/client/jobs/schedule/schedule.ts',
    edits: [['seen.head?.created !== entry.token ||', 'seen.head === null ||']],
    test: 'test/client/jobs/schedule/schedule.test.ts',
  },
  {
    id: 'job-records-stopped-run',
    bug: "a function that returns for the caller's signal is recorded as done",
    wanted: { shards: true },
    file: 'src/client/jobs/attempt.ts',
    edits: [['this.#runner.options.signal?.aborted === true ||', '']],
  },
  {
    id: 'queue-loses-failed-job',
    bug: 'a failed attempt deletes its job, and stores no retry',
    wanted: { queues: true },
    file: 'src/client/jobs/queue/endings.ts',
    edits: [
      [
        'create(toQueuePath(path, part, name), rewrite(job, record, room))',
        '...freeId(work, record.jobId)',
      ],
    ],
  },
  {
    id: 'queue-loses-suspect',
    bug: 'the dispatcher takes the jobs of a lost worker for done',
    wanted: { queues: true },
    file: 'src/client/jobs/queue/endings.ts',
    edits: [
      [
        'endAsReturned(work, job, toSuspectName(job.name))',
        'endAsDone(work, job, parseJob(job)?.jobId)',
      ],
    ],
  },
  {
    id: 'queue-exceeds-group',
    bug: "a new dispatcher does not count its predecessor's claims towards the limits of groups",
    wanted: { queues: true },
    file: 'src/client/jobs/queue/dispatcher.ts',
    edits: [
      [
        'for (const file of files.flat()) this.#note(file, true);',
        'for (const file of files.flat()) this.#note(file, true); this.#runningByGroup.clear();',
      ],
    ],
  },
  {
    id: 'queue-trusts-own-clock',
    bug: "a dispatcher does not check a due time against the node's clock",
    file: 'src/client/jobs/queue/time.ts',
    test: 'test/client/jobs/queue/work.test.ts',
    edits: [['slowMs: Math.min(localMs, minMs)', 'slowMs: localMs']],
  },
  {
    id: 'lock-next-is-first',
    bug: 'a waiter assumes that it holds the lock when its predecessor leaves the queue',
    source: 'ZooKeeper recipes, locks: step 4 goes back to step 2',
    file: 'src/client/locks/queue.ts',
    test: 'test/client/locks/lock.test.ts',
    edits: [
      [
        'await waitForBlocker(this.#client, blocker, ',
        'return void await waitForBlocker(this.#client, blocker, ',
      ],
    ],
  },
];
