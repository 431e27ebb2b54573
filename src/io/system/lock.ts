// An exclusive directory lock that works across namespaces, users and machines. The lock is a file
// that names its holder. Each process measures time only with its own clocks.
//
// - The holder reads and touches the file every `renewIntervalMs`. It may write to the directory
//   for `validForMs` after a read that found its own name, and must reread the file after that. A
//   paused process therefore detects a takeover before it writes, except for a write that had
//   already passed the check.
// - A contender watches the file, and a touch means that the lock is held. After `staleAfterMs`
//   without one, it replaces the file and waits `takeoverWaitMs`. The previous holder has stopped
//   writing by then. If several contenders did this, the last one finds its name in the file and
//   wins.
// - On Linux the holder also listens on an abstract socket named after the directory, which the
//   kernel releases when the process dies. A contender that gets the same name in the same network
//   namespace does not need to wait.
// - The holder rewrites a file that was removed or damaged, unless it was paused for so long that a
//   contender may have used the directory. Its memory may have the only copy of other removed files.
import { randomBytes } from 'node:crypto';
import {
  closeSync,
  existsSync,
  futimes,
  openSync,
  readFileSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { link, open, readFile, readlink, rename, rm, stat, writeFile } from 'node:fs/promises';
import { createServer, type Server } from 'node:net';
import { hostname } from 'node:os';
import { dirname } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { promisify } from 'node:util';
import { ClusterError, limits } from '../../base/index.ts';
import { repeat } from '../async/index.ts';
import { inheritOwner } from '../directories/index.ts';
import type { DiskLock, Timer } from '../interfaces/index.ts';
import { systemClock } from './clock.ts';
import { diskFailedError, systemErrorCode } from './failure.ts';
import { isOutOfFiles } from './open-files.ts';

export type LockTimes = {
  readonly renewIntervalMs: number;
  readonly validForMs: number;
  readonly staleAfterMs: number;
  readonly takeoverWaitMs: number;
};

const defaultTimes: LockTimes = {
  renewIntervalMs: limits.lockRenewMs,
  validForMs: limits.lockValidMs,
  staleAfterMs: limits.lockStaleMs,
  takeoverWaitMs: limits.lockSettleMs,
};

/**
 * If the lock passes to another process this many times in a row during acquisition, it is treated
 * as held.
 */
const attemptsMax = 10;

export type DirectoryLock = DiskLock & {
  /**
   * Called before each write.
   *
   * @throws ERR_LOCKED if this process has lost the lock.
   */
  readonly assertHeld: () => void;
};

/**
 * Acquires the lock. `beforeTakeover` runs before it is taken from a holder that may only be paused.
 *
 * @throws ERR_LOCKED naming the process that holds the directory, before anything is written.
 */
export async function lockFile(
  path: string,
  times = defaultTimes,
  beforeTakeover?: () => Promise<void>,
): Promise<DirectoryLock> {
  const name = await bindLockSocket(path);
  try {
    return await acquire(path, name, times, beforeTakeover);
  } catch (error) {
    name?.server.close();
    throw error instanceof ClusterError ? error : diskFailedError('lock', path, error);
  }
}

/**
 * Runs `read` on a directory that no process uses, and writes nothing. Only processes in this
 * network namespace are kept out meanwhile, so the lock file is compared afterwards.
 *
 * @throws ERR_LOCKED naming the process that holds the directory.
 */
export async function readWhileUnlocked<T>(
  path: string,
  read: () => Promise<T>,
  times = defaultTimes,
): Promise<T> {
  const name = await bindLockSocket(path);
  // A failing disk is a typical reason to inspect a directory.
  const readIfPossible = () => readLockFile(path).catch(() => null);
  try {
    const before = await readIfPossible();
    if (before !== null && parseLockScope(before.text) !== name?.scopedName)
      await isHolderUnresponsive(path, before, times);
    const result = await read();
    const after = await readIfPossible();
    if (after !== null && after.changeSignature !== before?.changeSignature)
      throw lockedError(path, after.text);
    return result;
  } finally {
    if (name !== null) await new Promise((resolve) => name.server.close(resolve));
  }
}

async function acquire(
  path: string,
  name: LockSocket | null,
  times: LockTimes,
  beforeTakeover?: () => Promise<void>,
): Promise<DirectoryLock> {
  const mine = await formatOwnLockText(randomToken(), name?.scopedName ?? '');
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    const readAtMs = performance.now();
    const existing = await readLockFile(path);
    const diedHere =
      existing !== null && name !== null && parseLockScope(existing.text) === name.scopedName;
    if (existing !== null && !diedHere) {
      if (!(await isHolderUnresponsive(path, existing, times))) continue;
      await beforeTakeover?.();
    }
    if (!(await writeLockFile(path, mine, existing !== null))) continue;
    const { ino } = await stat(path);
    const lock = new HeldDirectoryLock(
      path,
      { text: mine, ino, directoryId: readDirectoryId(path) },
      name,
      times,
    );
    // The wait can be skipped only if the lock file was read less than `takeoverWaitMs` ago. No
    // other process can have taken over the dead process's lock that quickly.
    const canSkipWait = diedHere && performance.now() - readAtMs < times.takeoverWaitMs;
    if (existing !== null && !canSkipWait) await pause(times.takeoverWaitMs);
    try {
      lock.assertHeld();
    } catch (error) {
      lock.abandon();
      throw error;
    }
    return lock;
  }
  throw lockedError(path, (await readLockFile(path))?.text ?? null);
}

