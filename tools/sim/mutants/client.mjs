// Bugs in the client library.
export const client = [
  {
    id: 'watch-resumes-one-late',
    bug: 'the client resumes a watch one revision too late',
    file: 'src/client/data/watch.ts',
    test: 'test/client/watch.test.ts',
    edits: [
      [
        'from: this.#nextRevision,\n      credits',
        'from: this.#nextRevision + (this.#nextRevision > 1 ? 1 : 0),\n      credits',
      ],
    ],
  },
  {
    id: 'watch-repeats',
    bug: 'the client delivers duplicate events from a node',
    file: 'src/client/data/watch.ts',
    test: 'test/client/watch.test.ts',
    edits: [
      ['if (sent.revision < this.#nextRevision) return;', ''],
      [
        'from: this.#nextRevision,\n      credits',
        'from: Math.max(1, this.#nextRevision - 2),\n      credits',
      ],
    ],
  },
  {
    id: 'progress-ahead',
    bug: 'a progress mark overtakes earlier events',
    source: 'etcd#15220',
    file: 'src/client/data/watch.ts',
    test: 'test/client/resume.test.ts',
    edits: [
      [
        'const { entryEnds, events } = reply;',
        'const { entryEnds, events } = reply; this.#advanceNextRevision(reply.progress + 1);',
      ],
    ],
  },
  {
    id: 'library-repeats-writes',
    bug: 'the client retries a write without a session after losing the response',
    source: 'etcd#14890, #18424',
    file: 'src/client/transport/call.ts',
    test: 'test/client/fail-over.test.ts',
    edits: [
      [
        'if (this.#requestNumber === null) {\n        this.#fail(',
        'if (false) {\n        this.#fail(',
      ],
    ],
  },
  {
    id: 'floor-forgotten',
    bug: 'after failing over, a client reads an older revision than it has already seen',
    file: 'src/client/transport/requests.ts',
    test: 'test/client/reads.test.ts',
    edits: [
      [
        'this.#highestSeenRevision = revision;\n    return this.#highestSeenRevision;',
        'this.#highestSeenRevision = revision;\n    return revision;',
      ],
    ],
  },
  {
    id: 'lost-is-not-done',
    bug: 'a write whose connection closed before the response is reported as not applied',
    source: 'etcd#14890',
    file: 'src/client/transport/call.ts',
    test: 'test/client/fail-over.test.ts',
    edits: [
      [
        'if (this.#requestNumber === null) {\n        this.#fail(',
        "if (this.#requestNumber === null) {\n        this.#mayHaveRun = false;\n        return this.#fail(this.#createError('ERR_UNREACHABLE', failure.message));\n        this.#fail(",
      ],
    ],
  },
];
