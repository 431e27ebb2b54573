// `doozer undo --last`: finds the user's latest command that still has files to undo.
import { escapeControls, limits, undoActions } from '../../../base/index.ts';
import { getRevisionBefore } from '../../../core/undo/index.ts';
import { withLongestHistory } from '../../../operations/history/longest-history.ts';
import { describeMissingWrite } from '../../../operations/undo/busy-files.ts';
import { listNamedChanges, type NamedChange } from '../../../operations/undo/named-changes.ts';
import { FilePlan } from '../../../operations/undo/plan.ts';
import type { Selection } from '../../../operations/undo/selection.ts';
import { formatTimestamp } from '../../../protocol/native/index.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import { formatAuthor } from '../../kit/output/records.ts';
import { formatDoozerCommand } from '../files/undo-advice.ts';
import type { CommandContext } from '../subcommand.ts';
import { BodyStore } from './body-store.ts';
import { describeChange, formatChangeTable } from './change-table.ts';
import type { UndoContext } from './options.ts';
import { fillPlan } from './sources.ts';

type Author = { readonly name: string; readonly address: string };

/** Every user without a secret of their own has one of these names. */
const sharedNames = ['', 'operator'];
const shownCandidatesMax = 10;

/**
 * Returns the id of the command, after printing whose it is.
 *
 * @throws CliError if there is none, if the user did something else since, or if --yes would confirm one
 * that may not be the last.
 */
export async function findLastCommand(context: UndoContext, selection: Selection): Promise<string> {
  const { options, printNotice } = context;
  const formatUndo = (...words: string[]): string =>
    formatDoozerCommand(context, 'undo', ...selection.words, ...words);
  const query = { glob: '/**', unit: 'revision', includesBodies: false } as const;
  const client = await context.connect();
  const { reader } = await client.admin.history({
    ...query,
    after: await client.revision(),
  });
  const isOwn = ({ by, client }: NamedChange): boolean =>
    client === 'command' && isSameAuthor(by, reader);
  // A browser often has another address than the shell.
  const isUsers = (change: NamedChange): boolean =>
    isOwn(change) || (change.client === 'web' && change.by.name === reader.name);
  const { changes, missingWrites } = await withLongestHistory(
    context,
    selection.enclosingGlob,
    (source) => listNamedChanges(source, selection),
  );
  // Omitting the undos of the user's changes makes a repeated --last step back instead of redoing.
  const remaining = changes.filter(({ undoes }) => undoes === null || !isUsers(undoes));
  const candidates = remaining.filter((change) => change.logged !== null && isOwn(change));
  const last = await findFirstOpen(context, selection, candidates);
  const skipped = changes
    .slice(0, last === null ? undefined : changes.indexOf(last))
    .filter((change) => isUsers(change) && !isStepBack(change, last, isUsers));
  const rivals = skipped.filter(
    ({ action, client }) => client === 'web' || action === undoActions.forced,
  );
  if (rivals.length > 0)
    throw createChoiceError(context, rivals, last, formatUndo('--change', 'CHANGE'));
  if (last === null) {
    const whose = ` from ${formatAuthor({ ...reader, time: 0 })}`;
    throw new CliError(
      `Error: the history has no recent command${whose} that is left to undo; to list all changes, run: ${formatUndo()}`,
      status.not,
    );
  }
  printNotice(
    `doozer: the last command is ${describe(last)}${last.target === null ? '' : ', which was an undo'}`,
  );

  if (skipped[0] !== undefined)
    printNotice(
      `doozer: warning: this passes over your later ${describe(skipped[0])}; to take that back instead, run: ${formatUndo('--change', skipped[0].id)}`,
    );
  const undone = new Set(changes.map(({ logged, undoes }) => logged && undoes));
  const later = remaining.slice(0, remaining.indexOf(last)).filter((change) => !undone.has(change));
  const missing = missingWrites.findLast(
    ({ by, revision }) => revision > last.firstRevision && by && isSameAuthor(by, reader),
  );
  const doubt =
    missing === undefined
      ? describeDoubt(later, reader, isOwn)
      : `your later change ${missing.changeId} cannot be undone from the history: ${describeMissingWrite(missing)}`;
  if (doubt !== null && context.lifts('undo-plan') && !options.dryRun)
    throw new CliError(
      `Error: ${doubt}; nothing was changed; omit --yes to see the plan first, or run: ${formatUndo('--change', last.id)}`,
    );
  if (doubt !== null) printNotice(`doozer: warning: ${doubt}`);
  else if (sharedNames.includes(last.by.name))
    printNotice(
      `doozer: warning: cannot tell whose command that is: everyone at ${last.by.address} without a secret of their own looks the same`,
    );
  return last.id;
}

