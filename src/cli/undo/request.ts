import { truncateForMessage } from '../../base/index.ts';
import { isFlagOn, lastGiven } from '../arguments/flags.ts';
import { isBareRevision, type PastPoint, parsePastPoint } from '../backup/restore-point.ts';
import { CliError, status } from '../output/cli-error.ts';
import type { CommandContext } from '../subcommand.ts';
import { isEtcdSelector, type Selection } from './selection.ts';

export type UndoRequest = {
  readonly selection: Selection;
  readonly target: PastPoint;
  /** The last revision of the one change to undo, which directly follows `target`. `null` undoes all changes. */
  readonly changeEnd: number | null;
};

/** Parses --to or --change. Returns `null` if neither is given. */
export function parseUndoRequest(
  context: CommandContext,
  selection: Selection,
): UndoRequest | null {
  const { flags } = context;
  const [to, change] = [lastGiven(flags, 'to'), lastGiven(flags, 'change')];
  if (to !== null && change !== null)
    throw new CliError('doozer: give either --to or --change', status.usage);
  if (to !== null)
    return { selection, target: parseTarget(context, selection, to), changeEnd: null };
  if (change !== null) return { selection, ...parseChange(change) };
  const unused = ['yes', 'deleted'].find((name) => isFlagOn(flags, name));
  if (unused === undefined) return null;
  throw new CliError(
    `doozer: --${unused} needs --to or --change; omit it to list the recent changes`,
    status.usage,
  );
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

function parseChange(text: string): Omit<UndoRequest, 'selection'> {
  const [, first, last = first] = /^([1-9][0-9]{0,14})(?:-([0-9]{1,15}))?$/.exec(text.trim()) ?? [];
  if (Number(first) <= Number(last))
    return { target: { kind: 'revision', revision: Number(first) - 1 }, changeEnd: Number(last) };
  throw new CliError(
    `Error: invalid --change ${JSON.stringify(truncateForMessage(text))}: expected revisions such as 42 or 42-57; omit it to list the recent changes`,
  );
}
