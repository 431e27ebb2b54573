// Bugs in applying commands to the tree.
export const tree = [
  {
    id: 'guard-off-by-one',
    bug: 'a guard passes for a file that is one revision newer',
    file: 'src/core/tree/commands/guards.ts',
    test: 'test/core/tree/scenarios.test.ts',
    edits: [
      [
        'guard !== unconditional && guard < current',
        'guard !== unconditional && guard + 1 < current',
      ],
    ],
  },
  {
    id: 'quota-refuses-early',
    bug: "a directory's quota refuses the last file that fits",
    file: 'src/core/tree/quotas/apply.ts',
    test: 'test/core/tree/quotas.test.ts',
    edits: [['files > filesMax &&', 'files >= filesMax &&']],
  },
  {
    id: 'quota-ignores-paths',
    bug: "a directory's quota does not count the paths of its files",
    file: 'src/core/tree/quotas/directory-quotas.ts',
    edits: [['+ path.length + valueBytes', '+ valueBytes']],
  },
  {
    id: 'slot-unchecked',
    bug: 'writes to a slot are not validated',
    file: 'src/core/tree/slots.ts',
    test: 'test/core/tree/scenarios.test.ts',
    edits: [['isInSlots(path) ? checkInSlots(files, state, path, body) : null', 'null']],
  },
  {
    id: 'slots-not-settled',
    bug: 'slots are not updated when the membership changes',
    source: 'etcd#20967',
    file: 'src/core/tree/commands/members.ts',
    test: 'test/core/tree/scenarios.test.ts',
    edits: [['reconcileSlots(draft, state.membership, membership);', '']],
  },
  {
    id: 'refusal-takes-none',
    bug: 'a rejected operation does not consume a revision',
    file: 'src/core/tree/apply.ts',
    test: 'test/core/tree/scenarios.test.ts',
    edits: [['noteRefusal(draft, refusal);', '']],
  },
  {
    id: 'digest-apart-from-state',
    bug: 'the digest is not updated together with the files',
    source: 'etcd 3.5 postmortem',
    file: 'src/core/tree/apply.ts',
    test: 'test/core/tree/scenarios.test.ts',
    edits: [['filesDigest: draft.filesDigest,', 'filesDigest: before.filesDigest,']],
  },
  {
    id: 'keys-not-counted',
    bug: 'keys taken from a key space are not recorded',
    source: 'oxia#1223',
    file: 'src/core/tree/commands/take-keys.ts',
    test: 'test/core/tree/keys.test.ts',
    edits: [['next: space.next + count', 'next: space.next']],
  },
  {
    id: 'keys-begin-again',
    bug: 'a restore rolls back the counter of a key space',
    wanted: { backup: true },
    file: 'src/core/tree/keys.ts',
    test: 'test/core/tree/keys.test.ts',
    edits: [
      ['return { ...space, epoch: Math.max(epoch, space.epoch + 1), next: 1 };', 'return space;'],
    ],
  },
  {
    id: 'last-words-stay',
    bug: "a node's published files are written after its removal and never deleted",
    source: 'etcd#20967',
    file: 'src/core/tree/apply.ts',
    test: 'test/core/tree/apply.test.ts',
    edits: [
      [
        'if (!isMember(state.membership, node) && !isMember(state.membershipInForce, node)) return;',
        '',
      ],
    ],
  },
];
