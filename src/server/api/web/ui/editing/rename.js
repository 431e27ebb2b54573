// Each file is created and deleted in one transaction, so it always has exactly one of its two names.
/** @import { EncodedFile } from '../../route-types.ts' */
/** @import { Version } from '../stored.js' */
import { beginChange, RequestError, toBinaryString, transact } from '../api.js';
import { formatEtcdKey, formatPath } from '../etcd-keys.js';
import { formatCount, formatNumber } from '../format.js';
import { html } from '../html.js';
import { parentPath } from '../paths.js';
import { canWrite } from '../session.js';
import { readDirectory, readPath } from '../stored.js';
import { splitIntoBatches, toPartialFailure } from './batches.js';
import { confirmAction } from './confirm.js';
import { checkNewPath, parseTypedPath, reject, renderPathField } from './new-paths.js';

/** The prefix of Kubernetes' protobuf, in base64. */
const objectPrefix = 'azhzA';

/**
 * @param {readonly EncodedFile[]} files @param {string} from @param {string} to
 * @param {(text: string) => void} showProgress
 */
async function move(files, from, to, showProgress) {
  const toTarget = (/** @type {string} */ path) => to + path.slice(from.length);
  const batches = splitIntoBatches(files, ({ path }) => [path, path, toTarget(path)]);
  const tooLarge = batches.find(({ isTooLarge }) => isTooLarge)?.files[0];
  if (tooLarge)
    throw reject(`${formatPath(tooLarge.path)} is too large to rename in a transaction`);
  const denied = files.map(({ path }) => toTarget(path)).find((path) => !canWrite(path));
  if (denied) throw reject(`You have no permission to write ${formatPath(denied)}`);
  const change = beginChange();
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
  } catch (error) {
    throw movedCount === 0 ? error : toPartialFailure(error, formatProgress());
  }
}

/** @param {readonly EncodedFile[]} files */
function checkUnleased(files) {
  const leased = files.find(({ isLeased }) => isLeased);
  if (leased)
    throw reject(`${formatPath(leased.path)} has a lease, so it belongs to a running program`);
}

/** @param {readonly EncodedFile[]} files */
const renderObjectWarning = (files) =>
  files.some(({ bodyBase64 }) => bodyBase64.startsWith(objectPrefix)) &&
  html`<p class="message">A Kubernetes object contains its own name and namespace, which this does not change.</p>`;

/** @param {string} path @param {Version & { bytes: Uint8Array }} version @param {(path: string) => void} go */
export function renameFile(path, { bytes, revision, lease }, go) {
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
      await move(files, path, target, showProgress);
      go(target);
      return `Renamed ${formatPath(path)} to ${formatPath(target)}.`;
    },
  });
}

/** @param {string} path @param {(path: string) => void} go */
export async function renameDirectory(path, go) {
  const { files: initial } = await readDirectory(path);
  const isPrefix = formatEtcdKey(path) !== null;
  /** @type {string | null} */
  let startedTarget = null;
  checkUnleased(initial);
  return confirmAction({
    title: `Rename ${formatPath(path)} with ${formatCount(initial.length, 'file')}`,
    body: html`
      ${renderPathField(isPrefix ? 'New prefix' : 'New path', formatPath(path))}
      <label class="choice"><input type="checkbox" name="merge" /> Merge into an existing directory</label>
      ${renderObjectWarning(initial)}
      <p class="dim">No file is overwritten. More than 42 files or 1 MiB move in several steps, between which clients see both directories.</p>`,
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
      await move(files, path, target, showProgress);
      go(target);
      return `Moved ${formatCount(files.length, 'file')} to ${formatPath(target)}.`;
    },
  });
}
