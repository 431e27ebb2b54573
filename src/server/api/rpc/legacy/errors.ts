import type { ClusterError, ErrorCode } from '../../../../base/index.ts';
import { isDirectoryQuotaRefusal } from '../../../../core/tree/index.ts';
import { type DoozerError, doozerErrors } from '../../../../protocol/legacy/index.ts';

/** Maps each error code to a legacy protocol error. Only OTHER carries a `detail`. */
const legacyErrorsByCode = {
  ERR_NOT_LEADER: { name: 'OTHER', detail: 'no leader' },
  ERR_NO_LEADER: { name: 'OTHER', detail: 'no quorum' },
  ERR_OVERLOADED: { name: 'OTHER', detail: 'overloaded' },
  ERR_PROPOSAL_OVERWRITTEN: { name: 'OTHER', detail: 'not done, try again' },
  ERR_OUTCOME_UNKNOWN: { name: 'OTHER', detail: 'outcome unknown' },
  ERR_COMPACTED: { name: 'TOO_LATE' },
  ERR_REV_MISMATCH: { name: 'REV_MISMATCH' },
  ERR_BAD_PATH: { name: 'BAD_PATH' },
  ERR_BAD_GLOB: { name: 'OTHER', detail: '' },
  ERR_BAD_ARGUMENT: { name: 'OTHER', detail: '' },
  ERR_NOT_DIRECTORY: { name: 'NOTDIR' },
  ERR_IS_DIRECTORY: { name: 'ISDIR' },
  ERR_NO_ENTRY: { name: 'NOENT' },
  ERR_RANGE: { name: 'RANGE' },
  ERR_TOO_LARGE: { name: 'OTHER', detail: 'too large' },
  ERR_BAD_SLOT: { name: 'OTHER', detail: '' },
  ERR_NO_LEASE: { name: 'OTHER', detail: '' },
  ERR_LOCK_LOST: { name: 'OTHER', detail: '' },
  ERR_SESSION_LOST: { name: 'OTHER', detail: 'outcome unknown' },
  ERR_REQUEST_NUMBER: { name: 'OTHER', detail: 'outcome unknown' },
  ERR_ACCESS_DENIED: { name: 'OTHER', detail: '' },
  ERR_UNKNOWN_VERB: { name: 'UNKNOWN_VERB' },
  ERR_MEMBERSHIP_REFUSED: { name: 'OTHER', detail: 'membership' },
  ERR_WRONG_CLUSTER: { name: 'OTHER', detail: 'wrong cluster' },
  ERR_UNREACHABLE: { name: 'OTHER', detail: 'unreachable' },
  ERR_TIMEOUT: { name: 'OTHER', detail: 'no quorum' },
  ERR_STOPPED: { name: 'OTHER', detail: 'stopping' },
  ERR_CONDEMNED: { name: 'OTHER', detail: 'condemned' },
  ERR_CANCELLED: { name: 'OTHER', detail: 'outcome unknown' },
  ERR_BAD_FRAME: { name: 'OTHER', detail: 'bad message' },
  ERR_INTERNAL: { name: 'OTHER', detail: 'internal error' },
  ERR_DISK_FAILED: { name: 'OTHER', detail: 'outcome unknown' },
  ERR_DISK_FULL: { name: 'OTHER', detail: 'disk full' },
  ERR_QUOTA_EXCEEDED: { name: 'OTHER', detail: 'memory quota exceeded' },
  ERR_DISK_CORRUPT: { name: 'OTHER', detail: 'disk' },
  ERR_LOCKED: { name: 'OTHER', detail: 'locked' },
  ERR_SUPERSEDED: { name: 'OTHER', detail: 'superseded' },
  ERR_STORE_UNREACHABLE: { name: 'OTHER', detail: 'store' },
  ERR_STORE_REFUSED: { name: 'OTHER', detail: 'store' },
  ERR_BACKUP_CORRUPT: { name: 'OTHER', detail: 'backup' },
  ERR_ADDRESS_IN_USE: { name: 'OTHER', detail: 'address in use' },
} as const satisfies Record<
  ErrorCode,
  | { readonly name: Exclude<DoozerError, 'OTHER'> }
  /** `detail` is prefixed to the error's message. If it is empty, the message is sent alone. */
  | { readonly name: 'OTHER'; readonly detail: string }
>;

/** Fields 100 and 101 of a response. */
export type LegacyRefusal = { readonly code: number; readonly detail: string | null };

export const toLegacyError = (error: ClusterError): LegacyRefusal =>
  createLegacyError(error.code, error.message);

/**
 * Like `toLegacyError`, but for a rejection by the tree, which is a reply rather than a
 * `ClusterError`.
 */
export function createLegacyError(code: ErrorCode, message: string): LegacyRefusal {
  const row: { readonly name: DoozerError; readonly detail?: string } = legacyErrorsByCode[code];
  const { name, detail } = row;
  if (detail === undefined) return { code: doozerErrors[name], detail: null };
  if (isDirectoryQuotaRefusal(message)) return { code: doozerErrors[name], detail: message };
  // Some messages already start with the prefix.
  const hasPrefix = detail === '' || message.toLowerCase().startsWith(detail);
  const text = hasPrefix ? `${detail}${message.slice(detail.length)}` : `${detail}: ${message}`;
  return { code: doozerErrors[name], detail: text };
}
