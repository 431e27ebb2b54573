// The buttons of the selected file or directory, and their dialogs.
import { Component } from 'preact';
import { formatByteSize, isExpiringData, isExpiry, limits } from '../../base/index.ts';
import { formatOfDocument } from '../../core/documents/index.ts';
import type { FileCard } from '../../server/api/web/page-types/index.ts';
import { callApi, deleteFile, RequestError, writeFile } from '../api.ts';
import { Diff } from '../diff.tsx';
import { formatEtcdKey, formatEtcdName, formatPath } from '../etcd-keys.ts';
import { formatCount } from '../format.ts';
import { loadOperations } from '../load-operations.ts';
import { baseName, isControlPath, isPath, joinPath } from '../paths.ts';
import { toReportUrl } from '../reports/reports.ts';
import { canWrite, canWriteBelow, session } from '../session.ts';
import { readPath, type Version } from '../stored.ts';
import { decodeExactly, toEditorText } from '../text.ts';
import { confirmDespite } from './ask-programs.tsx';
import { confirmCheckedSave, toSaved } from './checked-save.tsx';
import { confirmAction, notify } from './confirm.tsx';
import { Draft, drafts } from './drafts.ts';
import { exportDirectory, saveAs } from './export.tsx';
import { writeOnce } from './first-attempt.ts';
import { checkNewPath, parseTypedPath, renderPathField } from './new-paths.tsx';
import { renameDirectory, renameFile } from './rename.tsx';
import { checkDocument, checkSyntax, renderSyntaxWarning, unchecked } from './syntax.tsx';

/** How actions affect the page: `go` opens a path, `navigate` a URL, and `redraw` shows a new draft at once. */
export type Page = {
  go: (path: string) => void;
  navigate: (url: string) => void;
  redraw: () => void;
};

/** The cluster maintains /ctl, and commands such as `doozer access` validate changes to it. */
export const canEdit = (path: string): boolean => canWrite(path) && !isControlPath(path);

/** Moves the focus to the details, for when the focused control is about to disappear. */
export const focusDetails = () => document.getElementById('selected')?.focus();

type ActionButtonProps = { readonly label: string; readonly action: () => Promise<unknown> };

class ActionButton extends Component<ActionButtonProps> {
  isBusy = false;

  onClick = async (event: MouseEvent) => {
    if (this.isBusy || event.detail > 1) return;
    const { label, action } = this.props;
    this.isBusy = true;
    this.forceUpdate();
    await action().catch((error) => notify(`${label} failed: ${error.message}`, 'bad'));
    this.isBusy = false;
    this.forceUpdate();
  };

  render() {
    return (
      <button type="button" aria-disabled={this.isBusy} onClick={this.onClick}>
        {this.props.label}
      </button>
    );
  }
}

/** Returns a button that is busy until its action has ended. A failure before any write becomes a notice. */
export const renderButton = (label: string, action: () => Promise<unknown>) => (
  <ActionButton key={label} label={label} action={action} />
);

async function readExisting(path: string) {
  const { version } = await readPath(path);
  if (version.bytes === null) throw new Error(`${path} no longer exists`);
  return { ...version, bytes: version.bytes };
}

function openDraft(path: string, base: Version): void {
  const draft = drafts.get(path) ?? new Draft(path, base);
  draft.wantsFocus = true;
  drafts.set(path, draft);
}

async function edit(path: string, { redraw }: Page): Promise<void> {
  const { version } = await readPath(path);
  if (version.bytes !== null && decodeExactly(version.bytes) === null)
    throw new Error(`${path} contains binary data. Download it, and upload the changed file.`);
  openDraft(path, version);
  redraw();
}

async function download(path: string): Promise<void> {
  const { bytes } = await readExisting(path);
  saveAs(formatEtcdName(path) ?? baseName(path), bytes);
}

async function readUpload(file: File): Promise<Uint8Array<ArrayBuffer>> {
  if (file.size <= limits.valueBytesMax) return new Uint8Array(await file.arrayBuffer());
  const limit = formatByteSize(limits.valueBytesMax);
  const reason = `${file.name} has ${formatCount(file.size, 'byte')}, and the limit for a file is ${limit}`;
  throw new RequestError('rejected', reason);
}

