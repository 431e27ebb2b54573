import {
  AssertionError,
  clusterTime,
  expiryAuthorName,
  type LogIndex,
  type Term,
} from '../../src/base/index.ts';
import {
  apply,
  type Change,
  type CommandEnvelope,
  type Event,
  emptyTree,
  noAuthorship,
  type Reply,
  type TreeState,
} from '../../src/core/tree/index.ts';
import { decodeEnvelope } from '../../src/protocol/index.ts';
import { Violation } from '../witness.ts';
import type { Counts } from './counts.ts';
import { type EventTable, isSameEvent } from './events.ts';
import { findFirstDifference, matchesPartially } from './matches-partially.ts';
import type { ExpectedOutcome, ReferenceModel } from './naive/model.ts';
import { formatPosition, type SeenEntry } from './seen-entries.ts';
import { formatValue } from './text.ts';
import { describeReply } from './tree/describe.ts';
import { checkTree } from './tree/invariants.ts';
import type { WriteChecker } from './writes.ts';

/** The rule to report when a command of each kind misbehaves. */
const ruleByCommand = {
  set: 'guard',
  delete: 'guard',
  deleteTree: 'guard',
  nop: 'guard',
  create: 'sequence',
  count: 'counter',
  transaction: 'transaction',
  grant: 'lease',
  enqueue: 'sequence',
  revoke: 'lease',
  expire: 'lease',
  expireFiles: 'expiry',
  advanceTime: 'expiry',
  checkpoint: 'lease',
  found: 'guard',
  publish: 'guard',
  raiseVersion: 'guard',
  takeKeys: 'keys',
  etcd: 'guard',
  unreadable: 'guard',
} as const;

/** A committed entry and its result. It produced the revisions `before + 1` to `after`. */
export type ReplayedEntry = {
  readonly index: number;
  readonly term: number;
  /** `null` for a leader's first entry and for a membership entry. */
  readonly envelope: CommandEnvelope | null;
  readonly reply: Reply | null;
  readonly revisionBefore: number;
  readonly revisionAfter: number;
  readonly events: readonly Event[];
};

export type CommandCheckerDeps = {
  readonly counts: Counts;
  readonly eventTable: EventTable;
  readonly referenceModel: ReferenceModel;
  readonly writeChecker: Pick<WriteChecker, 'recordExecuted'>;
  readonly etcd?: {
    readonly onReplayed: (entry: ReplayedEntry, after: TreeState) => void;
    readonly compareState: (id: string, view: TreeState) => void;
  };
  /** The final state of each node, by node id. */
  readonly finalStatesByNode: ReadonlyMap<string, TreeState>;
};

/**
 * Replays the committed log on the real tree and on an independent reference model, and checks
 * these rules:
 *
 * - `stateMachine`: a replay on a fresh tree produces the events that the nodes emitted, regardless
 *   of snapshots, restarts and stops.
 * - `exactlyOnce`: a repeated session request gets the cached reply and has no effect. A request
 *   that cannot be told from an old one never runs (S1, S2).
 * - `transaction`, `sequence`, `counter`, `lease`, `expiry`, `guard`: each command is atomic, and its effect
 *   and reply match the model.
 * - `model`: the final state of each node matches the model.
 * - `tree`: the final state is consistent (T1 to T7).
 */
export class CommandChecker {
  readonly #deps: CommandCheckerDeps;
  readonly #entryEndRevisionByRevision = new Map<number, number>();
  /** The revision after each entry, by log index. */
  readonly #revisionByIndex = [0];

  constructor(deps: CommandCheckerDeps) {
    this.#deps = deps;
  }

  replay(committed: readonly SeenEntry[]): void {
    const { eventTable: emitted } = this.#deps;
    let state = emptyTree();
    for (const made of committed.slice(1)) {
      const envelope = decodeEntryCommand(made);
      const { tree } = this.#deps.referenceModel;
      tree.clusterTime = Math.max(tree.clusterTime, made.time);
      tree.behaviourVersion = state.behaviourVersion;
      const done = apply(state, toChange(made, envelope));
      for (const event of done.events) {
        const other = emitted.at(event.revision);
        if (other !== undefined && isSameEvent(other, event)) continue;
        throw new Violation(
          'stateMachine',
          `entry ${formatPosition(made)} produces ${formatValue(event)}, but the nodes emitted ${formatValue(other)}`,
        );
      }
      const { index, term } = made;
      const [revisionBefore, revisionAfter] = [state.revision, done.state.revision];
      const entry = {
        index,
        term,
        envelope,
        revisionBefore,
        revisionAfter,
        reply: done.reply,
        events: done.events,
      };
      this.#deps.etcd?.onReplayed(entry, done.state);
      this.checkEntry(entry);
      tree.recordTime(done.state.behaviourVersion);
      state = done.state;
    }
    if (emitted.highestRevision <= state.revision) return;
    throw new Violation(
      'stateMachine',
      `the nodes emitted ${formatValue(emitted.at(emitted.highestRevision))}, but the log ends at revision ${state.revision}`,
    );
  }

  /** Returns the last revision of the entry that produced `revision`. */
  readonly getEntryEndRevision = (revision: number): number =>
    this.#entryEndRevisionByRevision.get(revision) ?? revision;

  /** The revision after the entry at `index`. */
  readonly revisionAt = (index: number): number => this.#revisionByIndex[index] ?? 0;

