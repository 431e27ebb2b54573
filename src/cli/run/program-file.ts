import { accessSync, closeSync, constants, openSync, readSync, statSync } from 'node:fs';
import { delimiter, resolve } from 'node:path';
import { shown } from '../../base/index.ts';
import { Complaint, status } from '../complaint.ts';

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
  const folders = isPath ? [cwd] : (path ?? '/usr/bin:/bin').split(delimiter);
  const files = folders.map((folder) => resolve(cwd, folder, program));
  const kinds = files.map(kindOf);
  const start = `doozer: cannot start "${shown(program)}"`;
  const found = files[kinds.indexOf('program')];
  if (found !== undefined) {
    const why = whyNoInterpreter(found);
    if (why !== null) throw new Complaint(`${start}: ${why}`, status.cannotRun);
    return;
  }
  const here = isPath ? 'none' : kindOf(resolve(cwd, program));
  if (isPath && kinds.includes('folder')) {
    throw new Complaint(`${start}: it is a directory`, status.cannotRun);
  }
  if (!kinds.includes('file') && here === 'none') {
    throw new Complaint(`${start}: no such program${wayFor(program)}`, status.notFound);
  }
  const interpreter = interpreters[program.split('.').at(-1) ?? ''];
  const instead =
    interpreter === undefined ? `use ./${program}` : `use "${interpreter} ${shown(program)}"`;
  if (here === 'program' || here === 'folder') {
    throw new Complaint(`${start}: it is not in PATH; ${instead}`, status.notFound);
  }
  const way = interpreter === undefined ? `chmod +x ${shown(program)}` : instead;
  throw new Complaint(`${start}: it is not executable; ${way}`, status.cannotRun);
}

/** Suggests a fix if the program name contains shell syntax. */
function wayFor(program: string): string {
  if (/^[\w.-]+=/.test(program)) return `; use "env ${shown(program)}"`;
  return /\s/.test(program) ? '; remove the quotes, or put "sh -c" before them' : '';
}

/** Returns the problem with a script's shebang line, or `null` if it is valid or absent. */
function whyNoInterpreter(file: string): string | null {
  const [, interpreter = ''] = /^#![ \t]*([^ \t\n]+)/.exec(beginningOf(file)) ?? [];
  if (/^#![^\n]*\r\n/.test(beginningOf(file))) {
    return `it has Windows line endings, so its interpreter is not found; use "sed -i 's/\\r$//' ${shown(file)}"`;
  }
  if (interpreter === '' || kindOf(interpreter) !== 'none') return null;
  return `its interpreter ${shown(interpreter)} does not exist`;
}

/** Reads the start of a file, as much as the kernel reads to find the interpreter. */
function beginningOf(file: string): string {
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

function kindOf(file: string): 'program' | 'file' | 'folder' | 'none' {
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
