// Mutants of the defences against disk images. Only image runs reach them.
const wanted = { images: true };

export const images = [
  {
    id: 'upload-without-continuation',
    bug: 'a cluster and its copy from disk images both continue the stored log',
    wanted,
    file: 'src/server/backup/history/continuations.ts',
    edits: [
      ['const { store, key } = backupStore;', 'return null; const { store, key } = backupStore;'],
    ],
  },
  {
    id: 'image-epoch-supersedes',
    bug: 'a new epoch from the image of one server supersedes the running cluster',
    wanted,
    file: 'src/server/backup/history/grants.ts',
    edits: [['const isForced = hasRun || !epochs.some(isBegun);', 'const isForced = true;']],
  },
  {
    id: 'keys-before-start-check',
    bug: 'machines that start from images issue keys before they have checked the store',
    wanted,
    file: 'src/server/node/writes/history-trust.ts',
    edits: [
      [
        'mayIssue(storedIndex: number): boolean {',
        'mayIssue(storedIndex: number): boolean { return true;',
      ],
    ],
  },
  {
    id: 'keys-ignore-store',
    bug: 'machines that return to snapshots issue keys whatever the store contains',
    wanted,
    file: 'src/server/node/writes/history-trust.ts',
    edits: [
      [
        'mayIssue(storedIndex: number): boolean {',
        'mayIssue(storedIndex: number): boolean { return true;',
      ],
      ['get hasConflict(): boolean {', 'get hasConflict(): boolean { return false;'],
    ],
  },
];
