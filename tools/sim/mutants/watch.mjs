// Bugs in watches, in the node and in its sessions.
export const watch = [
  {
    id: 'install-keeps-watches',
    bug: 'watches go on after a snapshot as if nothing was jumped over',
    source: 'etcd#15271, #19487; row 27',
    file: 'src/core/watch/hub.js',
    edits: [
      [
        'const lost = [...this.#all()].filter(({ from }) => Math.max(from, next) < oldest);',
        'const lost = [];',
      ],
    ],
  },
  {
    id: 'watch-gap',
    bug: 'an event is lost between the past and the present of a watch',
    source: 'etcd#18089; row 30',
    file: 'src/core/watch/hub.js',
    edits: [
      [
        'const next = Math.max(from, this.#history.current.revision + 1);',
        'const next = Math.max(from, this.#history.current.revision + 2);',
      ],
    ],
  },
  {
    id: 'watch-future',
    bug: 'a watch from a future revision is told of earlier events',
    source: 'etcd#20221; row 31',
    file: 'src/core/watch/watch-group.js',
    edits: [['if (event.revision >= from)', 'if (true)']],
  },
  {
    id: 'compacted-is-silent',
    bug: 'forgotten history is skipped without a word',
    source: 'etcd#18089, #19179; row 30',
    file: 'src/core/watch/hub.js',
    edits: [
      [
        "const events = this.#history.eventsFrom(from);\n        if (events === 'compacted' || glob.exact === null)",
        "const known = this.#history.eventsFrom(from);\n        const events = known === 'compacted' ? [] : known;\n        if (glob.exact === null)",
      ],
    ],
  },
  {
    id: 'siblings-lost',
    bug: 'of several events of one change only the last is told',
    source: 'consensus rule: one operation, one revision; WAIT asks for the next',
    file: 'src/core/watch/hub.js',
    edits: [
      [
        'for (const event of events) {\n            budget.matching',
        'for (const event of events.slice(-1)) {\n            budget.matching',
      ],
    ],
  },
  {
    id: 'exists-watch-missed',
    bug: 'a file that was made and deleted while nobody was connected is not told of',
    source: 'ZooKeeper documentation, watches; row 42',
    file: 'src/core/watch/hub.js',
    edits: [['file?.changed ?? this.#history.goneAt(glob.exact);', 'file?.changed ?? 0;']],
  },
  {
    id: 'slow-watch-loses',
    bug: 'a watcher without credit loses the event that came then',
    source: 'etcd#17529; row 28',
    file: 'src/server/api/rpc/native/watch-stream.js',
    edits: [
      [
        'this.#next = event.revision;\n        if (this.#credits',
        'this.#next = after(event);\n        if (this.#credits',
      ],
    ],
  },
  {
    id: 'wait-twice',
    bug: 'history that was read is told again when a watch becomes live',
    source: 'consensus rule: watches',
    file: 'src/server/api/rpc/native/watch-stream.js',
    edits: [
      [
        'this.#live.start(this.#parts.node, this.#parts.glob, this.#next);',
        'this.#live.start(this.#parts.node, this.#parts.glob, Math.max(1, this.#next - 1));',
      ],
      [
        "assert(event.revision >= this.#next, 'W2: a watch sees nothing twice and nothing older');",
        '',
      ],
    ],
    also: [
      {
        file: 'src/client/watch.js',
        edits: [['if (sent.revision < this.#next)\n            return;', '']],
      },
    ],
  },
];
