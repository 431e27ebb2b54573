// Groups writes into changes: by the id that their client gave, or else by a guess.
import { formatRevisionRange, getRevisionBeforeChange } from '../../base/index.ts';
import { commonPrefixLength } from '../paths/index.ts';
import { isOperatorWriteOfExpiringFile, type WriteRecord } from './record.ts';

/** Some writes, from the first to the last. */
export type Span = {
  readonly first: WriteRecord;
  last: WriteRecord;
  /** The text with which all of its paths start. */
  pathPrefix: string;
};

export type Change = Span & {
  /** `null` if the client gave none. */
  readonly id: string | null;
  requestCount: number;
  writtenCount: number;
  deletedCount: number;
  /** The writes and deletions that discarded a value. */
  replacedCount: number;
  /** `null` if it deletes nothing. */
  deletions: Span | null;
};

type Guess = { readonly change: Change; readonly paths: Set<string> };

/** A longer pause ends a guess. */
const pauseMsMax = 2000;

export const formatRange = ({ first, last }: Span): string =>
  formatRevisionRange(first.revision, last.revision);

/** Returns the value for `doozer undo --change`. */
export const formatChangeName = (change: Change): string => change.id ?? formatRange(change);

/** Returns true if only their timing suggests that the requests of a change belong together. */
export const isGuess = ({ id, requestCount }: Change): boolean => id === null && requestCount > 1;

/** Returns false for a write to a file with a lease, which may be a lock, and for a program's write to one that expires. */
export const isUndoable = (record: WriteRecord): boolean =>
  !(record.previous ?? record).isLeased || isOperatorWriteOfExpiringFile(record);

/** Identifies the sender of a write that records no connection. */
export const toAuthorKey = ({ by, kind }: WriteRecord): string =>
  `${kind} ${by?.address} ${by?.name}`;

export const toSenderKey = (record: WriteRecord): string =>
  String(record.source?.tag ?? toAuthorKey(record));

export const isInChange = ({ first, id, last }: Change, record: WriteRecord): boolean =>
  (id !== null || (record.revision >= first.revision && record.revision <= last.revision)) &&
  toSenderKey(record) === toSenderKey(first);

export const countFiles = ({ deletedCount, writtenCount }: Change): number =>
  writtenCount + deletedCount;

/** Returns true if a history that starts after the revision `start` may lack writes of the change. */
export const mayPredate = ({ first, id }: Change, start: number): boolean =>
  start > 0 && (id === null ? first.revision === start + 1 : getRevisionBeforeChange(id) < start);

export class ChangeGrouper {
  readonly #onOpened: (change: Change) => unknown;
  readonly #onWrite: ((change: Change, record: WriteRecord) => void) | undefined;
  readonly #changeById = new Map<string, Change>();
  readonly #openGuessBySender = new Map<string, Guess>();
  /** The records of the latest request. A guess never divides a transaction. */
  #request: WriteRecord[] = [];

  /** @param onOpened  receives each change at its first write. It is complete after `finish`. */
  constructor(
    onOpened: (change: Change) => unknown,
    onWrite?: (change: Change, record: WriteRecord) => void,
  ) {
    this.#onOpened = onOpened;
    this.#onWrite = onWrite;
  }

  /** Takes the selected records, oldest first. */
  add(record: WriteRecord): void {
    if (!isUndoable(record)) return;
    const { source } = record;
    if (source === undefined || source.firstRevision !== this.#request[0]?.source?.firstRevision)
      this.#endRequest();
    this.#request.push(record);
  }

  finish(): void {
    this.#endRequest();
  }

  #endRequest(): void {
    const records = this.#request;
    const [first] = records;
    if (first === undefined) return;
    this.#request = [];
    const tag = first.source?.tag;
    // An id that a client made up may claim a later revision, and would then not find this write.
    const isId = typeof tag === 'string' && getRevisionBeforeChange(tag) < first.revision;
    const change = isId ? this.#findById(tag, first) : this.#guess(first, records);
    change.requestCount += 1;
    for (const record of records) {
      this.#onWrite?.(change, record);
      extend(change, record);
      change[record.kind === 'set' ? 'writtenCount' : 'deletedCount'] += 1;
      if (record.previous !== null) change.replacedCount += 1;
      if (record.kind === 'set') continue;
      change.deletions ??= openSpan(record);
      extend(change.deletions, record);
    }
  }

  #findById(id: string, first: WriteRecord): Change {
    const change = this.#changeById.get(id) ?? this.#open(id, first);
    this.#changeById.set(id, change);
    return change;
  }

  #guess(first: WriteRecord, records: readonly WriteRecord[]): Change {
    const sender = toSenderKey(first);
    let guess = this.#openGuessBySender.get(sender);
    if (guess === undefined || endsGuess(guess, first, records)) {
      guess = { change: this.#open(null, first), paths: new Set() };
      this.#openGuessBySender.set(sender, guess);
    }
    for (const { path } of records) guess.paths.add(path);
    return guess.change;
  }

  #open(id: string | null, first: WriteRecord): Change {
    const counts = { requestCount: 0, writtenCount: 0, deletedCount: 0, replacedCount: 0 };
    const change = { id, ...openSpan(first), ...counts, deletions: null };
    this.#onOpened(change);
    return change;
  }
}

const openSpan = (first: WriteRecord): Span => ({ first, last: first, pathPrefix: first.path });

function extend(span: Span, record: WriteRecord): void {
  span.last = record;
  span.pathPrefix = span.pathPrefix.slice(0, commonPrefixLength(span.pathPrefix, record.path));
}

/** A guess ends at a pause, at a file that it already has, and where a series of one kind ends. */
function endsGuess(
  { change, paths }: Guess,
  first: WriteRecord,
  records: readonly WriteRecord[],
): boolean {
  if ((first.by?.time ?? 0) - (change.last.by?.time ?? 0) > pauseMsMax) return true;
  if (records.some(({ path }) => paths.has(path))) return true;
  const isSeries = paths.size > 1 && change.writtenCount * change.deletedCount === 0;
  return isSeries && records.every(({ kind }) => kind !== change.first.kind);
}
