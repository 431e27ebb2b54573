import {
  type ChangeReference,
  changeIdHint,
  parseChangeReference,
  truncateForMessage,
} from '../../../base/index.ts';
import { getRevisionBefore } from '../../../core/undo/index.ts';
import type { UndoTarget } from '../../../operations/undo/request.ts';
import type { Selection } from '../../../operations/undo/selection.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';
import { isBareRevision, type PastPoint, parsePastPoint } from '../../kit/times/restore-point.ts';
import type { CommandContext } from '../subcommand.ts';
import type { UndoContext } from './options.ts';
import { isEtcdSelector } from './selection.ts';

export type UndoRequest = UndoTarget & {
  readonly target: PastPoint;
  /** The value of --to if it is only a number, which may have been meant as minutes. */
  readonly bareRevision: string | null;
};

/** Parses --to, --change or --last. Returns `null` if none is given. */
export async function parseUndoRequest(
  context: UndoContext,
  selection: Selection,
  findLastId: () => Promise<string>,
): Promise<UndoRequest | null> {
  const { options } = context;
  const [to, named, isLast] = [options.to, parseChange(context), options.last];
  if (to !== undefined && named !== null)
    throw new CliError('doozer: give either --to or --change', status.usage);
  if (isLast && (to ?? named) !== null)
    throw new CliError(
      `doozer: give either --last or --${to === undefined ? 'change' : 'to'}`,
      status.usage,
    );
  const isConfirmed = context.lifts('undo-plan');
  const modifier =
    (['deleted', 'force'] as const).find((name) => options[name]) ??
    (context.lifts('later-writes') ? 'allow later-writes' : undefined);
  // After a partial undo, the user would mean that command, but --last has moved on to the one before.
  if (isLast && modifier !== undefined)
    throw new CliError(
      `doozer: --${modifier} cannot be combined with --last; name the change with --change`,
      status.usage,
    );
  const change: ChangeReference | null = isLast ? { kind: 'id', id: await findLastId() } : named;
  const [shortened] = selection.pathsWithEmptyName;
  // Without --yes, the user sees the plan first.
  if (to !== undefined && isConfirmed && shortened !== undefined)
    throw new CliError(
      `Error: "${shortened}" ends in an empty name, as when a variable is not set; nothing was changed. If you mean all of it, omit the slash`,
    );
  if (to !== undefined) return parseToRequest(context, selection, to);
  if (change !== null) {
    const target = { kind: 'revision', revision: getRevisionBefore(change) } as const;
    return { selection, target, change, bareRevision: null };
  }
  const unused = isConfirmed
    ? 'yes'
    : (['deleted', 'force', 'allow'] as const).find((name) => options[name]);
  if (unused === undefined) return null;
  throw new CliError(
    `doozer: --${unused} needs --to or --change, as in --to 1h${unused === 'yes' ? ', or --last' : ''}; omit it to list the recent changes`,
    status.usage,
  );
}

/** Returns the request for a value of --to. */
export function parseToRequest(
  context: CommandContext,
  selection: Selection,
  to: string,
): UndoRequest {
  rejectChangeId(to);
  const bareRevision = isBareRevision(to) ? to.trim() : null;
  return { selection, target: parseTarget(context, selection, to), change: null, bareRevision };
}

/** @throws CliError if `text`, which is not the value of --change, is the id of a change. */
export function rejectChangeId(text: string): void {
  const change = parseChangeReference(text);
  if (change?.kind === 'id')
    throw new CliError(`Error: ${change.id} is the id of a change; write --change ${change.id}`);
}

function parseTarget(
  { printNotice }: CommandContext,
  { selectors }: Selection,
  text: string,
): PastPoint {
  const createError = (reason: string) => new CliError(`Error: ${reason}`);
  const target = parsePastPoint(
    '--to',
    text,
    (line) => printNotice(`doozer: ${line}`),
    createError,
  );
  if (isBareRevision(text) && selectors.some(isEtcdSelector)) {
    const number = text.trim();
    throw createError(
      `--to ${number} is ambiguous for etcd keys; write etcd:${number} for an etcd revision or a resourceVersion, or doozer:${number} for a revision that doozer printed`,
    );
  }
  if (target.kind === 'etcdRevision' && !selectors.every(isEtcdSelector))
    throw createError('an etcd revision applies only to etcd keys; select them with --etcd-prefix');
  // The history records whole seconds, and the backup must give the same result.
  return target.kind === 'time'
    ? { kind: 'time', wallMs: Math.floor(target.wallMs / 1000) * 1000 }
    : target;
}

/** Returns the change that --change names, or `null` if it is not given. */
export function parseChange({ options }: UndoContext): ChangeReference | null {
  const text = options.change;
  if (text === undefined) return null;
  const change = parseChangeReference(text);
  if (change !== null) return change;
  throw new CliError(
    `Error: invalid --change ${JSON.stringify(truncateForMessage(text))}: expected ${changeIdHint}, or revisions such as 42-57; omit it to list the recent changes`,
  );
}
