import { type ErrorCode, fileLeaseWindow, noSession, textOf } from '../../base/index.ts';
import { errorFile, type Path } from '../../core/paths/index.ts';
import { type Author, type Command, describeReply, type Reply } from '../../core/tree/index.ts';
import type { Asked, History, Operation } from '../history.ts';
import { Violation } from '../witness.ts';
import { toldBy } from '../workloads/commands.ts';
import { isOfTurns } from '../workloads/turns.ts';
import { agrees } from './agrees.ts';
import { misplaced, notes } from './naive/commands.ts';
import type { NaiveTree } from './naive/tree.ts';
import { operationText } from './text.ts';

/** An executed command. It produced the revisions `before + 1` to `after`. */
export type Ran = {
  readonly command: Command;
  readonly session: number;
  readonly by: Author | null;
  readonly reply: Reply;
  readonly before: number;
  readonly after: number;
};

export type WritesParts = {
  readonly history: Pick<History, 'operations' | 'notDone'>;
  readonly tree: NaiveTree;
  /** Returns true for paths that writers outside the history also change. */
  readonly isShared: (path: string) => boolean;
};

/**
 * A request that has no unique mark, or that left only a record of its rejection. It took effect
 * after `floor`.
 */
type Unmarked = { readonly operation: Operation; readonly floor: number };

/** Errors that only the state machine returns. */
const ofTheTree: readonly ErrorCode[] = [
  'ERR_REV_MISMATCH',
  'ERR_NOT_DIRECTORY',
  'ERR_IS_DIRECTORY',
  'ERR_BAD_SLOT',
];

const isOpen = ({ told }: Operation): boolean => told === null || told.kind === 'unknown';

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
export class Writes {
  readonly #parts: WritesParts;
  readonly #marked = new Map<string, Operation>();
  readonly #ran = new Map<Operation, Ran>();
  /** Revisions produced by transactions, counters, sequential names and lease ends. */
  readonly #taken = new Set<number>();
  readonly #unmarked: Unmarked[] = [];

  constructor(parts: WritesParts) {
    this.#parts = parts;
    for (const operation of parts.history.operations) {
      const mark = markOf(operation.asked);
      if (mark !== null) this.#marked.set(mark, operation);
    }
  }

  /** Records a command that its session treated as new. */
  ran(ran: Ran): void {
    const { history, isShared } = this.#parts;
    const { by, command, session, reply, before, after } = ran;
    const isPlain = command.kind === 'set' || command.kind === 'delete' || command.kind === 'nop';
    if (!isPlain && reply.kind !== 'refused') {
      for (let at = before + 1; at <= after; at++) this.#taken.add(at);
    }
    const mark = markOf(command);
    if (mark === null) return;
    const operation = this.#marked.get(mark);
    if (operation === undefined) {
      if (command.kind === 'set' && history.notDone.has(bodyOf(command).trimEnd())) {
        throw new Violation(
          'outcome',
          `${mark.trimEnd()} ran at ${after}, although it was reported as having no effect`,
        );
      }
      // A client revokes its leases automatically when it closes.
      if (command.kind === 'revoke' || isOfTurns(command)) return;
      // The library prefetches keys, and the node draws the random bits.
      if (command.kind === 'takeKeys') return;
      if (command.kind === 'set' && isShared(command.path)) return;
      throw new Violation('exactlyOnce', `${mark} ran at ${after}, but no client requested it`);
    }
    // A client tried to revoke another client's lease.
    if (command.kind === 'revoke' && by?.name && by.name !== operation.workload) return;
    // A revoke outside a session comes from a closing client, so it is not the one that was
    // rejected earlier.
    const isFarewell = command.kind === 'revoke' && session === noSession;
    if (isFarewell && operation.told?.kind === 'refused') return;
    const first = this.#ran.get(operation);
    // A request rejected for overload may be retried under a new request number.
    const isOver = first?.reply.kind === 'refused' && first.reply.code === 'ERR_OVERLOADED';
    if (first !== undefined && command.kind === 'revoke') return;
    if (first !== undefined && !isOver) {
      throw new Violation(
        'exactlyOnce',
        `a request ran twice (${describeReply(first.reply)}, then ${describeReply(reply)}): ${operationText(operation)}`,
      );
    }
    this.#ran.set(operation, ran);
    if (reply.kind === 'applied') this.#checkGuard(operation, before);
  }

  /**
   * Returns the earliest revision after `floor` at which the write can have taken effect, or `null`
   * if that is unknown.
   */
  placeOf(operation: Operation, floor: number): number | null {
    const { asked, told } = operation;
    const ran = this.#ran.get(operation);
    if (ran !== undefined) return placeOfRan(operation, ran, floor);
    const isRefused = told?.kind === 'refused';
    const isUnmarked = asked.kind === 'delete' || asked.kind === 'nop';
    if (isUnmarked || (asked.kind === 'set' && isRefused)) {
      if (isRefused && !ofTheTree.includes(told.code)) return null;
      this.#unmarked.push({ operation, floor });
      if (isOpen(operation)) return null;
      const [place] = this.#placesOf({ operation, floor });
      return place ?? isNowhere(operation);
    }
    if (markOf(asked) === null || isOpen(operation) || isRefused) return null;
    return isNowhere(operation);
  }

