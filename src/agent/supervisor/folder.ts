import { createHash } from 'node:crypto';
import {
  accessSync,
  closeSync,
  constants,
  fstatSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  realpathSync,
  statSync,
  writeSync,
} from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { errorCodeOf } from '../../base/index.ts';

/**
 * Where programs of this user keep what has to be there again after a restart, and concerns this machine alone.
 *
 * @see https://specifications.freedesktop.org/basedir-spec/latest/
 */
export function stateFolder(env: Readonly<Record<string, string | undefined>>): string {
  const given = env['XDG_STATE_HOME'];
  // One that is relative has to be ignored.
  const home = given?.startsWith('/') ? given : join(homedir(), '.local', 'state');
  return join(home, 'doozer');
}

/** Each file begins with room for all that it will hold. */
const fileBytes = 8192;
const files = ['keeper', 'second', 'order', 'status', 'signal', 'lock', 'run.json', 'kept', 'data'];

/**
 * What a run notes on its machine. Of each file only the first line counts, and it is written over in place: a disk that
 * became full takes it still, and so a shell can write it, too.
 *
 * - `keeper`, `second`: process, its start, and a beat that changes while it is well
 * - `order`: `run`, `stop` or `restart`
 * - `status`: how the program ended, written by the shell around it
 * - `signal`: that shell's standard error, where it reports that a signal killed the program
 * - `alive`: touched by a program with a watchdog; `alive-path` names another file for that
 * - `run.json`, `kept`: how it and its data are, for people who ask
 * - `data`: what the cluster noted when the program last started here
 */
export class RunFolder {
  readonly name: string;
  readonly path: string;

  constructor(state: string, name: string) {
    this.name = name;
    this.path = join(state, 'run', name);
  }

  /** @throws why there is no room for it, or no right to make it. */
  make(): void {
    mkdirSync(this.path, { recursive: true, mode: 0o700 });
    closeSync(openSync(join(this.path, 'output'), 'a', 0o600));
    for (const file of files) this.#makeRoom(file);
  }

  /** Whether it belongs to another user, who alone may read it. */
  isOfAnother(): boolean {
    try {
      accessSync(this.path, constants.R_OK + constants.X_OK);
      return false;
    } catch (error) {
      return errorCodeOf(error) === 'EACCES';
    }
  }

  /** Marks all that belongs to this run: the same for the same folder, however it is reached. */
  mark(): string {
    const path = realpathSync(this.path);
    const { dev } = statSync(path);
    return `doozer-run-${createHash('sha256').update(`${dev} ${path}`).digest('hex').slice(0, 32)}`;
  }

  /** `null`: there is none. */
  read(file: string): string | null {
    try {
      const [line = ''] = readFileSync(join(this.path, file), 'utf8').split('\n', 1);
      return line.trimEnd();
    } catch (error) {
      if (errorCodeOf(error) === 'ENOENT') return null;
      throw error;
    }
  }

  /** Whether it could be written. */
  write(file: string, line: string): boolean {
    try {
      this.#put(file, line);
      return true;
    } catch (error) {
      if (errorCodeOf(error) !== 'ENOENT') return false;
    }
    try {
      this.make();
      this.#makeRoom(file);
      this.#put(file, line);
      return true;
    } catch {
      return false;
    }
  }

  /** When it was written last; 0: never. */
  writtenAtMs(file: string): number {
    return statSync(join(this.path, file), { throwIfNoEntry: false })?.mtimeMs ?? 0;
  }

  #makeRoom(file: string): void {
    const fd = openSync(join(this.path, file), 'a', 0o600);
    try {
      const missing = fileBytes - fstatSync(fd).size;
      if (missing > 0) writeSync(fd, '\n'.padEnd(missing));
    } finally {
      closeSync(fd);
    }
  }

  #put(file: string, line: string): void {
    const fd = openSync(join(this.path, file), 'r+');
    try {
      writeSync(fd, `${line}\n`, 0);
    } finally {
      closeSync(fd);
    }
  }
}

/** The names of all runs that have a folder. */
export function runNames(state: string): readonly string[] {
  try {
    return readdirSync(join(state, 'run')).sort();
  } catch (error) {
    if (errorCodeOf(error) === 'ENOENT') return [];
    throw error;
  }
}
