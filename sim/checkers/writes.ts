import { decodeUtf8, type ErrorCode, fileLeaseWindow, noSession } from '../../src/base/index.ts';
import { errorFile, type Path, rosterFile } from '../../src/core/paths/index.ts';
import { type Author, type Command, operatorName, type Reply } from '../../src/core/tree/index.ts';
import type { ClientHistory, ClientRequest, HistoryOperation } from '../history.ts';
import { Violation } from '../witness.ts';
import { replyToResponse } from '../workloads/commands.ts';
import { isLockCommand, isPresenceCommand } from '../workloads/locks.ts';
import { matchesPartially } from './matches-partially.ts';
import { errorTexts, findWriteError } from './naive/commands.ts';
import type { NaiveTree } from './naive/tree.ts';
import { formatOperation } from './text.ts';
import { describeReply } from './tree/describe.ts';

/** An executed command. It produced the revisions `revisionBefore + 1` to `revisionAfter`. */
export type ExecutedCommand = {
  readonly command: Command;
  readonly session: number;
  readonly by: Author | null;
  readonly reply: Reply;
  readonly revisionBefore: number;
  readonly revisionAfter: number;
};

export type WriteCheckerDeps = {
  readonly history: Pick<ClientHistory, 'operations' | 'noEffectWriteBodies'>;
  readonly tree: NaiveTree;
  /** Returns true for paths that writers outside the history also change. */
  readonly isWrittenExternally: (path: string) => boolean;
};

/**
 * A request that cannot be identified in the log by a unique value, or that left only a record of
 * its rejection. It took effect after revision `floor`.
 */
type UnmarkedRequest = { readonly operation: HistoryOperation; readonly afterRevision: number };

/** Errors that only the state machine returns. */
const treeErrorCodes: readonly ErrorCode[] = [
  'ERR_REV_MISMATCH',
  'ERR_NOT_DIRECTORY',
  'ERR_IS_DIRECTORY',
  'ERR_BAD_SLOT',
];

const hasUnknownOutcome = ({ told }: HistoryOperation): boolean =>
  told === null || told.kind === 'unknown';

/**
 * Matches client writes with executed commands. Most writes carry a unique mark (a body, a delta or
 * a lease length); deletes and nops are matched by time. Checks these rules:
 *
 * - `exactlyOnce`: no request ran twice, in any session, and every command was requested.
 * - `durable`: responses match what happened, and a write reported as having no effect had none.
 * - `guard`: the preceding state allowed each successful write and forbade each rejected one.
 * - `linearizable`: a write ran after all operations that completed before it started, and before
 *   its response.
 */
export class WriteChecker {
  readonly #deps: WriteCheckerDeps;
  readonly #operationsByUniqueValue = new Map<string, HistoryOperation>();
  readonly #executedByOperation = new Map<HistoryOperation, ExecutedCommand>();
  /** Revisions produced by transactions, counters, sequential names, lease ends and expiries. */
  readonly #compoundCommandRevisions = new Set<number>();
  readonly #unmarkedRequests: UnmarkedRequest[] = [];
  /** The model has explained these rejections, also those that an overdue file makes look wrong. */
  readonly #rejectedByRevision = new Map<number, ExecutedCommand>();

  constructor(deps: WriteCheckerDeps) {
    this.#deps = deps;
    for (const operation of deps.history.operations) {
      const mark = getMark(operation.asked);
      if (mark !== null) this.#operationsByUniqueValue.set(mark, operation);
    }
  }