  /**
   * Checks that every delete and nop was requested, and that each acknowledged or rejected unmarked
   * request has a distinct event.
   */
  check(): void {
    const { tree, isShared } = this.#parts;
    const found: number[] = [];
    for (let at = 1; at <= tree.revision; at++) {
      const event = tree.shown(at);
      if (event === undefined || event.kind === 'set' || this.#taken.has(at)) continue;
      if (!isShared(event.path) && !this.#isNote(at)) found.push(at);
    }
    const wishes = this.#unmarked.filter(({ operation }) => operation.told?.kind !== 'refused');
    const [extra] = unmatched(found, (at) => wishes.filter((wish) => this.#fits(wish, at)));
    if (extra !== undefined) {
      const { kind, path } = tree.shown(extra) ?? {};
      throw new Violation('exactlyOnce', `no client requested ${kind} ${path} at ${extra}`);
    }
    const told = this.#unmarked.filter(({ operation }) => !isOpen(operation));
    const [lost] = unmatched(told, (one) => [...this.#placesOf(one)]);
    if (lost !== undefined) isNowhere(lost.operation);
  }

  #checkGuard(operation: Operation, before: number): void {
    const { asked } = operation;
    if (asked.kind !== 'set') return;
    const code = this.#refusal(asked, before);
    if (code === null) return;
    throw new Violation(
      'guard',
      `a write succeeded after revision ${before}, but should have been rejected with ${code}: ${operationText(operation)}`,
    );
  }

  /** Returns the error with which the state at `before` rejects the write, or `null`. */
  #refusal({ path, guard }: { path: string; guard: number }, before: number): ErrorCode | null {
    return misplaced(this.#parts.tree, path as Path, guard, before);
  }

  /** Yields every revision at which the request can have taken effect. */
  *#placesOf(one: Unmarked): Generator<number> {
    for (let at = one.floor + 1; at <= one.operation.ceiling; at++)
      if (this.#fits(one, at)) yield at;
  }

  #fits({ operation, floor }: Unmarked, at: number): boolean {
    const { tree } = this.#parts;
    const { asked, told, ceiling } = operation;
    if (at <= floor || (!isOpen(operation) && at > ceiling) || this.#taken.has(at)) return false;
    if (asked.kind === 'nop') return tree.shown(at)?.kind === 'nop';
    if (asked.kind !== 'set' && asked.kind !== 'delete') return false;
    if (told?.kind === 'refused') {
      if (!this.#isNote(at, told.code)) return false;
      if (told.code === 'ERR_BAD_SLOT') return true;
      return this.#refusal(asked, at - 1) === told.code;
    }
    if (told?.kind === 'wrote' && told.revision !== null && told.revision !== at) return false;
    const { kind, path } = asked;
    const isThis = agrees({ kind, path }, tree.shown(at));
    return isThis && this.#refusal(asked, at - 1) === null;
  }

  /**
   * Returns true if the event records a rejection: a write to `/ctl/err`, or a nop if that path
   * cannot be written.
   */
  #isNote(at: number, code?: ErrorCode): boolean {
    const { tree } = this.#parts;
    const event = tree.shown(at);
    if (event?.kind === 'nop') return misplaced(tree, errorFile, -1, at - 1) !== null;
    return event?.path === errorFile && (code === undefined || event.body === notes[code]);
  }
}

function placeOfRan(operation: Operation, ran: Ran, floor: number): number | null {
  const { asked, told, ceiling } = operation;
  const { before, after, reply } = ran;
  // The legacy protocol does not always report the revision.
  const said = told?.kind === 'wrote' ? { ...told, revision: told.revision ?? undefined } : told;
  if (!isOpen(operation) && !agrees(said, toldBy(asked, reply))) {
    throw new Violation(
      'durable',
      `the response differs from the logged result ${describeReply(reply)}: ${operationText(operation)}`,
    );
  }
  if (asked.kind === 'grant' || asked.kind === 'revoke') return null;
  if (before < floor || (!isOpen(operation) && after > ceiling)) {
    throw new Violation(
      'linearizable',
      `a write ran between revisions ${before} and ${after}, but it started after ${floor} and completed when only ${ceiling} was applied: ${operationText(operation)}`,
    );
  }
  return isOpen(operation) ? null : after;
}

function isNowhere(operation: Operation): never {
  const [rule, what] =
    operation.told?.kind === 'refused'
      ? ['guard', 'rejected, but no concurrent state explains why']
      : ['durable', 'acknowledged, but not in the log'];
  throw new Violation(rule, `${what}: ${operationText(operation)}`);
}

/** Returns a key that identifies the request within a run, or `null` if it has none. */
function markOf(what: Asked | Command): string | null {
  switch (what.kind) {
    case 'set':
      return `set ${what.path} ${bodyOf(what)}`;
    case 'create':
      return `create ${bodyOf(what)}`;
    case 'count':
      return `count ${what.path} ${what.delta}`;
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

const bodyOf = ({ body }: { readonly body: string | Uint8Array }): string =>
  typeof body === 'string' ? body : textOf(body);

/**
 * Returns the items left unmatched by a maximum bipartite matching. If each side can be matched
 * separately, both can be matched at once (Mendelsohn and Dulmage).
 */
function unmatched<L, R>(left: readonly L[], partnersOf: (one: L) => readonly R[]): L[] {
  const takenBy = new Map<R, L>();
  const place = (one: L, tried: Set<R>): boolean =>
    partnersOf(one).some((other) => {
      if (tried.has(other)) return false;
      tried.add(other);
      const before = takenBy.get(other);
      if (before !== undefined && !place(before, tried)) return false;
      takenBy.set(other, one);
      return true;
    });
  return left.filter((one) => !place(one, new Set()));
}
