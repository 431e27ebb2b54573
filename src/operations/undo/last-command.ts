// Chooses the user's latest command that still has files to undo.
import { limits, undoActions } from '../../base/index.ts';
import type { MissingWrite } from '../history/retained-history.ts';
import type { NamedChange } from './named-changes.ts';
import type { FilePlan } from './plan.ts';
import { toChangeTarget, type UndoTarget } from './request.ts';
import type { Selection } from './selection.ts';

type Author = { readonly name: string; readonly address: string };

/** A later change that the user may mean instead of the chosen one. */
export type LastCommandDoubt =
  | { readonly kind: 'missingWrite'; readonly write: MissingWrite }
  | { readonly kind: 'notUndoable' | 'otherAddress'; readonly change: NamedChange };

type LastCommandChoice = {
  readonly last: NamedChange | null;
  /** The user's later undos and web edits that are still in force, latest first. */
  readonly skipped: readonly NamedChange[];
  /** Those of `skipped` that the user is as likely to mean as `last`. */
  readonly rivals: readonly NamedChange[];
  readonly doubt: LastCommandDoubt | null;
};

/** Takes the result of `listNamedChanges`. `reader` is the user, as the node sees them. */
export async function chooseLastCommand(
  named: {
    readonly changes: readonly NamedChange[];
    readonly missingWrites: readonly MissingWrite[];
  },
  selection: Selection,
  reader: Author,
  planChange: (target: UndoTarget) => Promise<FilePlan>,
): Promise<LastCommandChoice> {
  const { changes, missingWrites } = named;
  // A browser often has another address than the shell.
  const isUsers = (change: NamedChange): boolean =>
    isCommandOf(reader, change) || (change.client === 'web' && change.by.name === reader.name);
  // Omitting the undos of the user's changes makes a repeated --last step back instead of redoing.
  const remaining = changes.filter(({ undoes }) => undoes === null || !isUsers(undoes));
  const candidates = remaining.filter(
    (change) => change.logged !== null && isCommandOf(reader, change),
  );
  const last = await findFirstOpen(selection, candidates, planChange);
  const skipped = changes
    .slice(0, last === null ? undefined : changes.indexOf(last))
    .filter((change) => isUsers(change) && !isStepBack(change, last, isUsers));
  const rivals = skipped.filter(
    ({ action, client }) => client === 'web' || action === undoActions.forced,
  );
  if (last === null) return { last, skipped, rivals, doubt: null };

  const undone = new Set(changes.map(({ logged, undoes }) => logged && undoes));
  const later = remaining.slice(0, remaining.indexOf(last)).filter((change) => !undone.has(change));
  const write = missingWrites.findLast(
    ({ by, revision }) => revision > last.firstRevision && by && isSameAuthor(by, reader),
  );
  const doubt: LastCommandDoubt | null =
    write === undefined ? findDoubt(later, reader) : { kind: 'missingWrite', write };
  return { last, skipped, rivals, doubt };
}

const isSameAuthor = (a: Author, b: Author): boolean =>
  a.name === b.name && a.address === b.address;

const isCommandOf = (reader: Author, { by, client }: NamedChange): boolean =>
  client === 'command' && isSameAuthor(by, reader);

/**
 * Returns true if a change that follows the user's last open command needs no mention: it is undone, or
 * only took back what they did after that command. `findDoubt` covers their other commands.
 */
function isStepBack(
  { action, client, logged, undoes }: NamedChange,
  last: NamedChange | null,
  isUsers: (change: NamedChange) => boolean,
): boolean {
  if (logged === null || logged.undone === 'all') return true;
  if (undoes === null || !isUsers(undoes)) return client !== 'web';
  if (action === undoActions.last) return true;
  return action !== undoActions.forced && undoes.firstRevision >= (last?.firstRevision ?? 0);
}

/** Only its plan shows whether a command is undone, because an undo may have failed or covered a part. */
async function findFirstOpen(
  selection: Selection,
  candidates: readonly NamedChange[],
  planChange: (target: UndoTarget) => Promise<FilePlan>,
): Promise<NamedChange | null> {
  for (const candidate of candidates.slice(0, limits.undoLastCommandsMax)) {
    const plan = await planChange(toChangeTarget(selection, { kind: 'id', id: candidate.id }));
    if (plan.changes.length + plan.rewrites.length + plan.queueMoves.sourceByTarget.size > 0)
      return candidate;
  }
  return null;
}

function findDoubt(later: readonly NamedChange[], reader: Author): LastCommandDoubt | null {
  const own = later.find((change) => isCommandOf(reader, change));
  if (own !== undefined) return { kind: 'notUndoable', change: own };
  // One machine can have another address for each node.
  const similar = later.find(
    ({ by, client, logged }) => logged !== null && by.name === reader.name && client === 'command',
  );
  return similar === undefined ? null : { kind: 'otherAddress', change: similar };
}
