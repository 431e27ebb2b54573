// Bugs in sessions, leases, transactions, sequence names and counters, across the tree, node and client.
export const sessions = [
  {
    id: 'keepalive-without-round',
    bug: 'a leader acknowledges a keep-alive without confirming its leadership',
    source: 'etcd#15247',
    file: 'src/server/node/leases/leases.ts',
    test: 'test/server/node/leases.test.ts',
    edits: [
      [
        'this.#deps.owner.read({\n      onReady: () => {',
        'void ({ read: (waiter) => waiter.onReady() }).read({\n      onReady: () => {',
      ],
    ],
  },
  {
    id: 'expire-by-deposed',
    bug: 'a lease expiry from a deposed leader takes effect in a later term',
    source: 'etcd#15247',
    file: 'src/core/tree/apply.ts',
    test: 'test/core/tree/sessions.test.ts',
    edits: [['if (change.term !== term) {', 'if (change.term < term) {']],
    also: [
      {
        file: 'src/server/node/leases/leases.ts',
        test: 'test/server/node/leases.test.ts',
        edits: [
          [
            'const leadership = this.#currentLeadership();\n    if (leadership === null) return;\n    const nowMs',
            'const leadership = this.#leadership;\n    if (leadership === null) return;\n    const nowMs',
          ],
        ],
      },
    ],
  },
  {
    id: 'expiry-keeps-answering',
    bug: "a keep-alive is acknowledged after the lease's expiry was proposed",
    source: 'etcd#9395',
    file: 'src/server/node/leases/leases.ts',
    test: 'test/server/node/leases.test.ts',
    edits: [[' || leadership.expiringLeases.has(id))', ')']],
  },
  {
    id: 'new-leader-keeps-old-ends',
    bug: 'a new leader does not extend leases by their full length',
    source: 'etcd#9395',
    file: 'src/server/node/leases/leases.ts',
    test: 'test/server/node/leases.test.ts',
    edits: [
      [
        'expiryMsByLease.get(id) ?? startedAtMs + inheritedMs',
        'expiryMsByLease.get(id) ?? startedAtMs',
      ],
    ],
  },
  {
    id: 'renewal-beyond-deadline',
    bug: 'a keep-alive of a long lease is acknowledged without raising its deadline',
    file: 'src/server/node/leases/leases.ts',
    test: 'test/server/node/lease-deadlines.test.ts',
    edits: [
      ['deadline === null || deadline - time < lengthMs + marginMs', 'deadline === null'],
      ['Math.min(leftMs, recordedMs)', 'leftMs'],
    ],
  },
  {
    id: 'new-leader-ignores-deadlines',
    bug: 'a new leader grants long leases their full length again',
    file: 'src/server/node/leases/leases.ts',
    test: 'test/server/node/lease-deadlines.test.ts',
    edits: [['Math.min(lengthMs, deadline - startClusterTime)', 'lengthMs']],
  },
  {
    id: 'renewal-is-not-kept',
    bug: 'a keep-alive is acknowledged but does not extend the lease',
    source: 'etcd#9395',
    file: 'src/server/node/leases/leases.ts',
    test: 'test/server/node/leases.test.ts',
    edits: [['leadership.expiryMsByLease.set(id, renewedMs);', '']],
  },
  {
    id: 'session-forgets-on-snapshot',
    bug: 'a snapshot omits the cached responses of sessions',
    source: 'etcd#14890',
    file: 'src/core/tree/snapshot/leases-reader.ts',
    test: 'test/core/tree/sessions.test.ts',
    edits: [
      [
        'for (const { lease, files } of this.#decoded.values()) {',
        'for (const { lease: whole, files } of this.#decoded.values()) {\n            const { session } = whole;\n            const lease = session === null ? whole : { ...whole, session: { ...session, replies: SavedReplies.of(), replyBytes: 0 } };',
      ],
    ],
  },
  {
    id: 'reply-not-remembered',
    bug: 'a session does not cache the response to a rejected request',
    source: 'etcd#18424; Raft 8',
    file: 'src/core/tree/apply.ts',
    test: 'test/core/tree/sessions.test.ts',
    edits: [
      [
        "const reply: Reply = { kind: 'refused', code, detail, revision: draft.revision };\n  return finishRejected(draft, state, change, envelope, reply);",
        "const reply: Reply = { kind: 'refused', code, detail, revision: draft.revision };\n  return finish(draft, state, change, state, reply);",
      ],
    ],
  },
  {
    id: 'acked-request-runs',
    bug: 'a request is executed although its response was already acknowledged',
    source: 'etcd#14890',
    file: 'src/core/tree/commands/sessions.ts',
    test: 'test/core/tree/sessions.test.ts',
    edits: [
      [
        'if (ackedBelow <= seq && seq >= session.ackedBelow && seq < from + window)',
        'if (seq < from + window)',
      ],
      [
        "assert(\n    seq >= ackedBelow && replies.length <= window,\n    'S1: saved replies must be within the window',\n  );",
        '',
      ],
    ],
  },
  {
    id: 'window-unchecked',
    bug: "a request beyond its session's window is executed",
    file: 'src/core/tree/commands/sessions.ts',
    test: 'test/core/tree/sessions.test.ts',
    edits: [
      ['&& seq < from + window)', ')'],
      [
        "assert(\n    seq >= ackedBelow && replies.length <= window,\n    'S1: saved replies must be within the window',\n  );",
        '',
      ],
    ],
  },
  {
    id: 'session-lost-runs-new',
    bug: 'a request from an expired session is executed as a new one',
    file: 'src/core/tree/commands/sessions.ts',
    test: 'test/core/tree/sessions.test.ts',
    edits: [
      ["return { kind: 'refused', code: 'ERR_SESSION_LOST', detail, revision };", 'return null;'],
    ],
  },
  {
    id: 'retry-with-new-number',
    bug: 'the client retries a write with a new sequence number after losing the response',
    source: 'etcd#14890, #18424',
    file: 'src/client/transport/call.ts',
    test: 'test/client/sessions.test.ts',
    edits: [
      [
        'return;\n      }\n    }\n    this.#submit();\n  }\n\n  onRefused(failure: ClusterError): void {',
        'return;\n      } this.#releaseNumber(); return this.#acquireNumber(); }\n    this.#submit();\n  }\n\n  onRefused(failure: ClusterError): void {',
      ],
    ],
  },
  {
    id: 'lost-session-is-not-done',
    bug: 'the client retries a write in a new session although an earlier attempt may have been applied',
    source: 'etcd#18424',
    file: 'src/client/transport/retry.ts',
    test: 'test/client/retry.test.ts',
    edits: [["return mayHaveRun ? 'fail' : 'newSession';", "return 'newSession';"]],
  },
  {
    id: 'txn-half-applied',
    bug: 'a transaction is not rolled back when one of its writes is rejected',
    source: 'etcd robustness tests (atomic)',
    file: 'src/core/tree/commands/transaction.ts',
    test: 'test/core/tree/transactions.test.ts',
    edits: [
      [
        'return { ...outcome, detail: `Operation \x24{i + 1} of the transaction: \x24{outcome.detail}` };',
        "return { kind: 'decided', revision: draft.revision, succeeded, results };",
      ],
    ],
  },
  {
    id: 'txn-compares-after-ops',
    bug: 'a transaction chooses its branch after the first write',
    file: 'src/core/tree/commands/transaction.ts',
    test: 'test/core/tree/transactions.test.ts',
    edits: [
      [
        'const succeeded = yield* evaluateCompares(draft, command.compares);',
        "const [early] = command.ifTrue;\n    if (early?.kind === 'count')\n        applyWrite(draft, state, early);\n    const succeeded = yield* evaluateCompares(draft, command.compares);",
      ],
    ],
  },
  {
    id: 'txn-reads-state-before',
    bug: "a read in a transaction does not see that transaction's writes",
    file: 'src/core/tree/commands/transaction.ts',
    test: 'test/core/tree/transactions.test.ts',
    edits: [
      ['const file = needed ?? null;', 'const file = state.files.get(operation.path) ?? null;'],
    ],
  },
  {
    id: 'txn-created-is-changed',
    bug: 'a comparison of the created revision uses the changed revision',
    source: 'etcd#11457',
    file: 'src/core/tree/commands/transaction.ts',
    test: 'test/core/tree/transactions.test.ts',
    edits: [
      [
        'return matchesRelation((file?.created ?? 0) - compare.revision, compare.relation);',
        'return matchesRelation((file?.changed ?? 0) - compare.revision, compare.relation);',
      ],
    ],
  },
  {
    id: 'sequence-by-count',
    bug: 'a sequence name is derived from the number of files in its directory',
    file: 'src/core/tree/commands/operations.ts',
    test: 'test/core/tree/enqueue.test.ts',
    edits: [
      [
        'const path = parsePath(sequencePath(prefix, draft.revision + 1));',
        'const path = parsePath(sequencePath(prefix, draft.files.size + 1));',
      ],
    ],
  },
  {
    id: 'counter-twice-on-retry',
    bug: 'the client retries a counter update without a session after getting no response',
    source: 'etcd#14890',
    file: 'src/client/transport/call.ts',
    test: 'test/client/sessions.test.ts',
    edits: [
      [
        'this.#submit();\n  }\n\n  onRefused(failure: ClusterError): void {',
        "        if (this.#plan.errorPrefix.startsWith('Cannot count')) this.#requestNumber = null; this.#submit();\n  }\n\n  onRefused(failure: ClusterError): void {",
      ],
    ],
  },
  {
    id: 'lease-counted-from-answer',
    bug: 'the client times a lease from the keep-alive response instead of the request',
    source: 'etcd#9395',
    file: 'src/client/transport/keep-alives.ts',
    test: 'test/client/leases.test.ts',
    edits: [
      [
        'state.goodUntilMs = Math.max(state.goodUntilMs, sentAtMs + Math.min(leftMs, lengthMs));',
        'state.goodUntilMs = Math.max(state.goodUntilMs, this.#deps.clock.now() + Math.min(leftMs, lengthMs));',
      ],
    ],
  },
  {
    id: 'grant-counted-from-last-copy',
    bug: 'the client times a new lease from its last retry, although an earlier attempt may have granted it',
    file: 'src/client/locks/leases.ts',
    test: 'test/client/leases.test.ts',
    edits: [['call.sentAt.firstMs', 'call.sentAt.lastMs']],
  },
  {
    id: 'watch-resumes-after-transaction-part',
    bug: 'the client resumes a watch after a transaction whose events it received only in part',
    source: 'etcd#15271',
    file: 'src/client/data/watch.ts',
    test: 'test/client/watch.test.ts',
    edits: [
      [
        'this.#advanceNextRevision(reply.progress + 1);',
        'this.#advanceNextRevision(reply.progress + (reply.events.length > 1 ? 2 : 1));',
      ],
    ],
  },
  {
    id: 'lease-files-stay',
    bug: 'the last file of a lease survives its expiry',
    source: 'etcd#11456',
    file: 'src/core/tree/draft.ts',
    test: 'test/core/tree/sessions.test.ts',
    edits: [
      [
        'for (const [path] of lease.files.entries())',
        'for (const [path] of [...lease.files.entries()].slice(0, 1))',
      ],
    ],
  },
  {
    id: 'lease-of-others',
    bug: 'any client that knows a lease id can revoke the lease',
    file: 'src/core/tree/lease.ts',
    test: 'test/core/tree/authors.test.ts',
    edits: [["by === null || by.name === ''", "true || by.name === ''"]],
  },
  {
    id: 'attach-without-lease',
    bug: 'a file can be attached to a lease that does not exist',
    source: 'etcd#11456',
    file: 'src/core/tree/commands/operations.ts',
    test: 'test/core/tree/sessions.test.ts',
    edits: [
      ['if (lease === undefined) return noSuchLease(id);', 'if (lease === undefined) return null;'],
      [
        "draft.set(path, body, lease === 'kept' ? old?.lease : lease, old);",
        "draft.set(path, body, lease === 'kept' ? old?.lease : draft.lease(lease) && lease, old);",
      ],
    ],
  },
  {
    id: 'local-read-goes-back',
    bug: 'a local read returns an older state than its client has already seen',
    file: 'src/client/transport/requests.ts',
    test: 'test/client/reads.test.ts',
    edits: [['least: Math.max(least, this.#highestSeenRevision) }', 'least: Math.max(least, 0) }']],
  },
  {
    id: 'file-expires-unchecked',
    bug: 'the tree deletes the files that the leader names, although they were written again since',
    source: 'etcd#15247',
    wanted: { expiry: true },
    file: 'src/core/tree/commands/expiry.ts',
    edits: [
      [
        'if (isDue(draft.files.get(path), getExpiryTime(draft)))',
        'if (isDue(draft.files.get(path), Infinity))',
      ],
    ],
  },
  {
    id: 'file-expires-early',
    bug: "the leader's cluster time runs twice as fast, so that every time to live is halved",
    source: 'ADR 3',
    wanted: { expiry: true },
    file: 'src/server/node/leases/leader-clock.ts',
    edits: [['this.#baseTime + elapsedMs', 'this.#baseTime + 2 * elapsedMs']],
  },
  {
    id: 'expiry-trusts-leader-clock',
    bug: 'a new leader measures a downtime by its own clock alone',
    source: 'ADR 50',
    wanted: { expiry: true },
    file: 'src/server/node/expiry/expiry-clock.ts',
    test: 'test/server/node/expiry/expiry-clock.test.ts',
    edits: [
      ['if (voter === id) return this.#own.read();', 'if (id !== null) return this.#own.read();'],
    ],
  },
  {
    id: 'expiry-trusts-latest-clock',
    bug: 'the leader takes the later of two clocks that disagree',
    source: 'ADR 50',
    wanted: { expiry: true },
    file: 'src/server/node/expiry/agreed-time.ts',
    test: 'test/server/node/expiry/expiry-clock.test.ts',
    edits: [
      [
        '{ timeMs, isFinal: latestMs - timeMs <= agreementMs }',
        '{ timeMs: latestMs, isFinal: true }',
      ],
    ],
  },
  {
    id: 'write-before-downtime-is-logged',
    bug: 'a new leader appends writes before it has measured the downtime, which then shortens their lives',
    source: 'ADR 50',
    wanted: { expiry: true },
    file: 'src/server/node/writes/writes.ts',
    test: 'test/server/node/expiry/expiry-clock.test.ts',
    edits: [['this.#deps.expiryClock.holdsWrites || ', '']],
  },
  {
    id: 'read-before-downtime-is-logged',
    bug: 'a new leader confirms reads before it has logged the downtime, so they see expired files',
    source: 'ADR 50',
    wanted: { expiry: true },
    file: 'src/server/node/expiry/expiry-clock.ts',
    test: 'test/server/node/expiry/expiry-clock.test.ts',
    edits: [["phase.kind !== 'running' && this.#hasExpiringFiles", 'false']],
  },
];
