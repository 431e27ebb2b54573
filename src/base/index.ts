// Shared foundations: branded ids, error codes (`ClusterError`), assertions, limits, membership,
// health evaluation and small utilities for bytes and text. This module imports no other module and
// does no I/O, so the deterministic core can use it. Bounds and timeouts are collected in `limits`.
// The texts in `refusal-details.ts` must never change.
export { isAbortSignal } from './abort-signal.ts';
export { adviseOnMismatch, isMismatch } from './advice/mismatch.ts';
export { tooOldAdvice } from './advice/releases.ts';
export { getAdvice } from './advice/select.ts';
export type { Advice, ServerProgram } from './advice/types.ts';
export { AssertionError, assert, must, unreachable } from './assert.ts';
export { AuthThrottle, toThrottleKey, unmapIpv4Address } from './auth-throttle.ts';
export { backoffMs } from './backoff.ts';
export { ByteCollector } from './byte-collector.ts';
export {
  compareText,
  concatBytes,
  copyBytes,
  decodeAsciiRange,
  decodeUtf8,
  decodeUtf8Range,
  encodeBase32,
  isBytes,
  noBytes,
  readUint32LE,
  sameBytes,
  utf8,
  writeLatin1,
} from './bytes.ts';
export {
  type ChangeReference,
  type ChangeTag,
  changeIdHint,
  changeNonceLimit,
  formatChangeId,
  formatChangeReference,
  formatRevisionRange,
  getRevisionBeforeChange,
  isChangeId,
  parseChangeReference,
} from './changes/id.ts';
export {
  type ChangeLabel,
  type ChangePurpose,
  changeClients,
  estimatePurpose,
  findPurposeProblem,
  isByOperator,
  isSamePurpose,
  readStoredPurpose,
  toChangeLabel,
  toPurposeCode,
  toWriteSource,
  undoActions,
  unstatedPurpose,
  type WriteSource,
} from './changes/purpose.ts';
export { findSoleWrite } from './changes/sole-write.ts';
export { listAttempts, TransactionSplitter } from './changes/transaction-batches.ts';
export { toBinaryString } from './display/binary-string.ts';
export { formatBar, type ProgressReporter } from './display/progress.ts';
export { quote, typographicQuotes, unquote } from './display/quoted.ts';
export { formatDuration, parseDuration, parseLongDuration, timerMsMax } from './durations.ts';
export type { Effect, ErrorCode, Retry } from './errors.ts';
export {
  ClusterError,
  errorCodes,
  errorMessage,
  getErrorCode,
  isDiskFull,
  isErrorCode,
  rethrowAsPartial,
  shareErrorClass,
} from './errors.ts';
export {
  expiryAuthorName,
  getDeadline,
  getLeftMs,
  isExpiringData,
  isExpiry,
  toExpiry,
  toExpiryOrZero,
} from './expiry.ts';
export { base64Key, toExportText } from './export-format.ts';
export { showFileName } from './file-name.ts';
export type { HistogramView } from './histogram.ts';
export { Histogram, secondsBounds } from './histogram.ts';
export { isClaimableHostName, isLocalHostName, isLoopback, toHostName } from './hosts.ts';
export type {
  BootNumber,
  Brand,
  ClusterId,
  ClusterTime,
  LeaseId,
  Lineage,
  LogIndex,
  NodeId,
  Revision,
  SessionId,
  Term,
} from './ids.ts';
export {
  anyIndex,
  bootNumber,
  clusterId,
  clusterTime,
  fileLeaseWindow,
  formatEpoch,
  leaseId,
  logIndex,
  nextIndex,
  nextRevision,
  nodeId,
  noIndex,
  noLease,
  noRevision,
  noSession,
  noTerm,
  noTime,
  parseClusterId,
  parseNodeId,
  previousIndex,
  revision,
  sameLineage,
  sessionId,
  term,
} from './ids.ts';
export type { ErrorBoundary, ErrorSource } from './internal-errors.ts';
export { InternalErrors, internalError, passToBoundary } from './internal-errors.ts';
export { isRecord, isTooDeep, jsonTooDeepMessage, parseRecord } from './json.ts';
export { KeySearch } from './key-search.ts';
export type { KeyForm, KeySet } from './keys.ts';
export { createKeyGetter, keyForms, keyRandomBits } from './keys.ts';
export { limits } from './limits.ts';
export { appended, evictOldest, findFirst } from './lists.ts';
export type { LogLevel } from './log-level.ts';
export { logLevels, parseLogLevel } from './log-level.ts';
export type { Membership } from './membership.ts';
export {
  emptyMembership,
  firstMembership,
  isJoint,
  isLearner,
  isMember,
  isVoter,
  listMembers,
  listVoters,
  majority,
  soleMembership,
  toFinalMembership,
} from './membership.ts';
export type { ClientBudget, MemoryBudget, MemoryLimits } from './memory-budget.ts';
export { memoryBudget, unlimitedBudget } from './memory-budget.ts';
export { intendedOption, optionHint } from './option-names.ts';
export type { Prng } from './prng.ts';
export { createPrng } from './prng.ts';
export {
  formatMembershipRefusal,
  formatRevisionMismatch,
  parseMembershipRefusal,
  parseRevisionMismatch,
} from './refusal-details.ts';
export { Ring } from './ring.ts';
export { ShortLivedMap, ShortLivedSet } from './short-lived.ts';
export { createSuspendAwareClock } from './suspend-aware-clock.ts';
export {
  blanks,
  decodeExactUtf8,
  decodeText,
  diagnoseSecret,
  editDistance,
  escapeControls,
  formatByteSize,
  formatCount,
  formatShellCommand,
  parseByteSize,
  quoteForShell,
  sanitiseProgramName,
  suggestName,
  trimBlanks,
  truncateForMessage,
} from './text.ts';
export { decodeTextFile } from './text-file.ts';
export type { Direction } from './transfer-meter.ts';
export { slowTransferMs, TransferMeter } from './transfer-meter.ts';
export {
  etcdApiVersion,
  etcdVersionMin,
  isReportableEtcdVersion,
  toEtcdClusterVersion,
} from './versions/etcd.ts';
export { describeOldNode } from './versions/node.ts';
export { formatWallTime } from './wall-time.ts';
export { observeProgress, reportProgress } from './web-socket-progress.ts';
