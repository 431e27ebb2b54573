// Each file is created and deleted in one transaction, so it always has exactly one of its two names.
import { formatByteSize, limits } from '../../base/index.ts';
import type { EncodedFile } from '../../server/api/web/page-types/index.ts';
import { beginChange, RequestError, toBinaryString, transact } from '../api.ts';
import { formatEtcdKey, formatPath } from '../etcd-keys.ts';
import { formatCount, formatNumber } from '../format.ts';
import { parentPath } from '../paths.ts';
import { canWrite } from '../session.ts';
import { readDirectory, readPath, type Version } from '../stored.ts';
import { askPrograms } from './ask-programs.tsx';
import { splitIntoBatches, toPartialFailure } from './batches.ts';
import { confirmAction } from './confirm.tsx';
import { checkNewPath, parseTypedPath, reject, renderPathField } from './new-paths.tsx';

/** The prefix of Kubernetes' protobuf, in base64. */
const objectPrefix = 'azhzA';
/** Each file takes a compare, a deletion and a write. */
const stepFilesMax = Math.floor(limits.transactionOperationsMax / 3);

/** Resolves with false if a program objects, and the user then cancels. */
async function move(
  files: readonly EncodedFile[],
  from: string,
  to: string,
  showProgress: (text: string) => void,
): Promise<boolean> {
  const toTarget = (path: string) => to + path.slice(from.length);
  const batches = splitIntoBatches(files, ({ path }) => [path, path, toTarget(path)]);
  const tooLarge = batches.find(({ isTooLarge }) => isTooLarge)?.files[0];
  if (tooLarge)
    throw reject(`${formatPath(tooLarge.path)} is too large to rename in a transaction`);
  const denied = files.map(({ path }) => toTarget(path)).find((path) => !canWrite(path));
  if (denied) throw reject(`You have no permission to write ${formatPath(denied)}`);
  const offered = files.flatMap(({ bodyBase64, path }) => [
    { path, bodyBase64: null },
    { path: toTarget(path), bodyBase64 },
  ]);
  if (!(await askPrograms('Rename', from, offered, to))) return false;
  const change = beginChange('rename');
  let movedCount = 0;
  const formatProgress = () =>
    `Moved ${formatNumber(movedCount)} of ${formatCount(files.length, 'file')}`;
  try {
    for (const batch of batches) {
      const { succeeded } = await transact(
        {
          compares: batch.files.map(({ path, revision }) => ({
            compare: 'changed',
            path,
            revision,
          })),
          ifTrue: batch.files.flatMap(({ path, bodyBase64 }) => [
            { operation: 'del', path },
            { operation: 'set', path: toTarget(path), bodyBase64, guard: 0 },
          ]),
        },
        change,
      );
      if (!succeeded)
        throw new RequestError('conflict', `${formatPath(from)} was changed in the meantime`);
      movedCount += batch.files.length;
      showProgress(formatProgress());
    }
    return true;
  } catch (error) {
    throw movedCount === 0 ? error : toPartialFailure(error, formatProgress());
  }
}

function checkUnleased(files: readonly EncodedFile[]): void {
  const leased = files.find(({ isLeased }) => isLeased);
  if (leased)
    throw reject(`${formatPath(leased.path)} has a lease, so it belongs to a running program`);
}

const renderObjectWarning = (files: readonly EncodedFile[]) =>
  files.some(({ bodyBase64 }) => bodyBase64.startsWith(objectPrefix)) && (
    <p class="message">
      A Kubernetes object contains its own name and namespace, which this does not change.
    </p>
  );

export function renameFile(
  path: string,
  { bytes, revision, lease }: Version & { bytes: Uint8Array },
  go: (path: string) => void,
): Promise<boolean> {
  const files = [
    { path, bodyBase64: btoa(toBinaryString(bytes)), revision, isLeased: lease !== 0 },
  ];
  const isKey = formatEtcdKey(path) !== null;
  checkUnleased(files);
  return confirmAction({
    title: `Rename ${formatPath(path)}`,
    body: [
      renderPathField(isKey ? 'New key' : 'New path', formatPath(path)),
      renderObjectWarning(files),
    ],
    action: 'Rename',
    run: async (form, showProgress) => {
      const target = parseTypedPath(String(form.get('path')), isKey);
      await checkNewPath(target);
      if (!(await move(files, path, target, showProgress))) return null;
      go(target);
      return `Renamed ${formatPath(path)} to ${formatPath(target)}.`;
    },
  });
}

export async function renameDirectory(path: string, go: (path: string) => void): Promise<boolean> {
  const { files: initial } = await readDirectory(path);
  const isPrefix = formatEtcdKey(path) !== null;
  let startedTarget: string | null = null;
  checkUnleased(initial);
  return confirmAction({
    title: `Rename ${formatPath(path)} with ${formatCount(initial.length, 'file')}`,
    body: (
      <>
        {renderPathField(isPrefix ? 'New prefix' : 'New path', formatPath(path))}
        <label class="choice">
          <input type="checkbox" name="merge" /> Merge into an existing directory
        </label>
        {renderObjectWarning(initial)}
        <p class="dim">
          No file is overwritten. More than {stepFilesMax} files or{' '}
          {formatByteSize(limits.transactionBytesMax)} move in several steps, between which clients
          see both directories.
        </p>
      </>
    ),
    action: 'Rename',
    run: async (form, showProgress) => {
      const typed = String(form.get('path')).trim();
      if (typed === '') throw reject('Enter a name');
      const target =
        parentPath(parseTypedPath(`${typed.replace(/\/$/, '')}/file`, isPrefix)) ?? '/';
      if (`${target}/`.startsWith(`${path}/`))
        throw reject(`Choose a name outside ${formatPath(path)}`);
      const { version, below } = await readPath(target);
      if (version.bytes !== null) throw reject(`${target} is a file`);
      if (below.count > 0 && !form.has('merge') && target !== startedTarget)
        throw reject(`${formatPath(target)} already exists`);
      const { files } = await readDirectory(path);
      checkUnleased(files);
      startedTarget = target;
      if (!(await move(files, path, target, showProgress))) return null;
      go(target);
      return `Moved ${formatCount(files.length, 'file')} to ${formatPath(target)}.`;
    },
  });
}