type OwnLockFile = { readonly text: string; readonly directoryId: string; ino: number };

class HeldDirectoryLock implements DirectoryLock {
  readonly #path: string;
  readonly #ownLockFile: OwnLockFile;
  readonly #lockSocket: LockSocket | null;
  readonly #times: LockTimes;
  /** The start time of the last read that found this process's name in the file. */
  #confirmedAt = { sinceStartMs: Number.NEGATIVE_INFINITY, wallMs: 0 };
  readonly #renewTimer: Timer;
  #state: 'held' | 'lost' | 'released' = 'held';

  constructor(
    path: string,
    ownLockFile: OwnLockFile,
    lockSocket: LockSocket | null,
    times: LockTimes,
  ) {
    this.#path = path;
    this.#ownLockFile = ownLockFile;
    this.#lockSocket = lockSocket;
    this.#times = times;
    this.#renewTimer = repeat(systemClock(), times.renewIntervalMs, () => this.#renew());
  }

  readonly assertHeld = (): void => {
    if (this.#state !== 'held' || !this.#wasConfirmedWithin(this.#times.validForMs)) this.verify();
  };

  readonly verify = (): void => {
    const startedAt = readClocks();
    const text = this.#readLockText();
    this.#confirmOrMarkLost(text, startedAt);
    if (this.#state !== 'held') throw lockedError(this.#path, text);
  };

  #wasConfirmedWithin(ms: number): boolean {
    const { sinceStartMs, wallMs } = this.#confirmedAt;
    // The wall clock also advances while the machine sleeps. A clock change only causes an extra
    // read.
    return performance.now() - sinceStartMs < ms && Math.abs(Date.now() - wallMs) < ms;
  }

  /** Returns true if the file names this process again. */
  #tryRewrite(): boolean {
    const own = this.#ownLockFile;
    if (!this.#wasConfirmedWithin(this.#times.staleAfterMs)) return false;
    try {
      if (readDirectoryId(this.#path) !== own.directoryId) return false;
      const found = this.#readLockText();
      if (found !== null && namesOtherHolder(found, own.text)) return false;
      writeFileSync(this.#path, own.text, { flag: found === null ? 'wx' : 'w', mode: 0o600 });
      own.ino = statSync(this.#path).ino;
      return this.#readLockText() === own.text;
    } catch {
      return false;
    }
  }

  #readLockText(): string | null {
    try {
      return readFileSync(this.#path, 'utf8');
    } catch (error) {
      if (isGone(error)) return null;
      if (!isOutOfFiles(error)) throw diskFailedError('read', this.#path, error);
      // `stat` needs no file descriptor. It is only a fallback, because a network file system may
      // serve it from its cache.
      const ino = statSync(this.#path, { throwIfNoEntry: false })?.ino;
      return ino === this.#ownLockFile.ino ? this.#ownLockFile.text : null;
    }
  }

  readonly release = async (): Promise<void> => {
    if (this.#state === 'released') return;
    const wasHeld = this.#state === 'held';
    this.abandon();
    if (wasHeld && (await readLockFile(this.#path))?.text === this.#ownLockFile.text) {
      await rm(this.#path, { force: true });
    }
    const server = this.#lockSocket?.server;
    // Wait for the close, because the next holder cannot bind the name until the kernel has
    // released it.
    if (server?.listening === true) await new Promise((resolve) => server.close(resolve));
  };

  /** Stops renewing without removing the file. Contenders take over after the timeout. */
  abandon(): void {
    this.#renewTimer.cancel();
    this.#state = 'released';
  }

  async #renew(): Promise<void> {
    const startedAt = readClocks();
    try {
      this.#confirmOrMarkLost(await touch(this.#path, this.#ownLockFile.text), startedAt);
    } catch {
      // The next write rereads the file and reports any error.
    }
    if (this.#state !== 'held') this.#renewTimer.cancel();
  }

  #confirmOrMarkLost(text: string | null, startedAt: ReturnType<typeof readClocks>): void {
    if (this.#state !== 'held') return;
    if (text === this.#ownLockFile.text || this.#tryRewrite()) this.#confirmedAt = startedAt;
    else this.#state = 'lost';
  }
}

const readClocks = () => ({ sinceStartMs: performance.now(), wallMs: Date.now() });

/** `changeSignature` changes whenever the file is touched or replaced. */
type LockFileState = { readonly text: string; readonly changeSignature: string };

/**
 * Reads the lock file. It is reopened each time, because that makes a network file system query its
 * server.
 */
async function readLockFile(path: string): Promise<LockFileState | null> {
  try {
    await using file = await open(path, 'r');
    const { mtimeNs, ino } = await file.stat({ bigint: true });
    return { text: await file.readFile('utf8'), changeSignature: `${ino} ${mtimeNs}` };
  } catch (error) {
    if (isGone(error)) return null;
    throw error;
  }
}

/**
 * Returns the file's contents, or `null` if it is missing. Touches the file if the contents equal
 * `mine`.
 */
async function touch(path: string, mine: string): Promise<string | null> {
  try {
    // Only the write uses the thread pool, because a frozen file system blocks it. The rest is cached.
    const fd = openSync(path, 'r+');
    try {
      const text = readFileSync(fd, 'utf8');
      const now = new Date();
      if (text === mine) await setFileTimes(fd, now, now);
      return text;
    } finally {
      closeSync(fd);
    }
  } catch (error) {
    if (isGone(error)) return null;
    throw error;
  }
}

const setFileTimes = promisify(futimes);

const isGone = (error: unknown): boolean => ['ENOENT', 'ESTALE'].includes(systemErrorCode(error));

/**
 * Watches the lock file. Returns true if the holder is unresponsive, and false if it released the
 * lock.
 *
 * @throws ERR_LOCKED if the holder renews the lock.
 */
async function isHolderUnresponsive(
  path: string,
  existing: LockFileState,
  times: LockTimes,
): Promise<boolean> {
  if (isLegacyLock(existing.text)) {
    if (await isLockHolderAlive(existing.text)) throw lockedError(path, existing.text);
    return true;
  }
  const untilMs = performance.now() + times.staleAfterMs;
  while (performance.now() < untilMs) {
    await pause(times.renewIntervalMs / 2);
    const now = await readLockFile(path);
    if (now === null) return false;
    if (now.changeSignature !== existing.changeSignature || now.text !== existing.text)
      throw lockedError(path, now.text);
  }
  return true;
}

/** Writes the lock file atomically. Returns false if another process created it first. */
async function writeLockFile(path: string, mine: string, replaces: boolean): Promise<boolean> {
  const tempPath = `${path}.${process.pid}.${randomToken()}`;
  try {
    await writeFile(tempPath, mine, { flag: 'wx', mode: 0o600 });
    await inheritOwner(tempPath);
    if (replaces) await rename(tempPath, path);
    else await link(tempPath, path);
    return true;
  } catch (error) {
    if (!replaces && systemErrorCode(error) === 'EEXIST') return false;
    throw error;
  } finally {
    // A leftover temporary file is harmless, and failing to remove it must not hide an earlier
    // error.
    await rm(tempPath, { force: true }).catch(() => undefined);
  }
}

type LockSocket = {
  readonly server: Server;
  /**
   * The socket name and its scope. Equal only for the same directory, network namespace and machine
   * boot.
   */
  readonly scopedName: string;
};

/**
 * Binds the directory's abstract socket. Returns `null` if abstract sockets are unavailable.
 *
 * @throws ERR_LOCKED if a local process has already bound it.
 */
async function bindLockSocket(path: string): Promise<LockSocket | null> {
  if (process.platform !== 'linux') return null;
  const name = `doozer folder ${readDirectoryId(path)} ${path.slice(dirname(path).length)}`;
  const server = createServer((socket) => socket.destroy());
  const bindError = await new Promise<unknown>((resolve) => {
    server.once('error', resolve);
    server.listen(`\0${name}`, () => resolve(null));
  });
  if (systemErrorCode(bindError) === 'EADDRINUSE')
    throw lockedError(path, (await readLockFile(path))?.text ?? '');
  if (bindError !== null) return null;
  server.unref();
  const network = await readlink('/proc/self/ns/net').catch(() => randomToken());
  return { server, scopedName: `${(await readBootId()) || randomToken()} ${network} ${name}` };
}

/**
 * Identifies the directory of a lock file. Includes the birth time, because the inode number of a
 * removed directory is reused while its holder may still be running.
 */
function readDirectoryId(path: string): string {
  const { dev, ino, birthtimeNs } = statSync(dirname(path), { bigint: true });
  return `${dev}:${ino}:${birthtimeNs}`;
}

const randomToken = (): string => randomBytes(6).toString('hex');

// The contents of a lock file, which describe the process that holds the lock on a directory. Older
// releases identify that process only by `pid`, `started` and `boot`, and do not renew the file.

/** Returns the lock file contents for this process. `lock` is a token that makes them unique. */
async function formatOwnLockText(lock: string, place: string): Promise<string> {
  const fields = {
    pid: process.pid,
    started: await readStartTime(process.pid),
    boot: await readBootId(),
    lock,
    host: hostname(),
    since: new Date().toISOString(),
    place,
  };
  return Object.entries(fields)
    .map(([name, value]) => `${name} ${value}\n`)
    .join('');
}

/** A contender writes its file atomically, so a file without a whole token of its own is damaged. */
function namesOtherHolder(found: string, mine: string): boolean {
  const token = /^lock (\w+)\n/m.exec(found)?.[1];
  return token !== undefined && token !== readField(mine, 'lock');
}

const parseLockScope = (holder: string): string => readField(holder, 'place');

/**
 * Creates the ERR_LOCKED error from a lock file's contents. `holder` is `null` if the file is
 * missing.
 */
function lockedError(path: string, holder: string | null): ClusterError {
  const directory = dirname(path);
  if (holder === null) {
    const reason = existsSync(directory)
      ? 'its lock file was removed, or the directory was replaced'
      : 'it was removed or moved';
    return new ClusterError('ERR_LOCKED', `Cannot use directory "${directory}": ${reason}`);
  }
  const pid = readField(holder, 'pid');
  const [host, since] = [readField(holder, 'host'), readField(holder, 'since')];
  const where = host && `, on host "${host}" since ${since}`;
  const isThisProcess = pid === String(process.pid) && host === hostname();
  // The lock file is empty while it is being created.
  const holderName = pid === '' ? 'another process' : `process ${pid}`;
  const stopTarget = isThisProcess ? 'the other node in this process' : 'that process';
  return new ClusterError(
    'ERR_LOCKED',
    `Cannot use directory "${directory}": ${holderName} holds it${where}; stop ${stopTarget} or choose another directory`,
  );
}

/**
 * Returns true if an older release wrote the lock file. Its holder can only be checked against the
 * locally visible processes.
 */
const isLegacyLock = (holder: string): boolean =>
  readField(holder, 'pid') !== '' && readField(holder, 'since') === '';

export async function isLockHolderAlive(holder: string): Promise<boolean> {
  const pid = Number(readField(holder, 'pid'));
  if (!Number.isSafeInteger(pid) || pid <= 0) return false;
  if (readField(holder, 'boot') !== (await readBootId())) return false;
  try {
    process.kill(pid, 0);
  } catch (error) {
    // EPERM means that the process exists but belongs to another user.
    if (systemErrorCode(error) !== 'EPERM') return false;
  }
  return readField(holder, 'started') === (await readStartTime(pid));
}

const readField = (text: string, name: string): string =>
  text
    .split('\n')
    .find((line) => line.startsWith(`${name} `))
    ?.slice(name.length + 1) ?? '';

/**
 * Returns the process's start time in ticks since boot, an empty string without /proc, or `never`
 * for a zombie.
 */
async function readStartTime(pid: number): Promise<string> {
  const stat = (await readOrNull(`/proc/${pid}/stat`)) ?? '';
  // The second field is the command in parentheses and may contain any character. `state` is the
  // third field and `starttime` the 22nd.
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  return fields[0] === 'Z' || fields[0] === 'X' ? 'never' : (fields[19] ?? '');
}

const readBootId = async (): Promise<string> =>
  ((await readOrNull('/proc/sys/kernel/random/boot_id')) ?? '').trim();

async function readOrNull(path: string): Promise<string | null> {
  try {
    return await readFile(path, 'utf8');
  } catch (error) {
    if (['ENOENT', 'ESRCH'].includes(systemErrorCode(error))) return null;
    throw error;
  }
}
