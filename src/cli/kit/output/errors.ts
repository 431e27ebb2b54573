import { ClusterError, type ErrorCode, parseRevisionMismatch } from '../../../base/index.ts';
import { ignoredSecretRemark, noSecretAdvicePrefix } from '../../../client/discovery/index.ts';
import { oldestRevision } from '../../../client/index.ts';
import { throwWithUnknownEffect } from '../../../operations/errors.ts';
import { CliError, status } from './cli-error.ts';
import type { Json } from './output.ts';

/** The legacy protocol's name for an error. */
type LegacyErrorName =
  | 'OTHER'
  | 'UNKNOWN_VERB'
  | 'TOO_LATE'
  | 'REV_MISMATCH'
  | 'BAD_PATH'
  | 'RANGE'
  | 'NOTDIR'
  | 'ISDIR'
  | 'NOENT'
  /** Client-side errors have no legacy name and are printed as a message only. */
  | null;

const legacyErrorNames = {
  ERR_NOT_LEADER: 'OTHER',
  ERR_NO_LEADER: 'OTHER',
  ERR_OVERLOADED: 'OTHER',
  ERR_PROPOSAL_OVERWRITTEN: 'OTHER',
  ERR_OUTCOME_UNKNOWN: 'OTHER',
  ERR_COMPACTED: 'TOO_LATE',
  ERR_REV_MISMATCH: 'REV_MISMATCH',
  ERR_BAD_PATH: 'BAD_PATH',
  ERR_BAD_GLOB: 'OTHER',
  ERR_BAD_ARGUMENT: 'OTHER',
  ERR_NOT_DIRECTORY: 'NOTDIR',
  ERR_IS_DIRECTORY: 'ISDIR',
  ERR_NO_ENTRY: 'NOENT',
  ERR_RANGE: 'RANGE',
  ERR_TOO_LARGE: 'OTHER',
  ERR_BAD_SLOT: 'OTHER',
  ERR_NO_LEASE: 'OTHER',
  ERR_LOCK_LOST: null,
  ERR_SESSION_LOST: 'OTHER',
  ERR_REQUEST_NUMBER: 'OTHER',
  ERR_ACCESS_DENIED: 'OTHER',
  ERR_UNKNOWN_VERB: 'UNKNOWN_VERB',
  ERR_MEMBERSHIP_REFUSED: 'OTHER',
  ERR_WRONG_CLUSTER: 'OTHER',
  ERR_UNREACHABLE: null,
  ERR_TIMEOUT: null,
  ERR_STOPPED: 'OTHER',
  ERR_CONDEMNED: 'OTHER',
  ERR_CANCELLED: null,
  ERR_BAD_FRAME: null,
  ERR_INTERNAL: 'OTHER',
  ERR_DISK_FAILED: 'OTHER',
  ERR_DISK_FULL: 'OTHER',
  ERR_QUOTA_EXCEEDED: 'OTHER',
  ERR_DISK_CORRUPT: 'OTHER',
  ERR_LOCKED: 'OTHER',
  ERR_SUPERSEDED: 'OTHER',
  ERR_STORE_UNREACHABLE: 'OTHER',
  ERR_STORE_REFUSED: 'OTHER',
  ERR_BACKUP_CORRUPT: 'OTHER',
  ERR_ADDRESS_IN_USE: 'OTHER',
} as const satisfies Record<ErrorCode, LegacyErrorName>;

/** Attaches the path to an error, for commands that take several paths. */
export function withErrorPath(path: string, error: unknown): unknown {
  return error instanceof ClusterError ? Object.assign(error, { path }) : error;
}

/** Throws `error` with an unknown effect, for a command that fails after it has made changes. */
export function rethrowWithUnknownEffect(error: unknown): never {
  const effect = 'unknown';
  if (error instanceof CliError) throw new CliError(error.message, error.status, { effect });
  return throwWithUnknownEffect(error);
}

const getErrorPath = (error: ClusterError): string | null =>
  (error as ClusterError & { readonly path?: string }).path ?? null;

/** Advice that is appended to messages that do not say what to do. */
const advice: Partial<Record<ErrorCode, string>> = {
  ERR_COMPACTED: "the nodes' --history option sets how much history is retained",
  ERR_IS_DIRECTORY: '"doozer find" lists its contents',
  ERR_NO_LEADER: '"doozer status" shows which members are down',
  ERR_NOT_DIRECTORY: 'a file cannot contain other files',
  ERR_OUTCOME_UNKNOWN: 'check whether it took effect before you retry',
  ERR_REV_MISMATCH: 'read it again and retry with its current revision',
  // Writes time out when the cluster has no majority.
  ERR_TIMEOUT: '"doozer status" shows whether writes are being committed',
  ERR_UNREACHABLE: "set the cluster's address with --address or DOOZER_URI",
};

