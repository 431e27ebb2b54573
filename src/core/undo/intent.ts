// Reads what a change was: from its recorded purpose, or else from the digits of its id.
import {
  type ChangePurpose,
  type ChangeReference,
  formatChangeReference,
  hashChangeTag,
  parseChangeReference,
  parseIdDigits,
  type WriteSource,
} from '../../base/index.ts';

/** An id of release 0.6.0 has only a hash of its target's tag, or nothing after `--to`. */
export type UndoTarget =
  | ChangeReference
  | { readonly kind: 'hash'; readonly hash: string }
  | { readonly kind: 'unknown' };

export type Intent = Pick<ChangePurpose, 'client' | 'action' | 'message'> & {
  /** `null` unless the change is an undo. */
  readonly target: UndoTarget | null;
};

const ofProgram: Intent = { client: 'program', action: '', message: '', target: null };

export function readIntent(source: WriteSource | undefined): Intent {
  if (typeof source?.tag !== 'string') return ofProgram;
  if (source.purpose !== undefined) {
    const { action, client, message, undoes } = source.purpose;
    return { client, action, message, target: undoes === '' ? null : parseChangeReference(undoes) };
  }
  const { isCommand, isUndo, undoneHash: hash } = parseIdDigits(source.tag);
  const target: UndoTarget = hash === null ? { kind: 'unknown' } : { kind: 'hash', hash };
  return {
    ...ofProgram,
    client: isCommand ? 'command' : isUndo ? 'web' : 'program',
    target: isUndo ? target : null,
  };
}

/** Returns true if two undos name the same change. */
export function isSameTarget(a: UndoTarget | null, b: UndoTarget | null): boolean {
  if (a === null || b === null || a.kind === 'unknown' || b.kind === 'unknown') return false;
  if (a.kind !== 'hash' && b.kind !== 'hash')
    return formatChangeReference(a) === formatChangeReference(b);
  return toHash(a) === toHash(b);
}

const toHash = (target: UndoTarget): string | null =>
  target.kind === 'hash' ? target.hash : target.kind === 'id' ? hashChangeTag(target.id) : null;
