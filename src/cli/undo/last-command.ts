// `doozer undo --last`: finds the user's latest command that still has files to undo.
import { getUndoneHash, hashChangeTag, isCommand, isUndo, limits } from '../../base/index.ts';
import type { Client } from '../../client/index.ts';
import { getRevisionBefore, isUndoable, type WriteRecord } from '../../core/undo/index.ts';
import { formatTimestamp } from '../../protocol/native/index.ts';
import { isFlagOn } from '../arguments/flags.ts';
import { formatDoozerCommand } from '../files/undo-advice.ts';
import { CliError, status } from '../output/cli-error.ts';
import { formatAuthor } from '../output/records.ts';
import { readHistory } from '../retained-history.ts';
import type { CommandContext } from '../subcommand.ts';
import { BodyStore } from './body-store.ts';
import { withLongestHistory } from './members.ts';
import { CommandPlan } from './plan.ts';
import type { Selection } from './selection.ts';
import { fillPlan } from './sources.ts';

type Author = { readonly name: string; readonly address: string };

type NamedChange = {
  readonly id: string;
  readonly by: NonNullable<WriteRecord['by']>;
  /** False if it failed, or changed only /ctl, files with a lease or the records of `doozer run`. */
  isUndoable: boolean;
};

/** Every user without a secret of their own has one of these names. */
const sharedNames = ['', 'operator'];

/**
 * Returns the id of the command, after printing whose it is.
 *
 * @throws CliError if there is none, or if --yes would confirm one that may not be the last.
 */
export async function findLastCommand(
  context: CommandContext,
  selection: Selection,
): Promise<string> {
  const { flags, printNotice } = context;
  const formatUndo = (...words: string[]): string =>
    formatDoozerCommand(context, 'undo', ...selection.words, ...words);
  const query = { glob: '/**', unit: 'revision', includesBodies: false } as const;
  const client = await context.connect();
  const { reader = null } = await client.admin.history({
    ...query,
    after: await client.revision(),
  });
  const isOwn = ({ by, id }: NamedChange): boolean =>
    isCommand(id) && (reader === null || isSameAuthor(by, reader));
  const changes = await withLongestHistory(context, selection.enclosingGlob, (source) =>
    listNamedChanges(source, selection),
  );
  const standing = omitOwnUndos(changes, isOwn);
  const candidates = standing.filter((change) => change.isUndoable && isOwn(change));
  const last = await findFirstOpen(context, selection, candidates);
  if (last === null) {
    const whose = reader === null ? '' : ` from ${formatAuthor({ ...reader, time: 0 })}`;
    throw new CliError(
      `Error: the history has no recent command${whose} that is left to undo; to list all changes, run: ${formatUndo()}`,
      status.not,
    );
  }
  printNotice(
    `doozer: the last command is ${describe(last)}${isUndo(last.id) ? ', which was an undo' : ''}`,
  );

  const undoneHashes = new Set(
    changes.map(({ id, isUndoable }) => isUndoable && getUndoneHash(id)),
  );
  const later = standing
    .slice(0, standing.indexOf(last))
    .filter(({ id }) => !undoneHashes.has(hashChangeTag(id)));
  const doubt = describeDoubt(later, reader, isOwn);
  if (doubt !== null && isFlagOn(flags, 'yes') && !isFlagOn(flags, 'dry-run'))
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

const describe = ({ by, id }: NamedChange): string =>
  `change ${id}, by ${formatAuthor(by)} at ${formatTimestamp(by.time)}`;

/** Returns the changes that have an id, latest first. */
async function listNamedChanges(source: Client, selection: Selection): Promise<NamedChange[]> {
  const changeById = new Map<string, NamedChange>();
  const { changes } = await readHistory(source, selection.enclosingGlob, null, false, {
    allowsGaps: true,
  });
  for await (const record of changes) {
    const { by, path } = record;
    const id = record.source?.tag;
    const isSelected = selection.matches(path) || selection.words.includes('/');
    if (typeof id !== 'string' || by === null || !isSelected) continue;
    const change = changeById.get(id) ?? { id, by, isUndoable: false };
    change.isUndoable ||= isUndoable(record) && selection.isListed(path);
    changeById.set(id, change);
  }
  return [...changeById.values()].reverse();
}

/** Omits the undos of the user's commands, so that a repeated --last steps back instead of redoing. */
function omitOwnUndos(
  changes: readonly NamedChange[],
  isOwn: (change: NamedChange) => boolean,
): NamedChange[] {
  const ownHashes = new Set<string | null>(
    changes.filter(isOwn).map(({ id }) => hashChangeTag(id)),
  );
  return changes.filter(({ id }) => !ownHashes.has(getUndoneHash(id)));
}

/** Only its plan shows whether a command is undone, because an undo may have failed or covered a part. */
async function findFirstOpen(
  context: CommandContext,
  selection: Selection,
  candidates: readonly NamedChange[],
): Promise<NamedChange | null> {
  for (const candidate of candidates.slice(0, limits.undoLastCommandsMax)) {
    const change = { kind: 'id', id: candidate.id } as const;
    const target = { kind: 'revision', revision: getRevisionBefore(change) } as const;
    const options = { isOneChange: true, isOnlyDeleted: false, isForced: false };
    const plan = new CommandPlan(await BodyStore.open(context.terminal), selection, options);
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
  reader: Author | null,
  isOwn: (change: NamedChange) => boolean,
): string | null {
  if (reader === null)
    return 'cannot tell whose command that is, because the node is older than release 0.6.0';
  const own = later.find(isOwn);
  if (own !== undefined) {
    const reason = own.isUndoable
      ? 'its files were changed again'
      : 'it failed, or changed only files with a lease, /ctl or the records of "doozer run"';
    return `a later command, ${describe(own)}, cannot be undone: ${reason}`;
  }
  // One machine can have another address for each node.
  const similar = later.find(
    ({ by, id, isUndoable }) => isUndoable && by.name === reader.name && isCommand(id),
  );
  return similar === undefined
    ? null
    : `cannot tell whose command is the last: the later ${describe(similar)} has your name, but another address`;
}