  /** Records a command that its session treated as new. */
  recordExecuted(ran: ExecutedCommand): void {
    const { history, isWrittenExternally } = this.#deps;
    const { by, command, session, reply, revisionBefore, revisionAfter } = ran;
    const isPlain = command.kind === 'set' || command.kind === 'delete' || command.kind === 'nop';
    // A plain write has only the last revision. Any others are those of overdue files.
    const lastCompound = reply.kind === 'refused' ? 0 : revisionAfter - (isPlain ? 1 : 0);
    for (let at = revisionBefore + 1; at <= lastCompound; at++)
      this.#compoundCommandRevisions.add(at);
    if (reply.kind === 'refused' && revisionAfter > revisionBefore)
      this.#rejectedByRevision.set(revisionAfter, ran);
    const mark = getMark(command);
    if (mark === null) return;
    const operation = this.#operationsByUniqueValue.get(mark);
    if (operation === undefined) {
      if (
        command.kind === 'set' &&
        history.noEffectWriteBodies.has(getBodyText(command).trimEnd())
      ) {
        throw new Violation(
          'outcome',
          `${mark.trimEnd()} ran at ${revisionAfter}, although it was reported as having no effect`,
        );
      }
      // A client revokes its leases automatically when it closes.
      if (command.kind === 'revoke' || isLockCommand(command) || isPresenceCommand(command)) return;
      if (command.kind === 'transaction' && command.compares[0]?.path === rosterFile) return;
      // The library prefetches keys, and the node draws the random bits.
      if (command.kind === 'takeKeys') return;
      if (command.kind === 'set' && isWrittenExternally(command.path)) return;
      throw new Violation(
        'exactlyOnce',
        `${mark} ran at ${revisionAfter}, but no client requested it`,
      );
    }
    // A client tried to revoke another client's lease. Only such clients have names of their own.
    const isNamed = by?.name && by.name !== operatorName;
    if (command.kind === 'revoke' && isNamed && by.name !== operation.workload) return;
    // A revoke outside a session comes from a closing client, so it is not the one that was
    // rejected earlier.
    const isRevokeOnClose = command.kind === 'revoke' && session === noSession;
    if (isRevokeOnClose && operation.told?.kind === 'refused') return;
    const first = this.#executedByOperation.get(operation);
    // A request rejected for overload may be retried under a new request number.
    const wasOverloaded = first?.reply.kind === 'refused' && first.reply.code === 'ERR_OVERLOADED';
    if (first !== undefined && command.kind === 'revoke') return;
    if (first !== undefined && !wasOverloaded) {
      throw new Violation(
        'exactlyOnce',
        `a request ran twice (${describeReply(first.reply)}, then ${describeReply(reply)}): ${formatOperation(operation)}`,
      );
    }
    this.#executedByOperation.set(operation, ran);
    if (reply.kind === 'applied') this.#checkGuard(operation, revisionAfter - 1);
  }

  /**
   * Returns the earliest revision after `floor` at which the write can have taken effect, or `null`
   * if that is unknown.
   */
  linearize(operation: HistoryOperation, afterRevision: number): number | null {
    const { asked, told } = operation;
    const ran = this.#executedByOperation.get(operation);
    if (ran !== undefined) return linearizeExecuted(operation, ran, afterRevision);
    const isRefused = told?.kind === 'refused';
    const isUnmarked = asked.kind === 'delete' || asked.kind === 'nop';
    if (isUnmarked || (asked.kind === 'set' && isRefused)) {
      if (isRefused && !treeErrorCodes.includes(told.code)) return null;
      this.#unmarkedRequests.push({ operation, afterRevision });
      if (hasUnknownOutcome(operation)) return null;
      const [place] = this.#candidateRevisions({ operation, afterRevision });
      return place ?? failUnexplained(operation);
    }
    if (getMark(asked) === null || hasUnknownOutcome(operation) || isRefused) return null;
    return failUnexplained(operation);
  }

