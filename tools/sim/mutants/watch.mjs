// Bugs in watches, on the node and in the client.
export const watch = [
  {
    id: 'install-keeps-watches',
    bug: 'watches continue after a snapshot is installed, silently skipping events',
    source: 'etcd#15271, #19487',
    file: 'src/core/watch/watch-hub.ts',
    test: 'test/core/watch/scenarios.test.ts',
    edits: [
      [
        'const lost = [...this.#allSubscriptions()].filter(\n      ({ startRevision }) => Math.max(startRevision, next) < oldestRevision,\n    );',
        'const lost = [];',
      ],
    ],
  },
  {
    id: 'watch-gap',
    bug: 'a watch loses an event when it switches from history to live events',
    source: 'etcd#18089',
    file: 'src/core/watch/watch-hub.ts',
    test: 'test/core/watch/scenarios.test.ts',
    edits: [
      [
        'const next = Math.max(from, this.#history.current.revision + 1);',
        'const next = Math.max(from, this.#history.current.revision + 2);',
      ],
    ],
  },
  {
    id: 'watch-future',
    bug: 'a watch from a future revision receives earlier events',
    source: 'etcd#20221',
    file: 'src/core/watch/watch-group.ts',
    test: 'test/core/watch/scenarios.test.ts',
    edits: [['if (event.revision >= startRevision)', 'if (true)']],
  },
  {
    id: 'compacted-is-silent',
    bug: 'a watch skips compacted history without an error',
    source: 'etcd#18089, #19179',
    file: 'src/core/watch/watch-hub.ts',
    test: 'test/core/watch/scenarios.test.ts',
    edits: [
      [
        "if (this.#history.eventAt(start) === 'compacted') return 'compacted';",
        "if (this.#history.eventAt(start) === 'compacted') return this.#history.current.revision + 1;",
      ],
    ],
  },
  {
    id: 'siblings-lost',
    bug: 'only the last of several events of one change is delivered',
    file: 'src/core/watch/watch-hub.ts',
    test: 'test/core/watch/scenarios.test.ts',
    edits: [
      [
        'for (const event of events) {\n      budget.matchCostLeft',
        'for (const event of events.slice(-1)) {\n      budget.matchCostLeft',
      ],
    ],
  },
  {
    id: 'exists-watch-missed',
    bug: 'a watch misses a file that was created and deleted while the client was disconnected',
    source: 'ZooKeeper documentation, watches',
    file: 'src/core/watch/watch-hub.ts',
    test: 'test/core/watch/watch-hub.test.ts',
    edits: [
      ['file?.changed ?? this.#history.lastDeleteRevision(glob.exactPath);', 'file?.changed ?? 0;'],
    ],
  },
  {
    id: 'slow-watch-loses',
    bug: 'an event is dropped while a watch is out of credits',
    source: 'etcd#17529',
    file: 'src/server/api/rpc/common/event-stream.ts',
    test: 'test/server/api/rpc/native-watch.test.ts',
    edits: [['this.#nextRevision = event.revision;', 'this.#nextRevision = revisionAfter(event);']],
  },
  {
    id: 'entry-ends-at-each-event',
    bug: 'a node reports each event as the end of its entry, so follow yields half of a transaction',
    file: 'src/core/watch/past-events.ts',
    test: 'test/outage/atomic-changes.test.ts',
    edits: [['return revision + (this.#laterEventCounts.at(revision) ?? 0);', 'return revision;']],
  },
  {
    id: 'wait-twice',
    bug: 'a watch repeats historical events when it becomes live',
    file: 'src/server/api/rpc/common/event-stream.ts',
    test: 'test/server/api/rpc/native-watch.test.ts',
    edits: [
      [
        'this.#liveSubscription.start(this.#deps.node, this.#deps.glob, this.#nextRevision);',
        'this.#liveSubscription.start(this.#deps.node, this.#deps.glob, Math.max(1, this.#nextRevision - 1));',
      ],
      [
        "assert(\n      event.revision >= this.#nextRevision,\n      'W2: a watch must not receive a duplicate or older event',\n    );",
        '',
      ],
    ],
    also: [
      {
        file: 'src/client/data/watch.ts',
        test: 'test/client/watch.test.ts',
        edits: [['if (sent.revision < this.#nextRevision) return;', '']],
      },
    ],
  },
  {
    id: 'mark-while-behind',
    bug: 'a watch that is out of credits gets a progress mark for events it has not received',
    source: 'etcd robustness tests (bookmarkable); etcd#15220',
    file: 'src/server/api/rpc/common/event-stream.ts',
    test: 'test/server/api/rpc/native-progress.test.ts',
    edits: [
      [
        'this.#liveSubscription?.mayHaveUndeliveredEvents === false',
        'this.#liveSubscription?.mayHaveUndeliveredEvents !== true',
      ],
    ],
  },
];
