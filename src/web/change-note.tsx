// Says in the history what a change was, and whether it is undone.
import { escapeControls } from '../base/index.ts';
import type { BulkChange, ChangeNote } from '../operations/history/changes.ts';

/** Describes a change that records nothing about itself. */
export const describeFiles = ({ isDeletion, isGuess }: BulkChange): string =>
  `Several files were ${isDeletion ? 'deleted' : 'changed'} together${isGuess ? ' (a guess)' : ''}.`;

export const formatUndoLabel = ({ isDeletion, isUndo }: BulkChange): string =>
  isUndo ? 'Redo' : isDeletion ? 'Undo deletion' : 'Undo change';

export const renderNote = ({ description, message, name, undone }: ChangeNote) => (
  <span class="note">
    {description !== '' && <span class="action">{description}</span>}
    {undone !== 'none' && <span class="kind undone">{undone === 'some' && 'partly '}undone</span>}
    {message !== '' && (
      <q dir="auto" title={escapeControls(message, '\n')}>
        {escapeControls(message.replace(/\s+/g, ' '))}
      </q>
    )}
    <span class="dim">
      (change <span class="mono">{name}</span>)
    </span>
  </span>
);