const isSameAuthor = (a: Author, b: Author): boolean =>
  a.name === b.name && a.address === b.address;

function describe({ by, id, logged }: NamedChange): string {
  const text = logged && escapeControls(describeChange(logged));
  return `change ${id}, ${text ? `${text}, ` : ''}by ${formatAuthor(by)} at ${formatTimestamp(by.time)}`;
}

/**
 * Returns true if a change that follows the user's last open command needs no mention: it is undone, or
 * only took back what they did after that command. `describeDoubt` covers their other commands.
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

function createChoiceError(
  { isJson }: CommandContext,
  rivals: readonly NamedChange[],
  last: NamedChange | null,
  command: string,
): CliError {
  const shown = [...rivals.slice(0, shownCandidatesMax), last].flatMap(
    (change) => change?.logged ?? [],
  );
  const reason =
    last === null
      ? 'no command of yours is left to undo, and --last does not choose'
      : 'cannot tell which change you mean, because your last command is followed by';
  const kind =
    rivals[0]?.client === 'web'
      ? 'a change in the web view'
      : 'an undo that discarded later writes';
  const ids = isJson ? ` (${shown.map(({ id }) => id).join(', ')})` : '';
  return new CliError(
    `Error: ${reason} ${kind}; nothing was changed; to undo one of these${ids}, run: ${command}`,
    last === null ? status.not : status.failed,
    { explanation: formatChangeTable(shown.reverse()).trimEnd() },
  );
}

/** Only its plan shows whether a command is undone, because an undo may have failed or covered a part. */
async function findFirstOpen(
  context: UndoContext,
  selection: Selection,
  candidates: readonly NamedChange[],
): Promise<NamedChange | null> {
  for (const candidate of candidates.slice(0, limits.undoLastCommandsMax)) {
    const change = { kind: 'id', id: candidate.id } as const;
    const target = { kind: 'revision', revision: getRevisionBefore(change) } as const;
    const options = { isOneChange: true, isOnlyDeleted: false, isForced: false };
    const plan = new FilePlan(await BodyStore.open(context.terminal), selection, options);
    try {
      await fillPlan(context, { selection, target, change, bareRevision: null }, plan);
    } finally {
      await plan.bodies.close();
    }
    if (plan.changes.length + plan.rewrites.length > 0) return candidate;
  }
  return null;
}

/** Returns why the user may mean another change, or `null`. */
function describeDoubt(
  later: readonly NamedChange[],
  reader: Author,
  isOwn: (change: NamedChange) => boolean,
): string | null {
  const own = later.find(isOwn);
  if (own !== undefined) {
    const reason = own.logged
      ? 'its files were changed again'
      : 'it failed, or changed only files with a lease, /ctl or the records of "doozer run"';
    return `a later command, ${describe(own)}, cannot be undone: ${reason}`;
  }
  // One machine can have another address for each node.
  const similar = later.find(
    ({ by, client, logged }) => logged !== null && by.name === reader.name && client === 'command',
  );
  return similar === undefined
    ? null
    : `cannot tell whose command is the last: the later ${describe(similar)} has your name, but another address`;
}
