// Reads what a change was: from its recorded purpose, or else from the digits of its id.
import {
  type ChangePurpose,
  type ChangeReference,
  formatChangeReference,
  parseChangeReference,
  type WriteSource,
} from '../../base/index.ts';

export type Intent = Pick<ChangePurpose, 'client' | 'action' | 'message'> & {
  /** `null` unless the change is an undo. */
  readonly target: ChangeReference | null;
};

const ofProgram: Intent = { client: 'program', action: '', message: '', target: null };

export function readIntent(source: WriteSource | undefined): Intent {
  if (source?.purpose === undefined) return ofProgram;
  const { action, client, message, undoes } = source.purpose;
  return { client, action, message, target: undoes === '' ? null : parseChangeReference(undoes) };
}

/** Returns true for a write of `doozer mv` or of the web view's Rename. Both write a target and then delete its source. */
export function isByMove(source: WriteSource | undefined): boolean {
  const { action, client } = readIntent(source);
  return client === 'web' ? action === 'rename' : client === 'command' && /^mv( |$)/.test(action);
}

/** Returns true if two undos name the same change. */
export function isSameTarget(a: ChangeReference | null, b: ChangeReference | null): boolean {
  return a !== null && b !== null && formatChangeReference(a) === formatChangeReference(b);
}
