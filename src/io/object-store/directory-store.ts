import { randomUUID } from 'node:crypto';
import {
  access,
  constants as accessModes,
  type FileHandle,
  link,
  mkdir,
  open,
  opendir,
  rename,
  rm,
  rmdir,
  stat,
  unlink,
} from 'node:fs/promises';
import { constants } from 'node:os';
import { dirname, join } from 'node:path';
import {
  assert,
  ClusterError,
  compareText,
  getErrorCode,
  limits,
  sameBytes,
} from '../../base/index.ts';
import { inheritOwner, readHandleFully } from '../directories/index.ts';
import type { ObjectStore, StoredObject } from '../interfaces/index.ts';
import { isObjectName } from './names.ts';
import {
  describeSharing,
  makeGroupDirectory,
  readSharingGroup,
  type SharingGroup,
  shareWithGroup,
} from './sharing.ts';
import { callTimeoutMs, storeRefusedError, storeUnreachableError } from './store-errors.ts';

const tempPrefix = '.draft-';
/** The number of concurrent `stat` calls in a listing. */
const statBatchSize = 64;

/**
 * An object store in a directory, which may be on a network file system. Each object is written to
 * a temporary file, synced and then moved into place atomically. The root directory is never
 * created, because it may be missing only while a volume is unmounted.
 */
export class DirectoryStore implements ObjectStore {
  readonly name: string;
  readonly #root: string;
  readonly #limiter = new CallLimiter();
  readonly #timeoutMs: (bytes: number) => number;

  /**
   * `root` is an absolute path. `timeoutMs` returns the timeout for a call that transfers the given
   * number of bytes.
   */
  constructor(root: string, timeoutMs = callTimeoutMs) {
    this.#root = root;
    this.#timeoutMs = timeoutMs;
    this.name = root;
  }