/**
 * Formats an error. On a terminal, the description and advice come first, followed by the legacy
 * protocol's error name, and by the error code if that name is `OTHER` or missing. In a file or
 * pipe the name comes first, because scripts match the start of the line.
 */
export function errorText(error: ClusterError, isTerminal: boolean): string {
  const { code } = error;
  if (!isTerminal) return formatForPipe(error);
  const name = legacyErrorNames[code];
  const names = name === null ? code : name === 'OTHER' ? `${name}, ${code}` : name;
  return `${describeError(error)} (${names})`;
}

/**
 * Strips any prefix before "permission denied", which is the exact text that legacy servers send
 * and users search for.
 */
const extractDenial = (message: string): string =>
  /permission denied.*/s.exec(withoutLibraryAdvice(message))?.[0] ?? 'permission denied';

const withoutLibraryAdvice = (message: string): string =>
  message.split(noSecretAdvicePrefix, 1).join('');

/**
 * The errors that are printed to a pipe as `NAME: detail`. Other errors are printed as the
 * name alone, because scripts may compare the whole line.
 */
const explainedNames: ReadonlySet<LegacyErrorName> = new Set([
  'BAD_PATH',
  'ISDIR',
  'NOTDIR',
  'UNKNOWN_VERB',
]);

function formatForPipe(error: ClusterError): string {
  const name = legacyErrorNames[error.code];
  if (name === null) return error.message;
  if (error.code === 'ERR_ACCESS_DENIED') return `OTHER: ${extractDenial(error.message)}`;
  if (name === 'OTHER') return `OTHER: ${error.message}`;
  const path = getErrorPath(error);
  if (path !== null) return `${name}: ${path}`;
  return explainedNames.has(name) ? `${name}: ${describeError(error)}` : name;
}

function describeError({ code, message: given }: ClusterError): string {
  // Remove the bare code, which ends the message when the node gave no details.
  const message = given.replace(
    new RegExp(`: ${code}$`),
    code === 'ERR_COMPACTED' ? ': it has been compacted' : '',
  );
  if (code === 'ERR_ACCESS_DENIED') {
    const reason = extractDenial(message);
    const remark = message.endsWith(ignoredSecretRemark) ? ignoredSecretRemark : '';
    return reason === 'permission denied' || remark !== ''
      ? `${reason}: add the secret to --address or DOOZER_URI as "&sk=SECRET"${remark}`
      : reason;
  }
  const mismatch = parseRevisionMismatch(message);
  if (mismatch?.guardRevision === 0 && mismatch.currentRevision > 0) {
    return `"${mismatch.path}" already exists, written at revision ${mismatch.currentRevision}`;
  }
  const next = advice[code];
  // A message that ends with a question already contains a suggestion.
  return next === undefined || message.endsWith('?') ? message : `${message}; ${next}`;
}

/**
 * A revision mismatch has its own status, so that scripts can distinguish it from a cluster
 * failure.
 */
const clusterErrorStatus = (error: ClusterError): number =>
  error.code === 'ERR_REV_MISMATCH' ? status.mismatch : status.failed;

/** Returns the exit status for an error. */
export function exitStatusFor(error: unknown): number {
  if (error instanceof CliError) return error.status;
  return error instanceof ClusterError ? clusterErrorStatus(error) : status.failed;
}

/**
 * Converts an error for --json. `effect` says whether the operation may have taken effect anyway.
 */
export function errorJson(error: unknown): Json {
  const exit = exitStatusFor(error);
  if (error instanceof ClusterError) {
    const { code, effect, retry } = error;
    const message = withoutLibraryAdvice(error.message);
    const more = {
      ...optional('path', getErrorPath(error)),
      ...optional('oldestRevision', oldestRevision(error)),
    };
    return { error: legacyErrorNames[code], code, message, ...more, effect, retry, status: exit };
  }
  const message = String((error as Error)?.message).replace(/^(?:Error|doozerd?): /, '');
  const effect = error instanceof CliError ? error.effect : 'unknown';
  return { error: null, code: null, message, effect, status: exit };
}

const optional = (name: string, value: string | number | null): { readonly [key: string]: Json } =>
  value === null ? {} : { [name]: value };

/** Formats any thrown value as one line, without a stack trace. The candidates of an ambiguous time follow it. */
export function formatErrorLine(error: unknown, isTerminal: boolean): string {
  if (error instanceof CliError) return error.message;
  if (!(error instanceof ClusterError))
    return `Error: ${oneLine(String((error as Error)?.message))}`;
  const [summary = '', ...candidates] = error.message.split(/\n(?= {2}doozer:\d+ )/);
  const shortened = candidates.length > 0 ? new ClusterError(error.code, summary) : error;
  const line = oneLine(errorText(shortened, isTerminal));
  return [`Error: ${line}`, ...candidates].join('\n');
}

export const oneLine = (text: string): string => text.replaceAll(/\s*\n\s*/g, ' ');
