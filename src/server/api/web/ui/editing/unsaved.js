import { html } from '../html.js';
import { signOut } from '../session.js';
import { confirmAction } from './confirm.js';
import { changedDrafts, drafts } from './drafts.js';

/**
 * Lists the files with unsaved text, except the one whose editor is visible.
 * @param {{ except: string | null, go: (path: string) => void }} props
 */
export function UnsavedFiles({ except, go }) {
  const paths = changedDrafts()
    .map(({ path }) => path)
    .filter((path) => path !== except);
  if (paths.length === 0) return null;
  return html`
    <aside class="message unsaved" aria-label="Unsaved changes">
      Unsaved changes:
      ${paths.map((path) => html`<button type="button" class="plain mono" onClick=${() => go(path)}>${path}</button>`)}
    </aside>
  `;
}

/** Signs out, after asking whether to discard any unsaved text. */
export async function confirmSignOut() {
  const paths = changedDrafts().map(({ path }) => path);
  const isConfirmed =
    paths.length === 0 ||
    (await confirmAction({
      title: 'Sign out and discard your changes?',
      body: `Your changes to ${paths.join(', ')} have not been saved.`,
      action: 'Sign out',
      isDestructive: true,
      run: async () => null,
    }));
  if (!isConfirmed) return;
  drafts.clear();
  signOut();
}
