import type { ErrorBoundary } from '../../../../base/index.ts';
import {
  accessDirectory,
  controlDirectory,
  type Glob,
  keySpaceFile,
  type Path,
  seenDirectory,
} from '../../../../core/paths/index.ts';
import {
  type Author,
  type Command,
  type EtcdTxn,
  formatAuthChange,
  type Operation,
  type Reply,
} from '../../../../core/tree/index.ts';
import type { Logger } from '../../../../io/interfaces/index.ts';
import type { ProposalWaiter } from '../../../node/index.ts';
import { type RangePaths, toRangePaths } from './etcd-ranges.ts';

const controlPrefix = `${controlDirectory}/`;
const accountPrefixes = [`${accessDirectory}/`, `${seenDirectory}/`];
/** The maximum number of changes listed in one audit log line, which keeps the line readable. */
const changesMax = 8;

type EtcdWrite = { readonly kind: 'put' | 'deleteRange'; readonly paths: RangePaths };
type Change = Command | Operation | EtcdWrite;

/** Logs an administrative action with its author and outcome. */
export function audit(logger: Logger, author: Author, what: string, outcome: string): void {
  logger.info({ client: author.name, from: author.address, what, outcome }, 'audit');
}

/** Returns true if `command` may write below `/ctl`. */
export const mayChangeControlFiles = (command: Command): boolean =>
  command.kind !== 'etcd' && writes(command, isInControl);

/** Returns true if `command` may change client accounts or their last-seen records. */
export const mayChangeAccounts = (command: Command): boolean =>
  writes(command, (path) => accountPrefixes.some((directory) => path.startsWith(directory)));

/** Returns true if `command` changes users or roles, or may change a file that matches one of `globs`. */
export const isAuditedForAllClients = (command: Command, globs: readonly Glob[]): boolean =>
  (command.kind === 'etcd' && command.action.kind === 'auth') ||
  (globs.length > 0 && writes(command, matchesAnyGlob(globs)));

/** If `isPrefix` is true, `path` is only the start of the file's path. */
type PathPredicate = (path: string, isPrefix: boolean) => boolean;

const isInControl: PathPredicate = (path) => path.startsWith(controlPrefix);

const matchesAnyGlob =
  (globs: readonly Glob[]): PathPredicate =>
  (path, isPrefix) =>
    globs.some((glob) => (isPrefix ? glob.mayStartWith(path) : glob.matches(path as Path)));

function writes(change: Change, matches: PathPredicate): boolean {
  if (change.kind === 'transaction') {
    const { ifTrue, ifFalse } = change;
    return [ifTrue, ifFalse].some((branch) => branch.some((each) => writes(each, matches)));
  }
  if (change.kind === 'etcd') {
    return getExecutedChanges(change, null).some((each) => writes(each, matches));
  }
  const path = getWrittenPath(change);
  return path !== null && matches(path, 'prefix' in change || isRange(change));
}

const isRange = (change: Change): boolean =>
  change.kind === 'deleteTree' ||
  (change.kind !== 'expireFiles' && 'paths' in change && !change.paths.isExact);

/** Returns the path or path prefix that `change` writes, or `null` if there is none. */
function getWrittenPath(change: Change): string | null {
  switch (change.kind) {
    case 'set':
    case 'delete':
    case 'count':
      return change.path;
    case 'create':
    case 'enqueue':
      return change.prefix;
    case 'deleteTree':
      return change.isCheck ? null : change.path.replace(/\/?$/, '/');
    case 'put':
    case 'deleteRange':
      return change.paths.pathOrPrefix;
    case 'takeKeys':
      // Taking keys is routine; only setting the counter is audited.
      return change.begin === null ? null : keySpaceFile(change.space);
    default:
      return null;
  }
}

/**
 * Wraps `waiter` so that the command's changes below `/ctl` or matching `globs` are logged with
 * their outcome.
 */
export const withAudit = (
  logger: Logger,
  author: Author,
  command: Command,
  waiter: ProposalWaiter & Required<ErrorBoundary>,
  globs: readonly Glob[],
): ProposalWaiter & ErrorBoundary => ({
  onApplied: (reply) => {
    try {
      const what = formatCommand(command, reply, globs);
      // The branch that the transaction took may not touch any audited path.
      if (what !== '') audit(logger, author, what, formatOutcome(reply));
    } catch (error) {
      return waiter.onException(error);
    }
    waiter.onApplied(reply);
  },
  onFailed: (error) => {
    try {
      audit(logger, author, formatCommand(command, null, globs), error.code);
    } catch (thrown) {
      return waiter.onException(thrown);
    }
    waiter.onFailed(error);
  },
  onException: (error) => waiter.onException(error),
  isOverdue: waiter.isOverdue,
});

function formatOutcome(reply: Reply): string {
  if (reply.kind === 'refused') return reply.code;
  if (reply.kind === 'etcd' && reply.outcome.kind === 'rejected') return reply.outcome.reason;
  return `revision ${reply.revision}`;
}

/** Lists the writes of the branches that were taken, or of all branches if that is unknown. */
function listEtcdWrites(txn: EtcdTxn, branches: Iterator<boolean> | null): EtcdWrite[] {
  const { success, failure } = txn;
  const succeeded = branches?.next().value === true;
  const operations = branches === null ? [...success, ...failure] : succeeded ? success : failure;
  return operations.flatMap((operation) => {
    if (operation.kind === 'range') return [];
    if (operation.kind === 'txn') return listEtcdWrites(operation, branches);
    const range = operation.kind === 'put' ? { key: operation.key, rangeEnd: '' } : operation;
    return [{ kind: operation.kind, paths: toRangePaths(range) }];
  });
}

function getExecutedChanges(command: Command, reply: Reply | null): readonly Change[] {
  if (command.kind === 'etcd') {
    if (command.action.kind !== 'txn') return [];
    const outcome = reply?.kind === 'etcd' ? reply.outcome : null;
    const branches = outcome?.kind === 'decided' ? outcome.branches.values() : null;
    return listEtcdWrites(command.action, branches);
  }
  if (command.kind !== 'transaction') return [command];
  if (reply?.kind !== 'decided') return [...command.ifTrue, ...command.ifFalse];
  return reply.succeeded ? command.ifTrue : command.ifFalse;
}

function formatCommand(command: Command, reply: Reply | null, globs: readonly Glob[]): string {
  if (command.kind === 'etcd' && command.action.kind === 'auth')
    return formatAuthChange(command.action.change);
  const isAudited = matchesAnyGlob(globs);
  const texts = getExecutedChanges(command, reply)
    .filter((change) => writes(change, isInControl) || writes(change, isAudited))
    .map((change) => `${change.kind} ${getWrittenPath(change)}${isRange(change) ? '**' : ''}`);
  const more = texts.length > changesMax ? [`${texts.length - changesMax} more`] : [];
  return [...texts.slice(0, changesMax), ...more].join(', ');
}
