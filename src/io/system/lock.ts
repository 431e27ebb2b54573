// An exclusive directory lock that works across namespaces, users and machines. The lock is a file
// that names its holder. Each process measures time only with its own clocks.
//
// - The holder reads and touches the file every `renewMs`. It may write to the directory for
//   `validMs` after a read that found its own name, and must reread the file after that. A paused
//   process therefore detects a takeover before it writes.
// - A contender watches the file, and a touch means that the lock is held. After `silentMs` without
//   one, it replaces the file and waits `settleMs`. The previous holder has stopped writing by
//   then. If several contenders did this, the last one finds its name in the file and wins.
// - On Linux the holder also listens on an abstract socket named after the directory, which the
//   kernel releases when the process dies. A contender that gets the same name in the same network
//   namespace does not need to wait.
import { randomBytes } from 'node:crypto';
import { readFileSync, statSync } from 'node:fs';
import { link, open, readlink, rename, rm, stat, writeFile } from 'node:fs/promises';
import { createServer, type Server } from 'node:net';
import { dirname } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { ClusterError, limits } from '../../base/index.ts';
import type { DiskLock } from '../interfaces/index.ts';
import { codeOf, diskFailed } from './failure.ts';
import { describeSelf, isAlive, isOld, lockedBy, machineBoot, placeOf } from './holder.ts';
import { isOutOfFiles } from './open-files.ts';

export type LockTimes = {
  readonly renewMs: number;
  readonly validMs: number;
  readonly silentMs: number;
  readonly settleMs: number;
};

const usualTimes: LockTimes = {
  renewMs: limits.lockRenewMs,
  validMs: limits.lockValidMs,
  silentMs: limits.lockSilentMs,
  settleMs: limits.lockSettleMs,
};

/** A lock that changes holders this many times in a row is treated as held. */
const attemptsMax = 10;

export type FolderLock = DiskLock & {
  /**
   * Called before each write.
   *
   * @throws ERR_LOCKED if this process has lost the lock.
   */
  readonly assertHeld: () => void;
};

/**
 * Acquires the lock.
 *
 * @throws ERR_LOCKED naming the process that holds the directory, before anything is written.
 */
export async function lockFile(path: string, times = usualTimes): Promise<FolderLock> {
  const name = await claimName(path);
  try {
    return await take(path, name, times);
  } catch (error) {
    name?.server.close();
    throw error instanceof ClusterError ? error : diskFailed('lock', path, error);
  }
}

async function take(path: string, name: Name | null, times: LockTimes): Promise<FolderLock> {
  const mine = await describeSelf(unique(), name?.place ?? '');
  for (let attempt = 0; attempt < attemptsMax; attempt++) {
    const lookedAtMs = performance.now();
    const found = await look(path);
    const diedHere = found !== null && name !== null && placeOf(found.text) === name.place;
    if (found !== null && !diedHere && !(await isSilent(path, found, times))) continue;
    if (!(await putInPlace(path, mine, found !== null))) continue;
    const { ino } = await stat(path);
    const lock = new HeldFolder(path, { text: mine, ino }, name, times);
    // No other contender can have taken over from the dead holder in less than `settleMs`.
    const atOnce = diedHere && performance.now() - lookedAtMs < times.settleMs;
    if (found !== null && !atOnce) await pause(times.settleMs);
    try {
      lock.assertHeld();
    } catch (error) {
      lock.abandon();
      throw error;
    }
    return lock;
  }
  throw lockedBy(path, (await look(path))?.text ?? null);
}

class HeldFolder implements FolderLock {
  readonly #path: string;
  readonly #mine: { readonly text: string; readonly ino: number };
  readonly #name: Name | null;
  readonly #times: LockTimes;
  /** The start time of the last read that found this process's name in the file. */
  #seenAt = { sinceStartMs: Number.NEGATIVE_INFINITY, wallMs: 0 };
  #timer: NodeJS.Timeout;
  #state: 'held' | 'lost' | 'released' = 'held';

  constructor(
    path: string,
    mine: { readonly text: string; readonly ino: number },
    name: Name | null,
    times: LockTimes,
  ) {
    this.#path = path;
    this.#mine = mine;
    this.#name = name;
    this.#times = times;
    this.#timer = this.#renewSoon();
  }