function chooseFile(): Promise<File | undefined> {
  const input = Object.assign(document.createElement('input'), { type: 'file' });
  return new Promise((resolve) => {
    input.onchange = input.oncancel = () => resolve(input.files?.[0]);
    input.click();
  });
}

async function confirmUpload(
  path: string,
  base: Version,
  bytes: Uint8Array<ArrayBuffer>,
): Promise<boolean> {
  const [original, text] = [base.bytes && decodeExactly(base.bytes), decodeExactly(bytes)];
  const format = formatOfDocument(path);
  let check = unchecked('');
  if (format !== null) check = await checkDocument(format, bytes);
  else if (text !== null)
    check = await checkSyntax({ path, original: original ?? '', text: toEditorText(text) });
  const { error } = check;
  const { isSaved } = await confirmCheckedSave({
    path,
    bytes,
    title: `${base.bytes === null ? 'Create' : 'Replace'} ${formatPath(path)}`,
    body: (
      <>
        {renderSyntaxWarning(check)}
        <Diff path={path} before={base.bytes} after={bytes} />
      </>
    ),
    action: error === null ? 'Save' : 'Save anyway',
    isDestructive: error !== null,
    isWide: text !== null,
    write: async () =>
      toSaved(path, (await writeOnce(path, bytes, writeFile(path, bytes, base))).revision),
  });
  return isSaved;
}

async function upload(path: string): Promise<void> {
  const file = await chooseFile();
  if (file === undefined) return;
  const bytes = await readUpload(file);
  await confirmUpload(path, (await readPath(path)).version, bytes);
}

async function create(directory: string, isEtcdKey: boolean, { go }: Page): Promise<void> {
  let proceed = async () => {};
  await confirmAction({
    title: isEtcdKey ? 'New etcd key' : 'New file',
    body: (
      <>
        {isEtcdKey
          ? renderPathField('Key', formatEtcdKey(directory) ?? '/')
          : renderPathField('Path', joinPath(directory, ''))}
        <label>
          Upload the contents <span class="dim">(or type them in the next step)</span>
          <input name="upload" type="file" />
        </label>
      </>
    ),
    action: 'Continue',
    run: async (form) => {
      const path = parseTypedPath(String(form.get('path')), isEtcdKey);
      const file = form.get('upload') as File;
      const base = await checkNewPath(path);
      const bytes = file.name === '' ? null : await readUpload(file);
      proceed = async () => {
        if (bytes === null) openDraft(path, base);
        if (bytes === null || (await confirmUpload(path, base, bytes))) go(path);
      };
      return null;
    },
  });
  await proceed();
}

function describeDeletion(path: string, { lease }: Version): string {
  if (isExpiringData(path, lease))
    return 'You can restore it until it would have expired, if the history still has this deletion.';
  if (isExpiry(lease))
    return 'The file is a lock or a service instance, so a running program may depend on it.';
  if (lease !== 0) return 'The file is attached to a lease, so a running program may depend on it.';
  return 'You can restore it for as long as the history has this deletion.';
}

const confirmWithPrograms = async (path: string): Promise<boolean> =>
  confirmDespite('Delete', path, await (await loadOperations()).checkDeletion(path));

async function remove(path: string): Promise<void> {
  const version = await readExisting(path);
  const isDone = await confirmAction({
    title: `Delete ${formatPath(path)}?`,
    body: (
      <>
        <Diff path={path} before={version.bytes} after={null} />
        <p>{describeDeletion(path, version)}</p>
      </>
    ),
    action: 'Delete',
    isDestructive: true,
    run: async () => {
      if (!(await confirmWithPrograms(path))) return null;
      const { isRepeat } = await writeOnce(path, null, deleteFile(path, version));
      return isRepeat ? `${formatPath(path)} is already deleted.` : `Deleted ${formatPath(path)}.`;
    },
  });
  if (isDone) focusDetails();
}

