// Unsaved text, by path. It outlives the editor, so that browsing or reloading cannot lose it.
// It includes the file's contents, so it belongs to the account that read them.

import { toBinaryString } from '../../base/index.ts';
import { loadFromTab, storeInTab } from '../api.ts';
import { fromBase64, type Version } from '../stored.ts';
import { decodeExactly, toEditorText } from '../text.ts';
import { getVisitor } from '../visits.ts';

const storageKey = 'doozer-drafts';
const ownerKey = 'doozer-drafts-owner';
/** Until the page knows its account, the stored drafts are neither shown nor replaced. */
let owner: string | null = null;

export class Draft {
  readonly path: string;
  /** The text whose line endings and byte order mark a save keeps. */
  readonly original: string;
  readonly initialText: string;
  text: string;
  /** The version that a save must find. */
  base: Version;
  /** The version that the user started from, if another client has since replaced it with `base`. */
  replaced: Version | null = null;
  /** True after a save whose outcome is unknown. */
  isInDoubt = false;
  /** False if the tab's storage had no room for the text. */
  survivesReload = true;
  wantsFocus = false;

  constructor(path: string, base: Version) {
    this.path = path;
    this.base = base;
    this.original = (base.bytes && decodeExactly(base.bytes)) ?? '';
    this.initialText = toEditorText(this.original);
    this.text = this.initialText;
  }

  get isChanged(): boolean {
    return this.text !== this.initialText;
  }
}

export const drafts = new Map<string, Draft>();

export const changedDrafts = () => [...drafts.values()].filter((draft) => draft.isChanged);

/** Closes the other editors that have no changes, which would show their secrets on the next visit. */
export function dropUnchangedDrafts(selectedPath: string): void {
  for (const { path, isChanged, isInDoubt } of drafts.values())
    if (!isChanged && !isInDoubt && path !== selectedPath) drafts.delete(path);
}

/** Loads the stored drafts if they belong to `account`, and otherwise deletes them. */
export function restoreDrafts(account: string): void {
  if (loadFromTab(ownerKey) !== account) discardDrafts();
  owner = account;
  for (const { path, base, text } of JSON.parse(loadFromTab(storageKey) ?? '[]')) {
    const draft = new Draft(path, { ...base, bytes: fromBase64(base.bytes) });
    draft.text = text;
    drafts.set(path, draft);
  }
}

export function discardDrafts(): void {
  drafts.clear();
  storeInTab(storageKey, null);
  storeInTab(ownerKey, null);
}

/** Stores as many drafts as fit, starting with the smallest. */
export function storeDrafts(): void {
  // A page that Back has restored must not store the drafts of an account that has signed out.
  if (owner === null || owner !== getVisitor()) {
    for (const draft of drafts.values()) draft.survivesReload = false;
    return;
  }
  const stored = changedDrafts()
    .map((draft) => {
      const { path, base, replaced, text } = draft;
      const { bytes, ...rest } = replaced ?? base;
      const encoded = { ...rest, bytes: bytes && btoa(toBinaryString(bytes)) };
      return { draft, json: JSON.stringify({ path, text, base: encoded }) };
    })
    .sort((a, b) => a.json.length - b.json.length);
  // If the new value does not fit, an outdated one must not come back.
  storeInTab(storageKey, null);
  storeInTab(ownerKey, stored.length > 0 ? owner : null);
  let count = stored.length;
  const encode = () =>
    `[${stored
      .slice(0, count)
      .map(({ json }) => json)
      .join(',')}]`;
  while (count > 0 && !storeInTab(storageKey, encode())) count--;
  for (const [i, { draft }] of stored.entries()) draft.survivesReload = i < count;
}

addEventListener('beforeunload', (event) => {
  if (changedDrafts().length > 0) event.preventDefault();
});
addEventListener('pagehide', storeDrafts);
// A browser may discard a hidden tab without any further event.
document.addEventListener('visibilitychange', storeDrafts);
