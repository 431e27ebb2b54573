// What a change records about itself.
import { utf8 } from '../bytes.ts';
import { limits } from '../limits.ts';
import { truncateForMessage } from '../text.ts';
import { type ChangeTag, changeIdHint, formatChangeReference, parseChangeReference } from './id.ts';

/** In the order of their codes in the log and the saved history. */
export const changeClients = ['program', 'command', 'web'] as const;

/** What a change was, as its client stated it. A text is empty if the client gave none. */
export type ChangePurpose = {
  /** `command` is `doozer`, and `web` the web view. */
  readonly client: 'program' | 'command' | 'web';
  /** The name of the command or action, such as `rm -r`. It never has arguments, which may be secrets. */
  readonly action: string;
  /** The id of the change that this one undoes, or revisions such as `42-57`. */
  readonly undoes: string;
  readonly message: string;
  /** Set by the imports of lists up to 0.10.0. Stored entries have it, and no command reads it. */
  readonly isListImport: boolean;
};

/** The actions of an undo. It records `forced` only if it overwrites a later write. */
export const undoActions = { plain: 'undo', last: 'undo --last', forced: 'undo --force' } as const;

/** The purpose of a change whose client states none. Storing it takes no space. */
export const unstatedPurpose: ChangePurpose = {
  client: 'program',
  action: '',
  undoes: '',
  message: '',
  isListImport: false,
};

/** What a log entry records of its sender. Only entries of earlier releases have an id without a purpose. */
export type ChangeLabel = ChangeTag | { readonly tag: string; readonly purpose: ChangePurpose };

/** The request that caused an event. */
export type WriteSource = {
  readonly tag: ChangeTag;
  /** The revision of the request's first event. */
  readonly firstRevision: number;
  /** Missing without an id, and for some writes that earlier releases stored. */
  readonly purpose?: ChangePurpose | undefined;
};

export const toWriteSource = (label: ChangeLabel, firstRevision: number): WriteSource =>
  typeof label === 'object'
    ? { tag: label.tag, firstRevision, purpose: label.purpose }
    : { tag: label, firstRevision };

export const toChangeLabel = ({ purpose, tag }: WriteSource): ChangeLabel =>
  purpose === undefined || typeof tag === 'number' ? tag : { tag, purpose };

/**
 * Returns true if an operator made a write, with a command or in the web view. A script claims a key as a
 * program does, so a file that `put --if-absent` or `txn` creates does not count.
 */
export function isByOperator(purpose: ChangePurpose | undefined, isCreation: boolean): boolean {
  if (purpose === undefined || purpose.client === 'program') return false;
  return !(isCreation && /^(txn|put .*--if-absent)/.test(purpose.action));
}

export const isSamePurpose = (a: ChangePurpose, b: ChangePurpose): boolean =>
  a.client === b.client &&
  a.action === b.action &&
  a.undoes === b.undoes &&
  a.message === b.message &&
  a.isListImport === b.isListImport;

/** Returns an upper bound on the bytes of its texts, in memory and in UTF-8. */
export const estimatePurpose = (purpose: ChangePurpose | undefined): number =>
  purpose === undefined
    ? 0
    : purpose.action.length + purpose.undoes.length + 3 * purpose.message.length;

/** Returns why a purpose cannot be recorded, or `null`. */
export function findPurposeProblem({ action, message, undoes }: ChangePurpose): string | null {
  const quote = (text: string): string => JSON.stringify(truncateForMessage(text));
  if (action.length > limits.changeActionLengthMax || !/^[ -~]*$/.test(action))
    return `invalid action ${quote(action)}: expected up to ${limits.changeActionLengthMax} printable ASCII characters`;
  const target = parseChangeReference(undoes);
  if (undoes !== '' && (target === null || formatChangeReference(target) !== undoes))
    return `invalid change to undo ${quote(undoes)}: expected ${changeIdHint}, or revisions such as 42-57`;
  const bytesMax = limits.changeMessageBytesMax;
  return message.length > bytesMax || utf8(message).length > bytesMax
    ? `the message has more than ${bytesMax} bytes; shorten it`
    : null;
}

/** The binary formats store `client` and `isListImport` in one byte. */
const listImportFlag = 0x80;

export const toPurposeCode = ({ client, isListImport }: ChangePurpose): number =>
  changeClients.indexOf(client) | (isListImport ? listImportFlag : 0);

/** Reads the texts in their stored order. Returns `null` for an unknown code. */
export function readStoredPurpose(code: number, readText: () => string): ChangePurpose | null {
  const client = changeClients[code & ~listImportFlag];
  if (client === undefined) return null;
  const [action, undoes, message] = [readText(), readText(), readText()];
  return { client, action, undoes, message, isListImport: (code & listImportFlag) !== 0 };
}
