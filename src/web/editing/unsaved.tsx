import { signOut } from '../session.ts';
import { confirmAction } from './confirm.tsx';
import { changedDrafts } from './drafts.ts';

type UnsavedFilesProps = {
  readonly openPath: string | null;
  readonly onSelect: (path: string) => void;
};

/** Lists the files with unsaved text, except the one whose editor is visible. */
export function UnsavedFiles({ openPath, onSelect }: UnsavedFilesProps) {
  const paths = changedDrafts()
    .map(({ path }) => path)
    .filter((path) => path !== openPath);
  const unstored = changedDrafts().filter(({ survivesReload }) => !survivesReload);
  if (paths.length + unstored.length === 0) return null;
  return (
    <aside class="message unsaved" aria-label="Unsaved changes">
      {paths.length > 0 && 'Unsaved changes:'}
      {paths.map((path) => (
        <button type="button" class="plain mono" onClick={() => onSelect(path)}>
          {path}
        </button>
      ))}
      {unstored.length > 0 && (
        <b>
          A reload would lose your changes to {unstored.map(({ path }) => path).join(', ')}, because
          the tab cannot store them.
        </b>
      )}
    </aside>
  );
}

/** Signs out, after asking whether to discard any unsaved text. */
export async function confirmSignOut(): Promise<void> {
  const paths = changedDrafts().map(({ path }) => path);
  const isConfirmed =
    paths.length === 0 ||
    (await confirmAction({
      title: 'Sign out and discard your changes?',
      body: `Your changes to ${paths.join(', ')} have not been saved.`,
      action: 'Sign out',
      isDestructive: true,
      isLocal: true,
      run: async () => null,
    }));
  if (isConfirmed) signOut();
}
