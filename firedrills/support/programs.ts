// Finds and runs programs of other projects.
import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { CannotRun } from './cannot-run.ts';
import type { Scratch } from './processes.ts';
import { Subprocess, type SubprocessOptions } from './subprocess.ts';

/** Returns the path of a program on PATH. @throws CannotRun, naming the packages to install. */
export function findProgram(name: string, packages: string): string {
  const { PATH = '' } = process.env;
  const paths = PATH.split(delimiter).map((directory) => join(directory, name));
  const found = paths.find((path) => existsSync(path));
  if (found === undefined) throw new CannotRun(`needs ${name}: install ${packages}`);
  return found;
}

/** A program that writes its output to NAME.log, and is killed when the drill ends. */
export class Program extends Subprocess {
  constructor(
    scratch: Scratch,
    name: string,
    command: readonly string[],
    options: SubprocessOptions = {},
  ) {
    if (scratch.isClosing) throw new Error(`cannot start ${name}: the drill is stopping`);
    const logFile = join(scratch.folder, `${name}.log`);
    super(command, { cwd: scratch.folder, logFile, ...options });
    scratch.atEnd(() => this.kill());
  }
}
