// Shows changes as the rows of a table.
import {
  type Change,
  countFiles,
  describeIntent,
  formatChangeName,
  isGuess,
  type LoggedChange,
  type Span,
} from '../../../core/undo/index.ts';
import { formatFileCount } from '../../../operations/files/listing.ts';
import { formatTimestamp } from '../../../protocol/native/index.ts';
import { formatAuthor } from '../../kit/output/records.ts';
import { formatTable } from '../../kit/output/table.ts';

export const formatChangeTable = (changes: readonly LoggedChange[]): string =>
  formatTable([['CHANGE', 'TIME', 'WHAT', 'WHERE', 'BY', 'DESCRIPTION'], ...changes.map(toRow)]);

export const toDirectory = (path: string): string => path.slice(0, path.lastIndexOf('/') + 1);

export const formatPlace = ({ pathPrefix }: Span, fileCount: number): string =>
  fileCount === 1 ? pathPrefix : toDirectory(pathPrefix);

function describeWrites({ deletedCount, writtenCount }: Change): string {
  if (writtenCount === 0) return `deleted ${formatFileCount(deletedCount)}`;
  return `wrote ${formatFileCount(writtenCount)}${deletedCount === 0 ? '' : `, deleted ${deletedCount}`}`;
}

/** The quotes keep a message from passing for a mark. */
export function describeChange(change: LoggedChange): string {
  const { message, undone } = change;
  return [
    describeIntent(change),
    undone !== 'none' && (undone === 'some' ? '(partly undone)' : '(undone)'),
    message && JSON.stringify(message),
  ]
    .filter(Boolean)
    .join(' ');
}

function toRow(change: LoggedChange): string[] {
  const { by } = change.first;
  return [
    formatChangeName(change),
    by ? formatTimestamp(by.time) : '-',
    describeWrites(change),
    formatPlace(change, countFiles(change)),
    `${formatAuthor(by)}${isGuess(change) ? ' (guess)' : ''}`,
    describeChange(change),
  ];
}
