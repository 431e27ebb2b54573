import {
  type ClientEvent,
  type ClientHistory,
  checkWatch,
  createCounts,
  findEventMismatch,
  findFirstDifference,
  shownBody as formatValue,
  type HistoryOperation,
  matchesPartially,
  NaiveTree,
  OutcomeChecker,
  Violation,
  WriteChecker,
} from '../../../sim/index.ts';
import { decodeUtf8, utf8 } from '../../../src/base/index.ts';
import type { Path } from '../../../src/core/paths/index.ts';
import type { FinalState } from './read-finals.ts';

/** Only the drill writes below this directory. */
const drillDirectory = '/drill/';
/**
 * A node without a quorum responds to REV after 5 s with its local revision. A response that took
 * at least this long may therefore be stale.
 */
export const localRevMs = 4900;

export type RecordedRun = {
  readonly history: Pick<ClientHistory, 'operations' | 'noEffectWriteBodies' | 'watches'>;
  /** The final state of each node that was read. */
  readonly finals: readonly FinalState[];
  /** The revision before the drill. */
  readonly baseline: number;
  /** The revision up to which every watch must have delivered all events. */
  readonly newest: number;
};

/**
 * Checks a recorded run with the simulator's rules (docs/internals/simulator.md). The Raft log is
 * not available here, so the history is reconstructed from the reports of nodes and watches, which
 * must all agree.
 *
 * @throws Violation for the first rule that is broken.
 */
export function check({ history, finals, baseline, newest }: RecordedRun): void {
  const tree = replay({ history, finals, baseline, newest });
  for (const final of finals) checkFinal(final, tree, baseline);
  boundRevisions(history.operations, newest);
  const writeChecker = new WriteChecker({
    history,
    tree,
    isWrittenExternally: (path) => !path.startsWith(drillDirectory),
  });
  for (const { kind, path, body, revision } of tree.matchingEvents(`${drillDirectory}**`, 1)) {
    if (kind !== 'set') continue;
    const command = { kind, path: path as Path, body: utf8(body), guard: -1 };
    const reply = { kind: 'applied', revision: revision as never } as const;
    writeChecker.recordExecuted({
      command,
      reply,
      session: 0,
      by: null,
      revisionBefore: revision - 1,
      revisionAfter: revision,
    });
  }
  new OutcomeChecker({
    history,
    tree,
    writeChecker,
    counts: createCounts(),
    getEntryEndRevision: (revision) => revision,
    mayHaveSkippedQuorum: ({ tookMs }) => tookMs >= localRevMs,
    hasMonotonicRevisions: (client) => client.startsWith('lib'),
    hasSession: () => false,
  }).check();
  for (const watch of history.watches) {
    const notes = watch.receivedItems.filter(
      (note) => note.kind !== 'event' || note.event.revision <= newest,
    );
    checkWatch({ ...watch, receivedItems: notes }, tree, true);
  }
}

/** Rebuilds the tree. All sources must report the same change for each revision. */
function replay({ history, finals, baseline, newest }: RecordedRun): NaiveTree {
  const changes = new Map<number, ClientEvent>();
  const take = (source: string, change: ClientEvent): void => {
    const other = changes.get(change.revision);
    const isNew = other === undefined || (other.by === undefined && change.by !== undefined);
    if (isNew) changes.set(change.revision, change);
    else if (!matchesPartially(change, other)) {
      throw new Violation(
        'stateMachine',
        `${source} reports ${formatValue(change)}, but others report ${formatValue(other)}`,
      );
    }
  };
  for (const { node, changes } of finals) for (const change of changes) take(node, change);
  for (const { workload, receivedItems: notes } of history.watches) {
    for (const note of notes) if (note.kind === 'event') take(workload, note.event);
  }
  const tree = new NaiveTree();
  for (let revision = 1; revision <= newest; revision++) {
    const change = changes.get(revision);
    if (change !== undefined) {
      const { by = null } = change;
      tree.beginCommand({ by, wallSeconds: (by?.time ?? 0) / 1000 });
      tree.applyEvent({ ...change, path: change.path as Path, body: utf8(change.body) });
    } else if (revision <= baseline) tree.nop();
    else throw new Violation('revision', `no node or watch reports revision ${revision}`);
  }
  return tree;
}

/**
 * Verifies that a node has every change since its oldest revision, and that its files are the
 * result of the history.
 */
function checkFinal({ node, oldest, changes, files }: FinalState, tree: NaiveTree, from: number) {
  const fault = findEventMismatch(changes, tree, { glob: '/**', from: oldest, to: tree.revision });
  if (fault !== null) throw new Violation('revision', `${node} ${fault}`);
  const isFromDrill = ({ path, revision }: { path: string; revision: number }): boolean =>
    revision > from || path.startsWith(drillDirectory);
  const replayed = tree.walk('/**').map(([path, { body, changed }]) => {
    return { path, body: decodeUtf8(body), revision: changed };
  });
  const [expected, actual] = [replayed.filter(isFromDrill), files.filter(isFromDrill)];
  const at = findFirstDifference(expected, actual);
  if (at === -1) return;
  throw new Violation(
    'model',
    `${node} has ${formatValue(actual[at])} instead of ${formatValue(expected[at])}`,
  );
}

/**
 * Sets an upper bound on each operation's revision: it is lower than that of any write that started
 * after the response.
 */
function boundRevisions(operations: readonly HistoryOperation[], newest: number): void {
  const moments = operations.flatMap((operation) => [
    { at: operation.beganAt, operation, isEnd: false },
    { at: operation.endedAt ?? Number.POSITIVE_INFINITY, operation, isEnd: true },
  ]);
  let ceiling = newest;
  for (const { operation, isEnd } of moments.sort((a, b) => b.at - a.at)) {
    if (isEnd) operation.ceiling = ceiling;
    else if (operation.told?.kind === 'wrote' && operation.told.revision !== null) {
      ceiling = Math.min(ceiling, operation.told.revision - 1);
    }
  }
}
