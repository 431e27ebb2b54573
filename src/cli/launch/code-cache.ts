// Stores V8's compiled code between starts. A file is the CRC-32 of the rest, a line of JSON with
// the key and the uses, and V8's data. V8 executes the data without verifying it, and compares only
// the length of the source, so this file checks the permissions, the checksum and the key.
import {
  closeSync,
  constants,
  fstatSync,
  lstatSync,
  openSync,
  readdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  type Stats,
  statSync,
  writeFileSync,
} from 'node:fs';
import { dirname, isAbsolute, join, resolve } from 'node:path';
import { crc32 } from 'node:zlib';
import { createDirectories } from '../../io/directories/index.ts';

/** Writing a file deletes the oldest ones beyond this number. */
export const cacheFilesMax = 16;
/** A larger file is ignored. */
const cacheFileBytesMax = 32 * 1024 * 1024;
const checksumBytes = 4;
/** Matches the cache files and their temporary files. Other files are never deleted. */
const cacheFileName = /^[0-9a-f]{8}\.v8-code(?:\.\w+)?$/;

export type CachedCode = {
  /** V8 compiles a function at its first call, so the data covers only the uses in this list. */
  readonly uses: readonly string[];
  readonly data: Buffer;
};

/** Returns the cache directory, or `null` if the cache is off. */
export function findCacheDirectory(env: NodeJS.ProcessEnv): string | null {
  const { DOOZER_CODE_CACHE: given, XDG_CACHE_HOME: base, HOME: home } = env;
  if (given) return isAbsolute(given) ? resolve(given) : null;
  if (base && isAbsolute(base)) return join(base, 'doozer');
  return home && isAbsolute(home) ? join(home, '.cache', 'doozer') : null;
}

/** The cached code of one program. No method throws, because a program can always run without it. */
export class CodeCache {
  readonly #directory: string;
  readonly #programPath: string;
  readonly #sourceChecksum: number;

  constructor(directory: string, programPath: string, source: Buffer) {
    this.#directory = directory;
    this.#programPath = programPath;
    this.#sourceChecksum = crc32(source);
  }

  /** Returns `null` unless the file is private, intact, and made for this source and this Node. */
  read(): CachedCode | null {
    try {
      const { name, key } = this.#getNameAndKey();
      const bytes = readPrivateFile(join(resolvePrivateDirectory(this.#directory), name));
      if (bytes.readUInt32LE() !== crc32(bytes.subarray(checksumBytes))) return null;
      const end = bytes.indexOf('\n', checksumBytes);
      const header = JSON.parse(bytes.toString('utf8', checksumBytes, end));
      return header.key === key ? { uses: header.uses, data: bytes.subarray(end + 1) } : null;
    } catch {
      return null;
    }
  }

  /** Replaces the file atomically. Calls `createData`, which is slow, only if it can be written. */
  write(uses: readonly string[], createData: () => Buffer): void {
    try {
      const { name, key } = this.#getNameAndKey();
      createPrivateDirectory(this.#directory, true);
      const directory = resolvePrivateDirectory(this.#directory);
      deleteOldestFiles(directory, name);
      replaceFile(join(directory, name), () => {
        const line = `${JSON.stringify({ key, uses })}\n`;
        const bytes = Buffer.concat([Buffer.alloc(checksumBytes), Buffer.from(line), createData()]);
        bytes.writeUInt32LE(crc32(bytes.subarray(checksumBytes)));
        return bytes;
      });
    } catch {
      // The next start compiles the program again.
    }
  }

  /** An upgrade of doozer or Node changes the key but not the name, so it replaces the file. */
  #getNameAndKey(): { name: string; key: string } {
    const { arch, env, execArgv, execPath, version } = process;
    const setup = JSON.stringify([this.#programPath, execPath, execArgv, env['NODE_OPTIONS']]);
    const name = crc32(setup).toString(16).padStart(8, '0');
    // Two builds of one Node version can have incompatible data that V8 would accept.
    const { size, mtimeMs } = statSync(execPath);
    const key = [name, this.#sourceChecksum, version, arch, size, mtimeMs].join(' ');
    return { name: `${name}.v8-code`, key };
  }
}

function readPrivateFile(path: string): Buffer {
  // Without O_NONBLOCK, opening a named pipe would hang.
  const fd = openSync(path, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);
  try {
    const stats = fstatSync(fd);
    if (stats.isFile() && isPrivate(stats) && stats.size <= cacheFileBytesMax)
      return readFileSync(fd);
    throw new Error(`${path} is not a private file`);
  } finally {
    closeSync(fd);
  }
}

/** Needs no sync, because the checksum detects a file that a power failure has damaged. */
function replaceFile(path: string, createBytes: () => Buffer): void {
  const temporary = `${path}.${Math.random().toString(36).slice(2)}`;
  const fd = openSync(temporary, 'wx', 0o600);
  try {
    writeFileSync(fd, createBytes());
    renameSync(temporary, path);
  } finally {
    rmSync(temporary, { force: true });
    closeSync(fd);
  }
}

/** Makes room for the file `added`. */
function deleteOldestFiles(directory: string, added: string): void {
  const files = readdirSync(directory)
    .filter((name) => cacheFileName.test(name) && name !== added)
    .map((name) => join(directory, name))
    .map((path) => ({ path, ms: lstatSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0 }))
    .sort((a, b) => b.ms - a.ms);
  for (const { path } of files.slice(cacheFilesMax - 1)) rmSync(path, { force: true });
}

const writableByOthers = 0o022;
const sticky = 0o1000;

/** Returns true if the user owns the file or directory and no other user can write to it. */
const isPrivate = ({ uid, mode }: Stats): boolean =>
  uid === process.geteuid?.() && (mode & writableByOthers) === 0;

/**
 * Returns the real path of a directory whose contents only this user and root can change.
 *
 * @throws Error if the directory is missing, or if another user could change or replace it.
 */
function resolvePrivateDirectory(path: string): string {
  const real = resolveTrustedPath(path);
  const stats = lstatSync(real);
  if (!stats.isDirectory() || !isPrivate(stats)) throw new Error(`${real} is not private`);
  return real;
}

/**
 * Creates the directory, and its parent if `createsParent` is set. Creates nothing in a directory
 * of another user, such as the home directory that `sudo` may pass on.
 */
function createPrivateDirectory(path: string, createsParent: boolean): void {
  if (lstatSync(path, { throwIfNoEntry: false }) !== undefined) return;
  if (createsParent) createPrivateDirectory(dirname(path), false);
  resolveTrustedPath(dirname(path));
  createDirectories(path, 0o700);
}

/** Resolves symbolic links, and verifies that no other user controls a part of either path. */
function resolveTrustedPath(path: string): string {
  const real = realpathSync.native(path);
  for (const start of new Set([path, real])) {
    for (let part = start; ; part = dirname(part)) {
      if (!isTrusted(lstatSync(part))) throw new Error(`another user can change ${part}`);
      if (part === dirname(part)) break;
    }
  }
  return real;
}

function isTrusted(stats: Stats): boolean {
  if (stats.uid !== 0 && stats.uid !== process.geteuid?.()) return false;
  // In a sticky directory such as /tmp, only its owner can remove or rename an entry.
  const isSticky = (stats.mode & sticky) !== 0;
  return stats.isSymbolicLink() || isSticky || (stats.mode & writableByOthers) === 0;
}
