// The binary formats that nodes exchange and store: log entries, commands, memberships, peer
// messages and backup objects, plus the JSON files under /ctl/access and /ctl/seen.
//
// Each format has an `encode*` and a `decode*` function, mostly derived from field tables
// (`table.ts`). The module does no I/O. Decoders throw ERR_BAD_FRAME on malformed input, except
// `decodeEnvelope`, which returns an `unreadable` command so that all nodes apply the same thing.
// Released encodings never change, and golden tests pin their bytes.
export {
  type KeySpace,
  operatorName,
  parseKeySpace,
  peekNextKey,
  remainingKeys,
} from '../core/tree/index.ts';
export {
  type AccessEntry,
  type AccountLimitName,
  type AccountLimits,
  accountLimitNames,
  accountLimitOptions,
  formatAccess,
  formatSeen,
  isAccessName,
  isAccountLimit,
  isUsablePasswordHash,
  type LastSeen,
  nameInSecret,
  parseAccess,
  parseBcryptCost,
  parseSeen,
  parseTimestamp,
  readAccess,
  type SecretHash,
  toAccountLimits,
} from './access.ts';
export {
  type ClockPair,
  type Continuation,
  decodeContinuation,
  decodeEpochClaim,
  decodeEpochOutcome,
  decodeFullCopy,
  decodeIncrement,
  type EpochClaim,
  encodeContinuation,
  encodeEpochClaim,
  encodeEpochOutcome,
  encodeFullCopy,
  encodeIncrement,
  type FullCopy,
  type Increment,
} from './backup.ts';
export { toChange } from './change.ts';
export {
  decodeEnvelope,
  decodeOrigin,
  encodeEnvelope,
  mayGiveExpiry,
  nilOrigin,
} from './command.ts';
export {
  decodeEntry,
  decodeSnapshotMeta,
  encodedEntryLength,
  encodeEntry,
  encodePayload,
  encodeSnapshotMeta,
  entryHeaderBytes,
  putEntryHeader,
} from './entry.ts';
export { checkEntryVersion, findUnsupportedVersion } from './entry-version.ts';
export { decodeMembership, encodeMembership } from './membership.ts';
export type { PeerFrame } from './peer/frame.ts';
export {
  countCommandBytes,
  decodePeerFrame,
  encodePeerFrame,
  splitPeerFrame,
} from './peer/frame.ts';
export type { PeerHello } from './peer/hello.ts';
export {
  decodePeerHello,
  encodePeerHello,
  peerProtocol,
  peerVersionFor,
} from './peer/hello.ts';
export type {
  BackupProgress,
  DigestPoint,
  DigestReport,
  NodeMessage,
  PeerFork,
  ValueIdentity,
} from './peer/node-messages.ts';
export { decodePeerProof, encodePeerProof, proofBytes } from './peer/proof.ts';
export {
  decodeKnownStarts,
  decodeRevertRecord,
  decodeStartsReport,
  emptyRevertRecord,
  encodeKnownStarts,
  encodeRevertRecord,
  encodeStartsReport,
  type KnownStarts,
  type NodeStart,
  type RevertRecord,
  type RevertReport,
  type Reverts,
  type StartsReport,
} from './peer/starts.ts';
export { Reader } from './reader.ts';
