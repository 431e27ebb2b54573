// Each file is created and deleted in one transaction, so it always has exactly one of its two names.
import {
  changeNonceLimit,
  formatByteSize,
  formatChangeId,
  isExpiry,
  limits,
} from '../../base/index.ts';
import type { EncodedFile } from '../../server/api/web/page-types/index.ts';
import { beginChange, type Change, RequestError, toBinaryString, transact } from '../api.ts';
import { formatEtcdKey, formatPath } from '../etcd-keys.ts';
import { formatCount, formatNumber } from '../format.ts';
import { ancestorPaths, parentPath } from '../paths.ts';
import { canWrite } from '../session.ts';
import { readDirectory, readPath, type Version } from '../stored.ts';
import { askPrograms } from './ask-programs.tsx';
import { splitIntoBatches, toPartialFailure } from './batches.ts';
import { confirmAction } from './confirm.tsx';
import { areInState, type FileState } from './first-attempt.ts';
import { checkNewPath, parseTypedPath, reject, renderPathField } from './new-paths.tsx';

/** The prefix of Kubernetes' protobuf, in base64. */
const objectPrefix = 'azhzA';
/** Each file takes a compare, a deletion and a write. */
const stepFilesMax = Math.floor(limits.transactionOperationsMax / 3);

/** The state of one dialog, which a second attempt continues from. */
class Move {
  target: string | null = null;
  movedCount = 0;
  readonly #from: string;
  readonly #change: Change;
  /** The transaction whose outcome is unknown. */
  #filesInDoubt: readonly EncodedFile[] = [];

  constructor(from: string, change: Change) {
    this.#from = from;
    this.#change = change;
  }

  #toTarget = (path: string): string => this.target + path.slice(this.#from.length);

  #toStates = (files: readonly EncodedFile[]): FileState[] =>
    files.flatMap(({ bodyBase64, path }) => [
      { path, bodyBase64: null },
      { path: this.#toTarget(path), bodyBase64 },
    ]);

  /** Counts the files that an attempt without a response has moved. */
  async settle(): Promise<void> {
    if (await areInState(this.#toStates(this.#filesInDoubt)))
      this.movedCount += this.#filesInDoubt.length;
    this.#filesInDoubt = [];
  }

  /** Resolves with false if a program objects, and the user then cancels. */
  async run(
    files: readonly EncodedFile[],
    to: string,
    showProgress: (text: string) => void,
  ): Promise<boolean> {
    this.target = to;
    const batches = splitIntoBatches(files, ({ path }) => [path, path, this.#toTarget(path)]);
    const tooLarge = batches.find(({ isTooLarge }) => isTooLarge)?.files[0];
    if (tooLarge)
      throw reject(`${formatPath(tooLarge.path)} is too large to rename in a transaction`);
    const denied = files.map(({ path }) => this.#toTarget(path)).find((path) => !canWrite(path));
    if (denied) throw reject(`You have no permission to write ${formatPath(denied)}`);
    if (!(await askPrograms('Rename', this.#from, this.#toStates(files), to))) return false;
    const total = formatCount(this.movedCount + files.length, 'file');
    const formatProgress = () => `Moved ${formatNumber(this.movedCount)} of ${total}`;
    for (const batch of batches) {
      try {
        await this.#write(batch.files);
      } catch (error) {
        if (error instanceof RequestError && error.outcome === 'unknown')
          this.#filesInDoubt = batch.files;
        throw this.movedCount === 0 ? error : toPartialFailure(error, formatProgress());
      }
      this.movedCount += batch.files.length;
      showProgress(formatProgress());
    }
    return true;
  }

  async #write(files: readonly EncodedFile[]): Promise<void> {
    const compares = files.map(({ path, revision }) => ({ compare: 'changed', path, revision }));
    const ifTrue = files.flatMap(({ path, bodyBase64, expiry = 0 }) => [
      { operation: 'del', path },
      { operation: 'set', path: this.#toTarget(path), bodyBase64, guard: 0, lease: expiry },
    ]);
    if (!(await transact({ compares, ifTrue }, this.#change)).succeeded)
      throw new RequestError('conflict', `${formatPath(this.#from)} was changed in the meantime`);
  }
}

/** A file cannot take the name of a file or a directory, nor lie below a file. */
async function checkNoCollision(
  files: readonly EncodedFile[],
  from: string,
  to: string,
): Promise<void> {
  const existing = new Set((await readDirectory(to)).files.map(({ path }) => path));
  const directories = new Set([...existing].flatMap(ancestorPaths));
  const taken = new Set(
    files.flatMap(({ path }) => {
      const target = to + path.slice(from.length);
      return directories.has(target)
        ? target
        : [...ancestorPaths(target), target].filter((each) => existing.has(each));
    }),
  );
  const [first] = taken;
  if (first === undefined) return;
  const others = taken.size > 1 ? ` and ${formatCount(taken.size - 1, 'other name')}` : '';
  throw reject(
    `The target already has ${formatPath(first)}${others}; rename or delete ${others ? 'them' : 'it'} first`,
  );
}

function checkUnleased(files: readonly EncodedFile[]): void {
  const leased = files.find(({ expiry, isLeased }) => isLeased && expiry === undefined);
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
    {
      path,
      bodyBase64: btoa(toBinaryString(bytes)),
      revision,
      isLeased: lease !== 0,
      ...(isExpiry(lease) && { expiry: lease }),
    },
  ];
  const isKey = formatEtcdKey(path) !== null;
  const move = new Move(path, beginChange('rename'));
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
      await move.settle();
      if (move.movedCount === 0) {
        await checkNewPath(target);
        if (!(await move.run(files, target, showProgress))) return null;
      }
      go(move.target ?? target);
      return `Renamed ${formatPath(path)} to ${formatPath(move.target ?? target)}.`;
    },
  });
}

export async function renameDirectory(path: string, go: (path: string) => void): Promise<boolean> {
  const { files: initial, revision } = await readDirectory(path);
  const isPrefix = formatEtcdKey(path) !== null;
  // The node's own id for the change would be lost with its first response.
  const id = formatChangeId(revision, Math.floor(Math.random() * changeNonceLimit));
  const move = new Move(path, { ...beginChange('rename'), id });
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
      if (typed === '' || typed === '/') throw reject('Enter a name');
      const target =
        parentPath(parseTypedPath(`${typed.replace(/\/$/, '')}/file`, isPrefix)) ?? '/';
      if (`${target}/`.startsWith(`${path}/`))
        throw reject(`Choose a name outside ${formatPath(path)}`);
      const { version, below } = await readPath(target);
      if (version.bytes !== null) throw reject(`${target} is a file`);
      await move.settle();
      if (move.movedCount > 0 && move.target !== null && target !== move.target)
        throw reject(
          `Some files have moved to ${formatPath(move.target)}; enter that name to continue`,
        );
      if (below.count > 0 && !form.has('merge') && move.movedCount === 0)
        throw reject(`${formatPath(target)} already exists`);
      const { files } = await readDirectory(path);
      checkUnleased(files);
      if (files.length + move.movedCount === 0)
        throw new RequestError(
          'conflict',
          `${formatPath(path)} was moved or deleted in the meantime`,
        );
      if (below.count > 0 && form.has('merge')) await checkNoCollision(files, path, target);
      if (!(await move.run(files, target, showProgress))) return null;
      go(target);
      return `Moved ${formatCount(move.movedCount, 'file')} to ${formatPath(target)}.`;
    },
  });
}
