// The tab's history of URLs. Each entry belongs to the account that made it, so that Back shows the
// next user neither a path nor a search.
import { loadFromTab, storeInTab } from './api.ts';

const visitorKey = 'doozer-visitor';

/** A search of values may be a password, so it stays out of the URL, which browsers remember. */
type Entry = { readonly visitor: string | null; readonly value: string };

const readEntry = (): Entry => ({ visitor: null, value: '', ...history.state });

/** Returns the account that last used the tab, or `null` if it has signed out. */
export const getVisitor = (): string | null => loadFromTab(visitorKey);

export function setVisitor(identity: string | null): void {
  storeInTab(visitorKey, identity);
}

export function isForeignEntry(): boolean {
  const { visitor } = readEntry();
  return visitor !== null && visitor !== getVisitor();
}

export const getSearchedValue = (): string => readEntry().value;

export function recordEntry(url: string, value: string, isNew: boolean): void {
  const entry: Entry = { visitor: isNew ? getVisitor() : readEntry().visitor, value };
  try {
    if (isNew) history.pushState(entry, '', url);
    else history.replaceState(entry, '', url);
  } catch {
    // Browsers rate-limit history updates. The next update corrects the URL.
  }
}

/** Gives the current entry to the account that is signed in. */
export function claimEntry(): void {
  history.replaceState({ ...readEntry(), visitor: getVisitor() }, '');
}

export function clearEntry(): void {
  // The node puts the requested path in the title.
  document.title = 'doozer viewer';
  history.replaceState({ visitor: getVisitor(), value: '' } satisfies Entry, '', '/');
}
