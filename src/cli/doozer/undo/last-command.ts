// `doozer undo --last`: finds the user's latest command that still has files to undo.
import { escapeControls } from '../../../base/index.ts';
import { withLongestHistory } from '../../../operations/history/longest-history.ts';
import { describeMissingWrite } from '../../../operations/undo/busy-files.ts';
import { chooseLastCommand, type LastCommandDoubt } from '../../../operations/undo/last-command.ts';
import { listNamedChanges, type NamedChange } from '../../../operations/undo/named-changes.ts';
import { FilePlan } from '../../../operations/undo/plan.ts';
import type { UndoTarget } from '../../../operations/undo/request.ts';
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
  const named = await withLongestHistory(context, selection.enclosingGlob, (source) =>
    listNamedChanges(source, selection),
  );
  const choice = await chooseLastCommand(named, selection, reader, (target) =>
    planChange(context, target),
  );
  const { last, rivals, skipped } = choice;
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
  const doubt = choice.doubt && describeDoubt(choice.doubt);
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

function describe({ by, id, logged }: NamedChange): string {
  const text = logged && escapeControls(describeChange(logged));
  return `change ${id}, ${text ? `${text}, ` : ''}by ${formatAuthor(by)} at ${formatTimestamp(by.time)}`;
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

/** Returns the plan without its bodies. */
async function planChange(context: UndoContext, target: UndoTarget): Promise<FilePlan> {
  const options = { isOneChange: true, isOnlyDeleted: false, isForced: false };
  const plan = new FilePlan(await BodyStore.open(context.terminal), target.selection, options);
  try {
    await fillPlan(context, { ...target, bareRevision: null }, plan);
    return plan;
  } finally {
    await plan.bodies.close();
  }
}

function describeDoubt(doubt: LastCommandDoubt): string {
  switch (doubt.kind) {
    case 'missingWrite':
      return `your later change ${doubt.write.changeId} cannot be undone from the history: ${describeMissingWrite(doubt.write)}`;
    case 'notUndoable': {
      const reason = doubt.change.logged
        ? 'its files were changed again, or have expired'
        : 'it failed, or changed only files with a lease, /ctl or the records of "doozer run"';
      return `a later command, ${describe(doubt.change)}, cannot be undone: ${reason}`;
    }
    case 'otherAddress':
      return `cannot tell whose command is the last: the later ${describe(doubt.change)} has your name, but another address`;
  }
}
