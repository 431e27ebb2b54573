// The list of changes that the command and the web view show: what each was, and whether it is undone.
import { findFirst, formatChangeReference, undoActions } from '../../base/index.ts';
import { type Change, ChangeGrouper, formatChangeName, formatRange } from './grouper.ts';
import { type Intent, readIntent } from './intent.ts';
import type { WriteRecord } from './record.ts';

export type LoggedChange = Change &
  Intent & {
    /** The change that this one undoes, if the log has exactly that one. */
    undoneChange: LoggedChange | null;
    /** How many of its files are back in their earlier state because of an undo. */
    undone: 'none' | 'some' | 'all';
  };

/** A file's writes that are in force form a stack. An undo continues from an earlier one. */
type Write = { readonly change: LoggedChange; readonly revision: number; below: Write | null };

export class ChangeLog {
  readonly #changes: LoggedChange[] = [];
  readonly #writesByPath = new Map<string, Write[]>();
  readonly #grouper = new ChangeGrouper(
    (change) => {
      const marks = { undoneChange: null, undone: 'none' as const };
      this.#changes.push(Object.assign(change, readIntent(change.first.source), marks));
    },
    (change, { path, revision }) => {
      const write = { change: change as LoggedChange, revision, below: null };
      const writes = this.#writesByPath.get(path);
      if (writes === undefined) this.#writesByPath.set(path, [write]);
      else writes.push(write);
    },
  );

  /** Takes the selected records, oldest first. */
  add(record: WriteRecord): void {
    this.#grouper.add(record);
  }

  /** Returns the changes, oldest first. */
  finish(): LoggedChange[] {
    this.#grouper.finish();
    const changes = this.#changes;
    if (changes.every(({ target }) => target === null)) return changes;
    linkUndos(changes);
    const inForce = new Set<LoggedChange>();
    for (const writes of this.#writesByPath.values()) {
      const stacked = stackWrites(writes);
      for (const write of writes) {
        if (stacked.has(write)) inForce.add(write.change);
        else write.change.undone = 'all';
      }
    }
    for (const change of inForce) if (change.undone === 'all') change.undone = 'some';
    return changes;
  }
}

function linkUndos(changes: readonly LoggedChange[]): void {
  const byName = new Map<string, LoggedChange>();
  for (const change of changes) {
    const { target } = change;
    if (target !== null) change.undoneChange = byName.get(formatChangeReference(target)) ?? null;
    byName.set(formatRange(change), change).set(formatChangeName(change), change);
  }
}

/** Returns those of a file's writes that no undo has taken back. */
function stackWrites(writes: readonly Write[]): Set<Write> {
  const firstPositions = new Map<LoggedChange, number>();
  for (const [position, write] of writes.entries()) {
    const { target, undoneChange } = write.change;
    const firstUndone =
      (undoneChange && firstPositions.get(undoneChange)) ??
      (target?.kind === 'range' ? findFirstFrom(writes, target.first, position) : position);
    // The second write of an undo to a file must not take back its first.
    const start = firstPositions.has(write.change) ? position : firstUndone;
    write.below = writes[start - 1] ?? null;
    if (!firstPositions.has(write.change)) firstPositions.set(write.change, position);
  }
  const stacked = new Set<Write>();
  for (let write = writes.at(-1) ?? null; write !== null; write = write.below) stacked.add(write);
  return stacked;
}

/** Returns the position of the first write from `revision` on, but at most `end`. */
function findFirstFrom(writes: readonly Write[], revision: number, end: number): number {
  return findFirst(0, end, (i) => (writes[i]?.revision ?? revision) >= revision);
}

/** Returns the value for `--change` of what a change undoes, or `null` if there is none or it is unknown. */
export function formatUndoneName({ target, undoneChange }: LoggedChange): string | null {
  if (undoneChange !== null) return formatChangeName(undoneChange);
  return target?.kind === 'id' || target?.kind === 'range' ? formatChangeReference(target) : null;
}

const webVerbByAction: ReadonlyMap<string, string> = new Map([
  ['', 'edited'],
  ['edit', 'edited'],
  ['delete', 'deleted'],
  ['rename', 'renamed'],
]);

function describeUndo(change: LoggedChange, place: string): string {
  const name = formatUndoneName(change);
  const what =
    name === null
      ? 'a change'
      : name.includes(':')
        ? `change ${name}`
        : `revision${name.includes('-') ? 's' : ''} ${name}`;
  return `undid ${what}${place}${change.action === undoActions.forced ? ', overwriting later writes' : ''}`;
}

/**
 * Returns text such as `rm -r` or `undo of 41:0a1b2c3d`, or an empty string if nothing is recorded.
 * Scripts read it in the list of `doozer undo`.
 */
export function describeIntent(change: LoggedChange): string {
  const { action, client, target } = change;
  const name = formatUndoneName(change);
  const undo = `${action === undoActions.forced ? 'forced ' : ''}undo${name === null ? '' : ` of ${name}`}`;
  const text = target === null ? action : undo;
  return client === 'web' ? `web ${text || 'edit'}` : markProgram(change, text);
}

/** Like `describeIntent`, as a sentence such as `undid change 41:0a1b2c3d in the web view`. */
export function narrateIntent(change: LoggedChange): string {
  const { action, client, target } = change;
  const place = client === 'web' ? ' in the web view' : '';
  const plain = client === 'web' ? `${webVerbByAction.get(action) ?? action}${place}` : action;
  return markProgram(change, target === null ? plain : describeUndo(change, place));
}

function markProgram({ client }: LoggedChange, text: string): string {
  // A program chooses its action freely, and must not pass for a command.
  return client === 'program' && text !== '' ? `program: ${text}` : text;
}
