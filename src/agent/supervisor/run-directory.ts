import { createHash } from 'node:crypto';
import {
  accessSync,
  closeSync,
  constants,
  fstatSync,
  openSync,
  readdirSync,
  readFileSync,
  realpathSync,
  statSync,
} from 'node:fs';
import { open } from 'node:fs/promises';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { getErrorCode } from '../../base/index.ts';
import { createDirectories, writeFully } from '../../io/directories/index.ts';
import { StateWriter } from './state-writer.ts';

/**
 * Returns this user's directory for persistent, machine-local state, or `null` if the user has no home directory.
 *
 * @see https://specifications.freedesktop.org/basedir-spec/latest/
 */
export function stateDirectory(env: Readonly<Record<string, string | undefined>>): string | null {
  const given = env['XDG_STATE_HOME'];
  // The specification requires ignoring a relative path.
  if (given?.startsWith('/')) return join(given, 'doozer');
  try {
    const home = homedir();
    return home === '' ? null : join(home, '.local', 'state', 'doozer');
  } catch {
    return null;
  }
}

/** Each file is preallocated to this size. */
const fileBytes = 8192;
const files = [
  ...['keeper', 'second', 'order', 'status', 'signal', 'lock', 'run.json', 'kept', 'data'],
  ...['stop', 'lease-watchdog', 'last-run', 'progress', 'choices', 'env', 'options'],
];

/**
 * The local state of a run. Only the first line of each file counts, and it is overwritten in
 * place, which works on a full disk and from a shell script.
 *
 * - `keeper`, `second`: the pid, start time and heartbeat of the supervisor and of the watchdog
 * - `lease-watchdog`: the pid and start time of the process that enforces the lease in `lock`
 * - `order`: `run`, `stop` or `restart`; `stop` has the options of a stop
 * - `status`: the program's exit status, written by the wrapper shell
 * - `signal`: that shell's standard error, where it reports that a signal killed the program
 * - `alive`: touched by the program under `--watchdog`; `alive-path` can name another file for that
 * - `run.json`, `kept`: the status and phase of the run, and the status of its data
 * - `env`: a hash of the variables that the program got from `--env-from`
 * - `last-run`: the latest record of a start that this machine has seen
 * - `options`: the `--keep` and `--save` options with which the program last ran here
 * - `progress`: the starts and saves of the data of `--save`; releases up to 0.6.0 used `data`
 */
export class RunDirectory {
  readonly name: string;
  readonly path: string;
  readonly writer = new StateWriter();

  constructor(state: string, name: string) {
    this.name = name;
    this.path = join(state, 'run', name);
  }

  /** Creates the directory and its files. @throws if the disk is full or permission is denied. */
  create(): void {
    createDirectories(this.path, 0o700);
    closeSync(openSync(join(this.path, 'output'), 'a', 0o600));
    for (const file of files) this.#preallocate(file);
  }

  /** Returns true if the directory belongs to another user and cannot be read. */
  belongsToOtherUser(): boolean {
    try {
      accessSync(this.path, constants.R_OK + constants.X_OK);
      return false;
    } catch (error) {
      return getErrorCode(error) === 'EACCES';
    }
  }

  /**
   * Returns the string that identifies this run's processes. It is the same for every path to this
   * directory.
   */
  processMarker(): string {
    const path = realpathSync(this.path);
    const { dev } = statSync(path);
    return `doozer-run-${createHash('sha256').update(`${dev} ${path}`).digest('hex').slice(0, 32)}`;
  }

  /** Returns the first line of a file, or `null` if the file does not exist. */
  readFirstLine(file: string): string | null {
    try {
      const [line = ''] = readFileSync(join(this.path, file), 'utf8').split('\n', 1);
      return line.trimEnd();
    } catch (error) {
      if (getErrorCode(error) === 'ENOENT') return null;
      throw error;
    }
  }

  /** Overwrites the first line of a file. Returns false if that has failed or is deferred. */
  writeFirstLine(file: string, line: string): boolean {
    try {
      return this.#overwrite(file, line);
    } catch (error) {
      if (getErrorCode(error) !== 'ENOENT') return false;
    }
    try {
      this.create();
      this.#preallocate(file);
      return this.#overwrite(file, line);
    } catch {
      return false;
    }
  }

  /** Makes a file durable, if that is possible. */
  async flush(file: string): Promise<void> {
    await this.writer.untilIdle();
    const handle = await open(join(this.path, file), 'r+').catch(() => null);
    await handle?.sync().catch(() => undefined);
    await handle?.close();
  }

  /** Returns the file's modification time, or 0 if it does not exist. */
  writtenAtMs(file: string): number {
    return statSync(join(this.path, file), { throwIfNoEntry: false })?.mtimeMs ?? 0;
  }

  #preallocate(file: string): void {
    const fd = openSync(join(this.path, file), 'a', 0o600);
    try {
      const missing = fileBytes - fstatSync(fd).size;
      if (missing > 0) writeFully(fd, Buffer.from('\n'.padEnd(missing)), null);
    } finally {
      closeSync(fd);
    }
  }

  #overwrite(file: string, line: string): boolean {
    const path = join(this.path, file);
    const bytes = Buffer.from(`${line}\n`);
    const missing = bytes.length - statSync(path).size;
    // Extend the file first, so that a full disk leaves the previous line intact.
    if (missing > 0) this.writer.call('appendFileSync', path, Buffer.alloc(missing, '\n'));
    return this.writer.call('writeFileSync', path, bytes, { flag: 'r+' });
  }
}

/** Returns the names of all runs that have a directory. */
export function listRunNames(state: string): readonly string[] {
  try {
    return readdirSync(join(state, 'run')).sort();
  } catch (error) {
    if (getErrorCode(error) === 'ENOENT') return [];
    throw error;
  }
}