  checkEntry(step: ReplayedEntry): void {
    const { envelope, reply, events, revisionBefore, revisionAfter, index } = step;
    this.#revisionByIndex[index] = revisionAfter;
    const { referenceModel, finalStatesByNode } = this.#deps;
    if (envelope === null || reply === null || isInternalCommand(envelope)) {
      referenceModel.tree.beginCommand(envelope ?? noAuthorship);
      for (const event of events) referenceModel.tree.applyEvent(event);
    } else this.#checkCommand(step, envelope, reply);
    for (let at = revisionBefore + 1; at < revisionAfter; at++)
      this.#entryEndRevisionByRevision.set(at, revisionAfter);
    for (const [id, view] of finalStatesByNode)
      if (view.appliedIndex === index) this.#compareState(id, view);
  }

  #checkCommand(step: ReplayedEntry, envelope: CommandEnvelope, reply: Reply): void {
    const { referenceModel, writeChecker } = this.#deps;
    const expected = referenceModel.apply(step, envelope, reply);
    const { lastCommandEvents } = referenceModel.tree;
    if (
      !matchesPartially(lastCommandEvents, step.events) ||
      !matchesPartially(expected.reply, reply)
    ) {
      const rule =
        expected.requestStatus === 'new' ? ruleByCommand[envelope.command.kind] : 'exactlyOnce';
      throw new Violation(
        rule,
        `entry ${formatPosition(step)}, ${formatValue(envelope)} (${expected.requestStatus}), produces ${formatValue(step.events)} and replies ${describeReply(reply)}; expected ${formatValue(lastCommandEvents)} and ${describeReply(expected.reply)}`,
      );
    }
    this.#countCoverage(envelope, expected);
    if (expected.requestStatus === 'new')
      writeChecker.recordExecuted({ ...step, ...envelope, reply });
  }

  #countCoverage({ command }: CommandEnvelope, { requestStatus, reply }: ExpectedOutcome): void {
    const { counts, referenceModel } = this.#deps;
    const lastEventCount = referenceModel.tree.lastCommandEvents.length;
    if (requestStatus === 'answered') counts.answeredAgain++;
    else if (requestStatus === 'lost') counts.sessionsLost++;
    else if (requestStatus === 'number') counts.numbersRefused++;
    else if (reply.kind === 'refused' && reply.code === 'ERR_QUOTA_EXCEEDED')
      counts.quotaRefusals++;
    if (requestStatus !== 'new' || reply.kind === 'refused') return;
    const [first] = referenceModel.tree.lastCommandEvents;
    if (command.kind !== 'expireFiles' && first?.by?.name === expiryAuthorName)
      counts.overdueWrites++;
    if (command.kind === 'grant' || command.kind === 'enqueue') counts.leasesGranted++;
    else if (command.kind === 'revoke') counts.leasesRevoked++;
    else if (command.kind === 'expire') counts.leasesExpired += command.leases.length;
    else if (command.kind === 'expireFiles') counts.filesExpired += lastEventCount;
    else if (command.kind === 'advanceTime') counts.timeAdvances++;
    else if (command.kind === 'create') counts.sequences++;
    else if (command.kind === 'count') counts.counts++;
    else if (reply.kind === 'deleted') counts.subtreeFiles += reply.count;
    else if (reply.kind === 'keys') counts.keySets++;
    else if (reply.kind === 'decided') counts[reply.succeeded ? 'ifTrue' : 'ifFalse']++;
  }

  #compareState(id: string, view: TreeState): void {
    const { tree, leases } = this.#deps.referenceModel;
    const check = (what: string, made: readonly unknown[], held: readonly unknown[]): void => {
      const at = findFirstDifference(made, held);
      if (at === -1) return;
      throw new Violation(
        'model',
        `${id} at index ${view.appliedIndex} has the ${what} ${formatValue(held[at])}, but the log produces ${formatValue(made[at])}`,
      );
    };
    check('file', tree.walk('/**'), [...view.files.entries()]);
    const made = [...leases.values()].map(({ id, lengthMs, owner, ackedBelow, cachedReplies }) => ({
      id,
      lengthMs,
      owner,
      ackedBelow,
      files: tree.getLeasePaths(id),
      replies: [...cachedReplies]
        .map(([seq, reply]) => ({ seq, reply }))
        .sort((a, b) => a.seq - b.seq),
    }));
    const held = [...view.leases.entries()].map(([, { id, lengthMs, owner, files, session }]) => ({
      id,
      lengthMs,
      owner,
      ackedBelow: session?.ackedBelow ?? 1,
      files: [...files.entries()].map(([path]) => path),
      replies: [...(session?.replies ?? [])].map(({ seq, reply }) => ({ seq, reply })),
    }));
    check(
      'lease',
      made,
      held.sort((a, b) => a.id - b.id),
    );
    this.#deps.etcd?.compareState(id, view);
    try {
      checkTree(view);
    } catch (error) {
      if (!(error instanceof AssertionError)) throw error;
      throw new Violation('tree', `${id} at revision ${view.revision}: ${error.message}`);
    }
  }
}

/** Returns the entry's command, or `null` if the entry is not a command. */
export const decodeEntryCommand = ({ payload }: SeenEntry): CommandEnvelope | null =>
  payload?.kind === 'command' ? decodeEnvelope(payload.bytes) : null;

function toChange(
  { index, term, time, membership }: SeenEntry,
  envelope: CommandEnvelope | null,
): Change {
  const at = { index: index as LogIndex, term: term as Term, time: clusterTime(time) };
  if (envelope !== null) return { ...at, body: { kind: 'command', envelope } };
  return {
    ...at,
    body: membership === null ? { kind: 'nothing' } : { kind: 'membership', membership },
  };
}

/** Returns true for commands that the nodes issue themselves, including the bootstrap. */
const isInternalCommand = ({ command: { kind } }: CommandEnvelope): boolean =>
  kind === 'found' || kind === 'publish' || kind === 'raiseVersion' || kind === 'unreadable';
