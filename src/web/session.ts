// Who the user is, and which controls the page shows them.
import { compileGlob, type Path } from '../core/paths/index.ts';
import { isWeightPath } from '../core/services/index.ts';
import type { SessionFacts } from '../server/api/web/page-types/index.ts';
import { getSecret, send, setSecret } from './api.ts';
import { discardDrafts, drafts, restoreDrafts } from './editing/drafts.ts';
import { isControlPath } from './paths.ts';
import { claimEntry, clearEntry, getVisitor, isForeignEntry, setVisitor } from './visits.ts';

/** `cluster` identifies the cluster and its epoch, and is empty until the node has reported them. */
export const session: {
  facts: SessionFacts;
  /** The account whose data the page holds, or `null` before the first ticket. */
  account: string | null;
  needsSecret: boolean;
  cluster: string;
  hasEtcd: boolean;
} = {
  facts: { isEditable: false, name: '', identity: '', write: [] },
  account: null,
  needsSecret: false,
  cluster: '',
  hasEtcd: false,
};

const firstTicket = Promise.withResolvers<void>();
/** Resolves once `session.facts` describes the user. */
export const knownSession: Promise<void> = firstTicket.promise;

const matchesGlob = (glob: string, text: string): boolean =>
  compileGlob(glob)?.matches(text as Path) === true;

/** Returns true unless the user is an operator, from whom no file is hidden. */
export const isRestricted = (): boolean => session.facts.write !== null;

/** Returns true if editing is enabled and the user may write at least one path. */
export const canWriteAnything = (): boolean =>
  session.facts.isEditable && session.facts.write?.length !== 0;

/** Returns true if editing is enabled and the user may write or delete the file. */
export function canWrite(path: string): boolean {
  const { isEditable, write } = session.facts;
  if (!isEditable || write === null) return isEditable;
  const isWeight = isWeightPath(path as Path);
  return (
    !isControlPath(path) &&
    write.some(({ glob, coversWeights }) => matchesGlob(glob, path) && (coversWeights || !isWeight))
  );
}

/** Returns true if the user may write `some` or `all` of the paths below a directory. */
export function canWriteBelow(extent: 'some' | 'all', directory: string): boolean {
  const { isEditable, write } = session.facts;
  if (!isEditable || write === null) return isEditable;
  const prefix = directory === '/' ? '/' : `${directory}/`;
  return write.some(({ glob }) =>
    extent === 'some'
      ? compileGlob(glob)?.mayStartWith(prefix)
      : glob.endsWith('**') && matchesGlob(glob, prefix),
  );
}

/**
 * Returns a ticket for the stream, and updates the session. The node closes the stream when the
 * permissions change, so the session is always current.
 */
export async function fetchTicket(signal: AbortSignal): Promise<string> {
  const secret = getSecret();
  const response = await send('/$ticket', { signal });
  const body = response.ok ? await response.json() : null;
  // The user signed in or out while this request was on its way.
  if (secret !== getSecret()) return fetchTicket(signal);
  if (response.status === 401) {
    setSecret(null);
    session.needsSecret = response.headers.get('www-authenticate')?.startsWith('Bearer') === true;
  }
  if (!response.ok) throw new Error(`status ${response.status}`);
  const { ticket, session: facts } = body;
  if (session.account === null) setVisitor(facts.identity);
  if (session.account === null && !isForeignEntry()) {
    claimEntry();
    restoreDrafts(facts.identity);
  } else if (session.account !== facts.identity) {
    discardPage();
    // A rejection would make the stream retry, and so start a slow reload again.
    return new Promise(() => {});
  }
  Object.assign(session, { facts, account: facts.identity, needsSecret: false });
  firstTicket.resolve();
  return ticket;
}

/** Verifies a secret and uses it from now on. Returns `null`, or the reason for the failure. */
export async function signIn(secret: string): Promise<string | null> {
  if (/\p{Cc}/u.test(secret)) return 'The secret contains a control character.';
  const response = await send('/$ticket', {}, secret).catch(() => null);
  if (response === null) return 'The node did not respond. Try again.';
  if (response.status === 401) return 'The node did not accept this secret.';
  if (!response.ok) return (await response.text()).slice(0, 300);
  setSecret(secret);
  return null;
}

export function signOut(): void {
  setSecret(null);
  discardPage();
}

/** Reloads the page without its drafts, to discard all data that the account has read. */
function discardPage(): void {
  discardDrafts();
  setVisitor(null);
  clearEntry();
  location.reload();
}

// The user may leave the page before the first ticket arrives.
if (getSecret() !== null && !isForeignEntry()) claimEntry();

// Back may restore a page from before a sign-out, with its secret and data still in memory.
addEventListener('pageshow', ({ persisted }) => {
  if (!persisted || session.account === null || session.account === getVisitor()) return;
  document.body.replaceChildren();
  drafts.clear();
  clearEntry();
  location.reload();
});