  readonly assertHeld = (): void => {
    const { sinceStartMs, wallMs } = this.#seenAt;
    const { validMs } = this.#times;
    // The wall clock also advances while the machine sleeps. A clock change only causes an extra
    // read.
    const isFresh =
      performance.now() - sinceStartMs < validMs && Math.abs(Date.now() - wallMs) < validMs;
    if (isFresh && this.#state === 'held') return;
    const began = moment();
    const text = this.#read();
    this.#saw(text, began);
    if (this.#state !== 'held') throw lockedBy(this.#path, text);
  };

  #read(): string | null {
    try {
      return readFileSync(this.#path, 'utf8');
    } catch (error) {
      if (isGone(error)) return null;
      if (!isOutOfFiles(error)) throw diskFailed('read', this.#path, error);
      // `stat` needs no file descriptor. It is only a fallback, because a network file system may
      // serve it from its cache.
      const ino = statSync(this.#path, { throwIfNoEntry: false })?.ino;
      return ino === this.#mine.ino ? this.#mine.text : null;
    }
  }

  readonly release = async (): Promise<void> => {
    if (this.#state === 'released') return;
    const wasHeld = this.#state === 'held';
    this.abandon();
    if (wasHeld && (await look(this.#path))?.text === this.#mine.text) {
      await rm(this.#path, { force: true });
    }
    const server = this.#name?.server;
    // Wait for the close, because the next holder cannot bind the name until the kernel has
    // released it.
    if (server?.listening === true) await new Promise((resolve) => server.close(resolve));
  };

  /** Stops renewing without removing the file. Contenders take over after the timeout. */
  abandon(): void {
    clearTimeout(this.#timer);
    this.#state = 'released';
  }

  #renewSoon(): NodeJS.Timeout {
    return setTimeout(() => void this.#renew(), this.#times.renewMs).unref();
  }

  async #renew(): Promise<void> {
    const began = moment();
    try {
      this.#saw(await touch(this.#path, this.#mine.text), began);
    } catch {
      // The next write rereads the file and reports any error.
    }
    if (this.#state === 'held') this.#timer = this.#renewSoon();
  }

  #saw(text: string | null, began: ReturnType<typeof moment>): void {
    if (this.#state !== 'held') return;
    if (text === this.#mine.text) this.#seenAt = began;
    else this.#state = 'lost';
  }
}

const moment = () => ({ sinceStartMs: performance.now(), wallMs: Date.now() });

/** `signs` changes whenever the file is touched or replaced. */
type Found = { readonly text: string; readonly signs: string };

/**
 * Reads the lock file. It is reopened each time, because that makes a network file system query its
 * server.
 */
async function look(path: string): Promise<Found | null> {
  try {
    const file = await open(path, 'r');
    try {
      const { mtimeNs, ino } = await file.stat({ bigint: true });
      return { text: await file.readFile('utf8'), signs: `${ino} ${mtimeNs}` };
    } finally {
      await file.close();
    }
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
    const file = await open(path, 'r+');
    try {
      const text = await file.readFile('utf8');
      const now = new Date();
      if (text === mine) await file.utimes(now, now);
      return text;
    } finally {
      await file.close();
    }
  } catch (error) {
    if (isGone(error)) return null;
    throw error;
  }
}

const isGone = (error: unknown): boolean => ['ENOENT', 'ESTALE'].includes(codeOf(error));

/**
 * Watches the lock file. Returns true if the holder is unresponsive, and false if it released the
 * lock.
 *
 * @throws ERR_LOCKED if the holder renews the lock.
 */
async function isSilent(path: string, found: Found, times: LockTimes): Promise<boolean> {
  if (isOld(found.text)) {
    if (await isAlive(found.text)) throw lockedBy(path, found.text);
    return true;
  }
  const untilMs = performance.now() + times.silentMs;
  while (performance.now() < untilMs) {
    await pause(times.renewMs / 2);
    const now = await look(path);
    if (now === null) return false;
    if (now.signs !== found.signs || now.text !== found.text) throw lockedBy(path, now.text);
  }
  return true;
}

/** Writes the lock file atomically. Returns false if another process created it first. */
async function putInPlace(path: string, mine: string, replaces: boolean): Promise<boolean> {
  const draft = `${path}.${process.pid}.${unique()}`;
  try {
    await writeFile(draft, mine, { flag: 'wx' });
    if (replaces) await rename(draft, path);
    else await link(draft, path);
    return true;
  } catch (error) {
    if (!replaces && codeOf(error) === 'EEXIST') return false;
    throw error;
  } finally {
    // A leftover temporary file is harmless, and failing to remove it must not hide an earlier
    // error.
    await rm(draft, { force: true }).catch(() => undefined);
  }
}

type Name = {
  readonly server: Server;
  /**
   * The socket name and its scope. Equal only for the same directory, network namespace and machine
   * boot.
   */
  readonly place: string;
};

/**
 * Binds the directory's abstract socket. Returns `null` if abstract sockets are unavailable.
 *
 * @throws ERR_LOCKED if a local process has already bound it.
 */
async function claimName(path: string): Promise<Name | null> {
  if (process.platform !== 'linux') return null;
  // Include the birth time, because the inode number of a removed directory is reused while its
  // holder may still be running.
  const { dev, ino, birthtimeNs } = await stat(dirname(path), { bigint: true });
  const name = `doozer folder ${dev}:${ino}:${birthtimeNs} ${path.slice(dirname(path).length)}`;
  const server = createServer((socket) => socket.destroy());
  const refusal = await new Promise<unknown>((resolve) => {
    server.once('error', resolve);
    server.listen(`\0${name}`, () => resolve(null));
  });
  if (codeOf(refusal) === 'EADDRINUSE') throw lockedBy(path, (await look(path))?.text ?? '');
  if (refusal !== null) return null;
  server.unref();
  const network = await readlink('/proc/self/ns/net').catch(() => unique());
  return { server, place: `${(await machineBoot()) || unique()} ${network} ${name}` };
}

const unique = (): string => randomBytes(6).toString('hex');