  /**
   * Checks that every delete and nop was requested, and that each acknowledged or rejected unmarked
   * request has a distinct event.
   */
  checkUnmarkedRequests(): void {
    const { tree, isWrittenExternally } = this.#deps;
    const found: number[] = [];
    for (let at = 1; at <= tree.revision; at++) {
      const event = tree.getClientEvent(at);
      if (event === undefined || event.kind === 'set' || this.#compoundCommandRevisions.has(at))
        continue;
      if (!isWrittenExternally(event.path) && !this.#isRejectionRecord(at)) found.push(at);
    }
    const requests = this.#unmarkedRequests.filter(
      ({ operation }) => operation.told?.kind !== 'refused',
    );
    const [extra] = findUnmatched(found, (at) =>
      requests.filter((request) => this.#canTakeEffectAt(request, at)),
    );
    if (extra !== undefined) {
      const { kind, path } = tree.getClientEvent(extra) ?? {};
      throw new Violation('exactlyOnce', `no client requested ${kind} ${path} at ${extra}`);
    }
    const told = this.#unmarkedRequests.filter(({ operation }) => !hasUnknownOutcome(operation));
    const [lost] = findUnmatched(told, (item) => [...this.#candidateRevisions(item)]);
    if (lost !== undefined) failUnexplained(lost.operation);
  }

  #checkGuard(operation: HistoryOperation, before: number): void {
    const { asked } = operation;
    if (asked.kind !== 'set') return;
    const code = this.#findError(asked, before);
    if (code === null) return;
    throw new Violation(
      'guard',
      `a write succeeded after revision ${before}, but should have been rejected with ${code}: ${formatOperation(operation)}`,
    );
  }

  /** Returns the error with which the state at `before` rejects the write, or `null`. */
  #findError({ path, guard }: { path: string; guard: number }, before: number): ErrorCode | null {
    return findWriteError(this.#deps.tree, path as Path, guard, before);
  }

  /** Yields every revision at which the request can have taken effect. */
  *#candidateRevisions(item: UnmarkedRequest): Generator<number> {
    for (let at = item.afterRevision + 1; at <= item.operation.ceiling; at++)
      if (this.#canTakeEffectAt(item, at)) yield at;
  }

  #canTakeEffectAt({ operation, afterRevision }: UnmarkedRequest, at: number): boolean {
    const { tree } = this.#deps;
    const { asked, told, ceiling } = operation;
    if (
      at <= afterRevision ||
      (!hasUnknownOutcome(operation) && at > ceiling) ||
      this.#compoundCommandRevisions.has(at)
    )
      return false;
    if (asked.kind === 'nop') return tree.getClientEvent(at)?.kind === 'nop';
    if (asked.kind !== 'set' && asked.kind !== 'delete') return false;
    if (told?.kind === 'refused') {
      if (!this.#isRejectionRecord(at, told.code)) return false;
      if (told.code === 'ERR_BAD_SLOT') return true;
      const { kind, path, guard } = asked;
      const logged = { command: { kind, path, guard }, reply: { code: told.code } };
      return (
        this.#findError(asked, at - 1) === told.code ||
        matchesPartially(logged, this.#rejectedByRevision.get(at))
      );
    }
    if (told?.kind === 'wrote' && told.revision !== null && told.revision !== at) return false;
    const { kind, path } = asked;
    const isMatch = matchesPartially({ kind, path }, tree.getClientEvent(at));
    return isMatch && this.#findError(asked, at - 1) === null;
  }

  /**
   * Returns true if the event records a rejection: a write to `/ctl/err`, or a nop if that path
   * cannot be written.
   */
  #isRejectionRecord(at: number, code?: ErrorCode): boolean {
    const { tree } = this.#deps;
    const event = tree.getClientEvent(at);
    if (event?.kind === 'nop') return findWriteError(tree, errorFile, -1, at - 1) !== null;
    return event?.path === errorFile && (code === undefined || event.body === errorTexts[code]);
  }
}

function linearizeExecuted(
  operation: HistoryOperation,
  ran: ExecutedCommand,
  floor: number,
): number | null {
  const { asked, told, ceiling } = operation;
  const { revisionBefore, revisionAfter, reply } = ran;
  // The legacy protocol does not always report the revision.
  const reported =
    told?.kind === 'wrote' ? { ...told, revision: told.revision ?? undefined } : told;
  if (!hasUnknownOutcome(operation) && !matchesPartially(reported, replyToResponse(asked, reply))) {
    throw new Violation(
      'durable',
      `the response differs from the logged result ${describeReply(reply)}: ${formatOperation(operation)}`,
    );
  }
  if (asked.kind === 'grant' || asked.kind === 'revoke') return null;
  if (revisionBefore < floor || (!hasUnknownOutcome(operation) && revisionAfter > ceiling)) {
    throw new Violation(
      'linearizable',
      `a write ran between revisions ${revisionBefore} and ${revisionAfter}, but it started after ${floor} and completed when only ${ceiling} was applied: ${formatOperation(operation)}`,
    );
  }
  return hasUnknownOutcome(operation) ? null : revisionAfter;
}

function failUnexplained(operation: HistoryOperation): never {
  const [rule, what] =
    operation.told?.kind === 'refused'
      ? ['guard', 'rejected, but no concurrent state explains why']
      : ['durable', 'acknowledged, but not in the log'];
  throw new Violation(rule, `${what}: ${formatOperation(operation)}`);
}

/** Returns a key that identifies the request within a run, or `null` if it has none. */
function getMark(what: ClientRequest | Command): string | null {
  switch (what.kind) {
    case 'set':
      return `set ${what.path} ${getBodyText(what)}`;
    case 'create':
      return `create ${getBodyText(what)}`;
    case 'count':
      return `count ${what.path} ${what.delta}`;
    case 'deleteTree':
      return `deleteTree ${what.from}`;
    case 'transact':
      return `transaction ${what.mark}`;
    case 'transaction':
      return `transaction ${what.compares[0]?.path}`;
    case 'grant':
      return 'window' in what && what.window > fileLeaseWindow ? null : `grant ${what.lengthMs}`;
    case 'revoke':
      return `revoke ${what.lease}`;
    case 'keys':
    case 'takeKeys':
      return what.random === 0 ? null : `keys ${what.random}`;
    default:
      return null;
  }
}

const getBodyText = ({ body }: { readonly body: string | Uint8Array }): string =>
  typeof body === 'string' ? body : decodeUtf8(body);

/**
 * Returns the items left unmatched by a maximum bipartite matching. If each side can be matched
 * separately, both can be matched at once (Mendelsohn and Dulmage).
 */
function findUnmatched<L, R>(left: readonly L[], partnersOf: (item: L) => readonly R[]): L[] {
  const takenBy = new Map<R, L>();
  const place = (item: L, tried: Set<R>): boolean =>
    partnersOf(item).some((other) => {
      if (tried.has(other)) return false;
      tried.add(other);
      const before = takenBy.get(other);
      if (before !== undefined && !place(before, tried)) return false;
      takenBy.set(other, item);
      return true;
    });
  return left.filter((item) => !place(item, new Set()));
}