  create(name: string, bytes: Uint8Array): Promise<void> {
    return this.#runWithLimitAndTimeout(bytes.length, () =>
      this.#writeViaTempFile(name, bytes, rename),
    );
  }

  async createIfAbsent(name: string, bytes: Uint8Array): Promise<boolean> {
    let hasStarted = false;
    let isAbandoned = false;
    let isOurs = true;
    // A second hard link to the same name fails, even on network file systems.
    const put = async (from: string, to: string) => {
      // A call that hung and was reported as failed must not take effect later.
      if (isAbandoned) return;
      hasStarted = true;
      try {
        await link(from, to);
      } catch (error) {
        if (noHardLinkCodes.has(getFileErrorCode(error))) return rename(from, to);
        if (getFileErrorCode(error) !== 'EEXIST') throw error;
        // The existing file may be our own, if the response to an earlier attempt was lost.
        isOurs = sameBytes(await readAll(to), bytes);
      }
    };
    try {
      await this.#runWithLimitAndTimeout(bytes.length, () =>
        this.#writeViaTempFile(name, bytes, put),
      );
    } catch (error) {
      isAbandoned = true;
      if (!hasStarted || !(error instanceof ClusterError) || error.code !== 'ERR_STORE_UNREACHABLE')
        throw error;
      const message = `Cannot determine whether "${name}" was claimed: ${error.message}`;
      throw new ClusterError('ERR_OUTCOME_UNKNOWN', message, { cause: error });
    }
    return isOurs;
  }

  async read(
    name: string,
    range?: { readonly from: number; readonly bytes: number },
  ): Promise<Uint8Array | null> {
    const path = this.#toFilePath(name);
    // The timeout for the read depends on the size of the file.
    const found = await this.#runWithLimitAndTimeout(0, () => nullIfMissing(stat(path)));
    if (found === null) {
      await this.#runWithLimitAndTimeout(0, () => stat(this.#root));
      return null;
    }
    return this.#runWithLimitAndTimeout(range?.bytes ?? found.size, () =>
      nullIfMissing(readAll(path, range)),
    );
  }

  list(prefix: string, after = ''): AsyncIterable<StoredObject> {
    return this.#listDirectory('', prefix, after);
  }

  async listTopDirectories(): Promise<string[]> {
    const names = await this.#runWithLimitAndTimeout(0, () =>
      this.#namesIn('', (name) => name.endsWith('/')),
    );
    return names.map((name) => name.slice(0, -1));
  }

  /**
   * Lists recursively, reading one directory at a time. `directory` is empty or ends with a slash.
   */
  async *#listDirectory(
    directory: string,
    prefix: string,
    after: string,
  ): AsyncGenerator<StoredObject> {
    const isWanted = (name: string) =>
      name.endsWith('/')
        ? (name.startsWith(prefix) || prefix.startsWith(name)) &&
          (name > after || after.startsWith(name))
        : name.startsWith(prefix) && name > after;
    const names = await this.#runWithLimitAndTimeout(0, () => this.#namesIn(directory, isWanted));
    for (let at = 0; at < names.length; at += statBatchSize) {
      const batch = names.slice(at, at + statBatchSize);
      const statFile = async (name: string) =>
        name.endsWith('/') ? null : nullIfMissing(stat(join(this.#root, name)));
      const found = await this.#runWithLimitAndTimeout(0, () => Promise.all(batch.map(statFile)));
      for (const [i, name] of batch.entries()) {
        const file = found[i];
        if (name.endsWith('/')) yield* this.#listDirectory(name, prefix, after);
        else if (file?.isFile())
          yield { name, sizeBytes: file.size, storedAtMs: Math.floor(file.mtimeMs) };
      }
    }
  }

  async #namesIn(
    directory: string,
    isWanted: (name: string) => boolean,
  ): Promise<readonly string[]> {
    const path = join(this.#root, directory);
    const entries = directory === '' ? await opendir(path) : await nullIfMissing(opendir(path));
    const names: string[] = [];
    for await (const entry of entries ?? []) {
      if (entry.name.startsWith(tempPrefix)) await removeStaleTempFile(join(path, entry.name));
      if (!isObjectName(entry.name)) continue;
      const isDirectory =
        entry.isDirectory() ||
        (entry.isSymbolicLink() &&
          (await nullIfMissing(stat(join(path, entry.name))))?.isDirectory() === true);
      // The trailing slash sorts a directory where the names of its files belong: `a-b`, `a/b`,
      // `a0`.
      const name = `${directory}${entry.name}${isDirectory ? '/' : ''}`;
      if (isWanted(name)) names.push(name);
    }
    return names.sort(compareText);
  }

  remove(names: readonly string[]): Promise<void> {
    const paths = names.map((name) => this.#toFilePath(name));
    return this.#runWithLimitAndTimeout(0, async () => {
      await stat(this.#root);
      for (const path of paths) await nullIfMissing(unlink(path));
      for (const directory of new Set(paths.map(dirname)))
        await this.#removeEmptyDirectories(directory);
    });
  }

  async #removeEmptyDirectories(directory: string): Promise<void> {
    for (let at = directory; at !== this.#root; at = dirname(at)) {
      try {
        await rmdir(at);
      } catch {
        return;
      }
    }
  }

  /**
   * Returns the time of the clock that timestamps the objects, which is the file server's if there
   * is one.
   */
  nowMs(): Promise<number> {
    return this.#runWithLimitAndTimeout(0, async () => {
      await stat(this.#root);
      const path = join(this.#root, tempPrefix + randomUUID());
      try {
        const file = await open(path, 'wx', 0o600);
        return await withFile(file, async () => Math.floor((await file.stat()).mtimeMs));
      } catch (error) {
        // Without write access, fall back to the local clock.
        if (readOnlyCodes.has(getFileErrorCode(error))) return Date.now();
        throw error;
      } finally {
        await rm(path, { force: true }).catch(() => {});
      }
    });
  }

  checkWritable(directory: string): Promise<void> {
    return this.#runWithLimitAndTimeout(0, async () => {
      let path = this.#toFilePath(directory);
      while (path !== this.#root && (await nullIfMissing(stat(path))) === null)
        path = dirname(path);
      // Pruning may have removed the directory meanwhile.
      await nullIfMissing(access(path, accessModes.R_OK | accessModes.W_OK | accessModes.X_OK));
    });
  }

  #toFilePath(name: string): string {
    assert(isObjectName(name), `"${name}" must be a valid object name`);
    return join(this.#root, name);
  }

  async #writeViaTempFile(
    name: string,
    bytes: Uint8Array,
    put: (from: string, to: string) => Promise<void>,
  ): Promise<void> {
    const path = this.#toFilePath(name);
    const directory = dirname(path);
    // Only markers are in the root. They hold no secret, and nodes must be able to read one that an
    // operator wrote as another user.
    const mode = directory === this.#root ? 0o644 : null;
    const group = await readSharingGroup(this.#root);
    for (let tries = 1; ; tries++) {
      const tempPath = join(directory, tempPrefix + randomUUID());
      try {
        await writeDurably(tempPath, bytes, mode, group);
        await put(tempPath, path);
        break;
      } catch (error) {
        // The directory does not exist yet, or another process removed it because it was empty.
        if (getFileErrorCode(error) !== 'ENOENT' || tries === 5) throw error;
        await this.#makeDirectories(dirname(name), group);
      } finally {
        await rm(tempPath, { force: true }).catch(() => {});
      }
    }
    // Another process may have created the directories without syncing them yet.
    for (let at = directory; at !== this.#root; at = dirname(at)) await syncDirectory(at);
    await syncDirectory(this.#root);
  }

  async #makeDirectories(directory: string, group: SharingGroup | null): Promise<void> {
    if (directory === '.') return;
    let path = this.#root;
    for (const part of directory.split('/')) {
      path = join(path, part);
      try {
        if (group === null) await makePrivateDirectory(path);
        else await makeSharedDirectory(path, group);
      } catch (error) {
        if (!['EEXIST', 'ENOTEMPTY'].includes(getFileErrorCode(error))) throw error;
      }
    }
  }

  async #runWithLimitAndTimeout<T>(bytes: number, run: () => Promise<T>): Promise<T> {
    try {
      return await this.#limiter.runInSlot(run, this.#timeoutMs(bytes));
    } catch (error) {
      throw toDirectoryError(this.#root, error);
    }
  }
}

/** Limits concurrent calls. A call that hangs keeps its slot until it ends. */
class CallLimiter {
  #freeSlotCount = limits.storeDirectoryCallsMax;
  /** Running calls that have not exceeded their timeout. */
  #responsiveCallCount = 0;
  readonly #waiting: (() => void)[] = [];

  runInSlot<T>(run: () => Promise<T>, timeoutMs: number): Promise<T> {
    return new Promise((resolve, reject) => {
      let isLive = false;
      const endLive = () => {
        if (isLive) this.#responsiveCallCount--;
        isLive = false;
      };
      const begin = () => {
        this.#freeSlotCount--;
        this.#responsiveCallCount++;
        isLive = true;
        timer.refresh();
        run()
          .finally(() => {
            clearTimeout(timer);
            endLive();
            this.#freeSlotCount++;
            this.#waiting.shift()?.();
          })
          .then(resolve, reject);
      };
      const timer = setTimeout(() => {
        const at = this.#waiting.indexOf(begin);
        // Restart the timeout of a queued call while other calls are still within theirs, because
        // it is only waiting behind slow transfers.
        if (at !== -1 && this.#responsiveCallCount > 0) return void timer.refresh();
        if (at !== -1) this.#waiting.splice(at, 1);
        endLive();
        reject(
          Object.assign(new Error(`no response within ${timeoutMs} ms`), { code: 'ETIMEDOUT' }),
        );
      }, timeoutMs);
      if (this.#freeSlotCount > 0) begin();
      else this.#waiting.push(begin);
    });
  }
}

const readOnlyCodes: ReadonlySet<string> = new Set(['EACCES', 'EPERM', 'EROFS']);
const noHardLinkCodes: ReadonlySet<string> = new Set(['EPERM', 'ENOTSUP', 'EOPNOTSUPP', 'ENOSYS']);

const isMissing = (error: unknown): boolean =>
  ['ENOENT', 'ENOTDIR'].includes(getFileErrorCode(error));

async function nullIfMissing<T>(promise: Promise<T>): Promise<T | null> {
  try {
    return await promise;
  } catch (error) {
    if (isMissing(error)) return null;
    throw error;
  }
}

async function withFile<T>(file: FileHandle, run: () => Promise<T>): Promise<T> {
  try {
    return await run();
  } finally {
    await file.close();
  }
}

async function readAll(
  path: string,
  range?: { readonly from: number; readonly bytes: number },
): Promise<Uint8Array> {
  const file = await open(path, 'r');
  return withFile(file, async () => {
    if (range === undefined) {
      const all = await file.readFile();
      return new Uint8Array(all.buffer, all.byteOffset, all.length);
    }
    return readHandleFully(file, new Uint8Array(range.bytes), range.from);
  });
}

async function makePrivateDirectory(path: string): Promise<void> {
  await mkdir(path, 0o700);
  await inheritOwner(path);
}

/** The directory appears with its final mode, so that a crash cannot lock the group out of it. */
async function makeSharedDirectory(path: string, group: SharingGroup): Promise<void> {
  if ((await nullIfMissing(stat(path))) !== null) return;
  const tempPath = join(dirname(path), tempPrefix + randomUUID());
  try {
    await makeGroupDirectory(tempPath, group);
    await rename(tempPath, path);
  } finally {
    await rmdir(tempPath).catch(() => {});
  }
}

/** `mode` applies only in a private store. */
async function writeDurably(
  path: string,
  bytes: Uint8Array,
  mode: number | null,
  group: SharingGroup | null,
): Promise<void> {
  const file = await open(path, 'wx', 0o600);
  await withFile(file, async () => {
    await inheritOwner(path);
    if (group !== null) await shareWithGroup(path, group);
    else if (mode !== null) await file.chmod(mode).catch(() => {});
    await file.writeFile(bytes);
    await file.sync();
  });
}

async function syncDirectory(path: string): Promise<void> {
  // Windows rejects this with EPERM. NTFS journals changes to directories.
  if (process.platform === 'win32') return;
  const directory = await open(path, 'r');
  try {
    await withFile(directory, () => directory.sync());
  } catch (error) {
    // Some network file systems neither support nor need syncing a directory.
    if (!['EINVAL', 'ENOTSUP', 'ENOSYS', 'EBADF'].includes(getFileErrorCode(error))) throw error;
  }
}

async function removeStaleTempFile(path: string): Promise<void> {
  const found = await nullIfMissing(stat(path));
  if (found !== null && found.mtimeMs < Date.now() - limits.storePartialFileAgeMs)
    await (found.isDirectory() ? rmdir(path) : unlink(path)).catch(() => {});
}

/** Converts a file system error to a store error that tells the operator what to do. */
export function toDirectoryError(root: string, cause: unknown): unknown {
  const code = getFileErrorCode(cause);
  if (cause instanceof ClusterError || code === '') return cause;
  const subject = `The backup directory "${root}"`;
  switch (code) {
    case 'ENOENT':
    case 'ENOTDIR':
      return storeRefusedError(`${subject} does not exist: mount it, or create it first`, cause);
    case 'EACCES':
    case 'EPERM':
      return storeRefusedError(
        `${subject} is not accessible to this user: change its owner, or share it with a group of all its users: ${describeSharing(root)}`,
        cause,
      );
    case 'EROFS':
      return storeRefusedError(
        `${subject} is read-only: mount it read-write, or add it to the service's ReadWritePaths=`,
        cause,
      );
    case 'ENOSPC':
      return storeRefusedError(`${subject} is full: free some space`, cause);
    case 'EDQUOT':
      return storeRefusedError(`${subject} has reached this user's quota: raise the quota`, cause);
    case 'ESTALE':
    case 'ENOTCONN':
      return storeUnreachableError(
        `${subject} is disconnected from its file server: remount it if this persists`,
        cause,
      );
    case 'ETIMEDOUT':
      return storeUnreachableError(`${subject} does not respond: check its file server`, cause);
    default:
      return storeUnreachableError(
        `${subject} failed with ${code}: check its disk or file server`,
        cause,
      );
  }
}

/**
 * Returns the `code` of a system error, or an empty string. Node has no name for EDQUOT, so it is
 * detected by number.
 */
function getFileErrorCode(error: unknown): string {
  const isQuota =
    error instanceof Error && 'errno' in error && error.errno === -constants.errno.EDQUOT;
  return isQuota ? 'EDQUOT' : getErrorCode(error);
}
