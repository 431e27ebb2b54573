// Each file is created and deleted in one transaction, so it always has exactly one of its two names.
import { formatByteSize, limits, toBinaryString } from '../../base/index.ts';
import type { EncodedFile } from '../../server/api/web/page-types/index.ts';
import type { Objection } from '../client/programs.ts';
import { formatEtcdKey, formatPath } from '../etcd-keys.ts';
import { formatCount } from '../format.ts';
import { loadOperations } from '../load-operations.ts';
import { parentPath } from '../paths.ts';
import { readPath } from '../stored.ts';
import { confirmDespite } from './ask-programs.tsx';
import { confirmAction } from './confirm.tsx';
import {
  checkNewPath,
  checkNoFileAbove,
  parseTypedPath,
  reject,
  renderPathField,
} from './new-paths.tsx';

/** The prefix of Kubernetes' protobuf, in base64. */
const objectPrefix = 'azhzA';
/** Each file takes a compare, a deletion and a write. */
const stepFilesMax = Math.floor(limits.transactionOperationsMax / 3);

function checkUnleased(files: readonly EncodedFile[]): void {
  const leased = files.find(({ expiry, isLeased }) => isLeased && expiry === undefined);
  if (leased)
    throw reject(`${formatPath(leased.path)} has a lease, so it belongs to a running program`);
}

const renderObjectWarning = (files: readonly Pick<EncodedFile, 'bodyBase64'>[]) =>
  files.some(({ bodyBase64 }) => bodyBase64.startsWith(objectPrefix)) && (
    <p class="message">
      A Kubernetes object contains its own name and namespace, which this does not change.
    </p>
  );

const toSteps = (path: string, showProgress: (text: string) => void) => ({
  showProgress,
  confirm: (objection: Objection | null) => confirmDespite('Rename', path, objection),
});

export async function renameFile(
  path: string,
  { bytes, revision }: { readonly bytes: Uint8Array; readonly revision: number },
  go: (path: string) => void,
): Promise<boolean> {
  const isKey = formatEtcdKey(path) !== null;
  const move = new (await loadOperations()).Rename(path, revision);
  return confirmAction({
    title: `Rename ${formatPath(path)}`,
    body: [
      renderPathField(isKey ? 'New key' : 'New path', formatPath(path)),
      renderObjectWarning([{ bodyBase64: btoa(toBinaryString(bytes.subarray(0, 6))) }]),
    ],
    action: 'Rename',
    run: async (form, showProgress) => {
      const target = parseTypedPath(String(form.get('path')), isKey);
      await move.settle();
      if (move.movedCount === 0) {
        await checkNewPath(target);
        if (!(await move.run(target, toSteps(path, showProgress)))) return null;
      }
      go(move.target ?? target);
      return `Renamed ${formatPath(path)} to ${formatPath(move.target ?? target)}.`;
    },
  }).finally(() => move.close());
}

export async function renameDirectory(path: string, go: (path: string) => void): Promise<boolean> {
  const { readDirectory, Rename } = await loadOperations();
  const { files: initial } = await readDirectory(path);
  const isPrefix = formatEtcdKey(path) !== null;
  const move = new Rename(path, null);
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
          see both directories. To finish an interrupted rename, repeat it with Merge.
        </p>
      </>
    ),
    action: 'Rename',
    run: async (form, showProgress) => {
      const typed = String(form.get('path')).trim();
      if (typed === '' || typed === '/') throw reject('Enter a name');
      const target =
        parentPath(parseTypedPath(`${typed.replace(/\/$/, '')}/file`, isPrefix)) ?? '/';
      if (`${target}/`.startsWith(`${path}/`))
        throw reject(`Choose a name outside ${formatPath(path)}`);
      const { version, below } = await readPath(target);
      if (version.bytes !== null) throw reject(`${target} is a file`);
      await checkNoFileAbove(target);
      await move.settle();
      if (move.movedCount > 0 && move.target !== null && target !== move.target)
        throw reject(
          `Some files have moved to ${formatPath(move.target)}; enter that name to continue`,
        );
      if (below.count > 0 && !form.has('merge') && move.movedCount === 0)
        throw reject(`${formatPath(target)} already exists`);
      if (!(await move.run(target, toSteps(path, showProgress)))) return null;
      go(target);
      return `Moved ${formatCount(move.movedCount, 'file')} to ${formatPath(target)}.`;
    },
  }).finally(() => move.close());
}
