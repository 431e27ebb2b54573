// Timeouts that ignore a message in transit.

export const slowLinks = [
  {
    id: 'link-ignores-progress',
    bug: 'only complete messages keep a link open',
    file: 'src/server/peer/peer-link.ts',
    test: 'test/sim/slow-links.test.ts',
    edits: [
      [
        'onProgress(direction: Direction): void {\n    this.#hasReceivedSinceCheck = true;',
        'onProgress(direction: Direction): void {',
      ],
    ],
  },
  {
    id: 'raft-ignores-progress',
    bug: 'only complete messages restart the election and quorum timeouts',
    file: 'src/core/raft/step.ts',
    test: 'test/core/raft/paper.test.ts',
    edits: [['return onLinkProgress(raft, input);', 'return;']],
  },
];
