import { accessSync, closeSync, constants, openSync, readSync, statSync } from 'node:fs';
import { delimiter, resolve } from 'node:path';
import { truncateForMessage } from '../../../base/index.ts';
import { CliError, status } from '../../kit/output/cli-error.ts';

const interpreters: Readonly<Record<string, string>> = {
  js: 'node',
  mjs: 'node',
  cjs: 'node',
  py: 'python3',
  sh: 'sh',
  rb: 'ruby',
  php: 'php',
};

/** @throws CliError with a suggested fix if `program` cannot be started. */
export function checkProgram(program: string, path: string | undefined, cwd: string): void {
  const isPath = program.includes('/');
  const directories = isPath ? [cwd] : (path ?? '/usr/bin:/bin').split(delimiter);
  const files = directories.map((directory) => resolve(cwd, directory, program));
  const kinds = files.map(classifyFile);
  const start = `doozer: cannot start "${truncateForMessage(program)}"`;
  const found = files[kinds.indexOf('program')];
  if (found !== undefined) {
    const problem = checkInterpreter(found);
    if (problem !== null) throw new CliError(`${start}: ${problem}`, status.cannotRun);
    return;
  }
  const here = isPath ? 'none' : classifyFile(resolve(cwd, program));
  if (isPath && kinds.includes('folder')) {
    throw new CliError(`${start}: it is a directory`, status.cannotRun);
  }
  if (!kinds.includes('file') && here === 'none') {
    throw new CliError(`${start}: no such program${shellSyntaxHint(program)}`, status.notFound);
  }
  const interpreter = interpreters[program.split('.').at(-1) ?? ''];
  const suggestion =
    interpreter === undefined
      ? `use ./${program}`
      : `use "${interpreter} ${truncateForMessage(program)}"`;
  if (here === 'program' || here === 'folder') {
    throw new CliError(`${start}: it is not in PATH; ${suggestion}`, status.notFound);
  }
  const hint = interpreter === undefined ? `chmod +x ${truncateForMessage(program)}` : suggestion;
  throw new CliError(`${start}: it is not executable; ${hint}`, status.cannotRun);
}

/** Suggests a fix if the program name contains shell syntax. */
function shellSyntaxHint(program: string): string {
  if (/^[\w.-]+=/.test(program)) return `; use "env ${truncateForMessage(program)}"`;
  return /\s/.test(program) ? '; remove the quotes, or put "sh -c" before them' : '';
}

/** Returns the problem with a script's shebang line, or `null` if it is valid or absent. */
function checkInterpreter(file: string): string | null {
  const [, interpreter = ''] = /^#![ \t]*([^ \t\n]+)/.exec(readHead(file)) ?? [];
  if (/^#![^\n]*\r\n/.test(readHead(file))) {
    return `it has Windows line endings, so its interpreter is not found; use "sed -i 's/\\r$//' ${truncateForMessage(file)}"`;
  }
  if (interpreter === '' || classifyFile(interpreter) !== 'none') return null;
  return `its interpreter ${truncateForMessage(interpreter)} does not exist`;
}

/** Reads the start of a file, as much as the kernel reads to find the interpreter. */
function readHead(file: string): string {
  const bytes = Buffer.alloc(256);
  try {
    const fd = openSync(file, 'r');
    try {
      return bytes.toString('latin1', 0, readSync(fd, bytes));
    } finally {
      closeSync(fd);
    }
  } catch {
    // A file may be executable without being readable.
    return '';
  }
}

function classifyFile(file: string): 'program' | 'file' | 'folder' | 'none' {
  try {
    if (statSync(file).isDirectory()) return 'folder';
  } catch {
    return 'none';
  }
  try {
    accessSync(file, constants.X_OK);
    return 'program';
  } catch {
    return 'file';
  }
}
