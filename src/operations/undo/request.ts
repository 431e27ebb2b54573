import type { ChangeReference } from '../../base/index.ts';
import { getRevisionBefore } from '../../core/undo/index.ts';
import type { HistoryPoint } from '../history/retained-history.ts';
import type { Selection } from './selection.ts';

export type UndoTarget = {
  readonly selection: Selection;
  readonly target: HistoryPoint;
  /** The one change to undo, which follows `target`. `null` undoes all changes. */
  readonly change: ChangeReference | null;
};

export const toChangeTarget = (selection: Selection, change: ChangeReference): UndoTarget => ({
  selection,
  change,
  target: { kind: 'revision', revision: getRevisionBefore(change) },
});
