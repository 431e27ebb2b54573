// The Raft consensus core: elections, log replication, joint-consensus membership changes,
// snapshots and linearizable reads. It is a deterministic state machine without I/O. Start at
// `Raft`: a driver passes inputs to `step` and performs the work that `takeOutput` returns. Votes and
// acknowledgements are sent only after the state that they promise is durable. `invariants.ts`
// asserts the R-series invariants of the invariants page. "Raft 5.2" in a comment cites the Raft
// paper, and "thesis" cites Ongaro's dissertation.
export { checkLog, checkRaft, checkStep } from './invariants.ts';
export { comparePositions, entryBytes } from './log.ts';
export { detachCommand } from './packed-entries.ts';
export { hasQuorum, quorumValue } from './quorum.ts';
export { Raft } from './raft.ts';
export type {
  Entry,
  EntryPayload,
  Envelope,
  FollowerProgress,
  HardState,
  Input,
  MembershipChange,
  Message,
  Notice,
  Output,
  PersistRequest,
  Position,
  ProgressView,
  RaftOptions,
  RaftView,
  ReadResult,
  Receipt,
  RefusalReason,
  ReplicationFlow,
  Role,
  SnapshotMeta,
  VoteAnswer,
} from './types.ts';