async function removeDirectory(path: string): Promise<void> {
  const { count, isCapped, leased, paths, revision } = (await readPath(path)).below;
  if (count === 0) throw new Error(`${path} is no longer a directory`);
  const files = `${isCapped ? 'more than ' : ''}${formatCount(count, 'file')}`;
  const url = `/v1/tree/${encodeURIComponent(path.slice(1))}?recursive&guard=${revision}`;
  const isDone = await confirmAction({
    title: `Delete ${path} and ${files} below it?`,
    body: (
      <>
        <ul class="paths mono">
          {paths.map((each) => (
            <li>{formatPath(each)}</li>
          ))}
          {count > paths.length && <li class="dim">and more</li>}
        </ul>
        {leased.count > 0 && (
          <p class="message">
            Undo will not restore {formatCount(leased.count, 'file')} with a lease or of a lock, on
            which a running program may depend: {leased.paths.map(formatPath).join(', ')}
            {leased.count > leased.paths.length && ' and more'}.
          </p>
        )}
        <label>
          To confirm, type <b class="mono">{baseName(path)}</b>
          <input name="name" required spellcheck={false} autocomplete="off" autocapitalize="off" />
        </label>
      </>
    ),
    action: 'Delete',
    isDestructive: true,
    run: async (form) => {
      if (String(form.get('name')).trim() !== baseName(path))
        throw new RequestError('rejected', `Type "${baseName(path)}" to confirm`);
      if (!(await confirmWithPrograms(path))) return null;
      const { deleted } = await callApi<{ deleted: number }>('DELETE', url);
      if (deleted === 0) return `${path} is already deleted.`;
      return `Deleted ${formatCount(deleted, 'file')} below ${path}.`;
    },
  });
  if (isDone) focusDetails();
}

type FileActionsProps = {
  readonly path: string;
  readonly file: NonNullable<FileCard['file']>;
  readonly isText: boolean;
  readonly page: Page;
};

export function FileActions({ path, file, isText, page }: FileActionsProps) {
  // Only a lease's owner may attach a file to it, and a write without the lease would detach the file.
  const canReplace = canEdit(path) && !file.hasForeignLease;
  return (
    <div class="buttons actions">
      {canReplace && isText && renderButton('Edit', () => edit(path, page))}
      {canReplace && renderButton('Upload', () => upload(path))}
      {renderButton('Download', () => download(path))}
      {canReplace &&
        file.lease === null &&
        renderButton('Rename', async () => renameFile(path, await readExisting(path), page.go))}
      {canEdit(path) && renderButton('Delete', () => remove(path))}
    </div>
  );
}

type DirectoryActionsProps = {
  readonly path: string;
  readonly exists: boolean;
  readonly page: Page;
};

export function DirectoryActions({ path, exists, page }: DirectoryActionsProps) {
  if (isControlPath(path) || !isPath(path)) return null;
  const isInEtcd = session.hasEtcd && `${path}/`.startsWith('/etcd/');
  const isKey = isInEtcd && path.endsWith('=');
  const canCreateKey =
    path === '/'
      ? session.hasEtcd && canWriteBelow('some', '/etcd')
      : isInEtcd && !isKey && canWriteBelow('some', path);
  const newKey = canCreateKey && renderButton('New etcd key', () => create(path, true, page));
  // A browser would resolve these names in the URL, and so delete another directory.
  const canDelete = !['/', '/.', '/..'].includes(path) && canWriteBelow('all', path);
  const buttons = exists
    ? [
        !isInEtcd &&
          canWriteBelow('some', path) &&
          renderButton('New file', () => create(path, false, page)),
        newKey,
        renderButton('Export', () => exportDirectory(path)),
        renderButton('Usage', async () =>
          page.navigate(toReportUrl({ name: 'usage', subject: path })),
        ),
        canDelete &&
          path !== '/etcd' &&
          renderButton('Rename', () => renameDirectory(path, page.go)),
        canDelete && renderButton('Delete directory', () => removeDirectory(path)),
      ]
    : [
        newKey,
        (isKey || !isInEtcd) &&
          canEdit(path) &&
          renderButton('Create this file', () => edit(path, page)),
      ];
  return buttons.some(Boolean) && <div class="buttons actions">{buttons}</div>;
}
