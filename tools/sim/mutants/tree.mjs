// Bugs in what commands do to the tree.
export const tree = [
  {
    id: 'guard-off-by-one',
    bug: 'a guard holds for a file that is one revision newer',
    source: 'doozer rule: guards',
    file: 'src/core/tree/guards.js',
    edits: [['guard !== always && guard < current', 'guard !== always && guard + 1 < current']],
  },
  {
    id: 'slot-unchecked',
    bug: 'anything may be written into a slot',
    source: 'consensus rule: slots; a client’s write never makes a node assert',
    file: 'src/core/tree/slots.js',
    edits: [['isInSlots(path) ? checkInSlots(files, state, path, body) : null', 'null']],
  },
  {
    id: 'slots-not-settled',
    bug: 'the slots do not follow the membership',
    source: 'etcd#20967: two membership stores drift; row 47',
    file: 'src/core/tree/members.js',
    edits: [['settleSlots(draft, state.membership, membership);', '']],
  },
  {
    id: 'refusal-takes-none',
    bug: 'a refused operation takes no revision',
    source: 'consensus rule: one operation, one revision',
    file: 'src/core/tree/apply.js',
    edits: [['    noteRefusal(draft, refusal);\n', '']],
  },
  {
    id: 'digest-apart-from-state',
    bug: 'the digest does not change together with the files',
    source: 'etcd 3.5 postmortem; row 20',
    file: 'src/core/tree/apply.js',
    edits: [['filesDigest: draft.filesDigest,', 'filesDigest: before.filesDigest,']],
  },
  {
    id: 'keys-not-counted',
    bug: 'what was taken of a key space is not noted',
    source: 'oxia#1223: a second range under the old name',
    file: 'src/core/tree/take-keys.js',
    edits: [['next: space.next + count', 'next: space.next']],
  },
  {
    id: 'keys-begin-again',
    bug: 'a restore sets the count of a key space back',
    source: 'TiDB: counters after a restore, five times',
    wanted: { backup: true },
    file: 'src/core/tree/keys.js',
    edits: [
      ['return { ...space, epoch: Math.max(epoch, space.epoch + 1), next: 1 };', 'return space;'],
    ],
  },
];
